"""The findings of ``labkit loads`` on seeded, simulated systems whose API lags like RabbitMQ's default one."""

import os
import re
from dataclasses import replace
from pathlib import Path
from random import Random

import pytest
from support.tools.simulated_api import TICK, Message, SimulatedSystem, Worker, channel, report

from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.api_readers.reports import BrokerState
from labkit.tools.diagnosis.measuring.readings import MAX_LAG
from labkit.tools.diagnosis.queue_watch import DELETED, QueueWatch
from labkit.tools.diagnosis.symptoms import causes, loss_symptoms
from labkit.tools.diagnosis.symptoms.diagnosis import needs_more_time
from labkit.tools.diagnosis.symptoms.findings import LESSONS

seeded = pytest.mark.parametrize("seed", range(int(os.environ.get("LABKIT_TEST_SEEDS", 12))))


def poisson(random, rate, seconds):
    """Return the arrivals of ``rate`` messages per second, each of which takes ``seconds()``."""

    def arrivals(now):
        messages = []
        time = random.expovariate(rate)
        while time < TICK:
            messages.append(Message(seconds()))
            time += random.expovariate(rate)
        return messages

    return arrivals


def batch(messages, then=lambda now: []):
    return lambda now: then(now) if now else messages


def crew(random, **settings):
    """Return 2 to 6 workers, of which some are several times as slow as others."""
    count = random.randint(2, 6)
    return [Worker(f"w{number}", slowness=random.choice([1, 1, 2, 5]), **settings) for number in range(count)]


def capacity(workers, seconds):
    """Return the tasks per second that the workers can process, allowing for the simulation's ticks."""
    return sum(worker.concurrency / (seconds * worker.slowness + TICK) for worker in workers)


@seeded
def test_unequal_workers_that_keep_up_get_no_warning(seed):
    random = Random(seed)
    workers = crew(random, prefetch=random.choice([1, 2, 4, 10]), concurrency=random.choice([1, 1, 4]))
    mean = random.choice([0.1, 0.5, 1])
    rate = random.uniform(0.05, 0.7) * capacity(workers, mean) / workers[0].concurrency
    system = SimulatedSystem(workers, poisson(random, rate, lambda: random.uniform(0, 2 * mean)), random)
    assert system.run(150, watch_from=random.choice([0, 30])) == set(), system.seen
    assert sum(worker.acknowledged for worker in workers)


@seeded
def test_busy_workers_with_a_backlog_get_no_warning_however_long_their_tasks_are(seed):
    random = Random(seed)
    workers = crew(random, prefetch=random.choice([1, 4, 32]), concurrency=random.choice([1, 8]))
    tasks = [Message(random.choice([1, 5, 40, 200])) for _ in range(3000)]
    system = SimulatedSystem(workers, batch(tasks), random)
    assert system.run(100, watch_from=random.choice([0, 30])) == set(), system.seen
    assert all(held for held in system.truth[-1].values())


@seeded
def test_the_redeliveries_after_a_crash_are_not_a_loop(seed):
    random = Random(seed)
    workers = [Worker("crashes", prefetch=500, leaves=random.uniform(20, 30)), *crew(random)]
    system = SimulatedSystem(workers, batch([Message(0.2)] * 5000), random)
    assert system.run(90) == set(), system.seen
    assert sum(worker.redelivered for worker in workers) > 100


@seeded
def test_a_worker_that_rejects_every_message_is_losing_them_rather_than_stuck(seed):
    random = Random(seed)
    workers = crew(random, prefetch=random.choice([1, 10]), rejects=True)
    system = SimulatedSystem(workers, batch([Message(0.3)] * 5000), random, longest_task=3)
    assert system.run(90) == {"rejected"}, system.seen


@seeded
def test_bursts_that_are_worked_off_get_no_warning(seed):
    random = Random(seed)
    workers = crew(random)
    pause = random.randint(8, 40)
    burst = [Message(0.3)] * round(0.7 * pause * capacity(workers, 0.3))
    system = SimulatedSystem(workers, lambda now: [] if round(now / TICK) % (10 * pause) else burst, random)
    assert system.run(150) == set(), system.seen


@seeded
def test_a_hoarder_is_found(seed):
    random = Random(seed)
    hoarder = Worker("hoarder", prefetch=random.choice([0, 250]))
    system = SimulatedSystem([hoarder, *crew(random, joins=1)], batch([Message(1)] * 250), random)
    assert system.run(60) == {"hoarding"}
    assert system.watch.findings[0].workers == ("hoarder",)


