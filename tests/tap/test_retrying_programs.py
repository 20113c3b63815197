"""Real programs that retry and delay tasks: the tap counts each task once, and each worker once."""

import subprocess
import sys
from pathlib import Path

import pytest
from support.commands.terminal import Program
from support.waiting import until

from labkit.ledger import Kind, ledger_file
from labkit.results.one_run.task_history import task_history

PROGRAMS = Path(__file__).parent / "programs"
SUFFIXES = (".DQ", ".XQ", "-reminders", "-reminders.DQ", "-reminders.XQ", ".wait", ".retry.1s", ".failed")


@pytest.fixture
def check(tap, ledger, queue, channel):
    """A function that runs a program with three tasks until its last delivery is settled, and checks the counts."""

    def run(name, *, deliveries, dead_lettered=0, **environment):
        def settled():
            counts = ledger.counts()
            delivered = sum(worker.delivered for worker in ledger.worker_records().values())
            return delivered == deliveries and not counts.waiting and not counts.in_flight

        variables = {"AMQP_URL": tap.parameters, "QUEUE": queue, **environment}
        with Program(sys.executable, PROGRAMS / name, stdin=subprocess.PIPE, **variables) as program:
            until(settled, lambda: f"{deliveries} deliveries: {ledger.counts()}\n{program.output}")
            program.process.terminate()  # Celery then stops its child process too
            program.end()
        saved = ledger_file.from_lines(ledger_file.to_lines(ledger))
        for counts in (ledger.counts(), saved.counts()):
            assert (counts.published, counts.done, counts.done_twice) == (3, 3 - dead_lettered, 0)
            assert counts.dead_lettered == dead_lettered
            assert counts.adds_up
        assert len(ledger.workers) == 1
        for task_id in ledger.task_ids():
            assert "too late" not in repr(task_history(ledger, task_id))

    yield run
    for suffix in SUFFIXES:
        channel.queue_delete(queue + suffix)


def test_dramatiq_is_one_worker_whose_retried_and_delayed_tasks_count_once(check, ledger):
    check("retrying_dramatiq.py", deliveries=6, dead_lettered=1)
    # Once into the delay queue, twice out of it. It's RETRIED if the ack overtakes the publish.
    assert len(list(ledger.events({Kind.DELAYED, Kind.DUE, Kind.RETRIED}))) == 3


@pytest.mark.parametrize(
    "mode", [{}, pytest.param({"ACKS_LATE": "1"}, marks=pytest.mark.night)], ids=["default", "acks_late"]
)
def test_a_celery_retry_or_countdown_is_not_a_new_task(check, mode):
    check("retrying_celery.py", deliveries=5, **mode)


@pytest.mark.parametrize("style", ["own_connection", "acks_first", "counts_in_the_body", "drops_the_id"])
def test_a_task_that_pika_republishes_through_a_delay_queue_stays_one_task(check, style):
    check("retrying_pika.py", deliveries=5, STYLE=style)


def test_the_production_workers_retries_are_not_new_tasks(check):
    check("retrying_production.py", deliveries=5, dead_lettered=1)
