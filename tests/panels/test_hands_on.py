"""The hands-on panel shows each core lesson on a real broker, stays small, and leaves nothing behind."""

import json
from dataclasses import replace

import pytest
from support.runner.threads import new_threads
from support.waiting import FOREVER, until

from labkit.errors import BrokerError, FeatureRefusedError
from labkit.lab import Lab, open_labs
from labkit.ledger import Kind, recent_ledger
from labkit.panels import hands_on_news as news
from labkit.panels import hands_on_panel, hands_on_setup, showing
from labkit.panels.hands_on_panel import HandsOnPanel
from labkit.panels.hands_on_setup import EVERYTHING, FIRST_STEPS, MAX_UNFINISHED
from labkit.panels.queue_audit import Survivors

QUICK = 0.002  # seconds per dot
HERE = {"action": "here", "view": "a"}


def workers(panel):
    return {row["name"]: row for row in panel.scene.get("workers", ())}


def held(panel):
    """Return the labels of each connected worker's tasks."""
    return {
        name: [int(token.label) for token in filter(None, [row["current"], *row["buffer"]])]
        for name, row in workers(panel).items()
        if row["status"] in ("idle", "working")
    }


def ready(panel):
    return [int(token.label) for token in panel.scene["queues"][0]["tokens"]]


def bins(panel):
    return {row["kind"]: sorted(int(token.label) for token in row["tokens"]) for row in panel.scene["bins"]}


def depth(panel):
    return panel.workbench._lab.depth(panel.workbench.queue)


def becomes(read, panel, expected):
    until(lambda: read(panel) == expected, lambda: f"{expected} in place of {read(panel)}", timeout=90)


def click(panel, action, value=""):
    """Click, wait until the click has been carried out, and return why it was refused, if it was."""
    clicks, _ = panel.workbench.refusal
    panel.click(action, value)
    until(lambda: panel.workbench.refusal[0] > clicks, f"the click on {action}")
    return panel.workbench.refusal[1]


def switch(panel, name, label, setting):
    click(panel, name, label)
    until(
        lambda: all((row["setting"], row["status"]) == (setting, "idle") for row in workers(panel).values()),
        f"the workers to have {setting}",
    )


def own_threads():
    return new_threads(("hands-on", "load sampler", *EVERYTHING.names))


def own_resources(lab):
    """Return the panels' virtual hosts, or their queues for a user who may not create any."""
    names = [*lab.management.vhosts(), *(queue.name for queue in lab.management.queues())]
    return [name for name in names if "hands-on" in name]


@pytest.fixture
def start(lab):
    """A function that returns a panel that is on. By default, its workers never finish a task."""
    panels = []

    def start(edition=EVERYTHING, seconds_per_dot=FOREVER, broker=lab.broker, **options):
        panel = HandsOnPanel("test-hands-on", broker, edition, **options)
        panels.append(panel)
        panel.seconds_per_dot = seconds_per_dot
        panel.receive(HERE)
        until(lambda: panel.scene.get("title") == news.INVITATION, "the panel to turn on")
        becomes(held, panel, {name: [] for name in edition.names[: edition.first_workers]})
        until(lambda: all(worker.consuming for worker in panel.workbench.crew._workers.values()), "consumers")
        return panel

    yield start
    for panel in panels:
        panel.close(timeout=60)
    assert own_threads() == []


def test_round_robin_and_redelivery_show_in_the_picture_and_the_chart(start):
    panel = start()
    click(panel, "publish", "burst")
    becomes(lambda panel: sorted(held(panel).values()), panel, [[1, 3, 5, 7], [2, 4, 6, 8]])
    becomes(lambda panel: [lane["current"] for lane in panel.chart.frame["workers"]], panel, [4, 4])

    click(panel, "kill", "Ada")
    becomes(lambda panel: sorted(held(panel)["Ben"]), panel, list(range(1, 9)))
    assert " 4 " in panel.scene["title"] and bins(panel) == {}
    assert sum("again" in token.look for token in workers(panel)["Ben"]["buffer"]) == 4
    becomes(lambda panel: [lane["current"] for lane in panel.chart.frame["workers"]], panel, [None, 8])


