"""A comparison can make tasks fail, and each strategy's policy decides what happens to them."""

from collections import Counter

import pytest
from support.compare.plans import plan_for

from labkit import Run, Strategy, tasks
from labkit.commands.compare.fault_option import parse_faults
from labkit.compare import Fault, Scenario, simulate, study
from labkit.compare.racing.worker_kinds import check_plan
from labkit.errors import UsageError
from labkit.experiments import requeue_loops
from labkit.ledger import Kind
from labkit.results.verdict_causes.task_failures import (
    DeliveryLimitReached,
    HandlerError,
    RequeueLoop,
    of_errors,
    of_loop,
)

SECONDS_PER_DOT = 0.02
RETRY = "on_error=retry,retry_delays=0.1/300ms"
REQUEUE = "prefetch=1,on_error=requeue"


def failures(result):
    """Return the number of failed attempts at each task."""
    return Counter(event.task_id for event in result.run.ledger.events({Kind.FAILED}))


def failing_positions(count, **shares):
    plan = plan_for(workload=[1] * count, **shares)
    return [{number for number, task in enumerate(plan.tasks) if task.id in ids} for ids in plan.failing]


class Broken(Strategy):
    def settings_for(self, worker, speeds):
        return {"handlers": {"dots": lambda task, fields: 1 / (task.cost - 2)}}


# --- before the race -------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("count", "once", "always", "expected"),
    [(100, 0.1, 0.02, [10, 2]), (10, 0.01, 0, [1, 0]), (10, 0, 1, [0, 10]), (3, 0.5, 0.5, [1, 2])],
)
def test_the_shares_are_exact_and_pick_the_same_tasks_every_time(count, once, always, expected):
    chosen = failing_positions(count, fail_once=once, fail_always=always)
    assert [*map(len, chosen)] == expected
    assert chosen[0].isdisjoint(chosen[1])
    assert chosen == failing_positions(count, fail_once=once, fail_always=always)


def test_the_tasks_of_a_file_can_fail(tmp_path):
    path = tmp_path / "jobs.csv"
    path.write_text("duration_s\n" + "0.5\n" * 20)
    assert len(plan_for(workload=tasks.read(path), fail_once=0.25).failing.once) == 5


def test_a_scenario_s_shares_apply_unless_they_are_overridden():
    scenario = Scenario("mine", "", "", "", lambda: [1] * 10, ["prefetch"], fail_always=0.2)
    assert len(plan_for(scenario=scenario).failing.always) == 2
    assert not plan_for(scenario=scenario, fail_always=0).failing.always


@pytest.mark.parametrize(
    "shares",
    [{"fail_once": 10}, {"fail_always": -0.1}, {"fail_once": "10%"}, {"fail_once": 0.6, "fail_always": 0.6}],
)
def test_an_invalid_share_is_refused(shares):
    with pytest.raises(UsageError, match=next(iter(shares))):
        plan_for(workload=[1], **shares)


@pytest.mark.parametrize(
    "fault", [Fault("fail", seconds=0), Fault("fail", "worker-1"), Fault("join", seconds=1)], ids=repr
)
def test_only_the_fault_fail_has_a_length_and_it_hits_every_worker(fault):
    with pytest.raises(UsageError):
        plan_for(workload=[1], faults=[fault])


def test_the_command_line_reads_the_length_of_the_fault():
    assert parse_faults(["fail:500ms@2"]) == [Fault("fail", after=2, seconds=0.5)]


@pytest.mark.parametrize(
    "settings",
    [
        {"retry_limit": 3},
        {"on_error": "requeue", "retry_delays": [2]},
        {"on_error": "retry", "retry_delays": []},
        {"on_error": "retry", "retry_delays": [0]},
        {"on_error": "retry", "retry_limit": 0},
    ],
)
def test_retry_settings_that_cannot_take_effect_are_refused(settings):
    with pytest.raises(UsageError, match="retry_"):
        Strategy(**settings)


def test_retry_policies_have_different_labels_and_can_be_saved():
    texts = ["on_error=retry", RETRY, f"{RETRY},retry_limit=5", "on_error=retry,retry_delays=0.1"]
    policies = [*map(Strategy.parse, texts)]
    assert policies[2] == Strategy(on_error="retry", retry_delays=[0.1, 0.3], retry_limit=5)
    assert len({policy.label for policy in policies}) == len(policies)
    assert [Strategy.from_settings(policy.settings()) for policy in policies] == policies


FAILURES = [
    ({"fail_once": 0.1}, "fail_once"),
    ({"fail_always": 0.1}, "fail_always"),
    ({"faults": [Fault("fail")]}, "'fail'"),
]


@pytest.mark.parametrize(("settings", "name"), FAILURES)
@pytest.mark.parametrize("run", [simulate, study])
def test_the_model_refuses_failures(run, settings, name):
    with pytest.raises(UsageError, match=name):
        run(workload=[1] * 10, **settings)


@pytest.mark.parametrize(("settings", "name"), [*FAILURES, ({"strategies": RETRY}, "retries")])
@pytest.mark.parametrize("kind", [{"worker_kind": "processes"}, {"command": "python worker.py"}])
def test_only_threads_can_fail_and_retry(kind, settings, name):
    with pytest.raises(UsageError, match=name):
        check_plan(plan_for(workload=[1] * 10, **kind, **settings))


def test_a_speed_up_that_a_retry_delay_cannot_follow_is_refused():
    assert plan_for(RETRY, [1]).max_speed_up == 10
    with pytest.raises(UsageError, match="retry delay"):
        plan_for(RETRY, [1], speed_up=11)