@seeded
def test_round_robin_buries_a_slow_worker_while_a_fast_one_is_mostly_idle(seed):
    random = Random(seed)
    workers = [Worker("slow", prefetch=0, slowness=30), Worker("fast", prefetch=0)]
    system = SimulatedSystem(workers, poisson(random, 3, lambda: 0.1), random)
    assert "hoarding" in system.run(90)
    assert {finding.workers for _, finding in system.seen if finding.problem == "hoarding"} == {("slow",)}


@seeded
def test_the_measured_time_with_uneven_load_is_close_to_the_real_one(seed):
    random = Random(seed)
    workers = [Worker("first", prefetch=0), Worker("second", prefetch=random.choice([0, 1, 5]), joins=0.5)]
    tasks = [Message(random.choice([0.5, 2, 8])) for _ in range(random.randint(20, 40))]
    system = SimulatedSystem(workers, batch(tasks, poisson(random, 0.03, lambda: 4)), random)
    system.run(150)
    uneven = sum(
        len(held) == 2 and max(held.values()) > 1 and not min(held.values()) for held in system.truth
    )
    assert uneven * TICK > 2 * MAX_LAG
    assert system.watch.uneven_load.seconds == pytest.approx(uneven * TICK, abs=1.5 * MAX_LAG)


@seeded
def test_a_worker_that_stops_acknowledging_is_named(seed):
    random = Random(seed)
    prefetch = random.choice([0, 1, 10])
    workers = [Worker("stuck", prefetch=prefetch, forgets=10), Worker("fine"), Worker("also fine")]
    longest_task = random.choice([None, 2])
    system = SimulatedSystem(workers, poisson(random, 5, lambda: 0.1), random, longest_task)
    system.run(100)
    (finding,) = [finding for finding in system.watch.findings if finding.problem == "not-acknowledging"]
    assert finding.workers == ("stuck",)
    assert finding.warning == (longest_task is not None or not prefetch)
    assert finding.size <= 90


@seeded
def test_no_task_up_to_the_longest_is_taken_for_a_stuck_one(seed):
    random = Random(seed)
    longest = random.choice([5, 20, 45])
    tasks = [Message(random.choice([0.1, longest])) for _ in range(500)]
    system = SimulatedSystem([Worker("a"), Worker("b", prefetch=4)], batch(tasks), random, longest)
    system.run(150)
    assert "not-acknowledging" not in {finding.problem for _, finding in system.seen}


@seeded
def test_a_poison_message_is_found(seed):
    random = Random(seed)
    poison = [Message(random.choice([0, 0.5]), poison=True)]
    system = SimulatedSystem(
        [Worker("a"), Worker("b")], batch(poison, poisson(random, 1, lambda: 0.2)), random
    )
    assert system.run(40) == {"redelivery-loop"}


@seeded
def test_too_few_workers_are_found_with_an_estimate_of_how_many_it_takes(seed):
    random = Random(seed)
    prefetch = random.choice([0, 1, 4])
    workers = [Worker(name, prefetch) for name in "abcd"]
    system = SimulatedSystem(workers, poisson(random, 3 * capacity(workers, 0.9), lambda: 0.9), random)
    assert system.run(80) == {"too-few-workers"}
    needed = int(system.watch.findings[0].fix.partition("at least ")[2].split()[0])
    assert 9 <= needed <= 14


def watched(*reports):
    """Return a watch that has had one of these reports every two seconds. None stands for a failed sample."""
    watch = QueueWatch("jobs", DEFAULT_AGE)
    for index, sample in enumerate(reports):
        if sample is None:
            watch.add_gap(2 * index, "The broker is down.")
        else:
            watch.add(2 * index, sample)
    return watch


def hoard(acknowledged=0, held=250, **idle):
    """Return a report in which Ada has worked through some of the messages that she was given."""
    ada = channel("Ada", held=held - acknowledged, delivered=held, acknowledged=acknowledged, prefetch=0)
    counts = {"published": held, "delivered": held, "acknowledged": acknowledged}
    return report(ada, channel("Ben", port=2, **idle), **counts)


def hoards(count, **settings):
    return [hoard(index, **settings) for index in range(count)]


