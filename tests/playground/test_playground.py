"""The playground: from code, with its controls, and in a browser."""

import ast
import json
import os
import re
import signal
import subprocess
import sys
import threading
from dataclasses import replace
from pathlib import Path

import pytest
from browsing import READY, RUN, keep_notebooks_as_they_are, open_notebook, run_all
from conftest import opened_page
from films import Replay, statuses
from waiting import until

from labkit import management, tasks
from labkit.commands import jupyter_servers
from labkit.commands import playground_command as command
from labkit.compare import Strategy
from labkit.errors import SavedRunError, UsageError
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.playground import Playground, ScheduledFault, Settings, happen, uploaded_workload
from labkit.playground.panel import Panel
from labkit.setup import paths
from labkit.tasks import WORKLOADS

TIMEOUT = 90  # seconds, generous for a busy machine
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
def playground(broker, screen):
    made = Playground(SHORT, screen=screen, broker=broker)
    yield made
    made.stop()


def wait_until_tasks_are_done(playground):
    """Wait until tasks are being done."""
    until(lambda: playground._lab is not None and playground._lab.ledger.counts().done >= 2, "tasks are done")


def left_behind(broker):
    """Return the threads, connections, queues and virtual hosts that a playground has left behind."""
    api = management.of(broker)
    threads = [
        one.name
        for one in threading.enumerate()
        if one.name.startswith(("worker-", "producer", "live", "load", "scheduled", "playground"))
    ]
    names = [one.user_provided_name or "" for one in api.connections()]
    connections = [name for name in names if name.startswith(("worker-", "producer", "lab playground"))]
    queues = [one.name for one in api.queues("lab.playground")]
    vhosts = [name for name in api.vhosts() if name.startswith("lab-playground")]
    return threads + connections + queues + vhosts


# ---------------------------------------------------------------- from code


def test_every_strategy_runs_on_the_same_tasks_and_is_shown(playground, screen):
    results = playground.run()
    assert [result.name for result in results] == ["no prefetch limit", "prefetch 1"]
    assert [result.done for result in results] == [8, 8]
    titles = {scene["title"] for scene in screen.scenes}
    assert {"no prefetch limit  (1 of 2)", "prefetch 1  (2 of 2)"} <= titles
    assert playground.message == results.text


def test_a_scheduled_fault_is_injected_in_every_run(playground):
    crash = ScheduledFault("crash", "worker-1", after=0.2)
    playground.run(replace(SHORT, happenings=(crash,), strategies=(Strategy(), Strategy(ack="automatic"))))
    for result in playground.results:
        crashed = list(result.run.ledger.events({Kind.CRASHED}))
        assert [event.worker for event in crashed] == ["worker-1"]
    assert [result.lost > 0 for result in playground.results] == [False, True]


def test_a_fault_can_be_scheduled_for_one_run(broker):
    with Lab("happen", broker=broker, seconds_per_dot=0.05, progress=False) as lab:
        with pytest.raises(UsageError):
            happen(lab, "dance")
        strategies = [Strategy(), Strategy(prefetch=1)]
        with (
            happen(lab, "pause", "worker-2", after=0.1, which=2),
            happen(lab, "resume", "worker-2", after=0.5),
        ):
            results = lab.compare(strategies, tasks.equal(10, cost=2), timeout=TIMEOUT)
    paused = [[event.worker for event in one.run.ledger.events({Kind.PAUSED})] for one in results]
    assert paused == [[], ["worker-2"]]


def test_a_fault_by_hand_is_injected_and_added_to_the_code(playground, screen):
    with pytest.raises(UsageError, match="Nothing is running"):
        playground.act("crash", "worker-1")
    playground.start(LONG)
    wait_until_tasks_are_done(playground)
    playground.act("crash", "worker-1")
    with pytest.raises(UsageError, match="worker-1 is not running"):
        playground.act("slow down", "worker-1")
    playground.act("slow down", "worker-2")
    until(lambda: any("crashed" in statuses(one) for one in screen.scenes), "the crash is seen")
    assert playground._lab.active[1].speed == 0.5
    playground.stop()
    assert re.search(r'happen\(lab, "crash", "worker-1", after=\d+\.?\d*, which=1\)', playground.code())
    assert 'happen(lab, "slow down", "worker-2"' in playground.code()


