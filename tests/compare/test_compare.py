"""Strategies compared on the real broker: the same tasks, one run each, and what the table says about them."""

import contextlib
import time
from types import SimpleNamespace
from unittest.mock import MagicMock

import numpy as np
import pika.exceptions
import pytest
from hypothesis import settings
from support.runner.threads import new_threads

from labkit import brokers, tasks
from labkit.compare import Comparison, Strategy, compare, measure
from labkit.errors import UsageError, WaitTimeoutError
from labkit.ledger import Kind, Ledger
from labkit.results.one_run.run import Run
from labkit.results.run_facts.task_measures import Waits
from labkit.tap.tcp_proxy import TcpProxy

untimed = settings(deadline=None)  # the machine may be busy
SECONDS_PER_DOT = 0.02  # in the shared lab
# It has what it takes to plan a comparison, but can't run one.
NO_LAB = SimpleNamespace(
    workspace=SimpleNamespace(seconds_per_dot=0.1, session=MagicMock(version=None)),
    race_observers=[SimpleNamespace(needs_turns=True)],
)


# ---------------------------------------------------------------- what a strategy is


@pytest.mark.parametrize(
    ("strategy", "label"),
    [
        (Strategy(), "no prefetch limit"),
        (Strategy(prefetch=1), "prefetch 1"),
        (Strategy(prefetch=5, ack="automatic", queue_type="quorum"), "prefetch 5, automatic ack, quorum"),
        (
            Strategy(publish_first=True, priorities=(10, 0), confirms=False, ack="forgotten"),
            "no prefetch limit, forgotten ack, published first, priorities 10/0, no confirms",
        ),
        (Strategy(prefetch=1, name="fair"), "fair"),
        (Strategy(workers=4), "no prefetch limit, 4 workers"),
        (Strategy(prefetch=1, speeds=[1, 0.5]), "prefetch 1, speeds 1/0.5"),
    ],
)
def test_the_label_of_a_strategy_lists_its_settings(strategy, label):
    assert strategy.label == label


@pytest.mark.parametrize(
    ("text", "strategy"),
    [
        ("default", Strategy()),
        ("", Strategy()),
        ("prefetch=1", Strategy(prefetch=1)),
        ("prefetch=unlimited", Strategy()),
        (
            " prefetch = 5, ack=automatic,queue_type=quorum,publish_first=yes,priorities=10/0,confirms=off,name=all",
            Strategy(5, "automatic", "quorum", True, [10, 0], False, "all"),
        ),
        ("prefetch=1,workers=4", Strategy(prefetch=1, workers=4)),
        ("speeds=1/1/0.5", Strategy(speeds=(1, 1, 0.5))),
    ],
)
def test_a_strategy_is_parsed_from_a_string(text, strategy):
    assert {Strategy.parse(text): 1} == {strategy: 1}, "it can be a dictionary's key"


@pytest.mark.parametrize(
    "text",
    ["ack", "prefetch=-1", "prefetch=x", "prefetch=70000", "ack=never", "queue_type=stream", "speed=3",
     "confirms=maybe", "publish_first=2", "priorities=high", "1", "workers=two", "workers=0", "speeds=1/fast",
     "workers="],
)  # fmt: skip
def test_an_invalid_strategy_string_is_refused_with_advice(text):
    with pytest.raises(UsageError) as caught:
        Strategy.parse(text)
    assert caught.value.do


@pytest.mark.parametrize(
    "settings",
    [
        {"workers": 2, "speeds": (1,)},
        {"speeds": 3},
        {"prefetch": True},
        {"prefetch": 1.0},
        {"priorities": 3},
        {"priorities": (True,)},
    ],
)
def test_a_strategy_with_an_invalid_setting_is_refused(settings):
    with pytest.raises(UsageError):
        Strategy(**settings)


# ---------------------------------------------------------------- comparing


