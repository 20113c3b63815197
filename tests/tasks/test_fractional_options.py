"""A workload's options accept every duration that a list of costs accepts."""

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

from labkit import tasks


def costs(text):
    return [task.cost for task in tasks.from_text(text)]


@settings(max_examples=40, derandomize=True, deadline=None)
@given(st.integers(0, 5000), st.integers(0, 5000))
@example(20, 100)
def test_an_option_means_the_same_as_a_list(low, step):
    high = low + step
    pair = costs(f"{low}ms, {high}ms")
    for name in ("equal", "bursts", "steady"):
        assert costs(f"{name}:count=3,cost={low}ms") == costs(f"3x{low}ms")
    assert costs(f"alternating:count=2,heavy={low}ms,light={high}ms") == pair
    assert costs(f"growing:count=2,first={low}ms,step={step}ms") == pytest.approx(pair)
    drawn = costs(f"random:low={low}ms,high={high}ms")
    assert pair[0] <= min(drawn) <= max(drawn) <= pair[1]


def test_fractional_costs_can_shrink_to_zero():
    assert [task.cost for task in tasks.growing(4, first=0.3, step=-0.1)] == [0.3, 0.2, 0.1, 0]
