"""The checks of the exercises accept right answers, and refuse wrong ones without a traceback."""

import importlib
import pkgutil
import subprocess
import sys
from contextlib import suppress

import pytest
from support.project.releases import ROOT
from support.runner.threads import new_threads
from support.waiting import until

from labkit import brokers, exercises, management
from labkit.errors import BrokerDownError
from labkit.exercises import Exercise, Mark, NotAttempted, Wrong, call_function, lesson_01
from labkit.exercises.shared.harness import FunctionTrial

LESSONS = [
    importlib.import_module(f"labkit.exercises.{module.name}")
    for module in pkgutil.iter_modules(exercises.__path__)
    if module.name.startswith("lesson_")
]
ALL = [
    pytest.param(name, exercise, id=f"{module.__name__.rpartition('.')[2]}.{name}")
    for module in LESSONS
    for name, exercise in vars(module).items()
    if isinstance(exercise, Exercise)
]


# ---------------------------------------------------------------- every exercise


# tests/core has the solutions of lessons 00 to 05. An incident has another answer each time, and the answers to lessons
# 05a and 11 are files: these are in tests/notebooks. So are lesson 06's solutions that call their notebook's functions.
@pytest.mark.parametrize(
    ("name", "exercise"),
    [
        one
        for one in ALL
        if one.id > "lesson_06"
        and one.id not in ("lesson_06.park", "lesson_06.retry", "lesson_08.incident", "lesson_11.once")
    ],
)
def test_the_solution_is_right(name, exercise, broker):
    learner = {}
    exec(exercise.solution_code, learner)
    result = exercise.check(learner[name])
    assert result.mark is Mark.RIGHT, result.message


@pytest.mark.parametrize(("name", "exercise"), ALL)
def test_the_empty_stub_is_not_attempted(name, exercise):
    def stub(*arguments):
        """What to do."""

    for answer in (..., None, stub, lambda *arguments: ..., [..., ..., ...]):
        assert exercise.check(answer).mark is Mark.NOT_ATTEMPTED
    assert exercise.check().mark is Mark.NOT_ATTEMPTED


@pytest.mark.parametrize(("name", "exercise"), ALL)
def test_every_exercise_has_hints_and_a_solution_with_a_reason(name, exercise, capsys):
    assert len(exercise.hints) >= 2
    assert exercise.why
    for number in range(1, len(exercise.hints) + 1):
        exercise.hint(number)
        assert exercise.hints[number - 1] in capsys.readouterr().out
    exercise.solution()
    assert exercise.solution_code in capsys.readouterr().out


NONSENSE = [-5, "ten", [1], {}, object(), [[]], lambda: 1]


@pytest.mark.parametrize(("name", "exercise"), ALL)
def test_an_answer_of_the_wrong_type_is_refused_without_a_broker(name, exercise, monkeypatch):
    monkeypatch.setattr(brokers, "find", lambda **_: pytest.fail("The check has asked for a broker."))
    for answer in NONSENSE:
        assert exercise.check(answer).mark in (Mark.WRONG, Mark.NOT_ATTEMPTED)


def test_a_wrong_type_or_signature_is_explained():
    assert "Expected a function, got -5" in lesson_01.share.check(-5).message
    called = "calls share(channel, queue, tasks, ada, ben)"
    assert called in lesson_01.share.check(lambda channel, queue: 1).message


# ---------------------------------------------------------------- on the broker


def test_a_check_without_a_broker_raises_broker_down(monkeypatch):
    class Down:
        kind = "node"

        def parameters(self, name):
            import pika

            return pika.ConnectionParameters("127.0.0.1", 1, connection_attempts=1, socket_timeout=1)

    monkeypatch.setattr(brokers, "find", Down)
    with pytest.raises(BrokerDownError):
        lesson_01.share.check(lambda channel, queue, messages, first, second: messages)


# ---------------------------------------------------------------- what a learner writes


def exercise(function_checker):
    return Exercise("Try", function_checker, hints=["a", "b"], solution="x = 1", why="so")


def checked(function, **more):
    return exercise(lambda answer: call_function(answer, **more)).check(function)


def test_an_error_is_shown_with_the_learners_line():
    def broken():
        return [1, 2, 3][7]

    result = checked(broken)
    assert result.mark is Mark.WRONG
    assert "IndexError" in result.message
    assert "return [1, 2, 3][7]" in result.message


def test_an_endless_function_is_ended():
    def endless():
        while True:
            with suppress(Exception):
                pass

    assert "0.3 seconds" in checked(endless, timeout=0.3).message
    assert not new_threads("learner's function")


@pytest.mark.parametrize("rude", [SystemExit, KeyboardInterrupt, GeneratorExit, RecursionError])
def test_a_function_cannot_end_the_kernel(rude):
    def leave():
        raise rude("bye")

    assert checked(leave).mark is Mark.WRONG


def test_a_stub_that_returns_dots_is_not_attempted():
    def stub(a):
        result = [a, ...]
        return result[-1]

    with pytest.raises(NotAttempted):
        call_function(stub, 1)


def test_an_interrupt_while_a_channel_opens_is_raised_unchanged(broker, monkeypatch):
    def pressed(*_):
        raise KeyboardInterrupt

    with pytest.raises(KeyboardInterrupt), FunctionTrial(lambda channel: channel.start_consuming()) as trial:
        monkeypatch.setattr("pika.adapters.blocking_connection.BlockingChannel", pressed)
        trial.channel()
    monkeypatch.undo()
    with management.of(broker) as api:
        until(
            lambda: (
                not {"exercise", "check of an exercise"}
                & {one.user_provided_name for one in api.connections()}
            ),
            "the end of its connections",
        )


def test_asking_for_a_missing_hint_prints_how_many_there_are(capsys):
    for number in (0, 9, "x"):
        exercise(lambda answer: "").hint(number)
        assert "There are 2 hints" in capsys.readouterr().out


def test_the_result_is_in_words_and_not_only_in_colour(capsys):
    def refuse(answer):
        raise Wrong("because")

    exercise(refuse).check(1)
    assert "✘ Not quite – Try\nbecause" in capsys.readouterr().out


IMPORT_ALL_LESSONS = """
import importlib, inspect, pkgutil, sys, pika

def definitions():
    modules = [module for name, module in sys.modules.items() if name.partition(".")[0] == "pika"]
    classes = [value for module in modules for value in vars(module).values() if inspect.isclass(value)]
    owners = modules + classes
    return {(owner, name): value for owner in owners for name, value in vars(owner).items() if callable(value)}

before = definitions()
from labkit import exercises
for module in pkgutil.walk_packages(exercises.__path__, "labkit.exercises."):
    importlib.import_module(module.name)
after = definitions()
print([key for key in before if after[key] is not before[key]])
"""


def test_importing_the_lessons_leaves_pika_unchanged():
    command = [sys.executable, "-c", IMPORT_ALL_LESSONS]
    assert subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True).stdout == "[]\n"
