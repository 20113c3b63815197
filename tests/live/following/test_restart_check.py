"""After an outage, the picture shows a task as queued only if the broker has counted it.

A kill loses messages only by chance, so these tests record an outage and remove the messages themselves.
"""

import pytest
from support.charts.live_frames import Replay, bins
from support.waiting import until

from labkit import live, tasks
from labkit.errors import BrokerDownError
from labkit.ledger import Kind


def outage(lab, *, removes):
    """Record an outage during which the queue "emails" loses this many messages."""
    lab.ledger.record(Kind.BROKER_DOWN)
    with lab.channel() as channel:
        for _ in range(removes):
            channel.basic_get("emails", auto_ack=True)
    lab.ledger.record(Kind.BROKER_UP)


def places(view):
    """Return the number of tasks in the queue and in each bin of the picture."""
    in_bins = {title: len(labels) for title, labels in bins(view.scene).items()}
    return {"queued": view.scene["queues"][0]["count"], **in_bins}


@pytest.mark.parametrize(
    ("persistent", "removes", "expected"),
    [
        (True, 0, {"queued": 5}),
        (True, 2, {"queued": 3, "Unaccounted for": 2}),
        (True, 5, {"queued": 0, "Unaccounted for": 5}),
        (False, 5, {"queued": 0, "Lost": 5}),
    ],
)
def test_the_queue_shows_as_many_tasks_as_the_broker_has(lab, persistent, removes, expected):
    with live.Watch(lab, screen=Replay()) as view:
        lab.publish(lab.queue("emails"), tasks.equal(5), persistent=persistent)
        outage(lab, removes=removes)
    assert places(view) == expected


def test_a_queue_with_a_consumer_is_counted_too(lab):
    lab.publish(lab.queue("emails"), tasks.equal(5))
    with lab.channel("consumer") as channel:
        channel.queue_purge("emails")
        channel.basic_consume("emails", lambda *_: None)
        with live.Watch(lab, screen=Replay()) as view:
            outage(lab, removes=0)
    assert places(view) == {"queued": 0, "Unaccounted for": 5}


def test_tasks_are_unaccounted_for_until_the_broker_can_count_them(lab, monkeypatch):
    def refuse(queue):
        raise BrokerDownError("No broker answers.")

    with live.Watch(lab, screen=Replay()) as view:
        lab.publish(lab.queue("emails"), tasks.equal(5))
        with monkeypatch.context() as patch:
            patch.setattr(lab.workspace.session, "depth", refuse)
            outage(lab, removes=0)
            until(lambda: "Unaccounted for" in bins(view.scene), "the failed count")
        until(lambda: places(view) == {"queued": 5}, "the next count")


def test_finish_has_the_last_word(lab):
    with live.Watch(lab, screen=Replay()) as view:
        lab.publish(lab.queue("emails"), tasks.equal(5))
        outage(lab, removes=2)
        until(lambda: "Unaccounted for" in bins(view.scene), "the count")
        run = lab.finish()
    assert places(view)["queued"] == run.counts.waiting == 3
