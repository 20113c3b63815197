"""Check that a core experiment lasts long enough for its load chart, and that the chart tells the truth about it."""

from labkit import charts
from labkit.charts.worker_loads.loads_marks import REALLY_HELD
from labkit.loads.series import LoadSeries
from labkit.results.one_run.run import Run
from support.charts.chart_text import words
from support.charts.load_picture import axes_share, labels, task_pixels
from support.loads.load_claims import contradictions
from support.notebooks.kernels import run_silently
from support.runner import undecided

CHART_CELL = "load-chart"
# By lesson: the variables with the charted runs, and the shortest time axis in seconds.
CHARTED = {"01": (["run"], 12), "02": (["run"], 9), "03": (["run"], 28), "05": (["unlimited", "limited"], 8)}
MAX_HATCHED = 0.15
TRANSIT = 1.0  # seconds


def peak_is_known(curve):
    """Return True if the API saw the worker hold something, or proves that it held nothing."""
    return curve.peak > 0 or curve.real_peak.at_most == 0


def check_load_chart(number, client, folder, machine):
    """Check the runs in a kernel that has just drawn the lesson's load chart. ``machine`` has watched their load."""
    names, seconds = CHARTED[number]
    for name in names:
        run_silently(client, f"{name}.save('charted-{name}.jsonl')")
    runs = [Run.load(folder / f"charted-{name}.jsonl") for name in names]
    series = [LoadSeries(run.loads, run.ledger.first_task_time()) for run in runs]
    assert [contradictions(run, TRANSIT)[0] for run in runs] == [[]] * len(runs)
    axis = max(course.duration for course in series)
    assert axis >= seconds
    peaks_are_known = all(peak_is_known(curve) for course in series for curve in course.workers.values())
    hatched = sum(course.unknown_share * course.duration for course in series) / (axis * len(series))
    if not peaks_are_known or hatched > MAX_HATCHED:
        assert machine.busy, (hatched, peaks_are_known)  # a busy broker collects its statistics late
        undecided.note_cell(CHART_CELL)
    chart = charts.loads(runs)
    # Two runs share their rows, so the queue's backlog and the workers' take room in both panels.
    assert task_pixels(chart) >= (12 if len(runs) == 1 else 8)
    assert axes_share(chart) >= 0.5
    if number == "01" and peaks_are_known:
        assert [labels(chart.axes[0], name)[-1] for name in ("Ada", "Ben")] == ["4 delivered"] * 2
    if number == "02":
        assert REALLY_HELD.label in words(chart)
    if number == "03":
        (course,) = series
        ada, ben = (runs[0].ledger.worker_records()[name] for name in ("Ada", "Ben"))
        assert course.workers["Ben"].steps[-1].value == ben.delivered - ben.acknowledged == ada.redelivered
        loads = [step.value for step in course.workers["Ada"].steps]
        if 6 not in loads or 3 not in loads[: loads.index(6)]:  # Ada's own 3, and then Ben's on top
            assert machine.busy, loads
            undecided.note_cell(CHART_CELL)
