"""Helpers for openings: the experiments whose recordings open the lessons' pages on the website.

An opening is optional. It's the ``opening.py`` in a lesson's folder, with an ``experiment(lab)`` of five to ten
seconds, a ``CAPTION`` in HTML, and ``NODES = 3`` if it needs a cluster. It shows the situation from which the lesson
starts. It must not answer any of the lesson's predictions, and its caption must be true for any run.
"""

from collections.abc import Sequence

from labkit.lab import Lab
from labkit.results.one_run.run import Run
from labkit.tasks import Task


def start_workers(lab: Lab, *names: str, program: str = "worker.py", queue: str = "tasks") -> None:
    """Start a copy of one of the lesson's programs for each name. The program declares the queue."""
    lab.tap()
    lab.program(program, names=names, consumers=lab.name(queue))


def run_producer(lab: Lab, last_line: str) -> Run:
    """Run the lesson's producer until it prints this line, and finish the experiment."""
    (producer,) = lab.program("producer.py")
    producer.wait_for(last_line)
    producer.interrupt()
    return lab.finish()


def run_one_at_a_time(lab: Lab, workload: Sequence[Task], *names: str) -> Run:
    """Run the workload on built-in workers with a prefetch of 1."""
    queue = lab.queue("tasks")
    lab.workers(len(names), queue, names=names, prefetch=1, loads=False)
    return lab.run(workload, queue)
