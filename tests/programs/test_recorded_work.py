"""The record of a silent program's work matches the log that the program keeps itself."""

import random
from collections import Counter
from pathlib import Path

import pika
import pytest
from support.charts.live_frames import Replay, bins
from support.waiting import FOREVER, PATIENCE, until

from labkit import Run, live, tasks
from labkit.errors import ProgramError, WaitTimeoutError
from labkit.experiments import completion
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.notices import NoticeKind
from labkit.results.explanation.account import account_of
from labkit.results.explanation.sentences import findings
from labkit.results.explanation.surprises import PrefetchWithAutoAck, SlowWorker
from labkit.results.run_facts.pace import difference_in_work

WORKER = """\
import functools, os, threading, time
import pika

log = open(os.environ["WORKER_NAME"] + ".log", "a", buffering=1)


def process(body):
    label, action = body.decode().split()[1:3]
    log.write(f"begin {label}\\n")
    while action == "hang" and os.environ["WORKER_NAME"] == "Ben" and not os.path.exists("go"):
        time.sleep(0.01)
    time.sleep(0.02)
    if action == "raise":
        log.write(f"raise {label}\\n")
        raise ValueError(label)
    log.write(f"end {label}\\n")


def work(channel, method, properties, body):
    BODY


connection = pika.Connection(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.basic_consume("tasks", work)
input()
"""
ACK = "channel.basic_ack(method.delivery_tag)"
REJECT = "channel.basic_reject(method.delivery_tag, requeue=False)"
AUTO_ACK = {", work)": ", work, auto_ack=True)"}
BLOCKING = {"pika.Connection": "pika.BlockingConnection", "input()": "channel.start_consuming()"}
MODES = {
    "after": {"BODY": f"process(body)\n    {ACK}"},
    "before": {"BODY": f"{ACK}\n    process(body)"},
    "automatic": {"BODY": "process(body)", **AUTO_ACK},
    "finally": {"BODY": f"try:\n        process(body)\n    finally:\n        {ACK}"},
    "reject": {
        "BODY": f"try:\n        process(body)\n    except ValueError:\n        {REJECT}\n    else:\n        {ACK}",
        ", work)": ", functools.partial(work))",
        **BLOCKING,
    },
}


@pytest.fixture
def start(lab, tmp_path, monkeypatch):
    """Return a function that starts the worker after some replacements. The lab has no tap."""
    monkeypatch.chdir(tmp_path)
    lab.queue("tasks")

    def start(replacements, names=("Ada", "Ben"), **settings):
        source = WORKER
        for old, new in replacements.items():
            assert old in source
            source = source.replace(old, new)
        Path("silent.py").write_text(source, encoding="utf-8")
        return lab.program("silent.py", names=names, consumers="tasks", **settings)

    return start


def publish(lab, actions):
    lab.publish(
        "tasks", [tasks.Task(f"t-{n}", f"task {n} {action}".encode()) for n, action in enumerate(actions, 1)]
    )


def logged(name):
    return [tuple(line.split()) for line in Path(f"{name}.log").read_text(encoding="utf-8").splitlines()]


def recorded(ledger, name):
    verbs = {Kind.STARTED: "begin", Kind.FINISHED: "end", Kind.FAILED: "raise"}
    return [
        (verbs[event.kind], ledger.label(event.task_id))
        for event in ledger.events(verbs)
        if event.worker == name
    ]


def wait_for_ben(label):
    until(lambda: ("begin", str(label)) in logged("Ben"), f"Ben to begin task {label}")


