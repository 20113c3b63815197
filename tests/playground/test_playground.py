"""The playground on a real broker: from code, and in a browser."""

import json
import os
import re
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from pathlib import Path

import pytest
from conftest import opened_page
from support.browser.browsing import READY, RUN, keep_notebooks_as_they_are, menu_item, open_notebook, run_all
from support.charts.live_frames import Replay
from support.compare.plans import plan_for
from support.runner.threads import new_threads
from support.waiting import until

from labkit import management, tasks
from labkit.bench import hands_on
from labkit.commands.compare import playground_command as command
from labkit.commands.lessons import jupyter_servers
from labkit.compare import SCENARIOS, Strategy
from labkit.compare.fault_injection.lane_faults import LaneInjector
from labkit.errors import SavedRunError, UsageError
from labkit.ledger import Kind
from labkit.playground import Playground, ScheduledFault, Settings
from labkit.playground.page import Page

TIMEOUT = 90  # seconds, generous for a busy machine
CRAWLING = 0.005  # the speed of a worker whose run lasts until the test intervenes
SHORT = Settings(
    options={"count": 8, "heavy": 4, "light": 1},
    speeds=(1.0, 1.0),
    strategies=(Strategy(), Strategy(prefetch=1)),
    seconds_per_dot=0.05,
)
LONG = Settings(
    workload="equal",
    options={"count": 100, "cost": 10},
    speeds=(1.0, 1.0),
    strategies=(Strategy(prefetch=2), Strategy(ack="automatic")),
)


@pytest.fixture
def screen():
    return Replay()


@pytest.fixture
def playground(broker):
    made = Playground(SHORT, broker=broker)
    yield made
    made.stop()


def wait_until_tasks_are_done(playground):
    """Wait until every running strategy has finished some tasks."""

    def are_done():
        return playground.is_processing and all(
            lane.ledger.counts().done >= 2 for lane in playground._lanes()
        )

    until(are_done, "tasks are done")


def crashed(ledger):
    return [event.worker for event in ledger.events({Kind.CRASHED})]


def left_behind(broker):
    """Return the threads, connections, queues and virtual hosts that a playground has left behind."""
    with management.of(broker) as api:  # each lab has a virtual host of its own, so look in all of them
        names = [row.get("user_provided_name") or "" for row in api.get("connections")]
        queues = [row["name"] for row in api.get("queues") if "playground" in row["vhost"] + row["name"]]
        vhosts = [name for name in api.vhosts() if name.startswith("lab-playground")]
    threads = new_threads(("worker-", "producer", "live", "load", "scheduled", "playground"))
    connections = [name for name in names if name.startswith(("worker-", "producer", "lab playground"))]
    return threads + connections + queues + vhosts


# ---------------------------------------------------------------- from code


def test_strategies_race_on_the_same_tasks(playground):
    results = playground.run()
    assert [(result.name, result.done) for result in results] == [("no prefetch limit", 8), ("prefetch 1", 8)]
    assert (results.title, results.in_turn) == ("The alternating workload", "")
    assert playground.message == results.text


def test_a_custom_screen_follows_one_strategy_at_a_time(playground, screen):
    playground.screen = screen
    assert playground.run().in_turn
    assert {"no prefetch limit (1 of 2)", "prefetch 1 (2 of 2)"} <= {
        scene["title"] for scene in screen.scenes
    }


def test_a_scheduled_fault_is_injected_in_every_run(playground, monkeypatch):
    inject = LaneInjector.inject

    def inject_when_working(lane, fault):
        until(lambda: lane._ledger.delivered_to("worker-1"), "worker-1 to have a task to lose")
        inject(lane, fault)

    monkeypatch.setattr(LaneInjector, "inject", inject_when_working)
    crash = ScheduledFault("crash", "worker-1", after=0.2)
    strategies = (Strategy(), Strategy(ack="automatic"))
    playground.run(replace(SHORT, speeds=(CRAWLING, 1.0), scheduled_faults=(crash,), strategies=strategies))
    for result in playground.results:
        assert crashed(result.run.ledger) == ["worker-1"]
    assert [result.lost > 0 for result in playground.results] == [False, True]


