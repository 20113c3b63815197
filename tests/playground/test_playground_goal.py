"""Changing the goal or the deadline of a finished comparison. The model stands in for the broker."""

import shutil
import threading
from dataclasses import replace
from pathlib import Path

import pytest
from support.playground_page import enter, press, shown, text
from support.waiting import until

from labkit.compare import Comparison, Strategy
from labkit.compare.prediction import predicted
from labkit.playground import Playground, Settings
from labkit.playground.chart_gallery import ChartGallery
from labkit.playground.page import Page

STORED = Path(__file__).parents[1] / "stored"
# Round-robin gives one worker all the long tasks, so it takes longer, but it finishes every short task within 0.5 s.
ALTERNATING = Settings(
    workload="costs",
    costs="2s, 100ms, 2s, 100ms, 2s, 100ms, 2s, 100ms",
    options={},
    speeds=(1.0,) * 2,
    strategies=(Strategy(name="round-robin"), Strategy(prefetch=1)),
    simulated=True,
)


@pytest.fixture
def page(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    # Drawing is slow.
    monkeypatch.setattr(ChartGallery, "draw", lambda gallery, title: None)
    monkeypatch.setattr("labkit.charts.comparison_charts", lambda *_, **__: {"Verdict": list})
    monkeypatch.setattr("labkit.charts.to_bytes", lambda *_: b"")
    monkeypatch.setattr("labkit.playground.playground.Lab", None)
    page = Page(Playground(ALTERNATING))
    yield page
    page._background.shutdown(cancel_futures=True)


def simulate(page, settings=ALTERNATING):
    page.playground.run(settings)
    page.update()
    return page.playground.results


def winners(results):
    return [result.name for result in results.winners]


@pytest.mark.parametrize("tab", ["results", "workload"])
def test_a_deadline_reranks_the_same_runs(page, tab):
    before = simulate(page)
    job = page.playground._job
    assert winners(before) == ["prefetch 1"]
    press(page, "tab", tab)
    enter(page, "deadline", "500ms")
    after = page.playground.results
    assert (after.deadline, winners(after)) == (0.5, ["round-robin"])
    assert page.playground._job is job and page.gallery.results is after
    assert page.tab == tab and not page.is_outdated
    press(page, "tab", "results")
    press(page, "result-tab", "Table")
    assert text(page, ".lkp-headline") == after.headline and "50%" in text(page, "td")
    enter(page, "deadline", "")
    assert page.playground.results.text == before.text and page.result_tab == "Table"
    enter(page, "deadline", "2")
    press(page, "tab", "python")
    assert "deadline=2," in text(page, "pre")


def test_save_and_open_keep_the_new_goal(page):
    simulate(page)
    enter(page, "focus", "class")
    enter(page, "deadline", "0.5")
    headline = page.playground.results.headline
    folder = page.playground.save()
    names = {}
    exec((folder / "program.py").read_text(encoding="utf-8").partition("print(")[0], names)
    enter(page, "focus", "")
    enter(page, "deadline", "")
    press(page, "tab", "results")
    press(page, "open", folder.name)
    for results in (page.playground.results, Comparison.load(folder), names["results"]):
        assert (results.focus, results.deadline, results.headline) == ("class", 0.5, headline)
    assert shown(page).select_one("[name=deadline]")["value"] == "0.5"


def test_automatic_returns_to_the_scenario_s_goal(page):
    simulate(page, Settings.for_scenario("uneven", simulated=True, focus="safety"))
    enter(page, "deadline", "3")
    enter(page, "focus", "")
    assert page.playground.results.focus == "time"


@pytest.mark.parametrize("release", ["0.6.0", "0.10"], ids=["with settings", "without settings"])
def test_a_folder_of_an_earlier_release_is_reranked(page, release):
    shutil.copytree(STORED / f"comparison-{release}", "runs/old")
    press(page, "tab", "results")
    press(page, "open", "old")
    enter(page, "deadline", "1")
    assert page.playground.results.deadline == 1
    assert Playground().load(page.playground.save()).deadline == 1


def test_the_results_keep_their_goal_when_a_scenario_resets_the_form(page):
    simulate(page, replace(ALTERNATING, deadline=0.5))
    press(page, "tab", "setup")
    enter(page, "scenario", "flood")
    assert page.form.settings.deadline is None and page.playground.results.deadline == 0.5
    press(page, "tab", "results")
    enter(page, "focus", "class")
    assert (page.playground.results.focus, page.playground.results.deadline) == ("class", 0.5)
    assert page.is_outdated


def test_a_goal_that_changes_during_the_run_applies_when_it_ends(page, monkeypatch):
    may_finish = threading.Event()
    monkeypatch.setattr(
        "labkit.playground.playground.predicted", lambda plan: may_finish.wait(60) and predicted(plan)
    )
    page.playground.start()
    press(page, "tab", "workload")
    enter(page, "deadline", "0.5")
    may_finish.set()
    until(lambda: page.gallery and page.gallery.results.deadline == 0.5, "the results are re-ranked")


@pytest.mark.parametrize("typed", ["0", "-1", "soon", "nan"])
def test_an_invalid_deadline_leaves_the_ranking_as_it_is(page, typed):
    results = simulate(page)
    enter(page, "deadline", typed)
    for tab in ("results", "workload"):
        press(page, "tab", tab)
        assert "deadline" in text(page, "[role=alert]")
        assert shown(page).select_one("[aria-invalid=true]")["name"] == "deadline"
    assert page.playground.results is results and page.form.settings is None


def test_curves_ignore_the_deadline_and_say_so(page):
    press(page, "tab", "curves")
    assert not text(page, ".lkp-caveat")
    press(page, "tab", "workload")
    enter(page, "deadline", "2")
    press(page, "tab", "curves")
    enter(page, "values", "2, 3")
    enter(page, "check", False)
    press(page, "run")
    until(lambda: not page.curves.running, "the curves are drawn")
    assert page.curves.study is not None and not page.curves.is_outdated
    assert "deadline" in text(page, ".lkp-caveat")