def test_fair_dispatch_holds_one_task_at_a_time_while_no_limit_gives_one_worker_all_heavy_tasks(lab):
    workload = tasks.alternating(10, heavy=5, light=1)
    plain, fair = lab.compare([Strategy(), Strategy(prefetch=1)], workload, 2, names=["Ada", "Ben"])
    for result in (plain, fair):
        assert result.run.ledger.task_ids() == [task.id for task in workload]
        assert result.done == result.published == 10
        assert [result.run.loads.final[name].delivered for name in ("Ada", "Ben")] == [
            len(result.run.ledger.delivered_to(name)) for name in ("Ada", "Ben")
        ]
        assert result.bound <= result.greedy
    assert plain.run.ledger.delivered_to("Ada") == [task.id for task in workload[::2]]
    for name in ("Ada", "Ben"):
        events = fair.run.ledger.events([Kind.DELIVERED, Kind.ACKNOWLEDGED])
        kinds = [event.kind for event in events if event.worker == name]
        assert kinds == [Kind.DELIVERED, Kind.ACKNOWLEDGED] * len(fair.run.ledger.delivered_to(name))
    assert plain.ratio > 1.3  # 25 dots for one worker, where 15 or 16 each would do
    assert fair.facts.waits(workload) == Waits(fair.waiting_median, fair.waiting_95, 10)
    assert plain.run.about["strategy"]["prefetch"] is None


def test_every_kind_of_strategy_does_all_tasks(lab):
    backlog, served, automatic, quorum, unconfirmed = lab.compare(
        [
            Strategy(publish_first=True),
            Strategy(priorities=(0, 10)),
            Strategy(ack="automatic"),
            Strategy(queue_type="quorum", prefetch=2),
            Strategy(confirms=False),
        ],
        tasks.equal(6),
        2,
        names=["Ada", "Ben"],
        loads=False,
    )
    for one in (backlog, served, automatic, quorum, unconfirmed):
        assert (one.done, one.lost, one.done_twice, one.redelivered) == (6, 0, 0, 0)
        assert not one.run.loads.final

    def shares(result):
        return [len(result.run.ledger.delivered_to(name)) for name in ("Ada", "Ben")]

    assert shares(backlog) == [6, 0], "a backlog without a limit is all the first worker's"
    assert backlog.spread == pytest.approx(0.5)
    assert shares(served) == [0, 6], "the higher priority is served first"


def test_each_strategy_can_have_its_own_workers(lab):
    workload = tasks.bursts(6, size=3, pause=0.2, cost=2)
    one, three, quick = lab.compare(
        [Strategy(workers=1), Strategy(workers=3), Strategy(speeds=(4,), name="quick")],
        workload,
        2,
        names=["Ada", "Ben"],
        loads=False,
    )
    assert [list(result.run.workers) for result in (one, three, quick)] == [
        ["Ada"],
        ["worker-1", "worker-2", "worker-3"],
        ["Ada"],
    ]
    assert len(one.bursts) == 2
    burst = 3 * 2 * SECONDS_PER_DOT  # the work in one
    assert min(one.bursts) >= 0.99 * burst and min(quick.bursts) >= 0.99 * burst / 4
    table = Comparison((one, three, quick)).table()
    assert "\nWorkers " in table and "\nTime per burst " in table


def test_tasks_without_an_acknowledgement_are_not_counted_as_done(lab):
    comparison = lab.compare(
        [Strategy(ack="forgotten", prefetch=1), Strategy()], tasks.equal(6), 2, loads=False
    )
    assert comparison[0].done == 0
    assert (comparison[0].stranded, comparison.winners) == (6, [comparison[1]])


@pytest.mark.parametrize("how", [{"speeds": [1, 3]}, {"workers": [1, 3]}, {"speeds": np.array([1, 3])}])
def test_each_worker_has_its_own_speed(lab, how):
    only = lab.compare(
        [Strategy(prefetch=1)], tasks.equal(8, cost=3), names=["Ada", "Ben"], loads=False, **how
    )[0]
    assert only.done == 8
    assert {worker["name"]: worker["speed"] for worker in only.run.about["workers"]} == {"Ada": 1, "Ben": 3}


