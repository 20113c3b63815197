"""The playground's page, driven by the messages that a browser would send. Nothing here needs a broker."""

import json
import re
import shutil
from dataclasses import dataclass, replace
from pathlib import Path

import pytest
from support.playground_page import enter, press, shown, text
from support.results import simulated_runs
from support.waiting import until

from labkit.base import paths
from labkit.compare import SCENARIOS, STRATEGIES, Strategy
from labkit.compare.scenarios import FOCUSES
from labkit.compare.studies import running
from labkit.errors import UsageError
from labkit.playground import Playground, ScheduledFault, Settings, curves_tab, show
from labkit.playground.chart_gallery import ChartGallery, Drawing
from labkit.playground.markup import TABS
from labkit.playground.page import Page
from labkit.tasks import WORKLOADS

STORED = Path(__file__).parents[1] / "stored"


@dataclass(frozen=True)
class VipLane(Strategy):
    """Reserve <b>some</b> workers for one customer."""

    controls = ("vips", "prefetch")
    vips: int = 1

    def queue_for(self, task, workers):
        return "vip" if task.key == "Bakery" else "standard"

    def queues_for(self, worker, queues):
        return ["vip"] if worker / self.vips < 1 else ["standard"]


@pytest.fixture
def page(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(ChartGallery, "draw", lambda gallery, title: None)  # drawing is slow
    page = Page(Playground(Settings.for_scenario("uneven")), [VipLane(prefetch=1)])
    yield page
    page._background.shutdown(cancel_futures=True)


def labels(page):
    return [strategy.label for strategy in page.form.settings.strategies]


def can_run(page):
    return shown(page).select_one(".lkp-run")["aria-disabled"] == "false"


@pytest.mark.parametrize("name", SCENARIOS)
def test_a_scenario_picks_its_strategies_and_asks_its_question(page, name):
    scenario = SCENARIOS[name]
    enter(page, "scenario", name)
    assert page.playground.settings == Settings.for_scenario(name)
    assert text(page, ".lkp-headline") == scenario.question
    assert scenario.description in text(page, ".lkp-banner")
    assert "one after another because" not in text(page, ".lkp-banner")
    checked = shown(page).select(".lkp-strategy [checked]")
    assert len(checked) == len(set(map(type, scenario.strategies)))
    for tab in TABS:
        press(page, "tab", tab)
        assert text(page, ".lkp-header [aria-selected=true]") == TABS[tab]


def test_the_banner_says_why_tiny_tasks_cannot_race(page):
    page.playground.settings = Settings.for_scenario("latency", seconds_per_dot=0.025)
    page.update()
    assert "one after another because" in text(page, ".lkp-banner")


def test_up_to_four_of_all_strategies_can_be_picked(page):
    names = [box["name"] for box in shown(page).select(".lkp-strategy input")]
    assert names == [f"strategy.{name}" for name in [*STRATEGIES, "autoscale", "own-1"]]
    assert "N = 4, 1" in text(page, ".lkp-strategy")
    enter(page, "strategy.polling", True)
    assert labels(page) == ["round-robin", "prefetch 4", "prefetch 1", "polling"]
    assert shown(page).find(attrs={"name": "strategy.priority-queue"}).has_attr("disabled")
    page.receive({"action": "set", "name": "strategy.priority-queue", "value": True})  # a quick second click
    enter(page, "strategy.prefetch", False)
    assert labels(page) == ["round-robin", "polling"]


def test_a_strategy_can_race_itself_with_other_settings(page):
    press(page, "tab", "strategies")
    enter(page, "edited", "2")
    press(page, "duplicate")
    assert "'prefetch 1' is selected twice" in text(page, "[role=alert]") and not can_run(page)
    enter(page, "setting.prefetch", "-3")
    assert "prefetch can't be -3" in text(page, "[role=alert]") and not can_run(page)
    enter(page, "setting.prefetch", "20")
    enter(page, "setting.queue_type", "quorum")
    assert "prefetch_count=20" in text(page, "pre") and "quorum" in text(page, "pre")
    enter(page, "edited", "0")
    enter(page, "setting.ack", "automatic")
    enter(page, "edited", "1")
    press(page, "remove")
    assert labels(page) == ["round-robin, automatic ack", "prefetch 1", "prefetch 20, quorum"]
    assert can_run(page)


@pytest.mark.parametrize("name", STRATEGIES)
def test_retyping_the_settings_of_a_strategy_leaves_it_unchanged(page, name):
    page.playground.settings = Settings.for_scenario("short-behind-long", strategies=(STRATEGIES[name],))
    press(page, "tab", "strategies")
    for setting in STRATEGIES[name].options():
        control = shown(page).find(attrs={"name": f"setting.{setting.name}"})
        enter(page, control["name"], (control.find(selected=True) or control)["value"])
    assert page.form.settings.strategies == (STRATEGIES[name],)


def test_a_pool_has_controls_and_loses_the_scenario_s_name_when_it_is_changed(page):
    enter(page, "scenario", "pool")
    press(page, "tab", "strategies")
    assert shown(page).find(attrs={"name": "setting.concurrency"})["value"] == "2"
    assert shown(page).find(attrs={"name": "setting.ack_when"}).find(selected=True)["value"] == "before"
    enter(page, "setting.concurrency", "2")
    assert page.form.settings.strategies == SCENARIOS["pool"].strategies
    press(page, "duplicate")
    enter(page, "setting.concurrency", "0")
    assert "concurrency can't be 0" in text(page, "[role=alert]")
    enter(page, "setting.concurrency", "4")
    assert page.form.settings.strategies[1] == Strategy(prefetch=8, ack_when="before", concurrency=4)
    assert can_run(page)


def test_a_strategy_keeps_settings_that_have_no_control():
    strategy = Strategy(prefetch=1, priorities=(5, 0), confirms=False, name="mine")
    assert Page(Playground(Settings(strategies=(strategy,)))).form.settings.strategies == (strategy,)


def test_your_own_strategy_is_offered_with_its_settings(page):
    assert "Reserve <b>some</b> workers" in text(page, ".lkp-strategy"), "as text"
    enter(page, "scenario", "flood")
    enter(page, "strategy.own-1", True)
    press(page, "tab", "strategies")
    enter(page, "setting.vips", "two")
    assert "'two' isn't a valid value for vips" in text(page, "[role=alert]")
    enter(page, "setting.vips", "0")
    assert "division by zero" in text(page, "[role=alert]")
    enter(page, "setting.vips", "2")
    press(page, "tab", "python")
    assert "VipLane(prefetch=1, vips=2)" in text(page, "pre")


@pytest.mark.parametrize(
    "arguments",
    [{"playground": "flood"}, {"scenario": "flod"}, {"strategies": [VipLane]}, {"strategies": "polling"}],
)
def test_show_refuses_invalid_arguments(arguments):
    with pytest.raises(UsageError):
        show(**arguments)


def test_an_impossible_combination_is_refused_by_name_and_nothing_runs(page):
    enter(page, "scenario", "own")
    enter(page, "strategy.queue-per-customer", True)
    press(page, "tab", "results")
    press(page, "run")
    assert "'queue per customer' routes tasks by customer" in text(page, "[role=alert]")
    assert "uncheck the strategy under Setup" in text(page, "[role=alert]")
    assert page.playground.last_settings is None


@pytest.mark.parametrize(
    ("typed", "speeds"), [("3", (1, 1, 1)), ("1, 2, 0.5", (1, 2, 0.5)), ("1 2", (1, 2)), ("2.0", (2,))]
)
def test_workers_are_a_number_or_a_list_of_speeds(page, typed, speeds):
    press(page, "tab", "workload")
    enter(page, "speeds", typed)
    assert page.form.settings.speeds == speeds
    assert Page(page.playground).form.settings.speeds == speeds


@pytest.mark.parametrize("name", ["speeds", "latency", "seconds_per_dot", "costs"])
@pytest.mark.parametrize("typed", ["-1", "nan", "1e999", "9" * 30, '"><b>x'])
def test_an_invalid_value_is_marked_and_explained(page, name, typed):
    press(page, "tab", "workload")
    enter(page, "workload", "costs")
    enter(page, name, typed)
    invalid = [(control["name"], control["value"]) for control in shown(page).select("[aria-invalid=true]")]
    assert invalid == [(name, typed)]
    assert text(page, "[role=alert]") and not can_run(page)


def test_the_workload_tab_reaches_the_program(page):
    press(page, "tab", "workload")
    for name, recipe in WORKLOADS.items():
        enter(page, "workload", name)
        enter(page, "option.count", "7")
        assert page.form.settings.options == {**recipe.example, "count": 7}
    enter(page, "workload", "costs")
    enter(page, "costs", "5, 2x1")
    enter(page, "latency", "50")
    enter(page, "in_turn", True)
    for _ in range(3):
        press(page, "add-fault")
    enter(page, "worker.1", "worker-2")
    enter(page, "what.2", "join")
    enter(page, "after.2", "0.5")
    press(page, "remove-fault", "0")
    assert "worker-2 is killed after 1 s" in text(page, ".lkp-banner")
    press(page, "tab", "python")
    for code in (
        'tasks.from_costs("5, 2x1")',
        "latency=0.025",
        "in_turn=True",
        'faults=[Fault("crash", "worker-2", after=1), Fault("join", after=0.5)]',
    ):
        assert code in text(page, "pre")


def test_a_fault_for_one_strategy_survives_the_form():
    settings = Settings(scheduled_faults=(ScheduledFault("crash", "worker-2", 2.0, which=2),))
    assert Page(Playground(settings)).form.settings == settings


def test_an_uploaded_file_is_a_workload(page):
    press(page, "tab", "workload")
    enter(page, "workload", "your file")
    assert "uploaded a file yet" in text(page, "[role=alert]")
    page.receive({"action": "upload", "value": "C:\\jobs.csv"}, [b"seconds\n900\n60\n900\n60\n"])
    enter(page, "option.speed_up", re.search(r"speedup of ([\d.]+),", text(page, "[role=alert]"))[1])
    assert text(page, ".lkp-banner .lkp-detail").startswith("jobs.csv: 4 workers process 4 tasks")
    assert max(page.form.settings.estimate()) == pytest.approx(60, rel=0.1)
    first = page.form.file
    page.receive({"action": "upload", "value": "jobs.csv"}, [b"hello"])
    assert text(page, "[role=alert]") and not can_run(page)
    assert Path(first).read_bytes().startswith(b"seconds"), "a saved comparison may need the earlier file"
    page.receive({"action": "upload", "value": "huge.csv"})
    assert "huge.csv is too large" in text(page, "[role=alert]")


@pytest.mark.parametrize("name", SCENARIOS)
def test_typed_durations_can_run_after_any_scenario(page, name):
    enter(page, "scenario", name)
    press(page, "tab", "workload")
    enter(page, "workload", "costs")
    enter(page, "costs", "2s, 500ms")
    enter(page, "seconds_per_dot", "0.25")
    settings = page.form.settings
    assert can_run(page) and not settings.faults
    assert [task.cost for task in settings.tasks()] == [8, 2]
    assert 'tasks.from_costs("2s, 500ms", seconds_per_dot=0.25)' in settings.code()


def test_a_scenario_takes_its_fault_along_but_leaves_those_of_the_user(page):
    enter(page, "scenario", "crash")
    press(page, "tab", "workload")
    press(page, "add-fault")
    enter(page, "workload", "equal")
    assert [fault.after for fault in page.form.settings.faults] == [1]
    assert "is killed after 5 s" in text(page, ".lkp-banner") and "queue per worker" in text(
        page, ".lkp-banner"
    )
    enter(page, "option.cost", "1.5 s")
    assert page.form.settings.options["cost"] == 15
    enter(page, "workload", "crash")
    assert [fault.after for fault in page.form.settings.faults] == [5, 1]


def test_an_upload_names_its_columns_even_if_it_cannot_run(page):
    enter(page, "scenario", "flood")
    press(page, "tab", "workload")
    page.receive({"action": "upload", "value": "jobs.csv"}, [b"<i>Auftrag;Dauer\n1;0,5\n2;1,5\n3;0,2\n"])
    assert not can_run(page), "the file has no customers"
    assert text(page, ".lkp-field p:not(.lkp-caveat) b") == "Dauer"
    assert "<i>Auftrag was ignored" in text(page, ".lkp-caveat")


def test_the_page_shows_the_verdict_and_the_notes_under_the_table(page):
    results = simulated_runs.took(2.0, 3.0, about={"in_turn": "They <took> turns."})
    page.playground.results = results
    page.update()
    first = page.gallery.titles[0]
    page.gallery.drawn[first] = Drawing("", results.headline)
    press(page, "result-tab", "Table")
    assert text(page, ".lkp-table p") == "They <took> turns."
    press(page, "result-tab", first)
    assert "Assumed goal: finish quickly." in text(page, ".lkp-result")
    assert shown(page).select_one(".lkp-result h2").has_attr("hidden"), (
        "screen readers announce an empty heading"
    )


@pytest.mark.parametrize("name", SCENARIOS)
def test_a_new_page_restores_the_settings_of_the_one_before(page, name):
    enter(page, "scenario", name)
    press(page, "tab", "workload")
    enter(page, "speeds", "1, 0.5")
    reloaded = Page(Playground())
    press(reloaded, "restore", json.loads(page.widget.state)["memento"])
    assert reloaded.form.settings == page.form.settings


def test_results_of_previous_settings_are_marked(page):
    playground = page.playground
    playground.results = simulated_runs.uneven()
    playground.last_settings = playground.settings
    page.update()
    assert text(page, ".lkp-headline") == playground.results.headline
    for checked, mark in ((True, "Previous settings:"), (False, "")):
        press(page, "tab", "setup")
        enter(page, "strategy.polling", checked)
        assert playground.results.headline not in text(page, "*")
        press(page, "tab", "results")
        assert text(page, "mark") == mark


def test_a_folder_of_an_earlier_release_opens(page):
    folder = Path("runs", "2026-01-01 09.00.00")
    folder.mkdir(parents=True)
    shutil.copy(STORED / "run-format-3-012149a.jsonl", folder / "1-prefetch-1.jsonl")
    settings = {
        "workload": "equal",
        "options": {"count": 24, "cost": 4},
        "speeds": [1.0, 1.0],
        "strategies": [{"prefetch": 1, "ack": "manual", "queue_type": "classic", "priorities": []}],
        "seconds_per_dot": 0.1,
        "happenings": [{"what": "crash", "worker": "worker-1", "after": 1.0, "which": None}],
        "happened": [],
    }
    (folder / "settings.json").write_text(json.dumps(settings))
    press(page, "tab", "results")
    press(page, "open", text(page, "[data-action=open]"))
    assert page.form.settings.workload == "equal" and labels(page) == ["prefetch 1"]
    assert page.playground.results.title == "The equal workload"
    assert not text(page, "mark")
    until(lambda: page.race.scene != Page(Playground()).race.scene, "the replay to load")
    (folder / "settings.json").write_text("[]")
    press(page, "open", folder.name)
    assert "can't be read" in text(page, "[role=alert]")
    (folder / "settings.json").unlink()
    press(page, "open", folder.name)
    assert text(page, "mark"), "nobody knows which settings these results had"


def test_the_page_and_the_learners_notebook_list_each_others_runs(page, tmp_path, monkeypatch):
    monkeypatch.setattr(paths, "FILES", tmp_path)
    monkeypatch.setattr(paths, "ROOT", tmp_path)
    monkeypatch.setattr("labkit.charts.comparison_charts", lambda results, compact=False: {})
    page.playground.results = simulated_runs.uneven()
    earlier = page.playground.save(tmp_path / "notebooks" / "runs" / "2026-01-01 09.00.00")
    monkeypatch.chdir(tmp_path / "notebooks")  # where the kernel of `labkit playground` works
    saved = page.playground.save()
    assert saved.parent == tmp_path / "mine" / "runs"
    monkeypatch.chdir(tmp_path / "mine")
    press(page, "tab", "results")
    assert text(page, "[data-action=open]") == f"{saved.name} {earlier.name}"


def drawn(page):
    press(page, "run")
    until(lambda: not page.curves.running, "the end of the study")
    page.update()
    return page.curves.study


def test_the_curves_tab_studies_the_current_setup(page):
    enter(page, "scenario", "latency")
    press(page, "tab", "curves")
    enter(page, "check", False)
    enter(page, "vary", "latency")
    enter(page, "values", "0, 100ms")
    study = drawn(page)
    assert (study.axis.values, list(study.labels), study.leaders[1]) == ((0, 0.1), labels(page), [2])
    assert text(page, ".lkp-headline") == study.headline and "<img" in page.widget.chart
    assert page.curves.download("csv").content.count(b"\n") == 1 + 2 * 4
    page.receive({"action": "set", "name": "speeds", "value": "2"})
    assert text(page, ".lkp-headline").startswith("Previous settings")


@pytest.mark.parametrize("name", [name for name in SCENARIOS if name != "autoscale"])
def test_every_scenario_s_defaults_give_a_curve(page, name):
    enter(page, "scenario", name)
    design = curves_tab._design(page.form.typed_settings(), page.curves.texts)
    if design.obstacle:
        assert running.racing_seconds(design) < curves_tab.MAX_RUN_SECONDS
        return
    curves = running.simulate_points(replace(design, seeds=1), lambda *_: None)
    lines = curves.samples[curves.quantity.column][:, :, 0]
    assert (lines.max(axis=0) > 1.3 * lines.min(axis=0)).any()


def test_the_curves_tab_draws_a_measure_of_one_class(page):
    enter(page, "scenario", "short-behind-long")
    press(page, "tab", "curves")
    enter(page, "check", False)
    enter(page, "measure", "wait-p99")
    enter(page, "measured_class", "long")
    assert drawn(page).quantity.column == "class_long_waiting_99_percent_seconds"
    page.receive({"action": "set", "name": "scenario", "value": "flood"})
    assert drawn(page).quantity.column == "waiting_99_percent_seconds"


def test_the_curves_tab_shows_why_a_study_can_t_run(page):
    press(page, "tab", "curves")
    enter(page, "vary", "utilization")
    assert drawn(page) is None and "poisson" in text(page, "[role=alert]")
    page.receive({"action": "set", "name": "workload", "value": "poisson"})
    enter(page, "check", False)
    assert drawn(page).seeds == 10


def test_stop_ends_a_study(page):
    press(page, "tab", "curves")
    enter(page, "check", False)
    enter(page, "seeds", "1000")
    press(page, "run")
    assert shown(page).select_one(".lkp-run")["data-action"] == "stop"
    press(page, "stop")
    until(lambda: not page.curves.running, "the end of the study")
    assert page.curves.study is None and not page.curves.banner.is_problem


def test_the_fields_for_times_take_units(page):
    press(page, "tab", "workload")
    enter(page, "seconds_per_dot", "50ms")
    for round_trip in ("40", "40ms", "0,04 s"):
        enter(page, "latency", round_trip)
        assert (page.form.settings.latency, page.form.settings.seconds_per_dot) == (0.02, 0.05)
    enter(page, "latency", "1,000")
    assert page.form.problem.field == "latency"


def test_an_upload_can_be_in_the_standard_workload_format(page):
    jobs = f"; Version: 2.2\n1 0 0 2{' -1' * 14}\n2 1 0 3{' -1' * 14}\n"
    page.receive({"action": "upload", "value": "jobs.swf"}, [jobs.encode()])
    assert can_run(page)
    assert max(page.form.settings.estimate()) == pytest.approx(4, rel=0.1)


# --- autoscaling -----------------------------------------------------------------------------


def menu(page, name):
    return [option["value"] for option in shown(page).find("select", attrs={"name": name})("option")]


def test_every_setting_of_autoscale_has_a_control(page):
    enter(page, "strategy.autoscale", True)
    press(page, "tab", "strategies")
    settings = {"min_workers": 0, "max_workers": 3, "target": 2.5, "metric": "ready", "prefetch": 2}
    settings |= {"interval": 0.2, "startup": 2, "cooldown": 3, "grace": 4}
    for name, value in settings.items():
        enter(page, f"setting.{name}", str(value))
    assert page.form.settings.strategies[-1] == Strategy.named("autoscale", **settings)


@pytest.mark.parametrize(
    ("name", "allowed", "refused"), [("max_workers", "64", "65"), ("startup", "9min", "10min")]
)
def test_a_scaler_keeps_to_the_limits_of_a_race_and_is_never_simulated(page, name, allowed, refused):
    enter(page, "strategy.autoscale", True)
    press(page, "tab", "strategies")
    enter(page, "setting.min_workers", "0")
    enter(page, f"setting.{name}", allowed)
    assert can_run(page)
    enter(page, f"setting.{name}", refused)
    assert name in text(page, "[role=alert]") and not can_run(page)


def test_a_long_race_with_a_scaler_suggests_no_simulation(page):
    enter(page, "scenario", "autoscale")
    press(page, "tab", "workload")
    press(page, "add-fault")
    enter(page, "seconds_per_dot", "10")
    assert not can_run(page) and "simulate" not in text(page, ".lkp-banner").lower()


def test_faults_can_hit_a_scaler_s_workers_but_not_add_one(page):
    press(page, "tab", "workload")
    press(page, "add-fault")
    assert "join" in menu(page, "what.0") and "Autoscale" not in text(page, ".lkp-field")
    page.playground.settings = Settings.for_scenario("autoscale")
    page.update()
    press(page, "add-fault")
    assert "join" not in menu(page, "what.0") and "Autoscale" in text(page, ".lkp-field")
    assert menu(page, "worker.0") == [f"worker-{number}" for number in range(1, 6)]


@pytest.mark.parametrize(("which", "is_valid"), [(None, False), (1, True), (2, False)])
def test_a_worker_can_be_scheduled_to_join_only_a_fixed_team(which, is_valid):
    strategies = (Strategy(), Strategy.named("autoscale"))
    settings = Settings(strategies=strategies, scheduled_faults=(ScheduledFault("join", which=which),))
    assert list(settings.problems()) == ([] if is_valid else ["scheduled_faults"])


def test_the_curves_tab_refuses_autoscale(page):
    enter(page, "scenario", "autoscale")
    press(page, "tab", "curves")
    assert "grace" not in menu(page, "vary")
    assert drawn(page) is None and "Duplicate" in text(page, "[role=alert]")


def test_the_goal_is_automatic_until_one_is_chosen(page):
    press(page, "tab", "workload")
    options = shown(page).select("label select[name=focus] option")
    assert [option["value"] for option in options] == ["", *FOCUSES]
    assert text(page, "select[name=focus] [selected]") == "Automatic"
    automatic = page.form.settings
    assert "focus" not in automatic.code()

    enter(page, "focus", "finish")
    chosen = page.form.settings
    assert page.form.plan.focus == "finish"
    assert Playground(replace(chosen, simulated=True)).run().focus == "finish"
    assert 'focus="finish"' in chosen.code() and 'focus="finish"' in replace(chosen, simulated=True).code()
    assert Settings.from_dict(chosen.to_dict()) == chosen
    assert SCENARIOS["uneven"].question not in text(page, ".lkp-headline")
    assert list(replace(chosen, focus="speed").problems()) == ["focus"]

    enter(page, "focus", "")
    assert page.form.settings == automatic
