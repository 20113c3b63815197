"""Failing tasks and retry policies on the playground's page."""

import json

import pytest
from support.playground_page import enter, press, shown, text

from labkit.compare import Fault, Strategy
from labkit.playground import Playground, ScheduledFault, Settings, fault_menu, saved_comparison
from labkit.playground.page import Page

TEN_TASKS = Settings(
    workload="equal",
    options={"count": 10, "cost": 0.2},
    speeds=(1.0, 1.0),
    strategies=(Strategy(prefetch=1),),
)


@pytest.fixture
def page():
    page = Page(Playground(TEN_TASKS))
    press(page, "tab", "workload")
    return page


def add_outage(page, seconds):
    press(page, "add-fault")
    enter(page, "what.0", "fail")
    enter(page, "seconds.0", seconds)


def retry(page, delays, limit=""):
    press(page, "tab", "strategies")
    enter(page, "setting.on_error", "retry")
    enter(page, "setting.retry_delays", delays)
    enter(page, "setting.retry_limit", limit)


def test_the_controls_reach_the_race_and_the_saved_folder(page, broker, tmp_path, monkeypatch):
    monkeypatch.setattr("labkit.charts.comparison_charts", lambda *_, **__: {})  # drawing is slow
    enter(page, "fail_once", "20%")
    enter(page, "fail_always", "10")
    retry(page, "50ms, 0.1", "4")
    playground = Playground(page.form.settings, broker=broker)
    (result,) = playground.run()
    assert (result.done, result.dead_lettered, result.failed_attempts) == (9, 1, 2 + 4)
    assert saved_comparison.read(playground.save(tmp_path / "saved")).settings == page.form.settings


def test_the_program_and_the_saved_settings_have_every_control(page, monkeypatch):
    enter(page, "fail_once", "0.7")
    enter(page, "fail_always", "5")
    add_outage(page, "1500ms")
    retry(page, "0.5,2", "5")
    settings = page.form.settings
    assert Settings.from_dict(json.loads(json.dumps(settings.to_dict()))) == settings
    call = settings.code().replace('lab = Lab("playground")', "").replace("live.watch(lab)", "nothing")
    names = {
        "nothing": monkeypatch.context(),
        "compare": lambda strategies, tasks, **more: (strategies, more),
    }
    exec(call.replace("lab.compare", "compare").partition("print(")[0], names)
    strategies, arguments = names["results"]
    assert strategies == [Strategy(prefetch=1, on_error="retry", retry_delays=(0.5, 2), retry_limit=5)]
    assert (arguments["fail_once"], arguments["fail_always"]) == (0.007, 0.05)
    assert arguments["faults"] == [Fault("fail", after=1, seconds=1.5)]
    assert Page(Playground(settings)).form.settings == settings


def test_the_retry_settings_apply_only_while_a_strategy_retries(page):
    press(page, "tab", "setup")
    enter(page, "scenario", "retries")
    press(page, "tab", "strategies")
    enter(page, "setting.retry_limit", "7")
    enter(page, "setting.on_error", "requeue")
    assert page.form.settings.strategies[0] == Strategy(prefetch=1, on_error="requeue")
    assert not shown(page).select("[name^='setting.retry']")
    enter(page, "setting.on_error", "retry")
    strategy = page.form.settings.strategies[0]
    assert (strategy.retry_delays, strategy.retry_limit) == ((0.1, 0.1), 7)


@pytest.mark.parametrize(
    ("once", "always", "wrong"),
    [
        ("101", "", "fail_once"),
        ("", "-1", "fail_always"),
        ("some", "", "fail_once"),
        ("60", "41", "fail_once"),
    ],
)
def test_an_impossible_share_is_marked(page, once, always, wrong):
    enter(page, "fail_once", once)
    enter(page, "fail_always", always)
    assert page.form.settings is None and shown(page).select_one("[aria-invalid=true]")["name"] == wrong
    assert "fail_" not in text(page, "[role=alert]")


@pytest.mark.parametrize("delays", ["0", "soon", "1,,2", "1h"])
def test_retry_delays_that_cannot_be_raced_disable_run(page, delays):
    enter(page, "fail_once", "10")
    retry(page, delays)
    assert page.form.settings is None and "retry delays" in text(page, "[role=alert]")


@pytest.mark.parametrize("seconds", ["0", "", "1h"])
def test_an_outage_that_cannot_be_raced_disables_run(page, seconds):
    add_outage(page, seconds)
    assert page.form.settings is None and page.form.problem.field == "scheduled_faults"


def test_an_outage_can_be_scheduled_for_threads_but_has_no_button():
    assert "fail" in fault_menu.offered({"threads"}) and "fail" not in fault_menu.offered({"processes"})
    prominent, more = fault_menu.buttons({"threads"}, is_paused=False)
    assert "fail" not in prominent + more


def test_an_outage_lasts_as_long_on_the_clock_with_a_speedup(tmp_path):
    file = tmp_path / "jobs.csv"
    file.write_text("seconds\n20\n10\n20\n", encoding="utf-8")
    outage = ScheduledFault("fail", after=1, seconds=2)
    settings = Settings(
        workload="your file", file=str(file), options={"speed_up": 10}, scheduled_faults=(outage,)
    )
    (fault,) = settings.plan().faults
    assert (fault.after, fault.seconds) == pytest.approx((1, 2))


def test_simulate_is_not_offered_while_tasks_fail(page):
    enter(page, "speeds", "100")
    enter(page, "fail_always", "10")
    assert page.form.settings is None
    assert "failing tasks" in text(page, "[role=alert]") and "fail_" not in text(page, "[role=alert]")
    enter(page, "fail_always", "0")
    assert page.form.settings.simulated


def test_failing_tasks_need_threads(page):
    enter(page, "fail_once", "10")
    enter(page, "worker_kind", "processes")
    assert page.form.problem.field == "fail_once" and "fail_" not in text(page, "[role=alert]")