def test_several_rounds_give_one_result_per_strategy(lab):
    before = len(lab.management.queues())
    comparison = lab.compare([Strategy()], tasks.equal(4), 2, repeat=2, loads=False)
    assert len(comparison) == 1
    assert "ran 2 times" in comparison.text
    assert len(lab.management.queues()) <= before + 1


def test_with_latency_each_window_of_prefetched_tasks_costs_a_round_trip(lab):
    workload = tasks.equal(20, cost=0)
    one, ten = lab.compare(
        [Strategy(prefetch=1), Strategy(prefetch=10)], workload, 1, latency=0.02, loads=False
    )
    assert one.makespan > 19 * 0.04  # a round trip for each
    assert ten.makespan > 0.04
    assert [worker["prefetch"] for worker in ten.run.about["workers"]] == [10]


@pytest.mark.parametrize(
    ("strategies", "workload", "settings"),
    [
        ([], [1], {}),
        (True, [1], {}),
        ([Strategy()], [1], {"workers": "fast"}),
        ([Strategy()], [1], {"speeds": ["fast"]}),
        ([Strategy()], [1], {"speeds": 2}),
        ([Strategy()], [1], {"speeds": []}),
        ([Strategy()], [1], {"workers": 3, "speeds": [1, 2]}),
        ([Strategy()], [1], {"workers": True}),
        ([Strategy()], [1], {"repeat": True}),
        ([1], [1], {}),
        ([Strategy()], [], {}),
        ([Strategy()], [1], {"workers": 0}),
        ([Strategy()], [1], {"repeat": 0}),
        ([Strategy()], [1], {"speed_up": 0}),
        ([Strategy()], [1], {"seconds_per_dot": -1}),
        ([Strategy()], [1], {"latency": -1}),
        ([Strategy()], [1], {"latency": -1}),
    ],
)
def test_invalid_settings_are_refused_before_anything_runs(strategies, workload, settings):
    with pytest.raises(UsageError):
        compare(NO_LAB, strategies, tasks.workload(workload) if workload else [], **settings)


def test_a_comparison_after_a_timeout_contains_only_its_own_tasks(lab):
    with pytest.raises(WaitTimeoutError):
        lab.compare([Strategy()], tasks.equal(2, cost=1000), 2, timeout=0.5, loads=False)
    workload = tasks.equal(4)
    again = lab.compare([Strategy()], workload, 2, loads=False)[0]
    assert again.run.ledger.task_ids() == [task.id for task in workload]
    assert again.done == 4


# ---------------------------------------------------------------- what is measured


def recorded(*events):
    """Return a run with these events: (second, kind, task, worker)."""
    ledger = Ledger.from_events((*event, None) for event in events)
    ledger.add(tasks.workload([1, 1]))
    return Run("recorded", ledger)


def test_times_are_measured_from_when_there_are_tasks_and_a_worker():
    run = recorded(
        (1, Kind.PUBLISHED, "a", None),
        (1, Kind.PUBLISHED, "b", None),
        (5, Kind.CONNECTED, None, "Ada"),
        (5, Kind.DELIVERED, "a", "Ada"),
        (5, Kind.STARTED, "a", "Ada"),
        (7, Kind.FINISHED, "a", "Ada"),
        (7, Kind.ACKNOWLEDGED, "a", "Ada"),
        (8, Kind.REDELIVERED, "b", "Ada"),
        (8, Kind.STARTED, "b", "Ada"),
        (9, Kind.FINISHED, "b", "Ada"),
        (9, Kind.ACKNOWLEDGED, "b", "Ada"),
    )
    result = measure(run, Strategy(), tasks.workload([2, 1]), 1, 1.0)
    assert result.makespan == 4
    assert (result.waiting_median, result.waiting_95) == (1.5, 3)
    assert result.redelivered == 1
    assert result.throughput == 0.5
    assert result.ratio == pytest.approx(4 / 3)
    assert result.bound_ratio == pytest.approx(4 / 3)
    assert result.spread == 1


