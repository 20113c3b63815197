"""The run that opens the page "Ready for work" on the website."""

import time

from labkit import tasks
from labkit.exercises import ready_for_work
from labkit.exercises.shared.openings import start_workers
from labkit.lab import Lab
from labkit.results.one_run.run import Run

CAPTION = "Ada and Ben run the production worker. Partway through, Ada gets SIGTERM, as she would during a deployment."


def experiment(lab: Lab) -> Run:
    ready_for_work.copy_programs()
    ready_for_work.start_over(lab)
    start_workers(lab, "Ada", "Ben", program="shop_worker.py")
    lab.publish("tasks", tasks.equal(8, cost=15))
    lab.wait(lambda: lab.ledger.counts().done >= 2, "the first tasks")
    time.sleep(0.7)
    lab.programs["Ada"].ask_to_end()
    return lab.finish()
