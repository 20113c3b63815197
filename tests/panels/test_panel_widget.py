"""A "Try it" panel runs only when asked, labels its results, and gives way to the rest of the notebook."""

from dataclasses import replace

import pytest
from support.waiting import FOREVER, until

from labkit import panels
from labkit.errors import BrokerError, UsageError
from labkit.lab import Lab, open_labs
from labkit.panels import dispatch, restart, runner, showing
from labkit.panels.experiment import QUEUE, Measurement, PanelExperiment, count_setting, emails
from labkit.panels.panel import CELL_RUNNING, COMPARISON, Panel

SECONDS_PER_DOT = 0.002


def one_task_each(lab, *, workers):
    lab.queue(QUEUE)
    lab.workers(workers, QUEUE, loads=False)
    run = lab.run(emails([1] * workers), QUEUE)
    return Measurement(f"<{run.counts.done}> done.", f"{run.counts.done} done", run)


QUICK = PanelExperiment([count_setting("workers", (1, 2), default=1)], ["Why?"], one_task_each)


def finished(panel):
    until(lambda: not panel.run.disabled, "the run to end")
    return panel.status.value


@pytest.fixture
def endless(lab):
    """A panel whose run has started and never ends, and the list of labs in which it was started."""
    labs = []

    def perform(own_lab, *, workers):
        own_lab.queue(QUEUE)
        own_lab.workers(workers, QUEUE, loads=False)
        labs.append(own_lab)
        own_lab.wait(lambda: False, "nothing", FOREVER)

    panel = Panel(lab, replace(QUICK, perform=perform))
    panel.run.click()
    until(lambda: labs, "the run to start")
    yield panel, labs
    panel.stop.click()
    finished(panel)


def test_a_result_keeps_the_settings_that_it_belongs_to(lab):
    panel = Panel(lab, QUICK)
    assert panel.runner is None
    panel.run.click()
    assert "&lt;1&gt; done." in finished(panel) and "Previous settings" not in panel.status.value
    until(lambda: "<img" in panel.chart.value, "the chart")

    panel.controls["workers"].value = "2"
    assert "Previous settings:</mark> workers: 1" in panel.status.value
    panel.run.click()
    assert "&lt;2&gt; done." in finished(panel)
    panel.chart_choice.value = COMPARISON
    assert "workers: 2 → <b>2 done</b></li><li>workers: 1 → <b>1 done" in panel.chart.value


def test_the_result_is_shown_before_run_is_enabled_again(lab):
    panel = Panel(lab, QUICK)
    status_when_disabled = {}
    panel.run.observe(
        lambda change: status_when_disabled.update({change.new: panel.status.value}), "disabled"
    )
    panel.run.click()
    until(lambda: False in status_when_disabled, "Run to be enabled again")
    assert "done." in status_when_disabled[False]


def test_a_run_leaves_the_lessons_queues_workers_and_tap_alone(lab):
    tap = lab.tap()
    lab.publish(lab.queue(QUEUE), emails([1, 1, 1]))
    ledger = lab.ledger
    panel = Panel(lab, QUICK)
    panel.run.click()
    assert "done." in finished(panel)
    assert lab.depth(QUEUE) == (3, 0)
    assert lab.ledger is ledger and ledger.counts().total == 3 and lab.taps == [tap]


def test_a_second_click_starts_nothing_and_stop_cleans_up(lab, endless):
    panel, labs = endless
    first = panel.runner
    (worker,) = labs[0].active
    panel.run.click()
    assert panel.runner is first
    panel.stop.click()
    assert runner.STOPPED in finished(panel)
    assert not worker.is_alive() and labs[0].broker.vhost not in lab.management.vhosts()


@pytest.mark.parametrize(
    "move_on",
    [lambda: open_labs.begin_all(keep=[]), open_labs.abandon_all],
    ids=["next section", "interrupt"],
)
def test_the_run_has_ended_before_the_notebook_moves_on(endless, move_on):
    panel, labs = endless
    (worker,) = labs[0].active
    move_on()
    assert not worker.is_alive()
    assert runner.DISPLACED in finished(panel)


def test_a_closed_lab_is_reported_and_a_reopened_one_is_used(broker):
    with Lab("reopened", broker=broker, progress=False) as first:
        panel = Panel(first, QUICK)
    panel.run.click()
    assert "The lab is closed." in finished(panel)
    with Lab("reopened", broker=broker, seconds_per_dot=SECONDS_PER_DOT, progress=False):
        panel.run.click()
        assert "done." in finished(panel)


@pytest.mark.parametrize("error", [BrokerError("It <broke>."), KeyError("<broke>")])
def test_an_error_is_a_sentence_in_the_panel(lab, error):
    def fail(own_lab, *, workers):
        raise error

    panel = Panel(lab, replace(QUICK, perform=fail))
    panel.run.click()
    assert "&lt;broke&gt;" in finished(panel) and panel.results == []


def test_the_broker_is_not_restarted_under_a_running_cell(lab):
    panel = Panel(lab, restart.DURABILITY, cell_running=lambda: True)
    panel.run.click()
    assert panel.runner is None and CELL_RUNNING in panel.status.value


@pytest.mark.parametrize("name", panels.__all__)
def test_a_terminal_gets_the_questions(lab, name, capsys):
    getattr(panels, name)(lab)
    printed = capsys.readouterr().out
    assert printed.count("\n- ") in (2, 3, 4) and "To use the controls, start the lab" in printed


def test_anything_but_a_lab_is_refused():
    with pytest.raises(UsageError, match="Expected a Lab"):
        panels.round_robin("01")


def test_the_website_gets_a_recording_with_the_result_and_the_chart(lab):
    page = showing.recording(lab, dispatch.ROUND_ROBIN)
    assert "<script" in page and "each worker received 6" in page and "lk-chart" in page
