"""The buttons of the live view inject faults into a program's connection or its process."""

import contextlib
import sys
import time
from types import SimpleNamespace

import pika
import pytest
from pika.exceptions import AMQPError
from support.charts.live_frames import Replay, workers
from support.waiting import FOREVER, PATIENCE, until

from labkit import live, tasks
from labkit.base.notebook import take_interventions
from labkit.errors import UsageError
from labkit.faults import DELAY, find_fault
from labkit.ledger import Kind
from labkit.live import faults

TIMEOUT = 60  # seconds, generous for a busy machine
SECONDS_PER_DOT = 0.05  # in the shared lab
WAITS = [sys.executable, "-c", "import time; print('up', flush=True); time.sleep(600)"]
LATE = 2 * DELAY  # seconds by which a request and its answer together are delayed


@pytest.fixture
def view(lab):
    """A live view; ``press`` does what a click in the browser does."""
    with live.Watch(lab, screen=Replay()) as view:
        yield view
    assert view.problem is None


@pytest.fixture
def client(lab):
    """A bare program behind a tap, called "bare"."""
    parameters = lab.tap().parameters
    parameters.client_properties = {"connection_name": "bare"}
    connection = pika.BlockingConnection(parameters)
    yield connection
    lab.taps[0].release()  # or a silenced connection would wait two minutes for the answer to its close
    with contextlib.suppress(AMQPError):
        connection.close()


def press(view, fault, name):
    view._screen.press(fault, name)
    return view.buttons.state["result"]


def took(action):
    began = time.monotonic()
    action()
    return time.monotonic() - began


def offered(view):
    return {
        name: {find_fault(button).name for button in buttons}
        for name, _, buttons in (view.scene["faults"] or {"targets": []})["targets"]
    }


NETWORK = {"cut", "disconnect", "silence", "delay", "limit", "release", "swallow_ack"}
PROCESS = {"crash", "stop", "pause", "resume"}

# ---------------------------------------------------------------- targets


def test_there_are_buttons_as_long_as_there_is_a_target(lab, view, client):
    until(lambda: offered(view) == {"bare": NETWORK}, "the connection to be a target")
    lab.program(WAITS, names=["Ada"])
    until(lambda: offered(view) == {"bare": NETWORK, "Ada": PROCESS}, "the process to be a target, too")
    client.close()
    lab.programs["Ada"].kill()
    until(lambda: not view.scene["faults"], "the buttons to go")


def test_a_process_behind_a_tap_is_one_target_for_all_faults(lab, view):
    queue = lab.queue("work")
    with lab.tap():
        lab.processes(1, queue, names=["Ada"], prefetch=7)
        until(lambda: offered(view) == {"Ada": NETWORK | PROCESS}, "Ada's connection and process are one")
        until(lambda: [row["prefetch"] for row in view.scene["workers"]] == [7], "its prefetch to be shown")


@pytest.mark.parametrize(
    ("lesson", "names"),
    [("00", []), ("01", []), ("02", ["crash"]), ("03b", ["crash"]), ("mine", None)],
)
def test_a_lesson_offers_only_the_faults_that_it_has_introduced(lesson, names):
    assert faults.offered(SimpleNamespace(lesson=lesson), None) == names


@pytest.mark.parametrize("wrong", ["kill", ["dance"], 3])
def test_unknown_faults_are_refused(lab, wrong):
    with pytest.raises(UsageError, match="fault"):
        live.watch(lab, faults=wrong)


def test_only_the_chosen_faults_are_offered_and_a_successful_one_is_noted(lab):
    (ada,) = lab.workers(1, lab.queue("work"), names=["Ada"])
    take_interventions()
    with live.Watch(lab, screen=Replay(), faults=["Kill", "Resume"]) as view:
        until(lambda: offered(view) == {"Ada": {"crash", "resume"}}, "Ada to be a target")
        assert [name for name, *_ in view.scene["faults"]["faults"]] == ["kill", "resume"]
        press(view, "kill", "Ben")
        press(view, "kill", "Ada")
    assert ada.state == "crashed"
    assert take_interventions() == ["pressed Kill for Ada"]


