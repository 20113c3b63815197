"""Every setting takes effect, or the user is told before the run."""

import json
import pickle
import sys
from dataclasses import dataclass, fields
from itertools import accumulate

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.compare.plans import plan_for

from labkit import Strategy, tasks
from labkit.clients import Retries
from labkit.clients.declaration import Support
from labkit.clients.worker_settings import WorkerSettings, options
from labkit.compare import Fault, simulate, study
from labkit.compare.racing.own_command import UNSEEN_STARTS, command_words, early_acks, mismatches
from labkit.compare.racing.worker_kinds import check_plan, warning_sentences
from labkit.compare.strategies.strategy import (
    UndefinedStrategy,
    _label_part,
    built_in_class,
    named_strategies,
    with_settings,
)
from labkit.errors import UsageError
from labkit.ledger import Span
from labkit.ledger.worker_setup import Subscription, WorkerSetup


def custom(per_worker=lambda worker: {}, arguments=None, **settings):
    class Custom(Strategy):
        def settings_for(self, worker, speeds):
            return per_worker(worker)

        def queue_arguments(self, queue):
            return arguments or {}

    return Custom(**settings)


def warnings_of(strategy, kind="threads", command="", workload=(1, 2), **arguments):
    plan = plan_for([strategy], workload, worker_kind=kind, command=command, **arguments)
    return warning_sentences(plan, check_plan(plan))


def test_every_setting_says_where_it_takes_effect():
    for owner in {WorkerSettings, *map(built_in_class, named_strategies().values())}:
        for field in fields(owner):
            assert isinstance(field.metadata["support"], Support), field.name
            assert set(field.metadata["support_of"]) <= set(field.metadata["choices"]), field.name


def test_a_process_can_read_each_of_its_options():
    for field in options():
        assert field.metadata["choices"] or field.metadata["parse"] is not str, field.name


@pytest.mark.parametrize(
    "name", ["two-choices", "reserved-workers", "queue-per-worker", "polling", "autoscale"]
)
def test_every_setting_changes_the_label_and_the_pika_code(name):
    base = f"{name},on_error=retry"  # without it, the retry settings are refused
    usual = Strategy.parse(base)
    examples = {"prefetch": "7", "hashing": "producer", "reserved_for": "video", "metric": "ready"}
    for field in fields(usual):
        if name == "two-choices" or field not in fields(Strategy):
            changed = Strategy.parse(
                f"{base},{field.name}={examples.get(field.name, field.metadata['example'])}"
            )
            assert changed.label != usual.label, field.name
            assert changed.pika_code() != usual.pika_code() or field.name == "name", field.name


def test_a_new_setting_keeps_the_values_0_and_1():
    @dataclass(frozen=True)
    class Batched(Strategy):
        batch: int = 5

    assert "batch=1" in Batched(batch=1).pika_code()
    assert len({_label_part("batch", value) for value in (0, 1, False, True)}) == 4


class WithClassAttribute(Strategy):
    queue_type = "quorum"


@pytest.mark.parametrize(
    ("strategy", "name"),
    [
        ("prefetch=1,ack=automatic", "prefetch count"),
        ("ack_when=before,on_error=requeue", "on_error"),
        ("priorities=1/2/3", "3 priorities"),
        ("single-active-consumer,priorities=0/10", "consumer priorities"),
        (custom(lambda worker: {"prefetch": 9}, prefetch=2), "for prefetch"),
        (custom(priorities=(5, 0)), "for priority"),
        (custom(lambda worker: {"crash_when": "after"}), "crash_when"),
        (custom(arguments={"x-max-lenght": 1}), "x-max-length?"),
        (custom(arguments={"x-overflow": "reject-publish"}), "x-overflow"),
        (custom(arguments={"x-queue-type": "classic"}, queue_type="quorum"), "queue_type"),
        (WithClassAttribute(), "queue_type"),
    ],
)
def test_a_setting_without_effect_gets_one_warning(strategy, name):
    (warning,) = warnings_of(strategy)
    assert name in warning


def test_the_usual_strategies_get_no_warning():
    plan = plan_for(["round-robin", "prefetch", "polling", "two-choices"], [1, 2])
    assert warning_sentences(plan, check_plan(plan)) == []