# --- on the broker ---------------------------------------------------------------------------


def test_each_policy_handles_the_same_failing_tasks(lab):
    policies = ["prefetch=1", "on_error=acknowledge", RETRY, f"{RETRY},retry_limit=4,queue_type=quorum"]
    comparison = lab.compare(policies, [1] * 20, fail_once=0.2, fail_always=0.1, loads=False)
    counts = [result.run.counts for result in comparison]
    outcomes = [(own.done, own.dead_lettered, own.lost) for own in counts]
    assert outcomes == [(14, 6, 0), (14, 0, 6), (18, 2, 0), (18, 2, 0)]
    assert [failures(result).total() for result in comparison] == [6, 6, 4 + 2 * 3, 4 + 2 * 4]
    assert len({frozenset(failures(result)) for result in comparison}) == 1
    assert of_errors(list(comparison)) is None
    assert not any(map(of_loop, comparison))


@pytest.mark.parametrize(
    "name", ["queue-per-worker", "queue-per-customer", "priority-queue", "shortest-queue", "polling"]
)
def test_a_retried_task_returns_to_its_own_queue(name, lab):
    workload = [tasks.timed(1, key=f"key-{number % 4}", priority=number % 2) for number in range(12)]
    (result,) = lab.compare(f"{name},{RETRY}", workload, fail_once=1, loads=False)
    ledger = result.run.ledger
    assert result.done == failures(result).total() == 12
    retries = [event for event in ledger.events({Kind.DELIVERED}) if event.note]
    assert len(retries) == 12
    assert all(f"from {ledger.routing.queue_of[event.task_id]}.wait-" in event.note for event in retries)


def test_an_autoscaler_comes_back_for_a_retried_task(lab):
    scaler = "autoscale,min_workers=0,startup=0,cooldown=0,interval=0.1,on_error=retry,retry_delays=3"
    (result,) = lab.compare(scaler, [1] * 2, fail_once=1, loads=False)
    assert result.done == failures(result).total() == 2


def test_a_retry_delay_follows_the_speed_up_and_counts_toward_the_time_to_finish(lab):
    (result,) = lab.compare("on_error=retry,retry_delays=80", [0], fail_once=1, speed_up=100, loads=False)
    assert result.facts.times.waits().longest < 0.8 <= result.times_to_finish.longest < 8


def test_a_loop_during_an_outage_is_left_alone(lab, monkeypatch, tmp_path):
    monkeypatch.setattr(requeue_loops, "HANDLER_PATIENCE", 0.2)
    outage = Fault("fail", after=0.2, seconds=5)
    (result,) = lab.compare(REQUEUE, [10] * 20, faults=[outage], speed_up=2, loads=False)
    result.run.save(tmp_path / "run.jsonl")
    saved = Run.load(tmp_path / "run.jsonl")
    times = [event.time for event in result.run.ledger.events({Kind.FAILED})]
    assert result.done == 20
    assert 2 < times[-1] - times[0] <= 2.5
    assert [(fault.what, fault.seconds) for fault in saved.facts.faults] == [("fail", 2.5)]
    assert of_loop(result) is None


def test_a_requeue_loop_ends_once_everything_else_is_done(lab):
    quorum = type("Limited", (Strategy,), {"queue_arguments": lambda self, queue: {"x-delivery-limit": 8}})
    policies = [REQUEUE, quorum(prefetch=1, on_error="requeue", queue_type="quorum")]
    classic, limited = lab.compare(policies, [1] * 10, fail_always=0.1, loads=False)
    assert (classic.done, of_loop(classic), classic.facts.faults) == (9, RequeueLoop(1), [])
    assert (limited.done, of_loop(limited), failures(limited).total()) == (9, DeliveryLimitReached(1), 9)


def test_a_strategy_that_loops_forever_loses_to_one_that_ends(lab):
    policies = ["prefetch=10,on_error=requeue", "prefetch=1,on_error=dead-letter"]
    comparison = lab.compare(policies, [1] * 20, fail_once=0.1, fail_always=0.05, loads=False)
    table = comparison.to_dataframe()
    assert table[["looping", "missing", "winner"]].to_numpy().tolist() == [[1, 1, False], [0, 3, True]]
    assert comparison.verdict.price is None
    assert comparison.with_goal(deadline=60).winners[0].name == comparison[1].name


def test_the_end_of_a_loop_does_not_wait_for_the_broker_s_counts_to_settle(lab):
    (result,) = lab.compare(REQUEUE, [10] * 2, fail_always=0.5)
    assert requeue_loops.MIN_ROUNDS <= failures(result).total() < 15


def test_a_requeue_loop_ends_even_if_it_blocks_the_queue(lab):
    (result,) = lab.compare(REQUEUE, [1] * 20, fail_always=0.5, loads=False)
    assert result.done < 10
    assert of_loop(result) == RequeueLoop(tasks=2, blocked=18 - result.done)


def test_a_handler_s_exception_is_shown_and_its_loop_ends(lab, monkeypatch):
    monkeypatch.setattr(requeue_loops, "HANDLER_PATIENCE", 0.2)
    comparison = lab.compare(["prefetch", Broken(name="mine", on_error="requeue")], [1, 2, 2], loads=False)
    error = "ZeroDivisionError: division by zero"
    assert of_errors(list(comparison)) == HandlerError(error, tasks=2, strategy="mine")
    assert of_loop(comparison["mine"]) == RequeueLoop(2)
    assert error in str(comparison["mine"].run.explain())
