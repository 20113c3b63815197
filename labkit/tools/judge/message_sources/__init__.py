"""Get the messages from where the options say: a file, the user's producer, or a Celery or dramatiq app."""
