"""``labkit loads`` judges each worker by its load across all its queues, as its chart does.

The recording is from RabbitMQ 4.2 with default statistics. Each system ran in a virtual host of its own name:

- ``sac``: the first of three workers is the single active consumer of four shards, and can't keep up.
- ``twoqueues``: a worker without a prefetch limit gets 250 invoices and then 250 thumbnails, at 0.5 s each.
- ``scaler``: every 8 s, the number of workers is set to the number of ready messages, so no task ever finishes.
- ``backoff``: two workers hold failed messages for 12 s before they retry. It would take six of them to keep up.
"""

import functools
import math
import re
from collections import Counter
from random import Random

import pytest
from support.tools.recorded_api import recording, replay
from support.tools.several_queues import Queue, Worker, simulate

from labkit.loads.ownership import UNLISTED
from labkit.loads.series import LoadSeries
from labkit.tools.diagnosis.measuring.evidence import QueueEvidence
from labkit.tools.diagnosis.output import rendering, summary
from labkit.tools.diagnosis.output.chart import joint_chart, watch_chart
from labkit.tools.diagnosis.output.joint_loads import joint_loads
from labkit.tools.diagnosis.output.screen import LoadsScreen
from labkit.tools.diagnosis.output.sparklines import with_sparklines
from labkit.tools.diagnosis.symptoms import causes
from labkit.tools.diagnosis.symptoms.findings import QueueFinding


@functools.cache
def recorded(system):
    *_, sampler = replay(recording("several", "4.2"), vhost=system)
    return summary.by_urgency(sampler)


def simulated(queues, workers, seconds=40):
    *_, sampler = replay(simulate(queues, workers, seconds))
    return {watch.queue: watch for watch in sampler.watches.values()}


def numbers(text):
    return [int(number) for number in re.findall(r"(?<![\w.-])\d+", text)]


def test_one_worker_that_is_active_on_every_shard_is_named_and_is_the_charts_title():
    shards = recorded("sac")
    peak = LoadSeries(joint_loads(shards)).load_of("node-0").peak
    assert peak > 200
    assert numbers(joint_chart(shards).title) == [peak, 4]
    for watch in shards:
        (finding,) = watch.findings
        assert "node-0" in finding.causes[0].summary
        assert numbers(finding.causes[0].summary) == [4]
        assert not any(causes.KEEP_UP in cause.fix for cause in finding.causes)
        assert watch.uneven_load.share > 0.9


@pytest.mark.parametrize("count", [2, 3, 5])
def test_a_worker_that_is_active_on_every_queue_is_one_finding_of_uneven_load(count, capsys):
    queues = [Queue(f"jobs.{number}", pause=5, single_active=True) for number in range(count)]
    names = [queue.name for queue in queues]
    workers = [Worker(name, names, prefetch=1) for name in ("Ada", "Ben")]
    *_, sampler = replay(simulate(queues, workers, 24))
    blocks = summary.blocks(sampler)
    (finding,) = [block for block in blocks if isinstance(block, QueueFinding)]
    load = sum(queue.ready for queue in queues) + len(workers[0].buffer)
    assert (finding.problem, finding.warning, finding.workers, finding.size) == (
        "hoarding",
        True,
        ("Ada",),
        load,
    )
    assert finding.title == f"The load is uneven: Ada has {load} messages to process, while Ben has none"
    text = "\n".join(rendering.text_lines(blocks, 1000))
    assert (text.count("The load is uneven"), text.count(f"is active on {count} queues")) == (1, 1)
    assert "healthy system" not in text
    LoadsScreen(sampler).update()
    assert capsys.readouterr().out.count("The load is uneven") == 1


def test_single_active_consumers_that_are_spread_out_only_have_a_backlog():
    queues = [Queue(name, pause=2, single_active=True) for name in ("jobs.0", "jobs.1")]
    watches = simulated(
        queues, [Worker("Ada", ["jobs.0"], prefetch=1), Worker("Ben", ["jobs.1"], prefetch=1)]
    )
    assert [watch.findings[0].problem for watch in watches.values()] == ["too-few-workers"] * 2


def test_a_worker_with_a_backlog_from_another_queue_is_busy_rather_than_broken():
    thumbnails, invoices = recorded("twoqueues")
    assert [finding.causes for finding in thumbnails.findings] == [(causes.BUSY_ELSEWHERE,)]
    assert invoices.findings == []
    assert numbers(joint_chart([thumbnails, invoices]).title) == [LoadSeries(thumbnails.loads).worker_peak, 2]
    assert numbers(watch_chart(thumbnails).title) == []  # its row has the invoices too


@pytest.mark.parametrize("one_channel", [True, False])
@pytest.mark.parametrize(
    ("invoices", "flaw", "cause"),
    [
        (200, {}, causes.BUSY_ELSEWHERE),
        (200, {"hangs_at": 20}, causes.HANGS),
        (0, {"forgets": "thumbs"}, causes.SKIPPED_ACK),
    ],
)
def test_another_queue_only_excuses_a_worker_that_is_working_off_its_backlog(
    invoices, flaw, cause, one_channel
):
    queues = [Queue("invoices", invoices, pause=10), Queue("thumbs", 20)]
    watches = simulated(queues, [Worker("both", ["invoices", "thumbs"], one_channel=one_channel, **flaw)])
    (finding,) = watches["thumbs"].findings
    assert cause in finding.causes
    assert (causes.BUSY_ELSEWHERE in finding.causes) == (not flaw)


