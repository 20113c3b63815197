"""A Celery app with a configuration module, two queues, a bound task, retries, and a task that starts another."""

from celery import Celery

app = Celery("reports")
app.config_from_object("reports_config")


@app.task(bind=True, autoretry_for=(RuntimeError,), max_retries=1, default_retry_delay=0)
def build(self, month, *, pages=1):
    if not 1 <= month <= 12:
        raise ValueError(f"There is no month {month}.")


@app.task
def close_year(year):
    archive.delay()  # to the same queue, which must not look like a retry


@app.task
def archive():
    pass
