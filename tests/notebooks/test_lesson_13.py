"""The exercises of lesson 13 refuse typical mistakes, and its orders keep workers as busy as the text states."""

import pytest
from support.exercise_answers import refused

from labkit import tasks
from labkit.exercises import lesson_13
from labkit.exercises.shared.recorded_runs import recorded
from labkit.plan import plan

WRONG = [
    (lesson_13.staff, {"fewest": 3, "busy": 60}, "busy all the time"),
    (lesson_13.staff, {"fewest": 180, "busy": 60}, "seconds of work"),
    (lesson_13.staff, {"fewest": 4, "busy": 75}, "300 seconds"),
    (lesson_13.staff, {"fewest": "four", "busy": 60}, "should be a number"),
    (lesson_13.staff, 4, "a number for each"),
    (lesson_13.little, 6000, "Don't multiply"),
    (lesson_13.little, 20, "300 new tasks to arrive"),
    (lesson_13.little, "long", "should be a number"),
]


@pytest.mark.parametrize(("exercise", "answer", "said"), WRONG)
def test_a_wrong_answer_is_refused_with_the_reason(exercise, answer, said):
    refused(exercise, answer, said, only=[True])


@pytest.mark.parametrize("busy", [0.5, 0.9])
def test_the_orders_keep_four_workers_as_busy_as_requested(busy):
    made = plan(lesson_13.orders(busy, duration=600), 4, prefetch=[1])
    assert made.best.busy == pytest.approx(busy, abs=0.02)


def test_the_example_does_not_overwrite_a_file(tmp_path):
    mine = tmp_path / "jobs.csv"
    mine.write_text("mine")
    assert lesson_13.example(mine).read_text() == "mine"


def test_the_example_has_bursts_and_is_faster_with_a_prefetch_limit(tmp_path):
    made = plan(tasks.read(lesson_13.example(tmp_path / "jobs.csv")), speeds=[1, 1, 1, 0.5])
    assert len(made.bursts) == 5
    assert made.setting(4, None).burst_median > 1.3 * made.setting(4, 1).burst_median


def test_the_recorded_run_has_a_growing_queue_and_no_lost_task():
    run = recorded("13-pager")
    ready = [sample.ready for sample in run.loads.samples]
    assert max(ready) >= 8 and run.counts.done == run.counts.published
