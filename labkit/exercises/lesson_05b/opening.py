"""The run that opens this lesson's page on the website."""

from labkit import tasks
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "With round-robin, short emails wait behind long reports."


def experiment(lab: Lab) -> Run:
    # Two workers and no rival strategy, so that the run says nothing about which strategy helps.
    reports = [tasks.timed(20, task_class="report")] * 6
    emails = [tasks.timed(2, task_class="email", delay=0.5)] * 8
    queue = lab.queue("tasks")
    lab.workers(2, queue, names=["Ada", "Ben"], loads=False)
    return lab.run(tasks.workload([*reports, *emails]), queue)
