"""The checks of lesson 05 refuse typical mistakes and accept right answers, measured on the broker."""

import pytest
from support.notebooks.exercise_answers import accepted, refused, variant

from labkit.exercises import Mark, lesson_05
from labkit.exercises.lesson_05 import LONG_GOAL, TINY_GOAL

# ---------------------------------------------------------------- subscribe


QOS, CONSUME = "channel.basic_qos(prefetch_count=1)", "channel.basic_consume(queue, work)"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({QOS: ""}, "got 6 of 6"),
        ({QOS: "", CONSUME: f"{CONSUME}; {QOS}"}, "early enough"),
        ({CONSUME: f"{CONSUME[:-1]}, auto_ack=True)"}, "counts unacknowledged messages"),
        ({QOS: "", CONSUME: f"{CONSUME[:-1]}, auto_ack=True); {QOS}"}, "which messages count"),  # both
        ({"count=1": "count=0"}, "got 6 of 6"),
        ({QOS: "channel.connection.channel().basic_qos(prefetch_count=1)"}, "got 6 of 6"),
        ({"count=1": "count=6"}, "A limit of 6 lets one worker hold"),
        ({CONSUME: ""}, "subscribe"),
        ({CONSUME: f"{CONSUME}; channel.start_consuming()"}, "start_consuming"),
        ({CONSUME: 'channel.basic_consume("no such queue", work)'}, "NOT_FOUND"),
    ],
)
def test_a_wrong_subscribe_is_refused_by_what_rabbitmq_delivered(changes, said, broker):
    refused(lesson_05.subscribe, variant(lesson_05.subscribe, changes), said)


@pytest.mark.parametrize("count", [2, 5])
def test_any_limit_that_leaves_tasks_for_the_second_worker_is_accepted(count, broker):
    answer = variant(lesson_05.subscribe, {"count=1": f"count={count}"})
    accepted(lesson_05.subscribe, answer, f"got {count} of 6 tasks, and the second got {6 - count}")


def test_a_limit_for_the_whole_channel_is_accepted(broker):
    accepted(lesson_05.subscribe, variant(lesson_05.subscribe, {"prefetch_count=1": "0, 1, True"}))


# ---------------------------------------------------------------- prefetch


@pytest.mark.realtime
@pytest.mark.parametrize(
    ("wrong", "said"),
    [(1, "next task to arrive"), (10, "is holding tasks"), (0, "is holding tasks")],
)
def test_a_prefetch_that_misses_a_goal_is_refused_with_the_measurement(wrong, said, broker):
    result = lesson_05.prefetch.check(wrong)
    assert result.mark is Mark.WRONG
    assert said in result.message


@pytest.mark.parametrize("wrong", [-1, 5.0, "5", True, 70000, [5]])
def test_an_invalid_prefetch_is_refused_without_a_measurement(wrong, monkeypatch):
    monkeypatch.setattr(lesson_05, "_measure", lambda prefetch: pytest.fail("measured"))
    result = lesson_05.prefetch.check(wrong)
    assert result.mark is Mark.WRONG
    assert "whole number" in result.message


@pytest.mark.parametrize("answer", [4, 7])
def test_any_prefetch_that_meets_both_goals_is_accepted(answer, monkeypatch):
    monkeypatch.setattr(lesson_05, "_measure", {answer: (TINY_GOAL, LONG_GOAL)}.get)
    result = lesson_05.prefetch.check(answer)
    assert result.mark is Mark.RIGHT, result.message


@pytest.mark.night
def test_the_solution_is_not_the_only_prefetch_that_meets_both_goals(broker, monkeypatch):
    slowdown = 10  # so that the delays of a busy machine are small next to the experiment's own
    for duration in ("LATENCY", "TINY_SECONDS", "LONG_DOT"):
        monkeypatch.setattr(lesson_05, duration, getattr(lesson_05, duration) * slowdown)
    monkeypatch.setattr(lesson_05, "TINY_GOAL", TINY_GOAL / slowdown)
    result = lesson_05.prefetch.check(7)
    assert result.mark is Mark.RIGHT, result.message


def test_a_right_prefetch_is_measured_again_if_the_machine_was_busy(monkeypatch):
    measured = iter([(TINY_GOAL / 2, LONG_GOAL * 2), (TINY_GOAL + 1, LONG_GOAL)])
    monkeypatch.setattr(lesson_05, "_measure", lambda prefetch: next(measured))
    assert lesson_05.prefetch.check(5).mark is Mark.RIGHT


# ---------------------------------------------------------------- idle


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({"who": "Ben", "where": "b", "cure": "b"}, "that has no bars"),
        ({"who": "Cleo", "where": "a", "cure": "b"}, "had been ready"),
        ({"who": "Cleo", "where": "c", "cure": "b"}, "hadn't been processed"),
        ({"who": "Cleo", "where": "d", "cure": "b"}, "none was lost"),
        ({"who": "Cleo", "where": "b", "cure": "a"}, "empty queue"),
        ({"who": "Cleo", "where": "b", "cure": "c"}, "no limit at all"),
        ({"who": "Cleo", "where": "b", "cure": "d"}, "However fast"),
        ({"who": "Cleo", "where": "b", "cure": "prefetch"}, "letters"),
        ({"who": "Cleo", "where": "b"}, "three strings"),
        ({"who": "Cleo", "where": ..., "cure": "b"}, "three strings"),
    ],
)
def test_a_wrong_explanation_of_the_idle_worker_is_refused(wrong, said):
    result = lesson_05.idle.check(wrong)
    assert result.mark is Mark.WRONG
    assert said in result.message


@pytest.mark.parametrize(
    "right", [{"who": "Cleo", "where": "b", "cure": "e"}, (" cleo", "B", "e"), ["Cleo", "b", "b"]]
)
def test_another_cure_and_another_form_are_accepted(right):
    assert lesson_05.idle.check(right).mark is Mark.RIGHT
