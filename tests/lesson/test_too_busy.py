"""A check that compares times says "too busy to tell" on a busy computer, and fails only on a calm one."""

import io
import os
import subprocess
import sys
from contextlib import nullcontext, redirect_stdout
from types import SimpleNamespace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.base.machine_load import taken_for_busy, taken_for_calm
from support.results.simulated_runs import simulated, workload
from support.waiting import until

from labkit.base import machine_load
from labkit.base.machine_load import INTERVAL, TOO_BUSY, LoadWatch, MachineSample
from labkit.exercises import Mark, lesson_05
from labkit.lesson import ClaimError, Prediction, changes, claims
from labkit.lesson.cell_history import CellHistory
from labkit.lesson.claims import Timed
from labkit.results.comparisons.comparison import Comparison

LAB = SimpleNamespace(version=(4, 2, 0))
# What each counter gains in one interval on two processors: clock, processors, idle, writing
CALM = (INTERVAL, 2 * INTERVAL, INTERVAL, 0.01)
STRAINS = {
    "processors": (INTERVAL, 2 * INTERVAL, 0.01, 0),
    "disk": (INTERVAL, 2 * INTERVAL, INTERVAL, INTERVAL),
    "late": (INTERVAL + 0.1, 2 * INTERVAL, INTERVAL, 0),
}


def watch_of(intervals):
    watch = LoadWatch()
    for interval in intervals:
        watch.add(MachineSample(0), MachineSample(*interval))
    return watch


@pytest.mark.parametrize("strain", STRAINS)
def test_a_second_of_strain_makes_a_long_experiment_busy_and_a_moment_does_not(strain):
    assert watch_of([CALM] * 100 + [STRAINS[strain]] * 4).busy
    assert not watch_of([CALM] * 100 + [STRAINS[strain]]).busy
    assert watch_of([CALM, STRAINS[strain]]).busy


def test_a_computer_without_counters_or_samples_is_calm():
    assert not watch_of([(INTERVAL, 0, 0, 0)] * 10).busy
    assert not watch_of([]).busy


def test_programs_that_use_every_processor_are_noticed():
    programs = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(os.cpu_count())]
    try:
        with LoadWatch() as watch:
            until(lambda: watch.busy, "the load to be noticed")
    finally:
        for program in programs:
            program.kill()
            program.wait()


@settings(derandomize=True, max_examples=60)
@given(st.lists(st.tuples(st.booleans(), st.booleans()), min_size=1, max_size=6), st.booleans())
def test_only_false_timing_checks_on_a_busy_computer_are_undecided(checks, busy):
    statements = {f"check {n}": Timed(holds) if timed else holds for n, (holds, timed) in enumerate(checks)}
    false = [timed for holds, timed in checks if not holds]
    watch = watch_of([STRAINS["disk"] if busy else CALM] * 4)
    with pytest.MonkeyPatch.context() as patch, redirect_stdout(io.StringIO()) as shown:
        patch.setattr(changes, "current", changes.CellOutcome(loads=[LoadWatch(), watch]))
        if false and not (busy and all(false)):
            with pytest.raises(ClaimError):
                claims(LAB, statements)
            return
        claims(LAB, statements)
    numbers = [int(word) for word in shown.getvalue().split() if word.isdigit()]
    assert numbers == ([len(false)] if false else [])
    assert (TOO_BUSY in shown.getvalue()) == bool(false)


@pytest.mark.parametrize("overrun", [0, 0.03])
def test_a_lesson_calls_the_computer_busy_whenever_the_verdict_does(overrun, monkeypatch):
    tasks = workload(*[0.1] * 40)
    run = simulated("slowed", tasks, 2, speeds=[1, 1], overrun=overrun)
    comparison = Comparison((run, simulated("calm", tasks, 2, speeds=[1, 1])))
    assert (comparison.verdict.doubt is not None) == bool(overrun)
    for result in (run, comparison):
        outcome = changes.CellOutcome(runs=[result], loads=[watch_of([CALM] * 8)])
        monkeypatch.setattr(changes, "current", outcome)
        with nullcontext() if overrun else pytest.raises(ClaimError):
            claims(LAB, {"it was fast": Timed(False)})


def test_an_outcome_knows_the_load_of_the_cells_that_it_depends_on():
    history = CellHistory({})
    experiment = history.start(None, "run = 1", [])
    history.start(None, "unrelated = 2", [])
    outcome = history.start(None, "print(run)", [])
    assert history.loads_behind([outcome]) == [outcome.load, experiment.load]


@pytest.mark.parametrize("busy_now", [True, False])
@pytest.mark.parametrize("calm_intervals", [[], [0], [0, 3], [2, 2], [40]])
def test_the_present_load_decides_only_if_the_experiment_was_hardly_watched(
    calm_intervals, busy_now, monkeypatch
):
    watches = [watch_of([CALM] * count) for count in calm_intervals]
    present = watch_of([STRAINS["processors"] if busy_now else CALM] * 4)
    monkeypatch.setattr(machine_load, "LoadWatch", lambda: nullcontext(present))
    monkeypatch.setattr(machine_load, "time", SimpleNamespace(sleep=lambda _: None))
    assert machine_load.was_busy(watches) is (busy_now and sum(calm_intervals) < 4)


@pytest.mark.parametrize(
    ("prefetch", "machine", "mark"),
    [
        (5, taken_for_busy, Mark.NOT_ATTEMPTED),
        (5, taken_for_calm, Mark.WRONG),
        (2, taken_for_busy, Mark.WRONG),
        (10, taken_for_busy, Mark.WRONG),
        (0, taken_for_busy, Mark.WRONG),
    ],
)
def test_a_busy_computer_excuses_only_a_prefetch_that_could_be_right(prefetch, machine, mark, monkeypatch):
    monkeypatch.setattr(lesson_05, "_measure", lambda _: (150, 1.6))
    with machine():
        result = lesson_05.prefetch.check(prefetch)
    assert result.mark is mark
    assert (TOO_BUSY in result.message) == (mark is Mark.NOT_ATTEMPTED)


@pytest.mark.parametrize(
    ("own_seconds", "strained_intervals", "expected"), [(0.1, 3, True), (0.25, 3, False), (0.1, 1, False)]
)
def test_an_experiment_that_strains_the_computer_itself_does_not_blame_other_programs(
    own_seconds, strained_intervals, expected
):
    watch = LoadWatch()
    for interval in range(8):
        idle = 0.0 if interval < strained_intervals else INTERVAL
        watch.add(
            MachineSample(0.0), MachineSample(INTERVAL, processors=2 * INTERVAL, idle=idle, own=own_seconds)
        )
    assert watch.busy_with_other_programs is expected


@pytest.mark.parametrize("edits", [[], [changes.EDITED]])
@pytest.mark.parametrize("monotonic_seconds", [INTERVAL, 150])
def test_a_paused_experiment_gets_no_verdict_and_no_cause(monotonic_seconds, edits, monkeypatch, capsys):
    watch = watch_of([CALM, STRAINS["late"]])
    assert watch.paused_seconds == 0
    watch.add(MachineSample(0), MachineSample(monotonic_seconds, wall_clock=150))
    monkeypatch.setattr(changes, "current", changes.CellOutcome(edits, loads=[watch]))
    prediction = Prediction("How long?", ["5 seconds"])
    prediction.answer = "5 seconds"
    prediction.reveal("155.1 seconds", "Because of prefetch.")
    claims(LAB, {"nothing was redelivered": False})
    (line,) = capsys.readouterr().out.splitlines()
    assert line.startswith(changes.PAUSED) and "150" in line
