"""The core experiments last long enough for the load chart, and the chart tells the truth about them."""

import nbformat
import pytest
from support.changed_lessons import learner_in
from support.kernels import run
from support.load_claims import contradictions

from labkit.base.machine_load import LoadWatch
from labkit.loads.series import LoadSeries
from labkit.results.run import Run

pytestmark = pytest.mark.realtime

MAX_HATCHED = 0.15
TRANSIT = 1.0  # seconds


def charted_runs(number, names, folder):
    """Run a lesson up to its load chart, and return the runs with these names."""
    with learner_in(number, folder) as learner:
        for cell in [cell for cell in learner.client.nb.cells if cell.cell_type == "code"][1:]:
            if cell.source.startswith("charts.loads"):
                break
            if not cell.source.startswith("charts."):
                learner.run(cell.id)
                assert learner.errors == []
        for name in names:
            run(learner.client, nbformat.v4.new_code_cell(f"{name}.save({str(folder / name)!r} + '.jsonl')"))
    return [Run.load(folder / f"{name}.jsonl") for name in names]


@pytest.mark.parametrize(
    ("number", "names", "seconds"),
    [("01", ["run"], 12), ("02", ["run"], 9), ("03", ["run"], 9), ("05", ["unlimited", "limited"], 8)],
)
def test_a_core_experiment_suits_the_load_chart(number, names, seconds, broker, tmp_path):
    with LoadWatch() as machine:
        runs = charted_runs(number, names, tmp_path)
    series = [LoadSeries(each.loads, each.ledger.first_task_time()) for each in runs]
    assert [contradictions(each, TRANSIT)[0] for each in runs] == [[]] * len(runs)
    axis = max(course.duration for course in series)
    assert axis >= seconds
    if not machine.busy:  # a busy broker collects its statistics late
        assert all(curve.peak_is_known for course in series for curve in course.workers.values())
        hatched = sum(course.unknown_share * course.duration for course in series)
        assert hatched / (axis * len(series)) <= MAX_HATCHED
    if number == "03":
        (course,) = series
        ada, ben = (runs[0].ledger.worker_records()[name] for name in ("Ada", "Ben"))
        assert course.workers["Ben"].steps[-1].value == ben.delivered - ben.acknowledged == ada.redelivered