def test_the_printed_code_does_the_same(tmp_path, broker):
    settings = replace(SHORT, happenings=(ScheduledFault("crash", "worker-1", after=0.1),))
    program = tmp_path / "program.py"
    program.write_text(settings.code((ScheduledFault("speed up", "worker-2", 0.1, which=2),)))
    done = subprocess.run([sys.executable, program], capture_output=True, text=True, timeout=TIMEOUT)
    assert done.returncode == 0, done.stderr
    assert "no prefetch limit" in done.stdout
    assert "prefetch 1" in done.stdout
    assert "crashed" in done.stdout  # the live view, as text


def test_stopping_in_the_middle_leaves_nothing_and_another_comparison_can_start_at_once(playground, broker):
    playground.start(LONG)
    with pytest.raises(UsageError, match="is running"):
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
        playground._lab.abandon()  # what a notebook does after an interrupt, with every lab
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
    lab = playground._lab
    running = lab.broker.running

    def running_after_the_close():
        until(lambda: not playground.running, "the playground to close its lab")
        return running()

    monkeypatch.setattr(lab.broker, "running", running_after_the_close)
    lab.abandon()
    with management.of(broker) as api:
        assert lab.broker.vhost not in api.vhosts()


def test_a_restart_of_the_broker_is_shown_and_no_task_is_lost(playground, broker, screen):
    playground.start(replace(LONG, options={"count": 12, "cost": 8}, strategies=(Strategy(prefetch=1),)))
    wait_until_tasks_are_done(playground)
    playground.act("restart broker")
    with pytest.raises(UsageError, match="already being restarted"):
        playground.act("kill broker")
    until(lambda: not playground.running, "the end of the comparison", 2 * TIMEOUT)
    assert playground.problem is None
    assert playground.results[0].run.counts.done == 12
    assert any(scene["down"] for scene in screen.scenes)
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


# ---------------------------------------------------------------- settings


@pytest.mark.parametrize("name", WORKLOADS)
def test_every_workload_has_valid_default_options(name):
    settings = Settings(workload=name, options=WORKLOADS[name].example)
    assert settings.problems() == {}
    assert f"tasks.{name}(" in settings.code()
    assert Settings.from_dict(json.loads(json.dumps(settings.to_dict()))) == settings