def test_auto_ack_loses_a_killed_workers_tasks(start):
    panel = start()
    switch(panel, "ack", "auto-ack", "auto-ack")
    click(panel, "publish", "burst")
    becomes(lambda panel: sum(map(len, held(panel).values())), panel, 8)
    doomed = held(panel)["Ada"]
    click(panel, "kill", "Ada")
    becomes(bins, panel, {"lost": doomed})
    assert f" {len(doomed)} " in panel.scene["title"]


def test_prefetch_1_leaves_the_backlog_in_the_queue_for_a_new_worker(start):
    panel = start()
    switch(panel, "prefetch", "1", "prefetch 1")
    click(panel, "publish", "burst")
    becomes(ready, panel, [3, 4, 5, 6, 7, 8])
    click(panel, "add")
    becomes(lambda panel: held(panel).get("Cleo"), panel, [3])
    assert not click(panel, "add") and click(panel, "add")


def test_leaving_auto_ack_loses_nothing_and_a_stopping_worker_gets_nothing(start):
    panel = start(replace(EVERYTHING, first_workers=1))
    switch(panel, "ack", "auto-ack", "auto-ack")
    click(panel, "publish", "short")
    click(panel, "publish", "short")
    becomes(held, panel, {"Ada": [1, 2]})
    click(panel, "ack", "manual")
    until(lambda: depth(panel) == (0, 0), "Ada to unsubscribe")
    assert not panel.workbench.crew._workers["Ada"].leaving

    click(panel, "add")
    click(panel, "publish", "short")
    becomes(held, panel, {"Ben": [3]})
    click(panel, "stop", "Ben")
    until(lambda: depth(panel) == (0, 0), "Ben to unsubscribe")
    becomes(
        lambda panel: [row["status"] for row in workers(panel).values()], panel, ["restarting", "stopping"]
    )


@pytest.mark.restarts_broker
def test_a_restart_keeps_only_persistent_messages_in_a_durable_queue(start, lab):
    if not lab.broker.can_restart:
        pytest.skip("The lab can't restart this broker.")
    durable = start(replace(EVERYTHING, first_workers=0))
    click(durable, "publish", "long")
    click(durable, "persistent", "transient")
    click(durable, "publish", "long")
    # This one only learns of the restart from its connection, as on a broker that someone else controls.
    other = start(replace(EVERYTHING, first_workers=0))
    click(other, "durable", "non-durable")
    allows_transient_queues = not other.workbench.setup.durable
    click(other, "publish", "short")
    until(lambda: depth(durable)[0] == 2, "both messages to be in the queue")
    until(lambda: depth(other)[0] == 1, "the message to be in the queue")

    click(durable, "restart")
    until(lambda: durable.scene["down"] and other.scene["down"], "the outage", timeout=90)
    becomes(bins, durable, {"lost": [2]})
    assert ready(durable) == [1]
    becomes(lambda panel: panel.scene["down"], other, False)
    assert bins(other) == ({"lost": [1]} if allows_transient_queues else {})
    for panel, expected in ((durable, [1]), (other, [] if allows_transient_queues else [1])):
        until(lambda panel=panel: not click(panel, "add"), "the producer to reconnect")
        becomes(held, panel, {"Ada": expected})


def test_the_sentence_after_an_outage_counts_the_tasks_that_auto_ack_lost_in_it(start):
    panel = start(replace(EVERYTHING, first_workers=1, setup=hands_on_setup.Setup(ack="automatic")))
    workbench = panel.workbench
    for _ in range(2):
        worker = workbench.crew._workers["Ada"]
        worker.pause()
        click(panel, "publish", "burst")
        until(lambda worker=worker: worker.buffered == 8, "a full buffer")
        worker.cut()
        until(lambda worker=worker: not worker.is_alive(), "Ada to disconnect")
        workbench._clicks.put(workbench._note_outage)
        workbench._clicks.put(workbench._recover)
        until(lambda: "RabbitMQ is back" in workbench.news, "the end of the outage")
        assert [word for word in workbench.news.split() if word.isdecimal()] == ["8"]
        until(lambda: workbench.crew._workers["Ada"].consuming, "Ada to reconnect")