def test_no_worker_can_be_added_to_a_race_with_a_scaler(playground):
    page = Page(playground)
    playground.start(replace(LONG, strategies=(Strategy(prefetch=1), Strategy.named("autoscale"))))
    until(lambda: playground.is_processing, "the race has started")
    with pytest.raises(UsageError, match="scaler"):
        playground.act("join")
    page.update()
    markup = json.loads(page.widget.state)["markup"]
    assert 'data-value="crash"' in markup and 'data-value="join"' not in markup
    assert playground.injected_faults == ()


def test_a_fault_can_be_scheduled_for_one_run_and_ended_by_hand(lab):
    strategies = [Strategy(), Strategy(speeds=(1.0, CRAWLING))]
    settings = {"seconds_per_dot": 0.05, "timeout": TIMEOUT}
    pause = ScheduledFault("pause", "worker-2", after=0.1, which=2)
    with ThreadPoolExecutor(1) as pool:
        future = pool.submit(lab.compare, strategies, tasks.equal(10, cost=2), faults=[pause], **settings)
        until(
            lambda: any(worker.paused for worker in lab.active) or future.done(),
            "the pause in the second run",
        )
        lab.active[1].speed = 1.0
        lab.race.inject("resume", "worker-2")
        results = future.result()
    paused = [[event.worker for event in one.run.ledger.events({Kind.PAUSED})] for one in results]
    assert paused == [[], ["worker-2"]]
    assert results.in_turn and lab.race is None
    assert [fault["what"] for fault in results[1].run.about["faults"]] == ["pause", "resume"]


def test_a_fault_for_one_strategy_is_checked_against_that_strategy_alone():
    strategies = [Strategy(), Strategy(workers=3)]

    def plan(which):
        return plan_for(strategies, [1], 2, faults=[ScheduledFault("crash", "worker-3", which=which)])

    assert not plan(2).races
    for which in (None, 0, 1, 3):
        with pytest.raises(UsageError) as refusal:
            plan(which)
        assert refusal.value.field == "faults"


def test_a_fault_button_hits_every_strategy_and_is_added_to_the_code(playground):
    with pytest.raises(UsageError, match="Nothing is running"):
        playground.act("crash", "worker-1")
    page = Page(playground)
    playground.start(LONG)
    assert page.tab == "results" and page.form.settings == LONG
    wait_until_tasks_are_done(playground)
    page.receive({"action": "fault", "value": "crash"})
    page.receive({"action": "fault", "value": "join"})
    ledgers = [lane.ledger for lane in playground._lanes()]
    until(lambda: list(map(crashed, ledgers)) == [["worker-1"]] * 2, "worker-1 to crash in both strategies")
    until(lambda: "worker-3" in playground.workers, "a worker to join")
    page.receive({"action": "fault", "value": "slow down"})
    assert page.notice_is_problem and "worker-1 isn't running" in page.notice
    playground.stop()
    assert re.search(
        r'faults=\[Fault\("crash", "worker-1", after=[\d.]+\), Fault\("join", ', playground.code()
    )


def test_in_turn_a_fault_by_hand_is_repeated_for_the_later_strategies(playground):
    playground.start(replace(LONG, in_turn=True))
    wait_until_tasks_are_done(playground)
    playground.act("crash", "worker-1", repeat=True)
    playground.act("crash", "worker-2")  # this ends the first turn
    first, second = playground.race.lanes
    until(lambda: second.running and crashed(second.workspace.ledger), "the crash to be repeated")
    until(lambda: second.faults and playground.is_processing, "the crash to be recorded")
    assert [fault.worker for fault in second.faults] == ["worker-1"]
    assert second.faults[0].after == pytest.approx(playground.injected_faults[0].after)
    with pytest.raises(UsageError, match="can't be applied to all strategies"):
        playground.act("pause", "worker-2", repeat=True)
    playground.stop()
    assert list(playground.results) == [first.result]
    assert [fault.which for fault in playground.injected_faults] == [None, 1]


