"""The folder that the judge adds to a Celery or dramatiq worker's PYTHONPATH. It contains nothing but the hooks."""