def test_a_restart_is_refused_on_a_shared_broker_and_under_a_running_cell(start, lab):
    shared = lab.broker.in_vhost(lab.broker.default_vhost)
    shared.can_restart = False
    panel = start(broker=shared)
    assert click(panel, "restart") == news.NOT_OUR_BROKER
    assert click(start(broker_in_use=lambda: True), "restart") == news.BROKER_IN_USE
    assert not panel.workbench.restarting


def test_a_broker_that_refuses_non_durable_queues_gets_a_durable_one(start, monkeypatch):
    declare = Lab.queue

    def strict(lab, name, *, durable):
        if not durable:
            lab.delete(name)
            raise FeatureRefusedError("Transient queues are not permitted.")
        return declare(lab, name)

    monkeypatch.setattr(Lab, "queue", strict)
    panel = start(FIRST_STEPS)
    click(panel, "durable", "non-durable")
    assert panel.workbench.setup.durable and panel.workbench.news == news.ONLY_DURABLE
    click(panel, "publish", "short")
    becomes(held, panel, {"Ada": [1]})


def test_tasks_that_someone_purges_or_deletes_dont_stay_in_the_picture(start):
    panel = start(replace(EVERYTHING, first_workers=0))
    for number, remove, expected in (
        (1, "queue_purge", {"other": [1]}),
        (2, "queue_delete", {"other": [1], "lost": [2]}),
    ):
        click(panel, "publish", "short")
        becomes(ready, panel, [number])
        until(lambda: depth(panel)[0] == 1, "the message to be in the queue")
        with panel.workbench._lab.channel() as channel:
            getattr(channel, remove)(panel.workbench.queue)
        becomes(bins, panel, expected)


