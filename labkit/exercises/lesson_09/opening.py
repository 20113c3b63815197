"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "These orders pass through a queue that is replicated on three nodes. So far, all three are up."
NODES = 3


def experiment(lab: Lab) -> Run:
    queue = lab.queue("orders", type="quorum")
    lab.workers(3, queue, names=["Ada", "Ben", "Cleo"], prefetch=1, loads=False)
    return lab.run(tasks.steady(24, every=0.25, cost=7), queue)
