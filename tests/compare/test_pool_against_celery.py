"""The scenario "pool" turns out the same with real Celery workers as with the lab's own."""

import json
import sys
import time
from collections import Counter
from itertools import accumulate, pairwise
from pathlib import Path
from typing import NamedTuple

import pytest

from labkit.compare import SCENARIOS
from labkit.ledger import Kind

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="Celery's prefork pool needs fork")

APP = Path(__file__).parent / "programs" / "celery_pool.py"
POOL = SCENARIOS["pool"]
WORKERS = ["worker-1", "worker-2"]
# Celery's settings for each of the scenario's strategies
SETTINGS = [
    {},
    {"worker_prefetch_multiplier": 1},
    {"worker_prefetch_multiplier": 1, "task_acks_late": True},
]


class Attempt(NamedTuple):
    """A task at a worker. Times are in seconds of the ledger."""

    worker: str
    delivered: float
    started: float
    ended: float


def lab_attempts(result):
    """Return the attempts of the lab's workers, in the order of publishing."""
    ledger = result.run.ledger
    spans = {span.task_id: span for span in ledger.spans()}
    ordered = [spans[task_id] for task_id in ledger.task_ids()]
    return [Attempt(span.worker, span.delivered, span.started, span.ended) for span in ordered]


def run_celery(lab, settings, log, speed_up=1):
    """Run the scenario on Celery. Return the attempts in the order of publishing, and the prefetch counts."""
    lab.begin()
    queue = lab.queue("celery")
    tasks = POOL.tasks()
    arrivals = accumulate(task.delay / speed_up for task in tasks)
    schedule = [
        (task.id, arrival, task.cost * POOL.seconds_per_dot / speed_up)
        for task, arrival in zip(tasks, arrivals, strict=True)
    ]
    log.write_text("")
    tap = lab.tap()
    with tap:
        arguments = ["work", queue, json.dumps(settings), log, "{name}"]
        lab.program(APP, names=WORKERS, arguments=arguments, consumers=queue)
        prefetch_counts = [client.prefetch for client in tap.connections if queue in client.consumers]
        lab.program(APP, names=["producer"], arguments=["send", queue, json.dumps(schedule)])
        lab.wait(lambda: log.read_text().count("\n") == len(tasks), "Celery to finish every task")
        ledger_start = time.time() - lab.ledger.now()
        deliveries = list(lab.ledger.events({Kind.DELIVERED}))
        lab.begin()
    work = {task_id: times for task_id, *times in map(json.loads, log.read_text().splitlines())}
    attempts = {
        event.task_id: Attempt(event.worker, event.time, *(at - ledger_start for at in work[event.task_id]))
        for event in deliveries
    }
    return [attempts[task.id] for task in tasks], prefetch_counts


def receivers(attempts):
    return [attempt.worker for attempt in attempts]


def total_seconds(attempts):
    return max(attempt.ended for attempt in attempts) - attempts[0].delivered


def held_beside_an_idle_worker(attempts):
    """Return (seconds, tasks) for each period in which tasks wait at one worker, and the other one has none."""
    moments = sorted(at for attempt in attempts for at in (attempt.delivered, attempt.started, attempt.ended))
    periods = []
    for start, end in pairwise(moments):
        present = [attempt for attempt in attempts if attempt.delivered <= start < attempt.ended]
        waiting = sum(start < attempt.started for attempt in present)
        if waiting and len(set(receivers(present))) == 1:
            periods.append((end - start, waiting))
    return periods


def seconds_held(attempts):
    return sum(seconds for seconds, _ in held_beside_an_idle_worker(attempts))


@pytest.mark.realtime
def test_with_the_defaults_one_worker_sits_on_tasks_while_the_other_is_idle(lab, tmp_path):
    speed_up = 6
    celery, prefetch_counts = run_celery(lab, {}, tmp_path / "log", speed_up)
    comparison = lab.compare(scenario="pool", speed_up=speed_up)
    assert prefetch_counts == [POOL.strategies[0].prefetch] * 2
    for attempts in (celery, lab_attempts(comparison[0])):
        assert receivers(attempts) == WORKERS * 10
        # It holds eight until its first long task is done, and at least six for as long again.
        assert 6 <= max(waiting for _, waiting in held_beside_an_idle_worker(attempts)) <= 8
    slowest_first = sorted(comparison, key=lambda result: result.makespan, reverse=True)
    assert slowest_first[0] is comparison[0]
    assert slowest_first[-1] is comparison[2]


@pytest.mark.night
@pytest.mark.realtime
def test_celery_matches_every_strategy_at_full_length(lab, tmp_path):
    """Run it with ``-s`` to see the numbers in docs/reference/measurements.md."""
    comparison = lab.compare(scenario="pool")
    for strategy, result, settings in zip(POOL.strategies, comparison, SETTINGS, strict=True):
        own = lab_attempts(result)
        celery, prefetch_counts = run_celery(lab, settings, tmp_path / "log")
        for name, attempts in (("lab", own), ("Celery", celery)):
            print(
                f"{strategy.label}, {name}: {dict(Counter(receivers(attempts)))},"
                f" total {total_seconds(attempts):.2f} s, held {seconds_held(attempts):.2f} s"
            )
        assert prefetch_counts == [strategy.prefetch] * 2
        assert receivers(celery) == receivers(own)
        assert total_seconds(celery) == pytest.approx(total_seconds(own), rel=0.05)
        assert seconds_held(celery) == pytest.approx(seconds_held(own), abs=0.5)
