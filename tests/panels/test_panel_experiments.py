"""Every setting of a "Try it" panel changes what the broker does, and the result says what happened."""

import itertools
from collections import Counter

import pytest
from pika.channel import Channel

from labkit.ledger import Kind, Outcome
from labkit.panels import crashes, dispatch, failing_tasks, restart
from labkit.panels.failing_tasks import BAD_TASK, DEAD_LETTER_QUEUE, MAX_ATTEMPTS

SECONDS_PER_DOT = 0.02


def perform(lab, experiment, **changes):
    return experiment.perform(lab, **{**experiment.defaults, **changes})


def shares(run):
    return [len(run.ledger.finished_by(name)) for name in run.workers]


def most_held(run):
    """Return the most unacknowledged deliveries that any worker had at one time."""
    held = Counter()
    peak = 0
    for event in run.ledger.events({Kind.DELIVERED, Kind.ACKNOWLEDGED}):
        held[event.worker] += 1 if event.kind is Kind.DELIVERED else -1
        peak = max(peak, held[event.worker])
    return peak


def attempts(run):
    return sum(span.task_id == BAD_TASK for span in run.ledger.spans())


# Round-robin and prefetch.


def test_round_robin_gives_every_long_task_to_the_same_workers(lab):
    result = perform(lab, dispatch.ROUND_ROBIN, workers=4)
    ledger = result.run.ledger
    costs = [
        {ledger.task(task_id).cost for task_id in ledger.finished_by(name)} for name in result.run.workers
    ]
    assert costs == [{15}, {3}, {15}, {3}]
    assert shares(result.run) == [3] * 4 and "in turn" in result.sentence


def test_the_first_worker_gets_everything_if_the_workers_start_late(lab):
    lab.seconds_per_dot = 0.002
    result = perform(lab, dispatch.ROUND_ROBIN, mix="equal", start_first=False)
    assert shares(result.run) == [12, 0]
    assert result.sentence == result.run.explain() and "12 tasks were already waiting" in result.sentence


def test_the_prefetch_limits_what_a_worker_holds(lab):
    run = perform(lab, dispatch.FAIR_DISPATCH, prefetch=2, workers=3, slow_worker=True).run
    assert most_held(run) <= 2 and run.counts.done == dispatch.FAIR_DISPATCH_TASKS
    assert [(worker["prefetch"], worker["speed"]) for worker in run.about["workers"]] == [
        (2, 1),
        (2, 0.5),
        (2, 1),
    ]
    assert run.loads.samples, "the load chart has nothing to show"


@pytest.mark.night
def test_prefetch_0_means_no_limit(lab):
    lab.seconds_per_dot = 0.1
    run = perform(lab, dispatch.FAIR_DISPATCH, prefetch=0).run
    assert shares(run) == [10, 10] and most_held(run) > 1


# Crashes.


def test_a_crash_loses_tasks_with_automatic_acks(lab):
    result = perform(lab, crashes.LOST_MESSAGES, tasks=6)
    counts = result.run.counts
    assert counts.lost > 0 and counts.done + counts.lost == 6
    assert result.sentence.startswith("The lab crashed Ada") and result.summary == f"{counts.lost} lost"


def test_manual_acks_return_the_only_workers_tasks_to_the_queue(lab):
    result = perform(lab, crashes.LOST_MESSAGES, ack="manual", workers=1, tasks=4, crash_in=1)
    assert (result.run.counts.lost, result.run.counts.waiting) == (0, 4)
    assert result.summary == "4 returned to the queue"


def test_the_result_says_so_if_ada_never_reached_the_task_to_crash_in(lab):
    result = perform(lab, crashes.LOST_MESSAGES, workers=3, tasks=4, crash_in=3)
    assert result.run.counts.done == 4 and "Ada didn't crash" in result.sentence


def test_messages_that_are_never_acknowledged_stay_with_their_workers(lab):
    result = perform(lab, crashes.ACKNOWLEDGEMENTS, ack_when="never", crash_when="never")
    assert result.summary == "6 unacknowledged"
    assert "held a total of 6 messages" in result.sentence and "queue" not in result.sentence


@pytest.mark.parametrize(
    ("ack_when", "crash_when", "lost", "twice"),
    [
        ("before", "middle", 1, 0),
        ("after", "after", 0, 1),
        pytest.param("after", "middle", 0, 0, marks=pytest.mark.night),
        pytest.param("before", "after", 0, 0, marks=pytest.mark.night),
    ],
)
def test_the_timing_of_the_ack_decides_between_loss_and_duplicates(lab, ack_when, crash_when, lost, twice):
    run = perform(lab, crashes.ACKNOWLEDGEMENTS, ack_when=ack_when, crash_when=crash_when, crash_in=1).run
    assert any(run.ledger.events({Kind.CRASHED}))
    assert (run.counts.lost, run.counts.done_twice) == (lost, twice)


