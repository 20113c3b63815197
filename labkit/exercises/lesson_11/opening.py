"""The run that opens this lesson's page on the website."""

import time

from labkit.exercises import lesson_11
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Three copies of this lesson's <code>service.py</code> process orders on a day when nothing goes wrong."
)


def experiment(lab: Lab) -> Run:
    shop = lesson_11.shop(lab)
    lab.tap()
    lesson_11.start_service(lab, "orders", "Ada", "Ben", "Cleo")
    for order in shop.orders(15):
        lab.publish("orders", [order])
        time.sleep(0.3)
    return lab.finish()
