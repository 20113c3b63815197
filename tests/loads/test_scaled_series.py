"""The load of a worker that a scaler adds in the middle of a run."""

import pytest

from labkit.loads.load import Load
from labkit.loads.samples import Sample, SampledLoads
from labkit.loads.series import LoadSeries

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("reported", "shown"),
    [
        ([0, 0, 0, 0], [None, None, 0, 0]),
        ([0, 1, 1, 0], [None, 1, 1, 0]),
        ([1, 0, 0, 0], [1, 0, 0, 0]),
    ],
)
def test_a_new_workers_zeros_count_only_once_the_api_has_had_time_to_see_a_delivery(reported, shown):
    samples = [Sample(time, (), 0, 0) for time in range(11)]
    samples += [
        Sample(time, (Load("Ben", unacknowledged=held),), 0, held) for time, held in enumerate(reported, 11)
    ]
    series = LoadSeries(SampledLoads(samples=samples), 0, presence={"Ben": [(10.5, 20)]})
    assert list(series.workers["Ben"].values[11:]) == shown