def warnings(watch):
    return [(finding.problem, finding.last_seen) for finding in watch.findings if finding.warning]


def found(watch):
    return {finding.problem: finding.warning for finding in watch.findings}


def test_a_comparison_must_hold_for_longer_than_the_lag():
    assert found(watched(*hoards(6))) == {}
    assert needs_more_time(watched(*hoards(6)).readings)
    assert found(watched(*hoards(7))) == {"hoarding": False}
    assert warnings(watched(*hoards(15))) == [("hoarding", None)]
    assert not needs_more_time(watched(*hoards(10)).readings)


def test_a_comparison_does_not_reach_across_a_gap():
    reports = hoards(10)
    assert found(watched(*reports[:5], None, *reports[5:])) == {}


@pytest.mark.parametrize(("idle", "expected"), [({"reported": False}, None), ({"priority": -1}, False)])
def test_a_worker_without_numbers_is_not_idle_and_one_with_a_low_priority_is_no_warning(idle, expected):
    assert found(watched(*hoards(20, **idle))).get("hoarding") is expected


def test_messages_that_are_all_held_equally_long_may_all_be_in_progress():
    (finding,) = watched(*[hoard()] * 30).findings
    assert (finding.warning, finding.covers) == (False, ("hoarding", "too-few-workers"))


@pytest.mark.parametrize(("library", "warning"), [("Pika", True), ("py-amqp", False)])
def test_a_celery_worker_that_holds_nothing_may_be_busy_with_a_long_task(library, warning):
    reports = [
        report(
            sample.channels[0], channel("Ben", port=2, library=library, delivered=8, acknowledged=8), **counts
        )
        for index, sample in enumerate(hoards(15))
        for counts in [{"published": 258, "delivered": 258, "acknowledged": 8 + index}]
    ]
    assert found(watched(*reports)) == {"hoarding": warning}


def test_a_warning_that_has_ended_is_kept_with_the_time_when_it_last_applied():
    watch = watched(*hoards(14), None, *[hoard(250)] * 20)
    assert warnings(watch) == [("hoarding", 26)]
    assert "26 s" in watch.verdict.sentence
    assert watch.verdict.health == "warning"


@pytest.mark.parametrize(("delivered", "samples"), [(0, 13), (7, 36)])
def test_missing_workers_take_longer_to_become_a_warning_if_there_have_been_some(delivered, samples):
    sample = report(ready=5, published=5 + delivered, delivered=delivered, acknowledged=delivered)
    assert found(watched(*[sample] * 5)) == {}
    assert found(watched(*[sample] * (samples - 1))) == {"no-workers": False}
    assert found(watched(*[sample] * samples)) == {"no-workers": True}


def test_a_delay_that_has_ended_stays_in_the_report_but_is_no_longer_a_warning():
    back = report(channel("Ada", delivered=5, acknowledged=5), published=5, delivered=5, acknowledged=5)
    absent = [report(ready=5, published=5)] * 15
    assert warnings(watched(*absent)) == [("no-workers", None)]
    assert warnings(watched(*absent, back)) == []
    watch = watched(*absent, *[back] * 7)
    assert [(finding.is_over, finding.warning) for finding in watch.findings] == [(True, False)]
    assert watch.verdict.health == "healthy"


def test_a_gap_does_not_end_a_warning():
    watch = watched(*[report(ready=5, published=5)] * 15, *[None] * 30)
    assert warnings(watch) == [("no-workers", 28)]


def test_queues_that_need_no_subscriber_get_no_warning():
    def delay(ttl):
        return {"x-message-ttl": ttl, "x-dead-letter-exchange": ""}

    assert warnings(watched(*[report()] * 30)) == []
    assert warnings(watched(*[report(ready=5, published=5, arguments=delay(600_000))] * 30)) == []
    assert warnings(watched(*[report(ready=5, published=5, type="stream")] * 30)) == []
    polled = [report(ready=5, published=5 + count, fetched=count, acknowledged=count) for count in range(30)]
    assert warnings(watched(*polled)) == []
    assert warnings(watched(*[polled[1]] * 40)) == [("no-workers", None)]
    day = 24 * 3600 * 1000
    assert warnings(watched(*[report(ready=5, published=5, arguments=delay(day))] * 30)) == [
        ("no-workers", None)
    ]


