"""The sparklines in the terminal's worker table show the load chart's numbers, on a scale for each table."""

import io
import math
import random
import sys
from types import SimpleNamespace

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from support.counting import steps
from support.tools.recorded_api import made_up_broker, recording, replay
from support.tools.simulated_api import Message, SimulatedSystem, Worker, channel, report

from labkit.loads.curve import Step
from labkit.loads.series import LoadSeries
from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.output import rendering, screen, summary
from labkit.tools.diagnosis.output.joint_loads import joint_loads
from labkit.tools.diagnosis.output.sparklines import (
    ASCII_BARS,
    BARS,
    MAX_LENGTH,
    ZERO,
    sparkline,
    with_sparklines,
)
from labkit.tools.diagnosis.queue_watch import QueueWatch


def holding(name, held, port=1):
    return channel(name, port=port, held=held, delivered=held, prefetch=0)


def watched(reports, queue="jobs"):
    watch = QueueWatch(queue, DEFAULT_AGE)
    for index, sample in enumerate(reports):
        if sample:
            watch.add(2 * index, sample)
        else:
            watch.add_gap(2 * index, "The broker is down.")
    return watch


def tables(*watches, width=100, max_rows=20, seconds=math.inf):
    blocks = [block for watch in watches for block in summary.queue_blocks(watch, [], max_rows)]
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(sys, "stdout", SimpleNamespace(encoding="utf-8"))
        blocks = with_sparklines(blocks, watches, width, seconds)
    return [block for block in blocks if isinstance(block, summary.Table) and block.heads[0] == "Worker"]


def bar(load, top, bars=BARS):
    return bars[math.ceil(load * len(bars) / top) - 1] if load else "."


@seed(1)
@settings(max_examples=200, database=None, deadline=None)
@given(
    st.lists(st.integers(0, 1) | st.integers(0, 10**6), min_size=1, max_size=60),
    st.integers(1, MAX_LENGTH),
    st.sampled_from([BARS, ASCII_BARS]),
)
def test_each_character_is_the_highest_load_of_its_period(loads, length, bars):
    count = len(loads)
    course = [Step(time, time + 1, load or ZERO) for time, load in enumerate(loads, -count)]
    stretched = [load for load in loads for _ in range(length)]
    peaks = [max(stretched[cell * count : (cell + 1) * count]) for cell in range(length)]
    expected = "".join(bar(peak, max(loads), bars) for peak in peaks)
    assert sparkline(course, count, length, max(loads), bars) == expected


@pytest.mark.parametrize("number", range(10))
def test_the_loads_are_those_of_the_chart_even_if_workers_are_left_out(number):
    chance = random.Random(number)
    workers = [
        Worker(name, chance.choice([0, 1, 9]), joins=chance.choice([0, 9]), leaves=chance.choice([25, 99]))
        for name in "ABCD"
    ]
    system = SimulatedSystem(workers, lambda _: [Message(chance.expovariate(2))], chance)
    system.run(2 * MAX_LENGTH + 1)
    (table,) = tables(system.watch, max_rows=3)
    curves = [LoadSeries(system.watch.loads).load_of(row[0]) for row in table.rows]
    top = max(curve.peak for curve in curves)
    assert table.heads[-1] == f"Load 0-{top}"
    for row, curve in zip(table.rows, curves, strict=True):
        for character, load in zip(row[-1][1:], curve.values[2:], strict=True):
            assert character in {None: " ?", 0: ".~"}.get(load, bar(load, top))


def test_zero_one_no_data_and_not_connected_all_look_different():
    ben = holding("Ben", 5000, port=2)
    phases = [report(ben), report(holding("Ada", 0), ben), None, report(holding("Ada", 1), ben), report(ben)]
    (table,) = tables(watched([phases[0], *(phase for phase in phases for _ in range(4))]))
    assert [row[-1] for row in table.rows] == ["    ....????▁▁▁▁    ", "▇▇▇▇▇▇▇▇????▇▇▇▇▇▇▇▇"]


def test_the_live_table_scrolls_and_the_final_one_keeps_an_early_peak():
    drained = report(channel("Ada", held=1, delivered=9, acknowledged=8, prefetch=0))
    watch = watched([report(holding("Ada", 9))] * 2 + [drained] * 50)
    assert tables(watch)[0].heads[-1] == "Load 0-9"
    assert tables(watch, seconds=screen.LIVE_WINDOW)[0].heads[-1] == "Load 0-1"


def test_neither_auto_ack_nor_brief_tasks_look_idle():
    broker = made_up_broker(["jobs"], ["Ada"])
    broker["samples"].append(broker["samples"][0] | {"time": 2})
    *_, sampler = replay(broker, "jobs", "/")
    fast = watched(report(channel("Ben", delivered=count, acknowledged=count)) for count in range(9))
    assert [set(tables(watch)[0].rows[0][-1]) for watch in (sampler.watch, fast)] == [{"a"}, {"~"}]


def test_a_large_queue_flattens_no_other_and_own_queues_count_as_in_the_chart():
    shards = [
        watched([report(holding(f"w{ready}", 1, port=ready), ready=ready)] * 4, f"shard-{ready}")
        for ready in (1, 600)
    ]
    assert LoadSeries(joint_loads(shards)).load_of("w600").peak == 601
    drawn = [(table.heads[-1], set(table.rows[0][-1])) for table in tables(*shards)]
    assert drawn == [("Load 0-2", {"▇"}), ("Load 0-601", {"▇"})]
    assert tables(shards[1])[0].heads[-1] == "Load 0-1"


@pytest.mark.parametrize("name", ["Ada", "celery@worker-host-12", "Pika 192.168.10.12:54321"])
def test_an_ordinary_name_fits_80_columns_and_a_narrow_table_keeps_its_numbers(name):
    watch = watched([report(holding(name, 25))] * 3)
    line = rendering.table_lines(*tables(watch, width=79), 79)[-1]
    assert len(line) <= 79
    assert line.startswith(name)
    assert line.endswith("▇" * 8)
    assert tables(watch, width=50)[0].heads == summary.WORKER_HEADS


@pytest.mark.parametrize("encoding", ["utf-8", "cp1252", "cp437", "ascii"])
def test_the_bars_are_ascii_unless_the_output_is_unicode(monkeypatch, encoding):
    *_, sampler = replay(recording("systems", "4.2"), "ttl_drops", "ttl_drops", seconds=10)
    output = io.TextIOWrapper(io.BytesIO(), encoding)
    monkeypatch.setattr(sys, "stdout", output)
    screen.LoadsScreen(sampler).end()
    printed = output.buffer.getvalue().decode(encoding)
    assert ("▇" if encoding == "utf-8" else "#") * 8 in printed
    assert "\\u" not in printed


def test_a_redraw_costs_little_more_for_a_long_watch_of_a_large_pool(monkeypatch):
    def cost(workers, samples):
        pool = report(*(holding(f"w{port}", 1, port) for port in range(workers)))
        watch = watched([pool] * samples)
        blocks = summary.queue_blocks(watch, [])
        return steps(lambda: with_sparklines(blocks, [watch], 79, screen.LIVE_WINDOW))

    monkeypatch.setattr("labkit.tools.diagnosis.queue_watch.diagnose", lambda *_: [])
    assert cost(200, 90) < 1.5 * cost(20, 45)
