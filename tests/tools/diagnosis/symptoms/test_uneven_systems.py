"""``labkit loads`` on a recording of the systems in ``record_uneven.py``, and on simulated pools."""

import functools
import json
import re
from random import Random
from types import SimpleNamespace

import pytest
from support.tools.recorded_api import recording, replay
from support.tools.simulated_api import TICK, Message, SimulatedSystem, Worker

from labkit.tools.diagnosis.output import report_files, summary
from labkit.tools.diagnosis.output.chart import watch_chart
from labkit.tools.diagnosis.symptoms import causes
from labkit.tools.diagnosis.symptoms.uneven_symptoms import SKEWED_ROUTING, SLOW_SHARD

pytestmark = pytest.mark.slow  # the tests share replays that take several seconds each

# The watch begins with the systems, or once they're well under way.
any_start = pytest.mark.parametrize("start", [0, 23])
LOWER_PREFETCH = "basic_qos(prefetch_count=N)"
FIRST_ADVICE = {
    "alternating": LOWER_PREFETCH,
    "alternating_bursts": LOWER_PREFETCH,
    "alternating_limit_10": LOWER_PREFETCH,
    "late_workers": LOWER_PREFETCH,
    "late_workers_limit_50": LOWER_PREFETCH,
    "rarely_long": LOWER_PREFETCH,
    "rarely_long_limit_4": LOWER_PREFETCH,
    "sometimes_long": LOWER_PREFETCH,
    "slow_worker": LOWER_PREFETCH,
    "slow_pool": LOWER_PREFETCH,
    "late_limit": "before you subscribe",
    "hot_shard": SKEWED_ROUTING.fix,
    "hot_shard_no_limit": SKEWED_ROUTING.fix,
    "hot_region": SKEWED_ROUTING.fix,
    "slow_shard": SLOW_SHARD.fix,
    "closed_channels": causes.CHANNEL_ERROR.fix,
    "exited_workers": "bring them back",
    "hung_workers": causes.HANGS.fix,
}


@functools.cache
def watched(start):
    """Return the sampler after a minute, and the systems that ever had a warning."""
    warned = set()
    for sampler in replay(recording("uneven", "4.2"), start=start, seconds=61):
        warned |= {
            queue.vhost for queue, watch in sampler.watches.items() if watch.verdict.health == "warning"
        }
    return SimpleNamespace(sampler=sampler, warned=warned)


def watches_of(system, start=0):
    return [watch for watch in summary.by_urgency(watched(start).sampler) if watch.vhost == system]


def only_finding(system, start=0):
    (finding,) = [finding for watch in watches_of(system, start) for finding in watch.findings]
    return finding


@any_start
def test_each_incident_is_one_finding_with_its_fix_first(start):
    for system, advice in FIRST_ADVICE.items():
        finding = only_finding(system, start)
        assert advice in finding.fix, system
        assert finding.last_seen is None, system


@any_start
def test_only_broken_systems_get_a_warning(start):
    certain = {"rarely_long", "late_limit", "hot_shard", "slow_shard", "slow_pool", "closed_channels"}
    assert certain <= watched(start).warned <= FIRST_ADVICE.keys()


@any_start
def test_fair_dispatch_even_bursts_and_unrelated_queues_get_no_finding(start):
    for system in (
        "alternating",
        "rarely_long",
        "slow_worker",
        "bursts",
        "quick_tasks",
        "pools",
        "unrelated",
    ):
        states = {(watch.verdict.health, *watch.findings) for watch in watches_of(f"healthy_{system}", start)}
        assert states == {("healthy",)}, system


def test_causes_that_the_watch_contradicts_are_left_out():
    for system in ("rarely_long", "rarely_long_limit_4", "late_workers"):
        assert causes.SKIPPED_ACK not in only_finding(system).causes
    closed = only_finding("closed_channels")
    assert closed.causes[0].summary.startswith("3 workers")
    assert closed.covers == ("redelivery-loop",)
    assert causes.PLANNED_EXIT not in closed.causes
    assert only_finding("healthy_slow_pool").causes[0] == causes.IN_PROGRESS
    assert only_finding("healthy_batches_and_single").causes[0] == causes.OPEN_BATCH


def test_every_hung_worker_gets_its_real_silence():
    finding = only_finding("hung_workers", 23)
    assert int(re.search(r"nothing for at least (\d+) s", finding.evidence)[1]) == int(finding.size) >= 58


def test_the_finding_the_json_and_the_charts_title_have_the_same_number():
    (watch,) = watches_of("sometimes_long")
    queues = json.loads(report_files.as_json(watched(0).sampler))["queues"]
    shares = {queue["vhost"]: queue["uneven_load"]["share"] for queue in queues if queue["uneven_load"]}
    titles = f"{watch.findings[0].title} {watch_chart(watch).title}"
    assert re.findall(r"(\d+)%", titles) == [str(round(100 * shares["sometimes_long"]))] * 2
    assert 0.4 < shares["sometimes_long"] < 0.9
    assert shares["healthy_rarely_long"] == 0


@pytest.mark.parametrize(("longest_task", "warning"), [(None, False), (4, True), (100, False)])
def test_messages_that_are_held_for_longer_than_any_task_takes_are_waiting(longest_task, warning):
    *_, sampler = replay(
        recording("uneven", "4.2"), "jobs", "late_workers_limit_50", longest_task=longest_task
    )
    assert [(finding.problem, finding.warning) for finding in sampler.watch.findings] == [
        ("hoarding", warning)
    ]


def test_a_pool_that_starts_every_message_at_once_never_gets_a_warning():
    uneven = 0
    for seed in range(40):
        random = Random(seed)
        limit = random.choice([0, 500])
        workers = [
            Worker("slow", limit, random.choice([4, 20, 60]), 500),
            Worker("fast", limit, 1, 500, joins=2),
        ]
        counts = {0: random.choice([0, 40, 180])}
        rate = random.choice([0.5, 2, 5])

        def arrivals(now, random=random, counts=counts, rate=rate):
            return [
                Message(random.expovariate(1)) for _ in range(counts.get(now, random.random() < rate * TICK))
            ]

        system = SimulatedSystem(workers, arrivals, random)
        assert system.run(60) == set(), seed
        uneven += system.watch.uneven_load.is_lasting
    assert uneven > 20


@pytest.mark.parametrize(("longest_task", "remaining"), [(None, []), (5, [(causes.HANGS,)])])
def test_a_worker_that_finishes_its_long_task_does_acknowledge(longest_task, remaining):
    def arrivals(now):
        return [Message(0.1 if now else 40)] * (round(now / TICK) % 10 == 0)

    system = SimulatedSystem([Worker("Ada"), Worker("Ben")], arrivals, Random(1), longest_task)
    system.run(80)
    assert any(causes.SKIPPED_ACK in finding.causes for _, finding in system.seen)
    assert [finding.causes for finding in system.watch.findings] == remaining
