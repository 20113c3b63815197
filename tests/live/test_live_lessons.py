"""The picture tells the stories of the lessons from real runs: learners' programs, dead letters and restarts."""

import pika
import pytest
from support.charts.live_frames import Replay, bins, labels, workers
from support.waiting import until

from labkit import live, tasks
from labkit.ledger import Delivery, Kind, Ledger
from labkit.ledger.events import RETURNED_AT_ONCE
from labkit.live.following.lab_observer import LabObserver
from labkit.live.html_player import scenes_of
from labkit.live.state.observations import Report, observations_of
from labkit.live.state.worker_log import WorkerLog
from labkit.results import Run

TIMEOUT = 60  # seconds, generous for a busy machine
WORKER = """
import os, sys, time
import pika

auto_ack = sys.argv[1] == "auto"

def work(channel, method, properties, body):
    print("started", body)
    if b"nobody" in body:
        channel.basic_reject(method.delivery_tag, requeue=False)
        return
    if b"forever" in body:
        time.sleep(600)
    print("sent", body)
    if not auto_ack:
        channel.basic_ack(method.delivery_tag)

connection = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.basic_consume("emails", work, auto_ack=auto_ack)
time.sleep(600)
"""


@pytest.fixture
def start_ada(lab, tmp_path):
    """A function that starts a worker like the lessons' behind a tap, with "auto" or "manual" acks."""
    path = tmp_path / "worker.py"
    path.write_text(WORKER, encoding="utf-8")
    lab.tap()
    return lambda acks: lab.program(path, names=["Ada"], arguments=[acks], consumers="emails")[0]


def publish(lab, queue, bodies, delivery_mode=None):
    """Publish through the lab's tap, as a learner's producer does."""
    with pika.BlockingConnection(lab.taps[0].parameters) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        for body in bodies:
            channel.basic_publish("", queue, body, pika.BasicProperties(delivery_mode=delivery_mode))


@pytest.mark.parametrize(
    ("acks", "lost", "queued", "ending"),
    [
        ("auto", {"Lost": ["2", "3"]}, [], "handled and 2 were lost"),
        ("manual", {}, ["2", "3"], "acknowledged and 2 were still queued"),
    ],
)
def test_a_crash_loses_a_programs_tasks_with_auto_ack_and_returns_them_without(
    lab, start_ada, acks, lost, queued, ending
):
    with live.Watch(lab, screen=Replay()) as view:
        lab.queue("emails")
        publish(lab, "emails", ["email 1 .", "email 2 forever", "email 3 ..."])
        ada = start_ada(acks)

        def ada_is_stuck():
            row = workers(view.scene).get("Ada")
            return row and [labels(row["tray"]), labels(row["buffer"])] == [["1"], ["3"]] and row["current"]

        until(ada_is_stuck, "Ada to work on email 2, with email 3 in her buffer")
        assert workers(view.scene)["Ada"]["buffer"][0].cost == 3
        assert labels(view.scene["queues"][0]["outlines"]) == queued
        ada.kill()
        until(lambda: workers(view.scene)["Ada"]["status"] == "killed", "the kill to be shown")
    assert bins(view.scene) == lost
    assert view.scene["queues"][0]["unacked"] == 0
    assert labels(view.scene["queues"][0]["tokens"]) == queued
    assert view.scene["caption"] == f"After Ada was killed, 1 of 3 tasks was {ending}."


def test_a_programs_output_is_shown_live_but_never_saved_or_exported(lab, tmp_path):
    path = tmp_path / "chatty.py"
    path.write_text("import os; print('hush' * 2, os.environ['AMQP_URL']); input()", encoding="utf-8")
    with live.Watch(lab, screen=Replay()) as view:
        lab.workers(1, lab.queue("emails"))
        lab.program(path, names=["Ada"])
        until(lambda: "@" in str(view.scene["output"]), "Ada's line in the picture")
        run = lab.run(tasks.equal(1), "emails")
    (line,) = view.scene["output"][0]["lines"]
    assert line.startswith("hushhush amqp") and (":***@" in line or "guest:guest@" in line)
    run.save(tmp_path / "run.jsonl")
    assert "hushhush" not in (tmp_path / "run.jsonl").read_text(encoding="utf-8") + str(scenes_of(run))


