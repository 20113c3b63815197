"""Whatever a stranger calls himself or his messages, it is shown as text: nothing of it runs."""

import pika
import pytest

from labkit import charts, live
from labkit.commands.tap.tap_table import TapTable
from labkit.ledger import Kind, Ledger
from labkit.results import tables
from labkit.results.one_run.run import Run
from labkit.tap import Tap

EVIL = "\"'><img src=x onerror='window.struck=1'><script>window.struck=2</script>{}$\\frac$"
TERMINAL = "\x1b]0;owned\x07\x1b[2J\x9b31m"  # another title, an empty screen, red


@pytest.fixture
def run():
    """A worker, a task and notes of such names."""
    task, worker = f"task {EVIL}", f"worker {EVIL}"
    said = [
        (Kind.CONNECTED, None, worker, "manual"),
        (Kind.PUBLISHED, task, None, EVIL),
        (Kind.DELIVERED, task, worker, EVIL),
        (Kind.STARTED, task, worker, None),
        (Kind.FAILED, task, worker, EVIL),
        (Kind.REJECTED, task, worker, EVIL),
        (Kind.STOPPED, None, worker, EVIL),
    ]
    return Run(f"run {EVIL}", Ledger.from_events([(at / 10, *event, 0) for at, event in enumerate(said)]))


def test_on_a_page_it_is_text(page, run, tmp_path):
    shown = [
        charts.timeline(run)._repr_mimebundle_()["text/html"],
        charts.backlog(run)._repr_mimebundle_()["text/html"],
        tables.who_had_what(run)._repr_html_(),
        tables.task_history(run, f"task {EVIL}")._repr_html_(),
    ]
    pages = [tmp_path / "shown.html", live.export(run, tmp_path / "film.html")]
    pages[0].write_text("".join(shown), encoding="utf-8")
    for each in pages:
        page.goto(each.as_uri())
        page.wait_for_timeout(300)  # a picture that is not there says so a moment later
        assert "onerror" in page.content()
        assert page.evaluate("window.struck") is None
        assert page.locator("img[src=x]").count() == 0


def test_on_a_terminal_it_is_text(broker, capsys):
    with Tap(broker.parameters("tap"), Ledger()) as tap:
        tap.parameters.client_properties = {"connection_name": f"worker{TERMINAL}"}
        with pika.BlockingConnection(tap.parameters):
            TapTable(tap).show()
    printed = capsys.readouterr().out
    assert "worker" in printed
    assert not {"\x1b", "\x07", "\x9b"} & set(printed)
