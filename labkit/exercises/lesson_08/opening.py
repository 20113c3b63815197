"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "Ada stops after a few tasks. The producer keeps publishing, and nobody gets an error."


def experiment(lab: Lab) -> Run:
    queue = lab.queue("tasks")
    (ada,) = lab.workers(1, queue, names=["Ada"], prefetch=1, loads=False)
    producer = lab.publish(queue, tasks.steady(16, every=0.5, cost=4), wait=False)
    lab.wait(lambda: lab.ledger.counts().done >= 4, "the first tasks")
    ada.stop()
    producer.wait()
    return lab.finish()