def test_a_worker_that_joins_is_checked_before_the_run():
    strategy = custom(lambda worker: {"crash_in": 1} if worker == 2 else {})
    assert warnings_of(strategy, "processes") == []
    with pytest.raises(UsageError, match="crash_in"):
        warnings_of(strategy, "processes", faults=[Fault("join")])


def test_a_label_does_not_deny_a_limit_that_settings_for_sets():
    strategy = custom(lambda worker: {"prefetch": 3})
    assert [result.name for result in simulate([strategy, custom()], [1, 2])] == [
        "Custom",
        "Custom, no prefetch limit",
    ]


def test_utilization_follows_the_slots_and_speeds_from_settings_for():
    pair = [custom(lambda worker: {"concurrency": 2, "speed": 3}), Strategy(concurrency=2, speeds=(3, 3))]
    first, second = (plan_for([strategy], tasks.poisson(20)).tasks for strategy in pair)
    assert [task.delay for task in first] == [task.delay for task in second]


def test_a_classic_queue_keeps_its_first_single_active_consumer_in_the_model():
    def per_worker(worker):
        return {"queue_settings": {"tasks": {"priority": worker}}}

    pair = [
        custom(per_worker, {"x-single-active-consumer": True}, queue_type=kind)
        for kind in ("classic", "quorum")
    ]
    assert [list(result.tasks_per_worker.values()) for result in simulate(pair, [1] * 6)] == [[6, 0], [0, 6]]


def test_the_model_refuses_a_task_that_would_fail():
    with pytest.raises(UsageError, match="user_id"):
        simulate(["prefetch"], [tasks.job("send-email", {})])


def test_retries_keep_their_delay_and_their_limit_in_a_race(lab):
    def fail(task, fields):
        raise RuntimeError("try later")

    strategy = custom(lambda worker: {"handlers": {"dots": fail}, "retries": Retries("tasks", (0.3,), 3)})
    (result,) = lab.compare([strategy], [0], loads=False)
    first, _, third = result.run.to_dataframe(per="delivery")["delivered"]
    assert third - first >= 0.59


# --- parameters ----------------------------------------------------------------------------------


class Split(Strategy):
    def __init__(self, cut=2, **settings):
        super().__init__(**settings)
        self.cut = cut
        self.reserve = 2 * (self.prefetch or 0)

    def queue_for(self, task, workers):
        return "short" if task.cost < self.cut else "long"

    def queues_for(self, worker, queues):
        return ["long"] if worker else ["short"]


class TakesNoSettings(Split):
    def __init__(self, cut):
        super().__init__(cut, prefetch=1)


@pytest.mark.parametrize("strategy", [Split(0.5, prefetch=1), TakesNoSettings(0.5)])
def test_a_parameter_survives_changing_saving_and_pickling(strategy):
    changed = with_settings(with_settings(strategy, prefetch=3), speeds=(1, 2))
    saved = Strategy.from_settings(json.loads(json.dumps(changed.settings())))
    for copy in (changed, saved, with_settings(pickle.loads(pickle.dumps(changed)), name="copy")):
        assert (copy.cut, copy.prefetch, copy.speeds) == (0.5, 3, (1, 2))
    assert eval(strategy.code()) == strategy != with_settings(type(strategy)(7), prefetch=1)


def test_a_derived_parameter_follows_its_setting_and_an_assigned_one_stays():
    strategy = Split(prefetch=1)
    strategy.cut = 9
    changed = with_settings(strategy, prefetch=3)
    assert (changed.reserve, changed.cut) == (6, 9)


@pytest.mark.parametrize("argument", [len, "amqp://ada:hunter2@localhost", {"password": "hunter2"}])
def test_an_argument_that_cannot_be_saved_is_not_replaced_by_its_default(argument):
    text = json.dumps(Split(argument).settings())
    assert "hunter2" not in text
    assert isinstance(Strategy.from_settings(json.loads(text)), UndefinedStrategy)


def test_a_study_says_beforehand_that_the_varied_setting_is_replaced():
    told = []
    study(
        [custom(lambda worker: {"prefetch": 9})], [1, 2], vary={"prefetch": [1, 2]}, on_progress=told.append
    )
    assert "settings_for" in told[0]