@pytest.mark.parametrize(
    ("changes", "wrong"),
    [
        ({"options": {"count": 0, "heavy": "x", "light": 1}}, {"heavy"}),
        ({"workload": "random", "options": {"count": 3, "seed": 1, "low": 5, "high": 2}}, {"low"}),
        ({"workload": "nonsense"}, {"workload"}),
        ({"options": {"count": 5, "taste": 1}}, {"taste"}),
        ({"options": {"count": 10_000_000}}, {"count"}),
        ({"options": {"count": 10_000}}, {"count"}),
        ({"speeds": ()}, {"speeds"}),
        ({"speeds": (1,) * 65}, {"speeds"}),
        ({"speeds": (1, 0)}, {"speeds"}),
        ({"speeds": (1, "fast")}, {"speeds"}),
        ({"strategies": ()}, {"strategies"}),
        ({"strategies": (Strategy(),) * 2}, {"strategies"}),
        ({"strategies": tuple(Strategy(prefetch=n) for n in range(1, 6))}, {"strategies"}),
        ({"seconds_per_dot": -1}, {"seconds_per_dot"}),
        ({"seconds_per_dot": float("nan")}, {"seconds_per_dot"}),
        ({"happenings": (ScheduledFault("dance"),)}, {"happenings"}),
        ({"happenings": (ScheduledFault("crash"),)}, {"happenings"}),
        ({"crew": "elves"}, {"command"}),
        ({"crew": "command"}, {"command"}),
        ({"crew": "command", "command": "python 'worker.py"}, {"command"}),
        ({"happenings": (ScheduledFault("crash", "worker-1", after=-1),)}, {"happenings"}),
        ({"happenings": (ScheduledFault("crash", "worker-1", after="soon"),)}, {"happenings"}),
        # Each is right by itself.
        ({"crew": "processes", "strategies": (Strategy(priorities=(1, 0)),)}, {"strategies"}),
        ({"crew": "processes", "speeds": (1,) * 60}, {"speeds"}),
        ({"crew": "command", "command": "w", "speeds": (1, 0.5), "strategies": (Strategy(),)}, {"speeds"}),
        ({"crew": "command", "command": "w"}, {"strategies"}),
        ({"happenings": (ScheduledFault("cut", "worker-1"),)}, {"happenings"}),
        ({"happenings": (ScheduledFault("crash", "worker-5"),)}, {"happenings"}),
        ({"happenings": (ScheduledFault("crash", "worker-1", which=3),)}, {"happenings"}),
        ({"crew": "processes", "happenings": (ScheduledFault("slow down", "worker-1"),)}, {"happenings"}),
    ],
)
def test_a_bad_setting_is_named_and_refused(changes, wrong):
    settings = Settings(**changes)
    assert set(settings.problems()) == wrong
    with pytest.raises(UsageError, match=next(iter(settings.problems()))):
        Playground(settings).start()


def test_a_run_that_is_too_long_is_refused_with_the_settings_that_make_it_short():
    long = Settings(workload="bursts", options={"count": 800, "size": 10, "pause": 60.0, "cost": 2})
    problem = long.problems()["count"]
    assert "79.0 min" in problem
    dot, pause = map(float, re.search(r"With 1 dot = (\S+) s and pause = (\S+) s", problem).groups())
    short = replace(long, seconds_per_dot=dot, options={**long.options, "pause": pause})
    assert max(short.estimate()) == pytest.approx(60, rel=0.1)


# ---------------------------------------------------------------- the controls, without a browser


@pytest.fixture
def panel(playground):
    made = Panel(playground)
    yield made
    made._end_playback()


def test_a_wrong_value_is_explained_beside_its_field_and_disables_run(panel):
    form, prefetch = panel.controls, panel.controls.rows[1].settings["prefetch"]
    form["count"].value = "many"
    assert "Use a whole number" in form.options["count"].problem
    assert panel.run.disabled
    prefetch.value = "-3"
    assert "prefetch is -3" in form.rows[1].problem
    form["speeds"].value = "1, fast"
    assert "above 0" in form.fields["speeds"].problem
    form["count"].value, form["speeds"].value, prefetch.value = "4", "1, 2", "3"
    assert not panel.run.disabled and form.options["count"].problem == ""
    assert form.settings.strategies[1] == Strategy(prefetch=3)


@pytest.mark.parametrize(
    ("typed", "speeds"), [("3", (1, 1, 1)), ("1, 2, 0.5", (1, 2, 0.5)), ("1 2", (1, 2)), ("0.5", (0.5,))]
)
def test_workers_are_given_by_their_number_or_by_the_speed_of_each(panel, typed, speeds):
    panel.controls["speeds"].value = typed
    assert panel.controls.settings.speeds == speeds
    panel.controls.put(panel.controls.settings)
    assert panel.controls.settings.speeds == speeds


def test_each_workload_has_its_own_options(panel):
    for name, recipe in WORKLOADS.items():
        panel.controls["workload"].value = name
        assert list(panel.controls.options) == list(recipe.example)
        assert panel.controls.settings.workload == name