def test_a_queue_that_is_deleted_with_its_messages_is_a_warning_unless_only_one_listing_missed_it():
    watch = watched(*[report(channel("Ada"), ready=40, published=40, auto_delete=True)] * 2)
    watch.add_gap(4, DELETED)
    assert found(watch) == {}
    watch.add_gap(6, DELETED)
    assert [(finding.problem, finding.warning, finding.size) for finding in watch.findings] == [
        ("deleted", True, 40)
    ]


def working(index, held, **queue):
    """Return a report in which Ada acknowledges four messages per sample, and holds this many."""
    counts = {"delivered": 4 * index + held, "acknowledged": 4 * index}
    queue.setdefault("published", counts["delivered"] + queue.get("ready", 0))
    return report(channel("Ada", held=held, prefetch=50, **counts), **counts, **queue)


def test_a_priority_queue_is_never_told_to_raise_a_high_prefetch_count():
    watch = watched(*[working(index, 50, ready=70, arguments={"x-max-priority": 9}) for index in range(30)])
    assert watch.findings[0].problem == "priorities"
    assert not any(
        "Raise the prefetch" in cause.fix for finding in watch.findings for cause in finding.causes
    )


def test_the_messages_that_dramatiq_delays_are_not_blamed_on_slow_workers():
    reports = [working(index, index) for index in range(40)]
    (finding,) = watched(
        *[replace(each, queue=replace(each.queue, name="default.DQ")) for each in reports]
    ).findings
    assert ["Dramatiq" in cause.summary for cause in finding.causes] == [True]
    assert not finding.warning


def test_a_small_remainder_in_heavy_traffic_is_not_a_loss():
    def sample(index):
        count = 100 * index
        ada = channel("Ada", prefetch=0, delivered=count, acknowledged=count)
        return report(ada, published=count + 10 * (index > 15), delivered=count, acknowledged=count)

    watch = watched(*map(sample, range(30)))
    assert (watch.balance.missing.value, watch.findings) == (10, [])


@pytest.mark.parametrize(("queue_type", "warning"), [("quorum", True), ("classic", False)])
def test_a_few_messages_that_a_delivery_limit_discards_are_a_warning(queue_type, warning):
    def sample(index):
        counts = {"delivered": 23 * index, "acknowledged": 19 * index, "redelivered": 3 * index}
        state = report(channel("Ada", **counts), type=queue_type, published=20 * index, **counts)
        return replace(state, broker=BrokerState((4, 2, 5)))

    assert found(watched(*map(sample, range(30))))["rejected"] == warning


def test_a_backlog_that_another_finding_explains_becomes_part_of_it():
    def sample(index):
        acknowledged = 4 * min(index, 12)
        counts = {"delivered": acknowledged + 1, "acknowledged": acknowledged}
        return report(
            channel("Ada", held=1, **counts),
            ready=9 * index - acknowledged,
            published=9 * index + 1,
            **counts,
        )

    (stall,) = watched(*map(sample, range(30))).findings
    assert (stall.problem, stall.warning) == ("not-acknowledging", True)
    assert stall.covers == ("too-few-workers",)
    assert f"to {9 * 29 - 48 + 1} in" in stall.evidence


def test_a_job_that_drains_the_queue_every_minute_gets_no_warning():
    def sample(index):
        done = 100 + 120 * (index >= 27)
        # The counters show the run before the number of ready messages does.
        ready = 10 + 4 * index - 120 * (index >= 29)
        return report(ready=ready, published=110 + 4 * index + 4, delivered=done, acknowledged=done)

    reports = list(map(sample, range(31)))
    assert [count for count in range(1, 32) if warnings(watched(*reports[:count]))] == []


def test_what_short_lived_workers_did_uncounted_is_not_a_loss():
    def sample(index):
        counted = 20 * index - 18 * (index > 15)
        return report(published=20 * index, delivered=counted, acknowledged=counted)

    watch = watched(*map(sample, range(30)))
    assert (watch.balance.missing.value, watch.findings) == (18, [])


def test_auto_ack_workers_that_keep_disconnecting_may_be_acknowledging_as_well():
    reports = [report(published=9 * index, delivered=9 * index, automatic=9 * index) for index in range(20)]
    (finding,) = watched(*reports).findings
    assert "unknown delivery tag" in finding.causes[0].check


