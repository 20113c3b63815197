"""No title, label or number of the load chart contradicts what really happened."""

import statistics

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.loads.load_claims import Record, contradictions, curve_claims
from support.loads.random_experiments import run_all
from support.loads.simulated_statistics import simulated_run

from labkit.ledger import Kind
from labkit.loads.series import LoadSeries
from labkit.loads.uneven import uneven_load
from labkit.results.one_run.run import Run

TRANSIT = 1.0  # seconds for which a busy machine may keep a worker from reading a delivery


def series_of(run):
    return LoadSeries(run.loads, run.ledger.first_task_time())


@pytest.mark.realtime
def test_thirty_random_experiments_on_a_real_broker_get_true_charts(lab):
    runs = run_all(lab, range(30))
    kinds = {event.kind for run in runs for event in run.ledger.events()}
    assert {Kind.CRASHED, Kind.REDELIVERED, Kind.REJECTED} <= kinds
    checked = {run.name: contradictions(run, TRANSIT) for run in runs}
    assert {name: false for name, (false, _) in checked.items() if false} == {}
    assert sum(count for _, count in checked.values()) > 300


@settings(max_examples=25, derandomize=True, deadline=None)
@given(st.integers(0, 10**6))
def test_the_chart_of_a_simulated_run_is_true(seed):
    false, _ = contradictions(simulated_run(seed))
    assert false == []


@settings(max_examples=300, derandomize=True, deadline=None)
@given(st.integers(0, 10**6))
def test_the_curves_of_a_simulated_run_are_true(seed):
    run = simulated_run(seed)
    assert [claim for claim, is_true in curve_claims(run, Record(run, 0.0)) if not is_true] == []


def test_the_time_with_uneven_load_matches_the_record():
    errors = []
    for run in map(simulated_run, range(300)):
        series = series_of(run)
        uneven = uneven_load(series)
        record = Record(run, 0.0)
        for sample in uneven.samples:
            assert record.allows_uneven(sample.time, sample.busy, sample.idle, uneven.idle_load)
        if uneven.is_lasting and not uneven.idle_load and not record.left_at:
            times = [tenth / 10 for tenth in range(int(10 * series.duration))]
            moments = [[record.loads(name, time, time)[0] for name in record.workers] for time in times]
            errors.append(
                abs(uneven.seconds - sum(max(loads) > 1 and not min(loads) for loads in moments) / 10)
            )
    assert len(errors) > 15
    assert statistics.median(errors) < 1


@pytest.mark.parametrize("seed", range(5))
def test_a_saved_run_keeps_what_the_curves_are_made_from(seed, tmp_path):
    run = simulated_run(seed)
    saved = Run.load(run.save(tmp_path / "run.jsonl"))
    for name, curve in series_of(saved).workers.items():
        original = series_of(run).workers[name]
        assert (curve.values, curve.real_peak) == (original.values, original.real_peak)
