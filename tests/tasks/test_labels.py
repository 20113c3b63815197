"""A workload's tasks are numbered from 1, whatever the process has done before."""

import pytest
from support.compare.plans import plan_for

from labkit import tasks

pytestmark = pytest.mark.quick


def test_tasks_made_after_an_earlier_comparison_start_at_1_and_have_new_ids():
    earlier = plan_for(["prefetch"], [tasks.timed(1) for _ in range(5)]).tasks
    later = [tasks.timed(1) for _ in range(3)]
    assert [task.label for task in later] == ["1", "2", "3"]
    assert len({task.id for task in [*earlier, *later]}) == 8


def test_the_tasks_of_a_file_are_numbered_by_row_in_every_pass():
    recorded = tasks.read([{"duration_s": 1}, {"duration_s": 2}])
    both_passes = [*recorded, *recorded]
    assert [task.label for task in both_passes] == ["1", "2", "1", "2"]
    assert len({task.id for task in both_passes}) == 4