def test_buttons_replace_a_worker_thread_and_the_run_records_that(lab, view):
    queue = lab.queue("work")
    lab.workers(1, queue, names=["Ada"], prefetch=1, speed=1 / FOREVER, loads=False)
    lab.publish(queue, tasks.equal(3))
    press(view, "kill", "Ada")
    press(view, "Add a worker", "Ada")
    lab.wait(lambda: lab.ledger.counts().done == 3, "the new worker to take over", TIMEOUT)
    run = lab.finish()
    assert [(worker["name"], worker["prefetch"]) for worker in run.about["workers"]][1:] == [("worker-2", 1)]
    assert [(fault["what"], fault["worker"]) for fault in run.about["faults"]] == [
        ("crash", "Ada"),
        ("join", "worker-2"),
    ]


def test_an_impossible_fault_is_refused_and_does_no_harm(lab, view, client):
    assert "✕ Ada isn't running." in press(view, "kill", "Ada")
    assert "isn't a process that the lab started" in (
        until(lambda: offered(view), "seen") and press(view, "kill", "bare")
    )
    assert "There is no fault" in press(view, "dance", "bare")
    client.process_data_events(0)
    assert client.is_open


# ---------------------------------------------------------------- faults of the network


@pytest.mark.parametrize("button", sorted(NETWORK))
def test_a_button_injects_its_fault_at_the_tap(lab, view, client, button):
    """What each of them does to a client is tested with the tap."""
    press(view, button, "bare")
    struck = ["release", "delay", "limit"] if button == "release" else [button]
    assert [one[1:] for one in lab.taps[0].struck] == [(fault, "bare", 1) for fault in struck]


def test_delay_makes_answers_late_until_release(lab, view, client):
    channel, queue = client.channel(), lab.queue("work")
    ask = lambda: channel.queue_declare(queue, passive=True)  # noqa: E731
    press(view, "delay", "bare")
    assert took(ask) >= LATE
    lab.taps[0].delay(PATIENCE / 2, "bare")  # so long that a busy machine can't be mistaken for the delay
    press(view, "release", "bare")
    assert took(ask) < PATIENCE / 2


def test_tasks_of_a_cut_connection_are_redelivered_in_the_picture(lab, view):
    queue = lab.queue("work")
    with lab.tap():
        lab.processes(1, queue, names=["Ada"], prefetch=2, seconds_per_dot=FOREVER)
        lab.processes(1, queue, names=["Ben"], prefetch=2)
        lab.publish(queue, tasks.equal(12))
        lab.wait(lambda: len(lab.ledger.delivered_to("Ada")) == 2, "Ada to hold two tasks", TIMEOUT)
        press(view, "cut", "Ada")  # she would reconnect only after her endless task
        run = lab.finish(timeout=TIMEOUT)
    assert [event.note for event in run.ledger.events({Kind.DISCONNECTED}) if event.worker == "Ada"][:1] == [
        "cut at the tap"
    ]
    assert [event.worker for event in run.ledger.events({Kind.REDELIVERED})] == ["Ben", "Ben"]
    assert run.counts.done == 12


# ---------------------------------------------------------------- faults of a process


def test_kill_stop_freeze_and_thaw_change_the_process(lab, view):
    ada, ben, cleo = lab.program(WAITS, 3, names=["Ada", "Ben", "Cleo"])
    assert "Kill: Ada" in press(view, "kill", "Ada")
    assert ada.state == "killed", "SIGKILL"
    press(view, "stop", "Ben")
    ben.wait(TIMEOUT)
    assert ben.state == "ended", "SIGTERM"
    press(view, "freeze", "Cleo")
    assert cleo.state == "frozen"
    press(view, "thaw", "Cleo")
    assert cleo.state == "running"


# ---------------------------------------------------------------- workers without a tap


def test_a_worker_without_a_tap_is_shown_with_its_tasks_and_prefetch(lab, view, connection):
    queue = lab.queue("work")
    lab.workers(1, queue, prefetch=1)
    parameters = lab.parameters("stranger")
    with pika.BlockingConnection(parameters) as other:
        channel = other.channel()
        channel.basic_qos(prefetch_count=5)
        channel.basic_consume(queue, lambda *_: None)
        lab.publish(queue, tasks.equal(12, cost=20))

        def shown():
            other.process_data_events(0.05)
            row = workers(view.scene).get("stranger", {})
            return (row.get("status"), row.get("waiting"), row.get("prefetch")) == ("elsewhere", 5, 5)

        until(shown, "the broker's metrics to be in the picture")