def test_tasks_that_a_program_skips_are_not_drawn_or_counted_as_done(lab, start_ada):
    lab.queue("emails")
    start_ada("manual")
    publish(lab, "emails", ["email 1", "email 2"])
    recorded = lab.finish(timeout=TIMEOUT).ledger
    # The lab recognizes a skip by its duration, which a test can't rely on.
    last = list(recorded.events({Kind.FINISHED}))[-1]
    ledger = Ledger.from_events(
        (
            event.time,
            event.kind,
            event.task_id,
            event.worker,
            RETURNED_AT_ONCE if event == last else event.note,
            event.delivery,
        )
        for event in recorded.events()
    )
    scene = scenes_of(Run("skips", ledger))[-1]
    assert [token.look for token in workers(scene)["Ada"]["tray"]] == ["done", "skipped"]
    assert workers(scene)["Ada"]["skipped"] == 1
    assert scene["caption"].startswith("1 of 2 ") and scene["say"].startswith("1 of 2 ")


def test_a_program_with_other_words_for_its_work_is_not_said_to_have_lost_anything():
    log = WorkerLog()
    for task, body in enumerate((b"email 1", b"email 2")):
        log.expect_reports(Delivery(task, 0, 0.0), body)
        log.add_report(Report(0.0, "Ada", "started", repr(body)))
    assert not log.reports_work
    log.add_report(Report(0.0, "Ada", "sent", "b'email 2'"))
    assert log.reports_work
    log.add_report(Report(0.0, "Ada", "overflow"))
    assert not log.reports_work, "some of its lines were missed"


def test_dead_letters_go_to_their_queue_also_in_a_playback(lab, start_ada):
    with live.Watch(lab, screen=Replay()) as view:
        lab.queue("failed")
        lab.queue("emails", arguments={"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"})
        start_ada("manual")
        publish(lab, "emails", ["email 1 to ann", "email 2 to nobody"])
        run = lab.finish(timeout=TIMEOUT)
    for scene in (view.scene, scenes_of(run)[-1]):
        assert [queue["name"] for queue in scene["queues"]] == ["emails"]
        assert bins(scene) == {"failed": ["2"]}
        assert scene["caption"] == "1 of 2 tasks was acknowledged and 1 was dead-lettered."


@pytest.mark.night
def test_a_restart_empties_or_keeps_each_queue(lab):
    if not lab.broker.can_restart:
        pytest.skip("This broker is not the lab's to restart.")
    lab.tap()
    with live.Watch(lab, screen=Replay()) as view:
        for name in ("empty", "transient", "mixed"):
            lab.queue(name)
        lab.publish("transient", tasks.equal(2), persistent=False)
        publish(lab, "mixed", ["email 3", "email 4"], pika.DeliveryMode.Persistent)
        publish(lab, "mixed", ["email 5"])
        until(lambda: view.scene["queues"][-1]["note"].startswith("durable"), "the queues' settings")
        lab.restart_broker()
        depths = [lab.depth(name)[0] for name in ("empty", "transient", "mixed")]
    scene = view.scene
    assert [queue["count"] for queue in scene["queues"]] == depths
    assert scene["queues"][1]["note"] == "durable, transient messages"
    if depths == [0, 0, 2]:  # newer brokers may keep transient messages
        assert [(group["beside"], labels(group["tokens"])) for group in scene["bins"]] == [
            (1, ["1", "2"]),
            (2, ["5"]),
        ]
        assert (
            scene["caption"]
            == "After RabbitMQ was restarted, 3 of 5 tasks were lost and 2 were still queued."
        )


@pytest.mark.parametrize("pieces_before_prompt", range(5))
def test_a_report_is_read_when_the_workers_prompt_interrupts_it(lab, tmp_path, pieces_before_prompt):
    pieces = ["started", " ", "b'email 1'", "\n", "sent b'email 1'\n"]  # as print() writes them
    pieces.insert(pieces_before_prompt, "Waiting for tasks. Press Enter to stop.\n")
    path = tmp_path / "worker.py"
    path.write_text(f"print({''.join(pieces)!r}, end=''); input()", encoding="utf-8")
    (ada,) = lab.program(path, names=["Ada"])
    until(lambda: ada.output.endswith("sent b'email 1'\n"), "Ada's output")
    observer = LabObserver(lab.workspace)
    observer.read_output()
    reports = observations_of(observer.ledger).reports
    assert [(report.verb, report.body) for report in reports] == [
        ("started", "b'email 1'"),
        ("sent", "b'email 1'"),
    ]
