"""The user's own commands in the playground: what they get, what the page says, and when they run."""

import json
import shlex
import sys
from dataclasses import replace
from pathlib import Path

import pytest
from bs4 import BeautifulSoup
from support.charts.live_frames import Replay
from support.project.manual import block

from labkit.compare import Comparison, Strategy
from labkit.playground import Playground, Settings
from labkit.playground.chart_gallery import ChartGallery
from labkit.playground.page import Page
from labkit.playground.saved_comparison import read

PYTHON = shlex.quote(sys.executable)
COMMAND = f"{PYTHON} worker.py {{prefetch}} {{queue}}"
MARKING = '    open(f"{sys.argv[0]}-{prefetch}.ran", "w").close()\n    connection ='
SETTINGS = Settings(
    workload="costs",
    costs="1, 1",
    options={},
    speeds=(1.0,),
    strategies=(
        Strategy(prefetch=3),
        Strategy(name="<i>v2</i>", command=COMMAND.replace("worker.py", "v2.py")),
    ),
    worker_kind="command",
    command=COMMAND,
)


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    worker = block("strategies.md", "import pika").replace("    connection =", MARKING)
    for name in ("worker.py", "v2.py"):
        (tmp_path / name).write_text(worker, encoding="utf-8")
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def view(monkeypatch):
    monkeypatch.setattr(ChartGallery, "draw", lambda gallery, title: None)  # drawing is slow
    page = Page(Playground(Settings()))
    yield page
    page._background.shutdown(cancel_futures=True)


def texts(view, selector):
    markup = BeautifulSoup(json.loads(view.widget.state)["markup"], "html.parser")
    return [element.get_text() for element in markup.select(selector)]


def enter(view, name, value):
    view.receive({"action": "set", "name": name, "value": value})


def take_markers():
    markers = sorted(Path().glob("*.ran"))
    for marker in markers:
        marker.unlink()
    return [marker.stem for marker in markers]


def test_commands_get_their_prefetch_counts_and_are_shown_but_not_run_when_opened(broker, view):
    playground = Playground(SETTINGS, screen=Replay(), broker=broker)
    assert [result.done for result in playground.run()] == [2, 2]
    assert take_markers() == ["v2.py-0", "worker.py-3"]
    saved = playground.save("runs/saved")

    assert len(Comparison.load(saved)) == 2
    view.receive({"action": "tab", "value": "results"})
    view.receive({"action": "open", "value": "saved"})
    assert view.form.settings == SETTINGS
    for tab in ("results", "setup", "strategies", "workload", "python", "help"):
        view.receive({"action": "tab", "value": tab})
        assert texts(view, ".lkp-commands:not([hidden]) code") == [COMMAND, SETTINGS.strategies[1].command]
        assert "v2" not in texts(view, "i")
    view._background.shutdown()
    assert not view.playground.running
    assert take_markers() == []

    names = {}
    exec((saved / "program.py").read_text(encoding="utf-8").replace("charts.comparison(results)", ""), names)
    names["lab"].close()
    assert take_markers() == ["v2.py-0", "worker.py-3"]


def test_no_saved_file_has_a_commands_secret(broker):
    command = COMMAND.replace(
        "worker.py", "-X db=postgres://app:hunter2@localhost -X token=hunter2 worker.py"
    )
    settings = replace(SETTINGS, command=command, strategies=(Strategy(), Strategy(command=command)))
    playground = Playground(settings, screen=Replay(), broker=broker)
    assert [result.done for result in playground.run()] == [2, 2]
    files = {file.name: file.read_bytes() for file in playground.save("saved").iterdir()}
    assert [name for name, content in files.items() if b"hunter2" in content] == []
    assert files["program.py"].count(b"postgres://app:***@localhost -X token=***") == 2
    reopened = read(Path("saved"))
    assert [result.done for result in reopened.results] == [2, 2]
    assert "***" in str(reopened.settings.problems())


def test_a_command_stays_visible_text_while_another_setting_is_invalid(view):
    enter(view, "speeds", "0")
    enter(view, "setting.command", "run <b>\u202e</b>")
    assert view.form.settings is None
    assert texts(view, ".lkp-commands code") == [r"'run <b>\u202e</b>'"]


def test_a_warning_is_shown_until_the_command_takes_the_prefetch_count(view):
    enter(view, "worker_kind", "command")
    enter(view, "command", f"{PYTHON} worker.py")
    assert "{prefetch}" in " ".join(texts(view, ".lkp-banner .lkp-caveat"))
    enter(view, "command", COMMAND)
    assert texts(view, ".lkp-banner .lkp-caveat") == []
    assert [strategy.prefetch for strategy in view.form.plan.strategies] == [None, 1]


def test_one_strategys_command_makes_all_take_turns_with_faults_that_suit_both(view):
    view.receive({"action": "tab", "value": "workload"})
    view.receive({"action": "add-fault"})
    assert view.form.plan.races
    assert "Slow down" in texts(view, "option")
    enter(view, "setting.command", COMMAND)
    assert not view.form.plan.races
    assert "Slow down" not in texts(view, "option")


def test_the_program_gives_a_command_the_same_costs_from_a_file():
    Path("jobs.csv").write_text("duration_s\n4\n2\n", encoding="utf-8")
    settings = replace(SETTINGS, workload="your file", file="jobs.csv", seconds_per_dot=2)
    names = {}
    exec(settings.code().replace('lab = Lab("playground")', "").partition("\nwith ")[0], names)
    assert [task.cost for task in names["workload"]] == [task.cost for task in settings.tasks()] == [2, 1]


def test_editing_a_strategy_keeps_what_its_class_sets_in_init(view):
    class Threshold(Strategy):
        def __init__(self, limit=1, **settings):
            super().__init__(**settings)
            self.limit = limit

    view.form.picks.put([Threshold(limit=7)])
    enter(view, "setting.prefetch", "4")
    (strategy,) = view.form.settings.strategies
    assert (strategy.limit, strategy.prefetch) == (7, 4)