# --- commands ------------------------------------------------------------------------------------


@given(st.text(), st.none() | st.integers(1, 65535))
def test_a_value_stays_within_its_argument(queue, prefetch):
    assert command_words("run -p={prefetch} {queue} 'a b'", queue, prefetch) == [
        "run",
        f"-p={prefetch or 0}",
        queue,
        "a b",
    ]


@given(st.text("ab ,={}-", min_size=1))
def test_a_typed_command_keeps_its_commas(text):
    strategy = Strategy.parse(f"name=v2,command=run {text},prefetch=3")
    assert (strategy.name, strategy.command, strategy.prefetch) == ("v2", f"run {text}".strip(), 3)


@given(st.integers(0, 2), st.integers(0, 2), *[st.sampled_from(["manual", "automatic"])] * 2)
def test_a_mismatch_is_reported_exactly_if_the_worker_behaved_differently(asked, used, asked_ack, used_ack):
    strategy = Strategy(prefetch=asked or None, ack=asked_ack)
    seen = WorkerSetup("own name", kind="program", subscription=Subscription("compare", used), ack=used_ack)
    found = mismatches(
        strategy, "run {prefetch}", {"worker-1": WorkerSettings(**strategy.team_settings())}, [seen]
    )
    assert len(found) == (asked_ack != used_ack or (used_ack == "manual" and asked != used))


def test_a_command_is_warned_about_a_missing_placeholder_and_json_bodies():
    def count(command, workload):
        return len(warnings_of("prefetch=1", "command", command, workload, seconds_per_dot=0))

    assert [count("run {prefetch}", [1]), count("run", [1]), count("run {prefetch}", [1.5])] == [0, 1, 1]


def test_a_missing_program_is_refused_before_any_strategy_runs(lab, monkeypatch):
    monkeypatch.setattr(lab.workspace, "lane", lambda **_: pytest.fail("A strategy began."))
    with pytest.raises(UsageError, match="no-such-program"):
        lab.compare(["prefetch", "command=no-such-program"], [1])


@given(st.lists(st.integers(2, 9), min_size=2, max_size=9), st.booleans())
def test_a_worker_that_acknowledges_first_is_told_from_one_that_does_not(costs, acks_first):
    workload = tasks.workload(costs)
    acks = accumulate([0, *costs[:-1]] if acks_first else costs)
    attempts = [
        Span(task.id, "Ada", 0, 0, ack + 0.002, "held", False, 0)
        for task, ack in zip(workload, acks, strict=True)
    ]
    assert len(early_acks(Strategy(), attempts, workload)) == acks_first


def test_a_worker_that_acknowledges_everything_immediately_is_doubted():
    workload = tasks.equal(6, cost=5)
    attempts = [
        Span(task.id, "Ada", 0, 0, 0.003 * number, "held", False, 0)
        for number, task in enumerate(workload, 1)
    ]
    assert len(early_acks(Strategy(), attempts, workload)) == 1


def test_a_requeued_task_casts_doubt_on_the_waits_of_a_command(lab):
    program = (
        "import os, sys, pika; channel = pika.BlockingConnection(pika.URLParameters(os.environ['AMQP_URL'])).channel();"
        "channel.basic_consume(sys.argv[1], lambda channel, method, *_:"
        " (channel.basic_ack if method.redelivered else channel.basic_nack)(method.delivery_tag));"
        "channel.start_consuming()"
    )
    (result,) = lab.compare(["prefetch=3"], [1], 1, command=f'"{sys.executable}" -c "{program}"', loads=False)
    assert (result.done, result.redelivered) == (1, 1)
    assert UNSEEN_STARTS in result.run.about["notes"]
    (caveat,) = result.run.about["caveats"]
    assert "no prefetch limit instead of prefetch 3" in caveat


def test_the_ideal_time_follows_a_pace_from_settings_for():
    strategy = custom(lambda worker: {"seconds_per_dot": 2})
    (result,) = simulate([strategy], [1] * 4, seconds_per_dot=1)
    assert result.bound == pytest.approx(4)
