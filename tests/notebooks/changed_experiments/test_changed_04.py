"""Lesson 04 gives a true answer when the learner changes an experiment, or when the broker is different."""

import re

import pytest
from support.notebooks.changed_lessons import SLOW_IO_THREAD, YOUR_VERSION, learner_in

pytestmark = pytest.mark.night

CHART = "str(charts.survival(survived))"


@pytest.fixture(scope="module")
def learner(broker, tmp_path_factory):
    if not broker.can_restart:
        pytest.skip("Only the lab's own broker may be restarted.")
    with learner_in("04", tmp_path_factory.mktemp("lesson")) as learner:
        yield learner


def test_the_picture_and_the_chart_agree_on_what_survived(learner):
    picture = learner.outcome("restart-run")
    assert "15 of 20 tasks were lost" in picture
    assert "only persistent messages in the durable queue survived" in learner.value(CHART)


def test_the_result_describes_the_queues_and_messages_as_they_really_were(learner):
    edits = [("delivery_mode=delivery_mode", "delivery_mode=1"), ("range(1, 6)", "range(1, 3)")]
    shown = learner.outcome("restart-outcome", {"restart-run": edits})
    assert "Durable queue, transient messages: 0 of 4" in shown
    assert "persistent messages:" not in shown
    assert YOUR_VERSION in shown
    chart = learner.value(CHART)
    assert "After the restart, no message survived" in chart
    assert "0 of 4 transient messages survived" in chart


def test_quorum_queues_keep_both_kinds_of_message(learner):
    edit = ("durable=durable", 'durable=True, arguments={"x-queue-type": "quorum"}')
    shown = learner.outcome("restart-outcome", {"restart-run": edit})
    assert len(re.findall(r"Quorum queue, \w+ messages: (\d+) of \1 ", shown)) == 2


def test_a_kill_loses_the_transient_messages_too(learner):
    shown = learner.outcome("restart-outcome", {"restart-run": ("restart_broker", "kill_broker")})
    assert "Durable queue, transient messages: 0 of 5" in shown


def test_after_a_kill_the_picture_shows_only_the_survivors_as_queued(learner):
    picture = learner.outcome("restart-run", {"restart-run": ("restart_broker", "kill_broker")})
    queued = re.findall(r"(\d+) (?:was|were) still queued", picture)
    assert sum(map(int, queued)) == learner.value("sum(result.kept or 0 for result in survived.values())")


def test_finish_counts_the_queues_that_the_cell_declared(learner):
    edit = ("lab.restart_broker()", "lab.restart_broker(); run = lab.finish()")
    learner.outcome("restart-run", {"restart-run": edit})
    assert learner.value("run.counts.lost, run.counts.waiting") == (15, 5)


def test_a_second_run_starts_with_empty_queues(learner):
    edit = ("lab.restart_broker()", "pass")
    learner.outcome("restart-run", {"restart-run": edit})
    learner.run("restart-run", edit)
    assert learner.value("[result.kept for result in survived.values()]") == [5, 5, 5, 5]


def test_nothing_is_lost_without_a_restart(learner):
    learner.outcome("restart-outcome", {"restart-run": ("lab.restart_broker()", "pass")})
    assert "Without a restart, every message survived" in learner.value(CHART)


def test_the_learners_own_producer_loses_transient_emails(learner):
    assert (
        learner.explained(
            "own-outcome", {"producer": ("delivery_mode=2", "delivery_mode=1")}, "run.counts.done"
        )
        == 0
    )


def test_the_last_email_survives_the_restart_even_if_the_producer_is_slow_to_send_it(learner):
    learner.outcome("own-run", {"producer": SLOW_IO_THREAD})
    assert learner.value("run.counts.done") == 4


def test_a_prefetch_of_one_leaves_at_most_one_duplicate(learner):
    subscribe = 'channel.basic_consume("tasks", work)'
    edit = (subscribe, f"channel.basic_qos(prefetch_count=1); {subscribe}")
    shown = learner.outcome("again-claims", {"robust-worker": edit})
    assert re.search(r"\b[01] of 12 emails", shown)


def test_both_types_of_queue_keep_persistent_messages(learner):
    shown = learner.outcome("quorum-outcome", {"quorum-run": ("persistent=False", "persistent=True")})
    assert shown.count("10 of 10") == 2


@pytest.mark.parametrize(
    ("outcome", "answer"),
    [
        ("restart-outcome", "durable queue, transient messages: messages lost"),
        ("quorum-outcome", "What happened: the quorum queue"),
        ("kill-outcome", "What happened: all of them"),
    ],
)
def test_a_broker_that_the_lab_cannot_restart_gives_a_result_that_is_labeled_as_recorded(
    broker, tmp_path, monkeypatch, outcome, answer
):
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    monkeypatch.setenv("LABKIT_AMQP_URL", broker.amqp_url)
    monkeypatch.setenv("LABKIT_MANAGEMENT_URL", broker.management_url)
    uptime = broker.uptime()
    with learner_in("04", tmp_path) as learner:
        shown = learner.outcome(outcome)
    assert answer in shown
    assert "was recorded on RabbitMQ" in shown
    assert broker.uptime() >= uptime
