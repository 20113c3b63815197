"""The exercises of lesson 13 refuse typical mistakes, and its orders keep workers as busy as the text states."""

import re

import pytest
from support.notebooks.exercise_answers import accepted, refused

from labkit import lesson, tasks
from labkit.errors import UsageError
from labkit.exercises import lesson_13
from labkit.exercises.lesson_13 import answers
from labkit.exercises.shared.recorded_runs import recorded
from labkit.plan import plan

WRONG = [
    (lesson_13.staff, {"fewest": 3, "busy": 60}, "busy all the time"),
    (lesson_13.staff, {"fewest": 180, "busy": 60}, "seconds of work"),
    (lesson_13.staff, {"fewest": 5, "busy": 60}, "so would a smaller team"),
    (lesson_13.staff, {"fewest": 4, "busy": "0.6%"}, "300 seconds"),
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


@pytest.mark.parametrize("busy", [60, 0.6, "60%", 0.1 * 6])
def test_the_utilization_is_accepted_in_any_form(busy):
    accepted(lesson_13.staff, {"fewest": 4, "busy": busy}, only=[True])


@pytest.mark.parametrize("busy", [0.99, 1, 1.5, 10])
def test_the_orders_can_overload_the_workers(busy):
    orders = lesson_13.orders(busy, duration=100, workers=4)
    assert orders.seconds.sum() / orders.arrivals[-1] / 4 == pytest.approx(busy)


@pytest.mark.parametrize(
    ("settings", "said"),
    [
        ({"busy": 90}, "0.9 stands for 90%"),
        ({"busy": 0.005}, "produce 1 order,"),
        ({"busy": 1, "duration": 0}, "duration"),
        ({"busy": 1, "duration": 1e9}, "needs 2 to 1,000,000"),
    ],
)
def test_impossible_orders_are_refused_with_the_reason(settings, said):
    with pytest.raises(UsageError, match=said):
        lesson_13.orders(**settings)


def prediction():
    return lesson.predict("What happens?", options=["something"])


@pytest.mark.realtime
def test_the_outcome_of_an_overload_counts_the_backlog_and_the_longest_wait(lab, capsys):
    queue = lab.queue("orders")
    lab.workers(1, queue, prefetch=1, seconds_per_dot=0.1, loads=False)
    # Twenty orders arrive within 0.4 s, and the worker needs 2 s for them.
    run = lab.run(tasks.steady(20, every=0.02), queue, confirms=False)
    answers.reveal_overload(lab, prediction(), run)
    shown = capsys.readouterr().out
    halfway, at_the_end = map(int, re.search(r"was (\d+) orders? halfway.*, and (\d+) when", shown).groups())
    assert halfway < at_the_end < 20
    assert re.search(r"The longest wait was \d\.\d s", shown)


def test_orders_that_a_full_queue_drops_are_not_reported_as_a_backlog(lab, capsys, monkeypatch):
    monkeypatch.setattr(lesson, "claims", lambda lab, statements: None)
    queue = lab.queue("orders", arguments={"x-max-length": 2})
    lab.publish(queue, tasks.equal(10))
    lab.workers(1, queue, prefetch=1, loads=False)
    run = lab.finish()
    assert run.counts.done == 2
    answers.reveal_overload(lab, prediction(), run)
    assert "The backlog was" not in capsys.readouterr().out


@pytest.mark.parametrize(
    ("workers", "said"),
    [
        (
            [2, 3],
            r"is 45\d s with 2 workers and 11\d s with 3 workers. With 3 workers, the utilization is 120%",
        ),
        ([1, 4], r"is 2\d\.\d min with 1 worker and 0\.\d+ s with 4 workers. With 1 worker, .* is 360%"),
        ([5], r"is 0\.\d+ s with 5 workers. The fifth"),
        (5, r"is 0\.\d+ s with 5 workers. The fifth"),
    ],
)
def test_a_wait_has_a_unit_that_suits_it_and_an_overload_is_named(workers, said, capsys):
    answers.reveal_fifth(prediction(), plan(lesson_13.orders(0.9, 600), workers, prefetch=[1]), workers)
    assert re.search(said, capsys.readouterr().out)


def test_a_workload_without_bursts_gets_an_outcome(capsys):
    answers.reveal_bursts(prediction(), plan(lesson_13.orders(0.5, 60), 4), [1] * 4)
    assert "no bursts to compare" in capsys.readouterr().out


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