def test_a_run_without_events_has_metrics_too():
    result = measure(recorded(), Strategy(), tasks.equal(1), 1, 0.0)
    assert (result.makespan, result.throughput, result.ratio, result.waiting_95) == (0, 0, None, 0)
    assert "no prefetch" in str(Comparison((result,)))


# ---------------------------------------------------------------- the TCP proxy


def test_a_tcp_proxy_delays_both_directions_and_keeps_the_order(broker):
    parameters = broker.parameters("test relay")
    with TcpProxy(parameters, 0.05) as proxy:
        connection = brokers.connect(proxy.parameters_to(parameters))
        channel = connection.channel()
        queue = channel.queue_declare("", exclusive=True).method.queue
        before = time.perf_counter()
        channel.queue_declare(queue, passive=True)
        assert time.perf_counter() - before >= 0.1
        for number in range(200):
            channel.basic_publish("", queue, str(number).encode())
        got = []
        for _, _, body in channel.consume(queue, auto_ack=True, inactivity_timeout=30):
            got.append(int(body))
            if len(got) == 200:
                break
        assert got == list(range(200))
        connection.close()
    assert parameters.port != proxy.port  # the original is unchanged


def test_closing_a_tcp_proxy_cuts_its_connections_and_ends_its_thread(broker):
    parameters = broker.parameters("test relay")
    proxy = TcpProxy(parameters, 0.0)
    connection = brokers.connect(proxy.parameters_to(parameters))
    assert new_threads("tcpproxy")
    proxy.close()
    proxy.close()
    assert not new_threads("tcpproxy")
    with pytest.raises(pika.exceptions.AMQPError):
        connection.channel()


@pytest.mark.parametrize("seconds", [-1, 11, "1", None, True])
def test_an_invalid_delay_is_refused(broker, seconds):
    with pytest.raises(UsageError):
        TcpProxy(broker.parameters("test relay"), seconds)


# ---------------------------------------------------------------- how long it will take


def announcement(workload, **settings):
    """Return what is printed before a comparison, which then fails because there is no lab."""
    said = []
    with contextlib.suppress(AttributeError):
        compare(NO_LAB, [Strategy(), Strategy(prefetch=1)], workload, on_progress=said.append, **settings)
    return said


def test_a_long_comparison_is_announced_with_the_speed_up_that_makes_it_short():
    hours = tasks.bursts(800, size=100, pause=3600.0, cost=20)
    (said,) = announcement(hours)
    assert said.startswith(
        "This will take about 14.1 h (2 runs). With a speed-up of 100, it would take about 507 s."
    )
    (shorter,) = announcement(hours, speed_up=100)
    assert "507 s" in shorter and "speed-up" not in shorter, "tasks stay long enough to be measured"
    assert announcement(tasks.equal(10)) == []


def test_a_speed_up_that_still_leaves_hours_is_not_suggested():
    (said,) = announcement([tasks.timed(20, delay=86_400)] * 10, in_turn=True)
    assert "18.0 days" in said and "speed-up" not in said


def test_a_file_with_a_task_of_days_gets_an_estimate_instead_of_an_error():
    (said,) = announcement(tasks.read([{"duration_h": 72}]), in_turn=True)
    assert "6.0 days" in said and "simulate(" in said


def test_a_long_comparison_reports_too_few_workers_and_offers_the_model_if_it_can():
    day = [tasks.timed(600, delay=6)] * 101
    shortage, estimate = announcement(day)
    assert "about 11 workers" in shortage and "labkit.compare.simulate(" in estimate
    (estimate,) = announcement(day, workers=11, seconds_per_dot=0)
    assert "seconds_per_dot is 0" in estimate and "simulate(" not in estimate


def test_tasks_that_are_too_short_are_counted_and_those_without_work_are_not():
    workload = tasks.workload([0, 1, 1, 50])
    assert measure(recorded(), Strategy(), workload, [1, 2], 0.015).too_short == 2
    assert measure(recorded(), Strategy(), workload, [1], 0.015).too_short == 0