def test_the_backlog_is_limited_and_clear_empties_it(start):
    panel = start(FIRST_STEPS)
    for _ in range(MAX_UNFINISHED // 8):
        assert not click(panel, "publish", "burst")
    assert str(MAX_UNFINISHED) in click(panel, "publish", "short")
    click(panel, "clear")
    click(panel, "publish", "short")
    becomes(held, panel, {"Ada": [1]})
    assert depth(panel)[0] == 0


def test_hundreds_of_tasks_and_many_workers_leave_nothing_but_their_totals(start, monkeypatch):
    monkeypatch.setattr(recent_ledger, "TRIM_INTERVAL", 100)
    panel = start(seconds_per_dot=QUICK)
    ledger = panel.workbench.ledger
    for cycle in range(1, 31):
        click(panel, "publish", "burst")
        until(lambda cycle=cycle: f": {8 * cycle} done" in panel.scene["caption"], "the burst to be done")
        click(panel, "stop", "Ben")
        click(panel, "add")
        click(panel, "stop", "Cleo")
    assert sum(row["finished"] for row in workers(panel).values()) == 240
    assert len(ledger.task_ids()) < 100 and len(list(ledger.events({Kind.CONNECTED}))) < 20
    assert len(json.loads(panel.view._reel.to_json())) == 1
    assert "Task 240" in panel.view._history(239, -1)
    assert panel.workbench.sampler.history < 60
    assert len(own_threads()) <= 3 + len(EVERYTHING.names)


def test_lesson_00_has_no_settings_but_its_worker_can_be_killed_and_started_again(start):
    panel = start(FIRST_STEPS)
    (row,) = json.loads(panel.toolbar.state)["rows"]
    assert {button["action"] for group in row for button in group["buttons"]} == {"publish", "add", "clear"}
    assert workers(panel)["Ada"]["setting"] == ""
    assert panel.scene["faults"]["targets"] == [["Ada", "Ada", ["stop", "kill"]]]

    click(panel, "publish", "long")
    becomes(held, panel, {"Ada": [1]})
    click(panel, "kill", "Ada")
    becomes(ready, panel, [1])
    click(panel, "add")
    becomes(held, panel, {"Ada": [1]})


@pytest.mark.parametrize(
    "leave",
    [
        lambda panel, _: panel.receive({"action": "gone", "view": "a"}),
        lambda panel, monkeypatch: monkeypatch.setattr(hands_on_panel, "VIEW_TIMEOUT", 0),
        lambda panel, _: panel.widget.close(),
    ],
    ids=["view removed", "browser silent", "widget closed"],
)
def test_it_cleans_up_when_nobody_is_looking(start, lab, leave, monkeypatch):
    panel = start()
    assert own_resources(lab) and own_threads()
    leave(panel, monkeypatch)
    until(lambda: not own_threads(), "its threads to end")
    assert own_resources(lab) == []


def test_in_a_lesson_it_waits_for_a_browser_makes_way_and_comes_back_with_a_click(broker):
    with Lab("lesson", broker=broker, progress=False) as lab:
        panel = showing.open_hands_on(lab, FIRST_STEPS)
        assert panel.workbench is None
        for message in (HERE, {"action": "publish", "value": "short", "view": "a"}):
            panel.receive(message)
            until(lambda: "Ada" in workers(panel), "Ada to start")
            open_labs.begin_all(keep=[])
            panel.receive(HERE)
            assert own_threads() == [] and own_resources(lab) == [] and panel.scene["title"] == news.ASLEEP

    # After Run All, the lesson's lab is closed.
    panel.click("publish", "long")
    becomes(held, panel, {"Ada": [1]})
    showing.open_hands_on(lab, FIRST_STEPS).close()
    assert own_threads() == [] and panel.widget.comm is None


def test_a_failure_is_a_sentence_in_the_picture(lab):
    panel = HandsOnPanel("no such name!", lab.broker, EVERYTHING)
    panel.receive(HERE)
    until(lambda: "no such name!" in panel.scene.get("title", ""), "the error")
    panel.close(timeout=60)


def test_a_failed_restart_turns_the_panel_off_and_says_why(start, lab, monkeypatch):
    def fail():
        raise BrokerError("It didn't come back.")

    panel = start()
    monkeypatch.setattr(panel.workbench, "can_restart", True)
    monkeypatch.setattr(panel.workbench._lab, "restart_broker", fail)
    panel.click("restart")
    until(lambda: not own_threads(), "its threads to end")
    assert panel.scene["title"] == "It didn't come back. Click any button to try again."
    assert own_resources(lab) == []


def test_an_error_in_the_picture_turns_the_panel_off_and_says_why(start, lab, monkeypatch):
    panel = start()
    monkeypatch.setattr(panel, "_forget_silent_views", lambda: 1 / 0)
    until(lambda: not own_threads(), "its threads to end")
    assert "stopped updating because of an error (ZeroDivisionError(" in panel.scene["title"]
    assert own_resources(lab) == []


def test_the_website_gets_a_recording_of_a_burst(lab, monkeypatch):
    monkeypatch.setattr(hands_on_setup, "SECONDS_PER_DOT", QUICK)
    page = showing.recording(lab, FIRST_STEPS.demonstration)
    assert "<script" in page and "All 8 tasks" in page and "Settings:" not in page


@pytest.mark.parametrize(
    ("survivors", "numbers"),
    [
        (Survivors(True, 0, 0), []),
        (Survivors(True, 3, 0), [3]),
        (Survivors(True, 0, 1), [1]),
        (Survivors(True, 3, 2), [3, 2]),
        (Survivors(True, 3, 2, 1), [1]),
        (Survivors(False, 0, 0), []),
        (Survivors(False, 0, 5, 5), [5]),
    ],
)
def test_the_sentence_after_a_restart_has_the_right_numbers(survivors, numbers):
    words = news.after_outage(survivors).split()
    assert [int(word) for word in words if word.isdecimal()] == numbers