@pytest.mark.night
def test_without_acks_a_crash_repeats_all_of_adas_work(lab):
    run = perform(lab, crashes.ACKNOWLEDGEMENTS, ack_when="never", crash_when="after", crash_in=3).run
    assert (run.counts.done_twice, run.counts.waiting) == (3, 6)


# Failing tasks.


@pytest.mark.parametrize(
    ("answer", "requeue", "summary"),
    [
        ("ack", True, "deleted"),
        ("nack", False, "discarded"),
        ("reject", False, "discarded"),
        ("nack", True, "endless requeue loop"),
        ("reject", True, "endless requeue loop"),
    ],
)
def test_requeue_decides_whether_a_failed_task_comes_back(lab, monkeypatch, answer, requeue, summary):
    lab.seconds_per_dot = 0.002
    methods = set()
    send = Channel._send_method

    def record(channel, method, *content):
        methods.add(method.NAME)
        send(channel, method, *content)

    monkeypatch.setattr(Channel, "_send_method", record)
    result = perform(lab, failing_tasks.REJECTIONS, answer=answer, requeue=requeue)
    assert result.summary == summary
    assert attempts(result.run) == (MAX_ATTEMPTS if "loop" in summary else 1)
    assert methods & {"Basic.Nack", "Basic.Reject"} == {f"Basic.{answer.title()}"} - {"Basic.Ack"}


@pytest.mark.parametrize("failure", ["always", "crash"])
def test_the_delivery_limit_moves_a_bad_task_to_the_dead_letter_queue(lab, failure):
    result = perform(lab, failing_tasks.RETRIES, limit=2, failure=failure)
    assert result.summary == "dead-lettered after 3 deliveries"
    assert lab.depth(DEAD_LETTER_QUEUE)[0] == 1 and result.run.counts.done == 5
    assert len(list(result.run.ledger.events({Kind.CRASHED}))) == (3 if failure == "crash" else 0)


@pytest.mark.parametrize(("limit", "outcome"), [(1, Outcome.LOST), (2, Outcome.DONE)])
def test_a_task_that_fails_twice_needs_a_limit_of_2(lab, limit, outcome):
    run = perform(lab, failing_tasks.RETRIES, limit=limit, dead_letter=False, failure="twice").run
    assert run.ledger.outcome(BAD_TASK) is outcome and attempts(run) == limit + 1


@pytest.mark.night
@pytest.mark.parametrize("failure", ["always", "crash"])
def test_without_a_limit_the_panel_cuts_the_loop_off(lab, failure):
    result = perform(lab, failing_tasks.RETRIES, limit=None, dead_letter=False, failure=failure)
    assert result.summary == "endless requeue loop"
    assert attempts(result.run) == MAX_ATTEMPTS and result.run.counts.lost == 0


# Restarts.


@pytest.mark.night
@pytest.mark.parametrize(
    ("queue_type", "durable", "persistent", "summary"),
    [
        ("classic", True, True, "everything survived"),
        ("classic", True, False, "messages lost"),
        ("classic", False, True, "queue lost"),
        ("quorum", True, False, "everything survived"),
    ],
)
def test_what_survives_a_restart(lab, queue_type, durable, persistent, summary):
    if not lab.broker.can_restart:
        pytest.skip("This broker can't be restarted.")
    result = perform(lab, restart.DURABILITY, queue_type=queue_type, durable=durable, persistent=persistent)
    if not durable and lab.version >= (4, 3):
        assert result.summary == "refused"
    else:
        assert result.summary == summary and result.run.ledger.downtimes()


def test_a_non_durable_quorum_queue_is_refused(lab):
    result = perform(lab, restart.DURABILITY, queue_type="quorum", durable=False)
    assert "quorum queues must be durable" in result.sentence and result.run is None


def test_a_broker_that_cannot_be_restarted_gets_a_recorded_result(lab, monkeypatch):
    monkeypatch.setattr(type(lab.broker), "can_restart", False)
    result = perform(lab, restart.DURABILITY)
    assert result.sentence.startswith("The lab can't restart this broker.")
    assert result.summary == "messages lost (recorded)" and result.run is None


@pytest.mark.night
@pytest.mark.parametrize(
    "experiment", [crashes.ACKNOWLEDGEMENTS, failing_tasks.REJECTIONS], ids=["03", "03b"]
)
def test_every_combination_of_settings_ends_and_accounts_for_every_task(lab, experiment):
    lab.seconds_per_dot = 0.005
    names = [setting.name for setting in experiment.settings]
    for values in itertools.product(*(setting.options for setting in experiment.settings)):
        result = experiment.perform(lab, **dict(zip(names, values, strict=True)))
        assert result.run.counts.adds_up, values
