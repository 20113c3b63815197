"""A course's scenarios and strategies, on the command line and in the playground. Nothing here needs a broker."""

import shlex
import sys
from dataclasses import replace

import pytest

from labkit.commands.cli import main
from labkit.compare import SCENARIOS, STRATEGIES, Scenario, Strategy, course_file, load_course, simulate
from labkit.errors import UsageError
from labkit.playground import Settings, show
from labkit.playground.form import Form
from labkit.setup.course_folder import COURSE_VARIABLE

COURSE = """\
from labkit.compare import SCENARIOS, Scenario, Strategy
class ShortestFirst(Strategy):
    def priority_for(self, task): return int(task.cost < 10)
    def queue_arguments(self, queue): return {"x-max-priority": 1}
five_at_once = Strategy(prefetch=5)
_hidden = Strategy()
uneven = SCENARIOS["uneven"]
exam = Scenario("prüfung", "T", "Q", "D", lambda: [25] * 8 + [2] * 20, ["prefetch=1", ShortestFirst(prefetch=1)])
"""


@pytest.fixture(autouse=True)
def course(tmp_path, monkeypatch):
    folder = tmp_path / "Mein Kurs"
    folder.mkdir()
    (folder / "01.ipynb").write_text('{"cells": []}', encoding="utf-8")
    write(folder, COURSE)
    monkeypatch.setenv(COURSE_VARIABLE, str(folder))
    monkeypatch.setattr(sys, "path", list(sys.path))
    monkeypatch.setattr(course_file, "_loaded", {})
    scenarios = dict(SCENARIOS)
    strategies = dict(STRATEGIES)
    yield folder
    course_file._restore(SCENARIOS, scenarios)
    course_file._restore(STRATEGIES, strategies)


def write(folder, source):
    (folder / "course.py").write_text(source, encoding="utf-8")


def test_the_top_level_is_registered_once_and_again_after_a_change(course):
    contents = load_course()
    assert list(contents.scenarios) == ["prüfung"]
    prefetch_counts = {name: strategy.prefetch for name, strategy in contents.strategies.items()}
    assert prefetch_counts == {"shortest-first": 1, "five-at-once": 5}
    assert load_course() is contents
    write(course, COURSE.replace("prüfung", "exam") + "_hidden.register('plain')")
    assert "plain" in load_course().strategies
    assert "exam" in SCENARIOS and "prüfung" not in SCENARIOS
    (course / "course.py").unlink()
    assert not load_course().scenarios


@pytest.mark.parametrize(
    ("old", "new", "words"),
    [
        ("[25] * 8", "1 / 0", ["prüfung", "line 8", "ZeroDivisionError"]),
        ("[25] * 8 + [2] * 20", "[]", ["prüfung", "make_tasks"]),
        ("lambda: ", "", ["prüfung", "line 8", "make_tasks"]),
        ('"prefetch=1"', "3", ["prüfung", "strategies"]),
        ("1)])", "1)], focus='fair')", ["prüfung", "focus"]),
        ("1)])", "1)], speeds=(2))", ["prüfung", "speeds"]),
        ("task.cost", "task.size", ["prüfung", "line 3", "size"]),
        ("prüfung", "flood", ["'flood'"]),
        ("prüfung", "bursts", ["'bursts'"]),
        ("five_at_once", "polling", ["'polling'"]),
    ],
)
def test_a_mistake_is_named_and_leaves_nothing_registered(course, old, new, words):
    before = [dict(SCENARIOS), dict(STRATEGIES)]
    write(course, COURSE.replace(old, new))
    with pytest.raises(UsageError) as refusal:
        load_course()
    assert all(word in refusal.value.what for word in ["course.py", *words])
    assert before == [SCENARIOS, STRATEGIES]


def test_the_command_that_compare_offers_loads_the_course(course, monkeypatch, capsys):
    options = ["--scenario", "prüfung", "--strategy", "shortest-first", "--seconds-per-dot", "60"]
    assert main(["compare", "--course", str(course), *options]) == 1
    offered = next(line for line in capsys.readouterr().err.splitlines() if "--simulate" in line)
    monkeypatch.delenv(COURSE_VARIABLE)
    command = shlex.split(offered.partition("labkit")[2])
    assert "--course" in command and main(command) == 0


def test_the_playground_starts_with_the_course_and_its_program_loads_it(monkeypatch):
    settings = show().settings
    assert settings.workload == "prüfung" and settings.problems() == {}
    assert Settings.from_dict(settings.to_dict()) == settings
    titles = {choice.kind: choice.title for choice in Form(settings).picks.choices()}
    assert titles["five-at-once"] == "prefetch 5"
    assert [pick.kind for pick in Form(Settings.for_scenario("latency")).picks.picked][2] == "prefetch"
    program = replace(settings, simulated=True).code().replace("charts.comparison(results)", "")
    monkeypatch.delenv(COURSE_VARIABLE)
    course_file._loaded.clear()
    del SCENARIOS["prüfung"], STRATEGIES["shortest-first"]
    variables = {}
    exec(program, variables)
    assert len(variables["results"]) == 2


def test_the_playground_takes_a_scenario_and_then_a_changed_one():
    class Mine(Strategy):
        pass

    for count in (3, 5):
        scenario = Scenario("mine", "T", "Q", "D", lambda count=count: [1] * count, (Mine()))
        settings = show(scenario=scenario).settings
        assert len(settings.plan().tasks) == count
    assert 'register("mine")' in settings.code()


def test_a_course_s_own_autoscale_replaces_the_lab_s_until_the_course_drops_it(course):
    built_in = SCENARIOS["autoscale"]
    own = 'class Autoscale(Strategy): pass\nmine = Scenario("autoscale", "Mine", "Q", "D", lambda: [1], [Autoscale()])'
    write(course, COURSE + own)
    assert list(load_course().scenarios) == ["prüfung", "autoscale"]
    assert [result.done for result in simulate(["autoscale"], scenario="autoscale")] == [1]
    settings = Settings.for_scenario("autoscale")
    assert "load_course(" in settings.code() and not Form(settings).picks.has_scaler
    write(course, COURSE)
    load_course()
    assert SCENARIOS["autoscale"] is built_in and Strategy.named("autoscale").max_workers == 6


def test_the_program_asks_for_a_scenario_that_replaces_the_lab_s_autoscale():
    assert "register(" not in Settings.for_scenario("autoscale").code()
    mine = Scenario("autoscale", "T", "Q", "D", lambda: [1], (Strategy(),))
    assert 'register("autoscale")' in Settings.for_scenario(mine).code()
