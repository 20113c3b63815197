"""Restart a worker whenever it crashes, as systemd or Docker would."""

import time

from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.errors import ProgramError
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.ledger.lab_actions import Action
from labkit.results.one_run.run import Run

END_TIMEOUT = 1.0  # seconds in which the lab notices that a worker has exited
RESTART_DELAY = 0.5  # seconds between a crash and the restart, long enough to see
MAX_RESTARTS = 10  # without a delivery limit, the crashes would never end
EXPERIMENT_TIMEOUT = 300.0  # seconds; a learner may add many emails


def start_over(lab: Lab, *queues: str) -> None:
    """Begin a new experiment, and delete these queues so that a program can declare them with its own arguments."""
    lab.begin()
    for queue in queues:
        lab.delete(lab.name(queue))


def restart_after_crashes(lab: Lab, program: str, queue: str) -> None:
    """Restart the experiment's workers whenever they exit, as systemd would, until the queue has been drained.

    Each worker keeps its name, so it has one row in the chart. Gives up after ``MAX_RESTARTS`` restarts.
    """
    names = list(lab.programs)

    def crashed() -> list[str]:
        running = [name for name, worker in lab.programs.items() if worker.exit_code is None]
        return [name for name in names if name not in running]

    def drained() -> bool:
        return not crashed() and not lab.ledger.counts().in_flight and not lab.depth(queue)[0]

    has_changed = False

    def changed() -> bool:
        nonlocal has_changed
        has_changed = bool(crashed()) or drained()
        return has_changed

    restarts = 0
    while True:
        # In a notebook, the wait also ends, with a warning, if a worker's bug has left the experiment stuck.
        lab.wait(changed, "the tasks to be processed", EXPERIMENT_TIMEOUT)
        if not has_changed or not becomes_true(lambda: not drained(), END_TIMEOUT):
            return
        for name in crashed():
            if restarts == MAX_RESTARTS:
                lab.ledger.record_action(Action.END_LOOP)
                print(f"{name} keeps crashing, so the lab gave up after {restarts} restarts.")
                return
            restarts += 1
            time.sleep(RESTART_DELAY)
            if name in lab.programs:
                lab.programs.pop(name).close()
            # It may crash again before the lab has seen it subscribe.
            with ignoring(ProgramError):
                lab.program(program, names=[name], consumers=queue)


def count_crashes(run: Run) -> int:
    """Return how many times a worker crashed."""
    return sum(1 for _ in run.ledger.events({Kind.CRASHED}))
