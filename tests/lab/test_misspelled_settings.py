"""A misspelled setting is refused by name, with a suggestion, before anything is started."""

import pytest

from labkit import tasks
from labkit.clients.producer import Producer
from labkit.clients.worker import Worker
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare import Strategy, compare
from labkit.errors import UsageError
from labkit.judge import judge
from labkit.lab import Lab
from labkit.tap import Tap, TcpProxy

WORK = tasks.equal(1)
CALLS = [  # a call that takes the lab and one setting, the misspelled name, and the correct one
    (lambda lab, **setting: Lab("typo", **setting), "progres", "progress"),
    (lambda lab, **setting: lab.queue("q", **setting), "durabel", "durable"),
    (lambda lab, **setting: lab.retries("q", **setting), "delay", "delays"),
    (lambda lab, **setting: lab.parameters("p", **setting), "hearbeat", "heartbeat"),
    (lambda lab, **setting: lab.workers(1, "q", **setting), "prefech", "prefetch"),
    (lambda lab, **setting: lab.workers(1, "q", **setting), "latancy", "latency"),
    (lambda lab, **setting: lab.processes(1, "q", **setting), "prefech", "prefetch"),
    (lambda lab, **setting: lab.program("worker.py", **setting), "consumer", "consumers"),
    (lambda lab, **setting: lab.publish("q", WORK, **setting), "confirm", "confirms"),
    (lambda lab, **setting: lab.run(WORK, "q", **setting), "persistant", "persistent"),
    (lambda lab, **setting: lab.compare([Strategy()], WORK, **setting), "repeats", "repeat"),
    (lambda lab, **setting: lab.tap(**setting), "prot", "port"),
    (lambda lab, **setting: lab.finish(**setting), "timout", "timeout"),
    (lambda lab, **setting: compare(lab, [Strategy()], WORK, **setting), "speed", "speeds"),
    (lambda lab, **setting: Worker(lab.parameters("w"), "q", name="w", **setting), "acks", "ack"),
    (lambda lab, **setting: Producer(lab.parameters("p"), "q", WORK, **setting), "rat", "rate"),
    (lambda lab, **setting: WorkerSettings(**setting), "prefetch_count", "prefetch"),
    (lambda lab, **setting: Strategy(**setting), "prefech", "prefetch"),
    (lambda lab, **setting: Strategy.parse(f"{min(setting)}=1"), "prefech", "prefetch"),
    (lambda lab, **setting: Tap(lab.parameters("t"), lab.ledger, **setting), "queue", "queues"),
    (lambda lab, **setting: TcpProxy(lab.parameters("t"), **setting).close(), "dealy", "delay"),
    (lambda lab, **setting: tasks.read([{"took": 1}], **setting), "units", "unit"),
    (lambda lab, **setting: tasks.recipe("equal")(**setting), "costs", "cost"),
    (lambda lab, **setting: judge("worker.py", **setting), "supervise", "supervised"),
]


@pytest.mark.parametrize(("call", "typo", "correct"), CALLS)
def test_a_misspelled_setting_is_refused_with_a_suggestion(shared_lab, call, typo, correct):
    with pytest.raises(UsageError, match=f"'{typo}'.*\nDid you mean '{correct}'\\?") as caught:
        call(shared_lab, **{typo: 1})
    assert isinstance(caught.value, TypeError)
    assert caught.value.field == typo
    assert shared_lab.workspace.experiment.queues == []


def test_a_setting_that_resembles_none_gets_the_list_of_settings():
    with pytest.raises(UsageError, match="Strategy has no setting 'xyz'.\nUse one of these: prefetch, ack, "):
        Strategy(xyz=1)