def test_the_printed_code_does_the_same(tmp_path, broker):
    settings = replace(SHORT, scheduled_faults=(ScheduledFault("crash", "worker-1", after=0.1),))
    program = tmp_path / "program.py"
    program.write_text(settings.code((ScheduledFault("speed up", "worker-2", 0.1, which=2),)))
    done = subprocess.run([sys.executable, program], capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == 0, done.stderr
    assert "no prefetch limit" in done.stdout
    assert "prefetch 1" in done.stdout


def test_stopping_in_the_middle_leaves_nothing_and_another_comparison_can_start_at_once(playground, broker):
    playground.start(LONG)
    with pytest.raises(UsageError, match="is already running"):
        playground.start()
    wait_until_tasks_are_done(playground)
    playground.stop()
    assert not playground.running
    until(lambda: not left_behind(broker), f"nothing is left but {left_behind(broker)}")
    assert playground.message == "Stopped."
    assert len(playground.run(SHORT)) == 2


@pytest.mark.parametrize("in_background", [False, True])
def test_an_interrupt_ends_the_whole_comparison(playground, in_background):
    def interrupt():
        wait_until_tasks_are_done(playground)
        os.kill(os.getpid(), signal.SIGINT)

    if in_background:
        playground.start(LONG)
        wait_until_tasks_are_done(playground)
        playground._session.lab.abandon()  # what a notebook does after an interrupt, with every lab
        until(lambda: not playground.running, "the end of the comparison")
    else:
        threading.Thread(target=interrupt).start()
        with pytest.raises(KeyboardInterrupt):
            playground.run(LONG)
        assert not playground.running
    assert playground.message == "Stopped." and not playground.results


def test_abandoning_a_lab_that_another_thread_closes_leaves_no_virtual_host(playground, broker, monkeypatch):
    playground.start(LONG)
    wait_until_tasks_are_done(playground)
    lab = playground._session.lab
    running = lab.broker.running

    def running_after_the_close():
        until(lambda: not playground.running, "the playground to close its lab")
        return running()

    monkeypatch.setattr(lab.broker, "running", running_after_the_close)
    lab.abandon()
    with management.of(broker) as api:
        assert lab.broker.vhost not in api.vhosts()


def test_a_restart_of_the_broker_is_shown_and_no_task_is_lost(playground, broker, screen):
    playground.screen = screen
    playground.start(replace(LONG, options={"count": 12, "cost": 8}, strategies=(Strategy(prefetch=1),)))
    wait_until_tasks_are_done(playground)
    # RabbitMQ takes seconds to go down, and the run can't end while a paused worker holds a task.
    worker = playground._lanes()[0].active[0]
    worker.pause()
    playground.act("restart broker")
    until(lambda: any(scene["down"] for scene in screen.scenes), "the outage to be shown", TIMEOUT)
    worker.resume()
    until(lambda: not playground.running, "the end of the comparison", 2 * TIMEOUT)
    assert playground.problem is None
    assert playground.results[0].run.counts.done == 12
    assert playground.results[0].run.ledger.downtimes()


def test_a_comparison_is_saved_and_loaded_with_its_settings(playground, tmp_path, broker):
    with pytest.raises(UsageError, match="no results to save"):
        playground.save(tmp_path)
    before = playground.run()
    playground.save(tmp_path / "kept")
    replay = Replay()
    other = Playground(screen=replay, broker=broker)
    after = other.load(tmp_path / "kept")
    assert other.settings == SHORT
    assert [one.makespan for one in after] == pytest.approx([one.makespan for one in before], abs=1e-4)
    assert [one.greedy for one in after] == pytest.approx([one.greedy for one in before])
    second = tmp_path / "kept" / "2-prefetch-1.jsonl"
    single = other.load(second)
    assert [one.name for one in single] == ["prefetch 1"]
    playback = other.playback(1, speed=10)
    assert playback.wait(TIMEOUT)
    playback.stop()
    assert replay.last["say"].startswith("8 of 8")
    compile((tmp_path / "kept" / "program.py").read_text(), "program.py", "exec")
    other.load(second)
    other.save(tmp_path / "kept")
    assert len(playground.load(tmp_path / "kept")) == 1, "nothing is left of the comparison before"
    with pytest.raises(SavedRunError):
        playground.load(tmp_path)


def test_a_missing_broker_is_reported_and_ends_the_comparison(playground, monkeypatch):
    monkeypatch.setattr("labkit.playground.playground.Lab", lambda *_, **__: 1 / 0)
    playground.start()
    until(lambda: not playground.running, "it ends")
    assert "failed" in playground.message
    monkeypatch.undo()
    assert len(playground.run()) == 2


# ---------------------------------------------------------------- in a browser


@pytest.fixture(scope="module")
def site():
    """Run the server of ``labkit playground``, and return the address of its page."""
    keep_notebooks_as_they_are()
    with jupyter_servers.jupyterlab(None, command.PAGE, command.page_options()) as server:
        yield jupyter_servers.wait_until_ready(server, command.PAGE)


@pytest.fixture(scope="module")
def unreachable():
    """The addresses that the page did not get an answer from."""
    return []


@pytest.fixture(scope="module")
def page(browser, request, site, unreachable):
    """One page for all tests, which loads the playground once."""
    with opened_page(browser, request) as page:
        page.on("requestfailed", lambda request: unreachable.append(request.url))
        page.goto(site, timeout=READY)
        yield page


def press(page, name):
    page.locator(".lkp").get_by_role("button", name=name).click(timeout=RUN)


def open_tab(page, name):
    tab = page.locator(".lkp").get_by_role("tab", name=name, exact=True)
    tab.click(timeout=RUN)
    tab.and_(page.locator("[aria-selected=true]")).wait_for(timeout=RUN)


def wait_for_banner(page, text):
    page.locator(".lkp-banner", has_text=text).wait_for(timeout=RUN)


# What is partly outside the window, or has to be scrolled
OUTSIDE = """() => [...document.querySelectorAll('.lkp, .lkp-race, .lkp-page *')].filter((element) => {
  const box = element.getBoundingClientRect();
  if (!box.width || !box.height) return false;
  const scrolls = /auto|scroll/.test(getComputedStyle(element).overflowY);
  return box.left < -1 || box.top < -1 || box.right > innerWidth + 1 || box.bottom > innerHeight + 1
    || (scrolls && element.scrollHeight > element.clientHeight + 1);
}).map((element) => `${element.tagName} ${element.className} ${element.textContent.slice(0, 40)}`)"""


def wait_until_everything_fits(page):
    until(lambda: not page.evaluate(OUTSIDE), lambda: f"these to fit: {page.evaluate(OUTSIDE)}")


@pytest.mark.timeout(600)
def test_a_class_races_strategies_on_the_page(page, unreachable, broker):
    page.locator(".lkp-header").wait_for(timeout=READY)
    wait_until_everything_fits(page)
    assert page.get_by_text("import show").count() == 0
    assert not [url for url in unreachable if "fontawesome" in url], "the page needs nothing from the network"

    # With the keyboard: the next scenario, one strategy fewer, and two tabs to the right.
    page.get_by_label("Uneven tasks").press("ArrowDown")
    wait_for_banner(page, SCENARIOS["slow-worker"].question)
    page.get_by_label("Consumer priorities").press("Space")
    page.get_by_text("2 selected").wait_for(timeout=RUN)
    page.get_by_role("tab", name="Setup").focus()
    page.keyboard.press("ArrowRight")
    page.keyboard.press("ArrowRight")
    page.get_by_role("textbox", name="Latency").fill("-1", timeout=RUN)
    wait_for_banner(page, "The latency can't be")
    page.get_by_role("textbox", name="Latency").fill("")
    page.get_by_role("combobox", name="Goal").select_option("finish")
    wait_for_banner(page, "Which strategy handles this workload best?")

    # These tasks last until the race is stopped, however busy the browser is.
    page.get_by_role("combobox", name="Tasks").select_option("costs")
    page.get_by_label("Task costs").fill("", timeout=RUN)
    page.keyboard.type("4x900, 1, 1")
    page.keyboard.press("Enter")
    wait_for_banner(page, "6 tasks")
    press(page, "Kill")
    wait_for_banner(page, "Fault injected: worker-1 is killed")
    for lane in range(2):
        page.locator(".lk-worker.trouble").nth(lane).wait_for(timeout=RUN)
    wait_until_everything_fits(page)
    press(page, "Stop")
    wait_for_banner(page, "Stopped")
    open_tab(page, "Python")
    page.get_by_text('Fault("crash", "worker-1"').wait_for(timeout=RUN)

    # A reload ends the race, and its new kernel gets the settings from the browser.
    open_tab(page, "Workload & faults")
    page.get_by_label("Task costs").fill("4x90s", timeout=RUN)
    wait_for_banner(page, "4 tasks")
    press(page, "▶ Run")
    until(lambda: left_behind(broker), "the race to start")
    page.locator(".lkp-run", has_text="Stop").wait_for(timeout=RUN)
    page.reload(timeout=READY)
    page.locator(".lkp-banner", has_text="stopped the race").wait_for(timeout=READY)
    until(lambda: not left_behind(broker), "the previous page's race to end")
    open_tab(page, "Workload & faults")
    assert page.get_by_label("Task costs").input_value() == "4x90s"
    page.get_by_role("main").get_by_role("heading", name="Playground", exact=True).wait_for(timeout=RUN)
    assert page.get_by_role("heading", level=1).count() == 1, "the notebook behind the page is hidden"

    # A second race, on an uploaded file, runs to its end.
    open_tab(page, "Workload & faults")
    page.get_by_role("combobox", name="Tasks").select_option("your file")
    upload = {"name": "jobs.csv", "mimeType": "text/csv", "buffer": b"seconds\n0.2\n0.1\n0.2\n"}
    page.locator("[type=file]").set_input_files(upload, timeout=RUN)
    wait_for_banner(page, re.compile(r"jobs\.csv: .* 3 tasks"))
    press(page, "▶ Run")
    page.locator(".lkp-result img").first.wait_for(timeout=RUN)
    wait_until_everything_fits(page)
    assert "--focus" not in page.locator(".lkp-result").inner_html()
    files = {}
    for kind in ("PNG", "SVG"):
        with page.expect_download(timeout=RUN) as started:
            press(page, f"Download this chart as {kind}")
        files[started.value.suggested_filename] = Path(started.value.path()).read_bytes()
    assert files["jobs-csv-verdict.png"].startswith(b"\x89PNG")
    assert b"<svg" in files["jobs-csv-verdict.svg"] and b"jobs.csv" in files["jobs-csv-verdict.svg"]

    # A deadline re-ranks the results, and Enter closes its controls instead of starting a race.
    page.get_by_text("Change goal").click()
    deadline = page.get_by_role("textbox", name="Deadline")
    deadline.press_sequentially("45")
    wait_for_banner(page, "within 45 s")
    page.locator(".lkp-result img").first.wait_for(timeout=RUN)
    wait_until_everything_fits(page)
    deadline.press("Enter")
    deadline.wait_for(state="hidden", timeout=RUN)
    open_tab(page, "Table")
    assert page.get_by_role("rowheader", name="within 45 s").count() == 1
    assert "Run" in page.locator(".lkp-run").inner_text()

    # The focus stays on the page when a result takes the place of the race.
    open_tab(page, "Replay")
    page.locator(".lkp-race .lk-picture").focus()
    page.get_by_role("tab", name="Table").dispatch_event("click")
    page.get_by_role("columnheader", name="prefetch 1").wait_for(timeout=RUN)
    assert page.locator(".lkp-page :focus").count() == 1
    open_tab(page, "Help")
    # Unlike Chromium, Safari doesn't let Tab reach a scrolling region on its own.
    assert page.get_by_role("tabpanel", name="Help").get_attribute("tabindex") == "0"
    until(lambda: not left_behind(broker), "nothing is left")

    # Of several quick keystrokes, the last one counts. That many workers can only be simulated.
    open_tab(page, "Workload & faults")
    page.get_by_role("textbox", name="Workers").fill("")
    page.keyboard.type("120")
    wait_for_banner(page, "120 workers")
    page.locator(".lkp-run", has_text="Simulate").wait_for(timeout=RUN)
    wait_until_everything_fits(page)


@pytest.mark.timeout(600)
def test_every_click_in_the_hands_on_tab_shows_and_leaving_it_cleans_up(page, broker):
    page.locator(".lkp-header").wait_for(timeout=READY)
    open_tab(page, "Hands-on")
    page.get_by_role("button", name="Kill Ben").wait_for(timeout=RUN)
    assert page.get_by_role("button", name="▶ Run").count() == 0
    # The benchmark waits for each click's effect in the picture.
    assert len(list(hands_on.time_clicks(page))) == len(hands_on.CLICKS)

    for name in ("Add worker", "Add worker", "auto-ack"):
        press(page, name)
    page.locator(".lk-label.header", has_text="auto-ack").nth(3).wait_for(timeout=RUN)
    for name in (*["Burst"] * 8, "Kill Ada"):
        press(page, name)
    page.locator(".lkh .lk-task.lost").first.wait_for(timeout=RUN)
    page.locator(".lk-load-name", has_text="Dev").wait_for(timeout=RUN)
    page.get_by_role("button", name="Stop Dev").wait_for(timeout=RUN)
    too_large = OUTSIDE.replace(
        ".lkp, .lkp-race, .lkp-page *", ".lkh, .lkh :not(.lk-task, .lk-task *, .lk-answer, .lk-answer *)"
    )
    until(lambda: not page.evaluate(too_large), lambda: f"these to fit: {page.evaluate(too_large)}")

    with management.of(broker) as api:
        assert "lab-playground-hands-on" in api.vhosts()
        open_tab(page, "Setup")
        until(lambda: "lab-playground-hands-on" not in api.vhosts(), "its virtual host to be deleted")
    assert page.locator(".lkh").count() == 0


@pytest.mark.night
@pytest.mark.timeout(900)
def test_every_scenario_fits_in_the_notebook_also_after_a_kernel_restart(page, site, broker):
    page.goto("about:blank")  # Voila's page has a ``jupyterapp`` too, which can't open notebooks
    open_notebook(page, site.replace("voila/render", "lab/tree"), "notebooks/playground.ipynb")
    run_all(page)
    press(page, "▶ Run")
    page.locator("button:enabled", has_text=re.compile("^Kill$")).wait_for(timeout=RUN)
    page.get_by_role("menuitem", name="Kernel", exact=True).click()
    menu_item(page, "Restart Kernel and Run All Cells…").click()
    page.locator(".jp-Dialog button.jp-mod-accept").click()
    page.get_by_text("Pick a scenario", exact=False).and_(page.locator("legend")).wait_for(timeout=RUN)
    page.get_by_label("Uneven tasks").press("ArrowDown")  # which JupyterLab must not take for itself
    wait_for_banner(page, SCENARIOS["slow-worker"].question)
    for scenario in SCENARIOS.values():
        open_tab(page, "Setup")
        page.get_by_label(scenario.title).check()
        wait_for_banner(page, scenario.question)
        wait_until_everything_fits(page)
        press(page, "▶ Run")
        page.locator(".lkp-result img").first.wait_for(timeout=RUN)
        wait_until_everything_fits(page)
        open_tab(page, "Table")
        wait_until_everything_fits(page)
    until(lambda: not left_behind(broker), "nothing is left")


def test_the_page_shows_a_lab_error_without_a_traceback():
    assert UsageError("What.", do="Do.")._render_traceback_() == ["UsageError: What.", "→ Do."]
