"""The run that opens this lesson's page on the website."""

import time

import requests

from labkit.exercises import lesson_14
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Customers order four reports from this lesson's web application, and Ada generates them one at a time."
)
REQUEST_TIMEOUT = 30  # seconds


def experiment(lab: Lab) -> Run:
    lab.tap()
    address = lesson_14.serve(lab)
    lab.program("report_worker.py", names=["Ada"], consumers="reports")
    for year in range(2023, 2027):
        requests.post(f"{address}/reports/{year}", timeout=REQUEST_TIMEOUT)
        time.sleep(0.8)
    return lab.finish()
