"""A Celery app with a configuration module, two queues, a bound task and automatic retries."""

from celery import Celery

app = Celery("reports")
app.config_from_object("reports_config")


@app.task(bind=True, autoretry_for=(RuntimeError,), max_retries=1, default_retry_delay=0)
def build(self, month, *, pages=1):
    if not 1 <= month <= 12:
        raise ValueError(f"There is no month {month}.")


@app.task
def archive():
    pass