def test_an_uploaded_file_is_a_workload(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    panel = Panel(Playground(SHORT))
    panel.controls["workload"].value = uploaded_workload.FILE
    assert "Choose a file" in panel.controls.fields["workload"].problem and panel.run.disabled
    content = b"arrived,took\n" + b"".join(b"%d,60\n" % (3600 * (row // 4)) for row in range(12))
    panel.controls._file = uploaded_workload.keep("C:\\jobs.csv", content)
    panel.controls.read()
    problem = panel.controls.options["speed_up"].problem
    panel.controls["speed_up"].value = re.search(r"(\S+) times as fast it takes", problem)[1]
    settings = panel.controls.settings
    assert max(settings.estimate()) == pytest.approx(60, rel=0.1)
    assert [round(task.delay) for task in settings.tasks()].count(0) == 10, "two pauses"
    assert "tasks.read(" in settings.code() and ".faster(" in settings.code()
    assert Settings.from_dict(json.loads(json.dumps(settings.to_dict()))) == settings
    assert uploaded_workload.keep("jobs.csv", b"another") != panel.controls._file
    Path(panel.controls._file).write_text("hello")
    panel.controls.read()
    assert panel.controls.fields["workload"].problem and panel.run.disabled


def test_during_a_comparison_neither_a_preset_nor_the_last_charts_are_offered(panel):
    panel.run.click()
    until(lambda: "<img" in panel.pages["Timeline"].value and not panel.run.disabled, "the first charts")
    panel.controls.put(LONG)
    panel.run.click()
    assert all(preset.disabled for preset in panel.presets)
    assert not any("<img" in page.value or "<table" in page.value for page in panel.pages.values())
    panel.playground.stop()
    assert not any(preset.disabled for preset in panel.presets)


def test_the_page_and_the_learners_notebook_list_each_others_runs(playground, tmp_path, monkeypatch):
    monkeypatch.setattr(paths, "FILES", tmp_path)
    monkeypatch.setattr(paths, "ROOT", tmp_path)
    playground.run(replace(SHORT, strategies=(Strategy(),)))
    earlier = playground.save(tmp_path / "notebooks" / "runs" / "2026-01-01 09.00.00")
    monkeypatch.chdir(tmp_path / "notebooks")  # where the kernel of `labkit playground` works
    saved = playground.save()
    assert saved.parent == tmp_path / "mine" / "runs"
    monkeypatch.chdir(tmp_path / "mine")
    assert Panel(playground).saved.options == ((saved.name, saved), (earlier.name, earlier))


def test_the_page_code_follows_the_controls(panel):
    panel.controls.rows[2].used.value = True
    panel.controls.rows[2].settings["ack"].value = "automatic"
    panel.controls["happenings"].value = "worker-1 crashes"
    code = panel.pages["Code"].value.replace("&quot;", '"')
    assert 'Strategy(ack="automatic")' in code
    assert 'happen(lab, "crash", "worker-1", after=1)' in code


@pytest.mark.parametrize(
    "faults",
    [
        (ScheduledFault("crash", "worker-2", 2.0),),
        (ScheduledFault("crash", "worker-1"), ScheduledFault("restart broker", after=3.0)),
    ],
)
def test_faults_that_the_form_cannot_show_stay_until_another_is_chosen(panel, faults):
    panel.controls.put(replace(SHORT, happenings=faults))
    assert panel.controls.settings.happenings == faults
    panel.controls["happenings"].value = "the broker restarts"
    assert panel.controls.settings.happenings == (ScheduledFault("restart broker"),)


def test_the_name_of_a_client_stays_text_in_the_program():
    name = 'x", after=print("this runs"), which="'
    program = ast.parse(SHORT.code((ScheduledFault("cut", name),)))
    assert name in [node.value for node in ast.walk(program) if isinstance(node, ast.Constant)]


def test_a_strategy_keeps_settings_without_a_field(broker):
    strategy = Strategy(prefetch=1, priorities=(5, 0), confirms=False, name="mine")
    panel = Panel(Playground(Settings(strategies=(strategy,)), broker=broker))
    assert panel.controls.settings.strategies == (strategy,)


# ---------------------------------------------------------------- in a browser


@pytest.fixture(scope="module")
def site():
    """Run the server of ``labkit playground``, and return the address of its page."""
    keep_notebooks_as_they_are()
    with jupyter_servers.jupyterlab(None, False, command.PAGE, command.page_options()) as server:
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
    page.get_by_role("button", name=name).click()


def run_with(page, seconds_per_dot):
    field = page.get_by_label("1 dot is")
    field.fill(str(seconds_per_dot), timeout=RUN)
    field.press("Tab")
    press(page, "▶ Run")


def frames(page):
    return int(page.locator(".lk-live").first.get_attribute("data-frames"))


def wait_for_message(page, pattern):
    page.wait_for_function(
        f"() => /{pattern}/.test(document.querySelector('.lkp-message').innerText)", timeout=RUN
    )


def choose(page, row, prefetch, ack="manual"):
    line = page.locator(".lkp-strategy").nth(row)
    line.locator("input[type=checkbox]").set_checked(True)
    line.get_by_role("textbox", name=f"prefetch of strategy {row + 1}").fill(prefetch)
    line.locator("select").first.select_option(ack)


@pytest.mark.timeout(600)
def test_a_class_compares_two_strategies_on_the_page(page, unreachable, broker):
    page.locator(".lkp").wait_for(timeout=READY)
    # It fits on a projector: the live view is at the top of a page that does not scroll.
    view = page.locator(".lk-picture").first.bounding_box()
    assert view["y"] >= 0
    assert view["y"] + view["height"] <= 720
    assert page.evaluate("document.documentElement.scrollHeight <= innerHeight")
    assert page.get_by_text("import show").count() == 0  # no code
    until(
        lambda: not page.evaluate(UNREADABLE), lambda: f"readable settings: {page.evaluate(UNREADABLE)}", 10
    )
    assert not [
        url for url in unreachable if "fontawesome" in url
    ]  # nothing that the page needs is on the network

    # A bad setting is refused beside its control.
    choose(page, 0, "-1")
    page.get_by_text("prefetch is -1").wait_for(timeout=RUN)
    page.locator("button:disabled", has_text="▶ Run").wait_for(timeout=RUN)

    # Two strategies, so slow that the first one lasts until it is stopped, however busy the browser is.
    choose(page, 0, "")
    choose(page, 1, "1")
    page.get_by_text("prefetch is -1").wait_for(state="hidden", timeout=RUN)
    run_with(page, seconds_per_dot=5)
    page.locator(".lk-task.work").first.wait_for(timeout=RUN)
    before = frames(page)
    page.wait_for_function(
        f"() => document.querySelector('.lk-live').dataset.frames > {before + 5}", timeout=RUN
    )
    press(page, "✕ Crash")
    page.locator(".lk-worker.trouble").wait_for(timeout=RUN)
    page.locator(".lk-task.again").first.wait_for(timeout=RUN)
    press(page, "■ Stop")
    wait_for_message(page, "Stopped")
    page.get_by_role("tab", name="Code").click()
    page.get_by_text('happen(lab, "crash", "worker-1"').wait_for(timeout=RUN)

    # A second one at once, to its end.
    run_with(page, seconds_per_dot=0.05)
    wait_for_message(page, "Fastest")
    page.get_by_role("tab", name="Timeline").click()
    page.locator(".lkp-results img[alt]").first.wait_for(timeout=RUN)
    page.get_by_role("tab", name="Table").click()
    page.get_by_role("columnheader", name="prefetch 1").wait_for(timeout=RUN)
    # The text for screen readers follows a few seconds after the drawing.
    page.locator(".lk-live [role=status]", has_text="32 of 32 tasks done").wait_for(
        state="attached", timeout=RUN
    )
    until(lambda: not left_behind(broker), "nothing is left")


# Visible elements that are partly outside the window or have to be scrolled, except for the content of the tabs.
OUTSIDE = """() => [...document.querySelectorAll('.lkp *')].filter((one) => {
  const box = one.getBoundingClientRect(), look = getComputedStyle(one);
  if (!box.width || !box.height || look.clipPath !== 'none') return false;
  if (one.closest('.lk-hidden, .widget-tab-contents')) return false;
  return box.left < -1 || box.top < -1 || box.right > innerWidth + 1 || box.bottom > innerHeight + 1
    || (/auto|scroll/.test(look.overflowY) && one.scrollHeight > one.clientHeight + 1);
}).map((one) => `${one.tagName} ${one.getAttribute('class')} ${one.textContent.slice(0, 40)}`)"""
# Controls and labels of the settings that are too small for the last row, too narrow for their text, or overlap.
UNREADABLE = """() => {
  const shown = [...document.querySelectorAll('.lkp-left :is(.widget-label, input[type=text], select)')]
    .filter((one) => one.getClientRects().length && getComputedStyle(one).clipPath === 'none');
  const pen = document.createElement('canvas').getContext('2d');
  return shown.filter((one) => {
    const box = one.getBoundingClientRect(), look = getComputedStyle(one);
    pen.font = `${look.fontSize} ${look.fontFamily}`;
    const room = box.width - parseFloat(look.paddingLeft) - parseFloat(look.paddingRight);
    const text = one.selectedOptions?.[0]?.text ?? one.value ?? one.textContent;
    return parseFloat(look.fontSize) < 16 || pen.measureText(text).width > room + 1 || shown.some((other) => {
      const beside = other.getBoundingClientRect();
      const sameLine = other !== one && Math.abs(beside.top - box.top) < 10;
      return sameLine && beside.left >= box.left && beside.left < box.right - 1;
    });
  }).map((one) => one.outerHTML.slice(0, 160));
}"""
SMALLEST = """() => Math.min(...[...document.querySelectorAll('.lk-caption span')].map(
  (one) => parseFloat(getComputedStyle(one).fontSize)))"""


@pytest.mark.night
@pytest.mark.timeout(600)
def test_eight_workers_fit_on_a_projector_of_either_size(page, broker):
    page.get_by_label("workers", exact=True).fill("8", timeout=READY)
    page.get_by_label("workers", exact=True).press("Tab")
    page.get_by_label("what workers are").select_option(
        "processes"
    )  # the faults of the tap are there as well
    press(page, "▶ Run")
    page.locator(".lk-worker").nth(7).wait_for(timeout=RUN)
    for width, height in ((1920, 1080), (1280, 720)):
        page.set_viewport_size({"width": width, "height": height})
        until(lambda: page.evaluate(OUTSIDE) == [], f"everything is seen at {width}×{height}")
        until(lambda: page.evaluate(SMALLEST) >= 13.9, "letters that are read from the last row")
    page.get_by_role("button", name="Inject a fault").click()
    for name in ("↻ Restart broker", "✕ Kill broker", "Drop the next ack"):
        assert page.get_by_role("button", name=name).is_visible()
    press(page, "■ Stop")
    wait_for_message(page, "Stopped")


@pytest.mark.night
@pytest.mark.timeout(600)
def test_after_a_restart_of_the_kernel_the_next_run_works(page, site, broker):
    open_notebook(page, site.replace("voila/render", "lab/tree"), "playground")
    run_all(page)
    page.locator(".lkp").wait_for(timeout=RUN)
    press(page, "▶ Run")
    page.locator(".lk-task.work").first.wait_for(timeout=RUN)
    assert left_behind(broker)
    page.get_by_role("menuitem", name="Kernel", exact=True).click()
    page.get_by_role("menuitem", name="Restart Kernel and Run All Cells…").click()
    page.locator(".jp-Dialog button.jp-mod-accept").click()
    page.get_by_text("Choose the settings, then press Run.").wait_for(timeout=RUN)
    press(page, "▶ Run")
    wait_for_message(page, "Fastest")
    until(lambda: not left_behind(broker), "nothing is left")


def test_the_page_shows_a_lab_error_without_a_traceback():
    assert UsageError("What.", do="Do.")._render_traceback_() == ["UsageError: What.", "→ Do."]