@pytest.mark.parametrize("seed", range(6))
@pytest.mark.parametrize("mode", MODES)
def test_the_record_matches_the_programs_own_log(lab, start, mode, seed):
    rng = random.Random(f"{mode} {seed}")
    actions = rng.choices(["send", "raise"], [3, 1], k=rng.randrange(8, 14))
    actions[0] = "raise"
    fatal = rng.choice([2, 4, 6])  # Ben gets the even tasks
    actions[fatal - 1] = "hang"
    with live.Watch(lab, screen=Replay()) as view:
        ada, ben = start(MODES[mode])
        publish(lab, actions)
        wait_for_ben(fatal)
        until(lambda: len(lab.ledger.deliveries()) == len(actions), "all deliveries")
        acks = {"automatic": 0, "before": fatal // 2}.get(mode, actions[1 : fatal - 1 : 2].count("send"))
        until(lambda: len(lab.ledger.acknowledged_by("Ben")) >= acks, "Ben's acks to arrive")
        ben.kill()
        run = lab.finish(timeout=PATIENCE)
    assert ben.state == "killed"
    assert ada.output == ""
    for ledger in (run.ledger, Run.load(run.save("run.jsonl")).ledger):
        assert [recorded(ledger, name) for name in ("Ada", "Ben")] == [logged("Ada"), logged("Ben")]
    ends = Counter(label for name in ("Ada", "Ben") for verb, label in logged(name) if verb == "end")
    unfinished = [str(number) for number in range(1, len(actions) + 1) if str(number) not in ends]
    assert (run.counts.done, run.counts.done_twice) == (len(ends), ends.total() - len(ends))
    # Only a worker that acknowledges after the work, and only then, leaves its failures with the broker.
    place = Outcome.WAITING if mode == "after" else Outcome.LOST
    assert sorted(map(run.ledger.label, run.ledger.task_ids(place)), key=int) == unfinished
    assert (str(fatal) in unfinished) == (mode in ("before", "automatic"))
    assert lab.depth("tasks")[0] == run.counts.waiting
    assert sum(map(len, bins(view.scene).values())) == run.counts.lost
    assert "ValueError" in run.explain()
    times = [
        event.time for event in run.ledger.events({Kind.STARTED, Kind.FINISHED}) if event.worker == "Ada"
    ]
    assert times == sorted(times)


@pytest.mark.parametrize(("mode", "times_done"), [("after", 2), ("automatic", 1)])
def test_work_goes_on_after_the_connection_is_gone(lab, start, mode, times_done):
    start(MODES[mode])
    publish(lab, ["send", "hang", "send", "send"])
    wait_for_ben(2)
    until(lambda: len(lab.ledger.delivered_to("Ben")) == 2, "both of Ben's deliveries")
    # The tap has passed the deliveries on, but a reset would discard any that Ben hasn't read yet.
    assert lab.taps[-1].disconnect("Ben") == 1
    Path("go").touch()
    run = lab.finish(timeout=PATIENCE)
    assert (
        recorded(run.ledger, "Ben")
        == logged("Ben")
        == [("begin", "2"), ("end", "2"), ("begin", "4"), ("end", "4")]
    )
    assert run.facts.times_processed == {"t-1": 1, "t-2": times_done, "t-3": 1, "t-4": times_done}
    assert (run.counts.done, run.counts.lost) == (4, 0)


def test_a_kill_after_the_connection_is_gone_loses_what_was_still_in_memory(lab, start):
    (ben,) = start(MODES["automatic"], ["Ben"])
    publish(lab, ["send", "hang", "send"])
    wait_for_ben(2)
    until(lambda: len(lab.ledger.deliveries()) == 3, "all deliveries")
    lab.taps[-1].disconnect("Ben")
    assert lab.ledger.counts().in_flight == 2
    ben.kill()
    assert lab.finish(timeout=PATIENCE).ledger.lost() == ["t-2", "t-3"]


def test_a_callback_that_hands_off_its_message_says_nothing_about_the_work(lab, start):
    start({"BODY": "threading.Thread(target=process, args=[body]).start()", **AUTO_ACK}, ["Ben"])
    publish(lab, ["hang", "hang"])
    wait_for_ben(2)
    run = lab.finish(timeout=PATIENCE)
    assert (run.counts.handed_over, run.counts.done, run.counts.lost) == (2, 0, 0)
    assert [notice.kind for notice in run.ledger.notices] == [NoticeKind.HANDS_OFF]


def test_the_wait_lasts_while_tasks_finish_and_then_names_the_stuck_line(lab, start, monkeypatch):
    monkeypatch.setattr(completion, "STALL_TIMEOUT", 1.0)
    start({**MODES["before"], "time.sleep(0.02)": "time.sleep(0.05)"}, ["Ben"])
    publish(lab, ["send"] * 30 + ["hang"])

    def stall():
        with pytest.raises(WaitTimeoutError) as raised:
            lab.finish()
        return raised.value.do

    stall()
    until(lambda: "task 31" in (advice := stall()) and "silent.py, line 1" in advice, "the line of the loop")
    assert lab.ledger.counts().done == 30


def test_a_slow_requeue_loop_is_named_instead_of_suggesting_a_longer_wait(lab, start, monkeypatch):
    monkeypatch.setattr(completion, "STALL_TIMEOUT", 0.0)
    nack = "channel.basic_nack(method.delivery_tag)"
    start({"BODY": f"process(body)\n    time.sleep(1000 * (method.delivery_tag > 3))\n    {nack}"}, ["Ben"])
    publish(lab, ["send"])
    until(lambda: logged("Ben").count(("end", "1")) == 4, "the fourth attempt")
    with pytest.raises(WaitTimeoutError) as raised:
        lab.finish()
    assert "requeued 3 times" in raised.value.do
    assert "timeout=" not in raised.value.do


@pytest.mark.parametrize(("last_action", "came_too_late"), [("raise", True), ("hang", False)])
def test_a_kill_is_only_blamed_for_losses_that_it_could_have_caused(lab, start, last_action, came_too_late):
    (ben,) = start(MODES["finally" if came_too_late else "before"], ["Ben"], diagnose=False)
    publish(lab, ["raise", last_action])
    wait_for_ben(2)
    until(lambda: len(list(lab.ledger.events({Kind.ACKNOWLEDGED}))) == 2, "both acks")
    ben.kill()
    run = lab.finish()
    (kill,) = account_of(run.facts).disturbances
    assert run.counts.lost == 2
    assert kill.is_late == came_too_late


def test_progress_restarts_the_clock_of_a_stall(monkeypatch):
    now = [0.0]
    monkeypatch.setattr("labkit.experiments.stalls.time", type("Clock", (), {"monotonic": lambda: now[0]}))
    stall = completion.Stall(ledger := Ledger(), seconds_per_dot=0.1)
    ledger.add([tasks.Task("long", b"", cost=200)])
    ledger.record(Kind.DELIVERED, "long", "Ada")
    for now[0], done in [(0, 0), (59, 1), (118, 2), (197, 2)]:
        stall.update(done)
        assert not stall.exceeds(60)
    now[0] = 198
    assert stall.exceeds(60)
    for now[0], is_stalled in [(400, False), (600, True)]:
        stall.excuse_pause()
        assert stall.exceeds(60) is is_stalled


def test_an_explanation_mentions_what_was_unusual(lab, start):
    start(
        {"BODY": f"process(body)\n    {ACK}\n    {ACK}", "input()": "channel.basic_qos(0, 7)\ninput()"},
        ["Ada"],
    )
    until(
        lambda: lab.workspace.experiment.programs.probes.position(lab.programs["Ada"]),
        "Ada to reach her last line",
    )
    publish(lab, ["send"])
    until(lab.ledger.closures, "RabbitMQ to close the channel")
    text = lab.finish(timeout=PATIENCE).explain()
    assert all(words in text for words in ("twice", "406", "`prefetch_count=7` had no effect")), text

    lab.queue("tasks")
    slow = "time.sleep(0.4 if os.environ['WORKER_NAME'] == 'Ben' else 0.02)"
    limit = {"channel.basic_consume": "channel.basic_qos(prefetch_count=3)\nchannel.basic_consume"}
    start({**MODES["automatic"], **limit, "time.sleep(0.02)": slow})
    publish(lab, ["send"] * 6)
    run = lab.finish(timeout=PATIENCE)
    assert run.makespan >= 1.2
    assert [finding.worker for finding in findings(run.facts) if isinstance(finding, SlowWorker)] == ["Ben"]
    assert PrefetchWithAutoAck(("Ada", "Ben"), 3) in findings(run.facts)
    assert Run.load(run.save("run.jsonl")).explain() == run.explain()
    assert not difference_in_work(run.facts, run.facts)


def test_a_worker_is_only_called_slow_if_it_needs_longer_for_the_same_tasks(lab, start):
    start({**MODES["after"], "time.sleep(0.02)": "time.sleep(0.15)"})
    lab.publish(
        "tasks", [tasks.Task(f"t-{n}", b"task %d send" % n, cost=30 if n % 2 else 5) for n in range(4)]
    )
    run = lab.finish(timeout=PATIENCE)
    assert run.counts.done == 4
    assert not any(isinstance(finding, SlowWorker) for finding in findings(run.facts))


def test_a_worker_that_skips_a_task_that_is_done_has_not_repeated_it(lab, start):
    skip = f"if not method.redelivered:\n        process(body)\n    {ACK}"
    start({"BODY": skip, "time.sleep(0.02)": "time.sleep(0.1)"})
    lab.taps[-1].swallow_ack("Ben")
    lab.publish("tasks", [tasks.Task(f"t-{n}", b"task %d send" % n, cost=1) for n in (1, 2)])
    run = lab.finish(timeout=PATIENCE)
    assert len(run.ledger.finished_by("Ada")) == 2 and logged("Ben")[-1] == ("end", "2")
    # On a busy computer, even a callback that does nothing can take too long to count as skipping.
    assert run.counts.done_twice == 1 - len(run.facts.skips)
    assert "repeated" not in run.explain()


@pytest.mark.parametrize(
    ("rest", "is_early"), [("log.flush(); log.fileno()", False), ("time.sleep(1.5)", True)]
)
def test_an_ack_is_only_early_if_real_work_follows_it(lab, start, rest, is_early):
    start({"BODY": f"process(body)\n    {ACK}\n    {rest}", "time.sleep(0.02)": "time.sleep(2)"}, ["Ada"])
    publish(lab, ["send"])
    (delivery,) = lab.finish(timeout=PATIENCE).ledger.deliveries()
    assert (delivery.status, delivery.acked_early) == ("finished", is_early)


WEB = {"def process(": "class web:\n    get = set = add = time.sleep\n\n\ndef process("}


@pytest.mark.parametrize(
    ("rest", "status", "is_early"),
    [
        ("web.get(0.3)", "finished", True),
        ("web.set(0.3)", "finished", True),
        ("web.add(0.3); os._exit(1)", "crashed", True),
    ],
)
def test_a_call_that_sounds_like_bookkeeping_is_work_if_it_takes_time(lab, start, rest, status, is_early):
    start({"BODY": f"print(body)\n    {ACK}\n    {rest}", **WEB}, ["Ada"])
    publish(lab, ["send"])
    (delivery,) = lab.finish(timeout=PATIENCE).ledger.deliveries()
    assert (delivery.status, delivery.acked_early) == (status, is_early)


@pytest.mark.parametrize("rest", ["os.environ.get('NAME')", "os.environ.get('NAME'); os._exit(1)"])
def test_bookkeeping_after_an_ack_does_not_undo_the_work(lab, start, rest):
    start(
        {"BODY": f"process(body)\n    {ACK}\n    {rest}", "time.sleep(0.02)": "time.sleep(4)", **BLOCKING},
        ["Ada"],
    )
    publish(lab, ["send"])
    run = lab.finish(timeout=PATIENCE)
    (delivery,) = run.ledger.deliveries()
    assert (delivery.status, delivery.acked_early, run.counts.done) == ("finished", False, 1)
    assert len(list(run.ledger.events([Kind.CRASHED]))) == rest.count("os._exit")


def test_work_on_the_same_line_as_the_ack_is_not_taken_for_work_after_it(lab, start):
    start({"BODY": f"process(body); {ACK}\n    log.fileno()", "time.sleep(0.02)": "time.sleep(0.4)"}, ["Ada"])
    publish(lab, ["send"] * 3)
    deliveries = lab.finish(timeout=PATIENCE).ledger.deliveries()
    assert [(delivery.status, delivery.acked_early) for delivery in deliveries] == [("finished", False)] * 3


def test_an_ack_that_raises_after_auto_ack_does_not_undo_the_work(lab, start):
    body = f"process(body); {ACK}"
    start({"BODY": body, "time.sleep(0.02)": "time.sleep(0.1)", **AUTO_ACK, **BLOCKING}, ["Ada"])
    publish(lab, ["send"] * 5)
    run = lab.finish(timeout=PATIENCE)
    assert [closure.code for closure in run.ledger.closures()] == [406]
    assert recorded(run.ledger, "Ada") == logged("Ada")
    assert run.counts.done == len(logged("Ada")) // 2


def test_a_second_subscription_and_a_closed_channel_are_pointed_out(lab, start):
    subscribe = 'channel.basic_consume("tasks", work)\n'
    gate = "while not os.path.exists('go'):\n        time.sleep(0.01)"
    start({"BODY": f"{gate}\n    channel.close()", subscribe: subscribe * 2}, ["Ada"])
    until(lambda: lab.depth("tasks")[1] == 2, "both subscriptions")
    publish(lab, ["send"])
    Path("go").touch()
    until(lambda: lab.ledger.delivered_to("Ada") and lab.ledger.counts().waiting, "the task to be requeued")
    text = lab.finish(timeout=PATIENCE).explain()
    assert "more than once" in text and "closed a channel" in text


def test_a_producer_whose_channel_was_closed_is_pointed_out(lab):
    with lab.tap() as parameters, pika.Connection(parameters) as connection:
        connection.channel().basic_publish("tasks", "", "email 1")
        until(lab.ledger.closures, "RabbitMQ to close the channel")
        assert "404" in lab.finish(timeout=PATIENCE).explain()


def test_a_worker_that_leaves_right_after_subscribing_is_not_waited_for(lab, start):
    (ada,) = start({"BODY": ACK, "input()": "connection.close()\ninput()"}, ["Ada"], timeout=PATIENCE)
    until(lambda: lab.ledger.worker_records()["Ada"].state == "stopped", "Ada's connection to close")
    assert ada.state == "running"


def test_a_program_that_reaches_its_end_has_not_crashed(lab, start):
    (ada,) = start({"BODY": ACK, "input()": "while not os.path.exists('go'): time.sleep(0.01)"}, ["Ada"])
    Path("go").touch()
    assert ada.wait(FOREVER) == 0
    until(lambda: lab.ledger.worker_records()["Ada"].state != "connected", "the tap to notice")
    assert lab.ledger.worker_records()["Ada"].state == "stopped"


def test_a_program_that_polls_takes_part_and_is_waited_for(lab, start):
    poll = """while True:
    method, properties, body = channel.basic_get("tasks")
    if method:
        work(channel, method, properties, body)
    time.sleep(0.8)"""
    start({"BODY": ACK, 'channel.basic_consume("tasks", work)\ninput()': poll}, ["Ada"])
    publish(lab, ["send"] * 2)
    run = lab.finish(timeout=PATIENCE)
    assert run.counts.done == 2 and "`basic_get`" in run.explain()


def test_a_limit_on_another_channel_is_pointed_out(lab, start):
    start(
        {"BODY": ACK, "channel.basic_consume": "connection.channel().basic_qos(0, 4)\nchannel.basic_consume"},
        ["Ada"],
    )
    until(
        lambda: lab.workspace.experiment.programs.probes.position(lab.programs["Ada"]),
        "Ada to reach her last line",
    )
    assert "`prefetch_count=4` had no effect" in lab.finish(timeout=PATIENCE).explain()


def test_messages_that_expire_are_not_blamed_on_anything_else(lab):
    lab.queue("tasks")
    with lab.tap() as parameters, pika.BlockingConnection(parameters) as connection:
        connection.channel().basic_publish("", "tasks", "email 1", pika.BasicProperties(expiration="1"))
        until(lambda: lab.ledger.counts().published and not lab.depth("tasks")[0], "the message to expire")
        run = lab.finish(timeout=PATIENCE)
    assert "`expiration`" in run.explain()


PRODUCER = """\
import os, pika
with pika.Connection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    channel.queue_declare("{other}", durable=True)
    for key in ["tasks", "{other}", "{other}", "taks"]:
        channel.basic_publish("", key, '{{"to": "ann"}}')
"""


def test_a_message_in_another_queue_or_in_none_is_not_lost(lab, start):
    Path("shop.py").write_text(PRODUCER.format(other=lab.name("emails")), encoding="utf-8")
    start({"BODY": ACK}, ["Ada"])
    with live.Watch(lab, screen=Replay()) as view:
        assert lab.program("shop.py")[0].wait(FOREVER) == 0
        until(lambda: lab.ledger.counts().published == 4, "the tap to record the messages")
        run = lab.finish(timeout=PATIENCE)
    counts = run.counts
    assert (counts.done, counts.waiting, counts.unroutable, counts.lost, counts.adds_up) == (1, 2, 1, 0, True)
    assert "`emails`" in run.explain() and "`taks`" in run.explain()
    assert {queue["name"]: queue["count"] for queue in view.scene["queues"]} == {"tasks": 0, "emails": 2}
    assert list(map(run.ledger.label, run.ledger.task_ids())) == ["#1", "#2", "#3", "#4"]


def test_a_program_that_crashes_by_itself_is_mentioned(lab, start):
    (ada,) = start({"BODY": "os._exit(3)"}, ["Ada"])
    publish(lab, ["send"])
    assert ada.wait(FOREVER) == 3
    assert "exit status 3" in lab.finish(timeout=PATIENCE).explain()


def test_a_queue_that_is_declared_differently_points_to_the_labs_declaration(start):
    with pytest.raises(ProgramError, match=r"lab.queue\('tasks', durable=False\)"):
        start({"BODY": ACK, "channel.basic_consume": "channel.queue_declare('tasks')\nchannel.basic_consume"})


def test_a_program_gets_a_tap_for_one_experiment_unless_it_goes_elsewhere(lab, start):
    start(MODES["after"], ["Ada"], tap=False)
    start(MODES["after"], ["Ben"], parameters=lab.parameters("Ben"))
    assert lab.taps == []
    start(MODES["after"], ["Cleo"])
    start(MODES["after"], ["Dev"], tap=False)
    assert [connection.name for tap in lab.taps for connection in tap.open] == ["Cleo"]
    lab.begin()
    assert lab.taps == []


def test_a_built_in_worker_can_be_looked_up_like_a_program(lab):
    (ben,) = lab.workers(1, lab.queue("tasks"), names=["Ben"], loads=False)
    assert lab.programs["Ben"] is ben
    with pytest.raises(KeyError, match="'Ben'"):
        lab.programs["Bem"]


def test_tab_completion_offers_the_everyday_calls(lab):
    offered = [name for name in dir(lab) if not name.startswith("_")]
    assert {"queue", "workers", "program", "publish", "finish", "run"} <= set(offered)
    assert len(offered) <= 30 and "abandon" not in offered


# As on a busy computer, the worker is held up right after its line has appeared.
STALLING_PRINT = """def stall(text):
    os.write(1, text.encode())
    if text.endswith("\\n"):
        time.sleep(0.4)


sys.stdout = types.SimpleNamespace(write=stall, flush=list)
log = open"""


@pytest.mark.parametrize(("later_work", "times"), [("pass", 2), ("time.sleep(1.5)", 1)])
def test_a_kill_after_sent_finds_the_task_finished_unless_more_work_follows(lab, start, later_work, times):
    replacements = {
        "BODY": f'process(body)\n    print("sent", body)\n    {later_work}\n    {ACK}',
        "threading, time": "sys, time, types",
        "log = open": STALLING_PRINT,
    }
    tap = lab.tap()
    (ben,) = start(replacements, names=["Ben"])
    tap.swallow_ack("Ben")
    publish(lab, ["send"])
    ben.wait_for("sent")
    ben.kill()
    lab.workers(1, "tasks", names=["Ada"])
    assert lab.finish().facts.times_processed["t-1"] == times