@pytest.mark.parametrize(("arrivals", "first"), [(0, causes.SKIPPED_ACK), (9, causes.OPEN_BATCH)])
def test_earlier_acknowledgements_do_not_rule_out_that_the_remaining_ones_were_skipped(arrivals, first):
    reports = [hoard(count, 40) for count in (0, 12, 24, 37)] + [hoard(37, 40 + arrivals)] * 26
    (finding,) = watched(*reports).findings
    assert finding.causes[0] == first
    assert causes.SKIPPED_ACK in finding.causes


def test_one_killed_auto_ack_worker_is_not_one_that_keeps_disconnecting():
    (finding,) = watched(report(), *[report(published=10, delivered=10, automatic=10)] * 20).findings
    assert "after its work is done" in finding.fix


def test_uneven_load_names_its_period_if_that_is_not_the_whole_watch():
    reports = hoards(20)
    (finding,) = watched(*reports[:10], None, *reports[10:]).findings
    assert re.findall(r"\d+", finding.title) == ["18", "100"]


def test_a_queue_whose_publisher_has_stopped_is_not_healthy():
    reports = [working(min(index, 10), 0) for index in range(30)]
    assert watched(*reports[:15]).verdict.health == "healthy"
    assert [finding.problem for finding in watched(*reports).findings] == ["stopped-arriving"]
    assert watched(*reports).verdict.health == "unsure"
    assert watched(*reports, working(11, 0)).findings == []


def test_a_channel_leak_is_reported_without_blaming_the_queue():
    states = [BrokerState(totals={"channels": 5 + 12 * index, "queues": 3}) for index in range(30)]
    watch = watched(*[replace(working(index, 0), broker=state) for index, state in enumerate(states)])
    (finding,) = watch.findings
    assert re.findall(r"\d+", finding.title) == ["5", "353", "58"]
    assert watch.verdict.health == "healthy"


def test_a_queue_for_one_unread_result_is_not_a_warning():
    (finding,) = watched(*[report(ready=1, published=1, auto_delete=True)] * 40).findings
    assert (finding.warning, finding.causes[0]) == (False, causes.UNREAD_RESULT)


def test_messages_that_stay_held_next_to_heavy_traffic_are_not_healthy():
    watch = watched(*[working(50 * index, 30) for index in range(30)])
    assert found(watch) == {"not-acknowledging": False}


def test_a_queue_that_only_keeps_the_latest_messages_gets_no_warning():
    watch = watched(
        *[
            report(ready=100, published=100 + 20 * index, arguments={"x-max-length": 100})
            for index in range(30)
        ]
    )
    assert found(watch) == {"dropped": False, "no-workers": False}
    assert {finding.causes[0] for finding in watch.findings} == {causes.RING_BUFFER}


def test_messages_that_expire_into_a_retry_queue_may_be_dropped_in_a_cycle():
    settings = {"x-message-ttl": 5000, "x-dead-letter-exchange": ""}
    reports = [
        working(index, 1, ready=30, published=31 + 12 * index, arguments=settings) for index in range(30)
    ]
    finding = watched(*[replace(each, dead_letter_targets=("RetryQueue",)) for each in reports]).findings[0]
    assert loss_symptoms.SILENT_CYCLE in finding.causes


def test_rejected_messages_that_come_back_without_a_dead_letter_exchange_are_a_loop():
    reports = [report(published=3 * index, fetched=20 * index, acknowledged=3 * index) for index in range(30)]
    finding = watched(*reports).findings[0]
    assert (finding.warning, finding.causes[0]) == (True, loss_symptoms.ENDLESS_RETRIES)


def test_a_crash_on_a_quorum_queue_names_the_delivery_limit_instead_of_recommending_one():
    settings = {"type": "quorum", "arguments": {"x-delivery-limit": 5}, "ready": 9}
    reports = [
        report(published=9, delivered=4 * index, redelivered=4 * index, **settings) for index in range(30)
    ]
    finding = watched(*reports).findings[0]
    assert "more than 5 times" in finding.evidence
    assert not any("use a quorum queue" in cause.fix for cause in finding.causes)


def test_a_queue_that_is_down_is_a_warning():
    assert found(watched(report(state="down", reported=False))) == {"unavailable": True}


def test_every_lesson_that_a_finding_names_exists():
    notebooks = Path(__file__).parents[4] / "notebooks"
    assert [name for name in LESSONS.values() if not (notebooks / name).exists()] == []
