"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "Each order crosses the network twice: from the shop to RabbitMQ, and from RabbitMQ to the kitchen."


def experiment(lab: Lab) -> Run:
    queue = lab.queue("orders")
    lab.workers(1, queue, names=["kitchen"], prefetch=1, loads=False)
    return lab.run(tasks.steady(10, every=0.6, cost=7), queue)
