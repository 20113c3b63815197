"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = (
    "Ben uses <code>auto_ack=True</code>. As long as nothing goes wrong, he looks like any other worker."
)


def experiment(lab: Lab) -> Run:
    # Ben keeps up, because a backlog would show where automatic acknowledgement puts it.
    queue = lab.queue("tasks")
    lab.workers(1, queue, names=["Ben"], ack="automatic", loads=False)
    return lab.run(tasks.steady(6, every=1, cost=7), queue)
