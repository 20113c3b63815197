"""Lesson 05 runs the learner's own programs, and gives a true answer when the learner changes them."""

import re

import pytest
from support.notebooks.changed_lessons import learner_in

pytestmark = [pytest.mark.night, pytest.mark.realtime]  # Ben must start while Ada is still working


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    with learner_in("05", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


def test_prefetch_0_in_the_learners_worker_saves_nothing(learner):
    shown = learner.outcome("prefetch-outcome", {"worker": ("prefetch_count=1", "prefetch_count=0")})
    assert float(re.search(r"second run took ([\d.]+) seconds", shown)[1]) >= 8
    assert shown.index(learner.value("unlimited.explain()")) < shown.rindex(
        learner.value("limited.explain()")
    )
    assert "You changed worker.py, so" in shown

    learner.run("try-panel")  # another section
    learner.run("worker")
    learner.run("prefetch-run")
    assert "What happened: " in learner.run("prefetch-outcome"), "the run without a limit still counts"


def test_basic_qos_works_once_it_comes_first(learner):
    consume = 'channel.basic_consume("tasks", work)\n'
    shown = learner.outcome("where-outcome", {"where-code": [(consume, ""), ("input(", consume + "input(")]})
    assert learner.value("run.explain()") in shown and learner.value("run.ledger.delivered_to('Ben')")
    assert "You changed qos_last.py, so" in shown


def test_a_crash_returns_as_many_tasks_as_the_prefetch_allows(learner):
    edits = {"crash-run": ("prefetch=10", "prefetch=4")}
    redelivered = "sum(delivery.redelivered for delivery in run.ledger.deliveries())"
    assert learner.explained("crash-outcome", edits, redelivered) in (3, 4)


@pytest.mark.parametrize(("backlog", "stalls"), [(900, False), (1100, True)])
def test_acks_stall_only_if_the_backlog_is_larger_than_pikas_buffer(learner, backlog, stalls):
    shown = learner.outcome("backlog-outcome", {"backlog-run": ("backlog = 3000", f"backlog = {backlog}")})
    sent, acked = learner.value("sent[0], acked[0]")
    assert (acked < sent / 2) == stalls
    assert f"sent {sent} emails, and RabbitMQ received {acked} ack" in shown