def test_busy_workers_that_soon_leave_together_are_being_stopped():
    (watch,) = recorded("scaler")
    (finding,) = watch.findings
    assert (finding.warning, finding.causes) == (True, (causes.STOPPED,))


def test_the_number_of_workers_is_a_lower_bound_since_they_may_only_be_holding_messages():
    (watch,) = recorded("backoff")
    capacity, held, _ = watch.findings[0].causes
    assert 2 < int(re.search(r"at least (\d+) workers", capacity.fix)[1]) <= 6
    assert "holding messages" in held.summary


def test_the_title_of_unrelated_queues_is_about_the_highest_row():
    watches = simulated([Queue("invoices", 9), Queue("thumbs", 70)], [Worker("Ada", ["invoices"])], seconds=4)
    title = joint_chart(list(watches.values())).title
    assert (title.split()[0], numbers(title)) == ("thumbs", [70])


@pytest.mark.parametrize("channels", [["abcd"], ["ab", "cd"], ["abc", "d"], ["ac", "b", "d"]], ids="+".join)
def test_the_chart_counts_each_of_a_workers_channels_once(channels):
    queues = [Queue(name, 100 * number) for number, name in enumerate("abcd", 1)]
    worker = Worker("Ada", list("abcd"), channels=list(map(list, channels)), hangs_at=0)
    watches = list(simulated(queues, [worker]).values())
    assert LoadSeries(joint_loads(watches)).load_of("Ada").peak == 1000
    assert {watch.readings[-1].overall_loads["Ada"] for watch in watches} == {1000}


def test_a_consumer_that_is_listed_before_its_channel_has_not_left():
    system = simulate([Queue("jobs")], [Worker("Ada", ["jobs"])], seconds=4)
    system["samples"][0]["consumers"][0]["channel_details"] = {}
    *_, sampler = replay(system)
    evidence = QueueEvidence(sampler.watch.readings)
    assert (evidence.departures, evidence.usual_stay) == ([], math.inf)


def test_no_number_of_workers_is_estimated_from_a_part_of_their_work():
    queues = [Queue("invoices", pause=4), Queue("thumbs", pause=4)]
    watches = simulated(queues, [Worker("both", ["invoices", "thumbs"], prefetch=1)])
    assert [numbers(watch.findings[0].fix) for watch in watches.values()] == [[], []]


def random_system(random):
    names = random.choice([["jobs.0", "jobs.1", "jobs.2"], ["invoices", "thumbs"]])
    single_active = random.random() < 0.35
    queues = [
        Queue(name, random.choice([0, 0, 150]), random.choice([0, 4, 15, 40]), single_active)
        for name in names
    ]
    workers = [
        Worker(
            name,
            random.sample(names, random.randint(1, len(names))) if name != "Ada" else names,
            random.choice([2, 7, 20]),
            random.choice([0, 1, 10]),
            one_channel=random.random() < 0.5,
        )
        for name in ("Ada", "Ben", "Cy")[: random.randint(2, 3)]
    ]
    return queues, workers


def check_uneven_load(watch, chart, checked):
    """Compare the measure, and the sentence that denies uneven load, with the rows of the chart."""
    loads = {name: dict(zip(chart.times, chart.load_of(name).values, strict=True)) for name in chart.workers}
    uneven = watch.uneven_load
    for sample in uneven.samples if uneven else ():
        for name in sample.idle - {UNLISTED}:
            assert loads[name][sample.time] <= uneven.idle_load
            checked["idle"] += 1
        for name, load in sample.busy.items():
            shared = chart.shared.get(watch.queue)
            ready = shared.values[chart.times.index(sample.time)] if shared else 0
            assert loads[name][sample.time] + ready >= load
    if any(str(block).startswith("No uneven load") for block in summary.queue_blocks(watch, watch.findings)):
        for time in chart.times[1:]:
            own = [loads[name][time] for name in watch.workers]
            assert max(own) < 2 or min(own) > 0


def check_causes(watch, chart, checked):
    for finding in watch.findings:
        if finding.last_seen is not None:
            continue
        if finding.problem == "not-acknowledging" and not watch.balance.acknowledged:
            assert not {causes.HANGS, causes.SKIPPED_ACK} & set(finding.causes)  # these workers never stop
        if causes.BUSY_ELSEWHERE in finding.causes:
            for name in finding.workers:
                assert chart.workers[name].peak > min(reading.held_by(name) for reading in watch.readings)
            checked["busy"] += 1
        if match := re.match(r"One worker, (\w+), is active on (\d+)", finding.causes[0].summary):
            assert sum(queue.owners[-1:] == [match[1]] for queue in chart.queues) == int(match[2])
            assert min(chart.load_of(name).values[-1] for name in watch.workers) == 0
            checked["active"] += 1


def test_the_text_never_contradicts_the_charts_loads():
    checked = Counter()
    for seed in range(80):
        print("Seed:", seed)
        watches = list(simulated(*random_system(Random(seed)), seconds=26).values())
        chart = LoadSeries(joint_loads(watches))
        for watch in watches:
            check_uneven_load(watch, chart, checked)
            check_causes(watch, chart, checked)
            blocks = with_sparklines(summary.queue_blocks(watch, []), watches, 200)
            (table,) = [
                block for block in blocks if isinstance(block, summary.Table) and "Worker" in block.heads
            ]
            top = max(chart.load_of(name).peak for name in watch.workers)
            assert table.heads[-1] == (f"Load 0-{top}" if top else "Load")
    assert min(checked[claim] for claim in ("idle", "busy", "active")) >= 3, checked
