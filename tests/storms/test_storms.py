"""After any storm, the ledger adds up and agrees with the broker, and no thread or queue is left behind.

More of them: ``python3 -m labkit test tests/storms/test_storms.py --storms 1000``. One again: ``--storm-seed 123``.
"""

import threading
from collections import Counter

import pytest
from support.storms import fault_proofs
from support.storms.storm import DOT, Storm, left_over
from support.waiting import until

from labkit.lab import Lab
from labkit.ledger import Kind, Outcome

STORMS = 2  # storms in an ordinary run
OUTAGE_EVERY = 4  # every fourth has the broker restarted or killed, which it must prove; the first one, too


@pytest.mark.timeout(600)
def test_after_the_storm_the_ledger_is_right(broker, seed, capsys):
    outlast(Storm(seed, outages=seed % OUTAGE_EVERY == 0 and broker.can_restart), broker, capsys)


def outlast(storm, broker, capsys):
    """Run the storm on the broker and check the result; print the storm if it fails."""
    threads = set(threading.enumerate())
    lab = Lab("storm", broker=broker, seconds_per_dot=DOT, progress=False, on_progress=lambda _: None)
    try:
        run, queue = storm.blow(lab)
        check(storm, lab, run, queue)
    except BaseException:
        with capsys.disabled():
            print(f"\n{storm}\nAgain: python3 -m labkit test tests/storms --storm-seed {storm.seed}")
        raise
    finally:
        lab.close()
    until(lambda: not left_over(lab, threads), lambda: f"the end of {left_over(lab, threads)}", 20)


def check(storm, lab, run, queue):
    counts, outcomes, ledger = run.counts, run.ledger.outcomes(), run.ledger
    published = Counter(event.task_id for event in ledger.events({Kind.PUBLISHED}))
    finished = Counter(event.task_id for event in ledger.events({Kind.FINISHED}))
    workload = {task.id for producer in storm.producers for task in producer.workload}
    assert counts.adds_up, counts.problems
    assert queue in ledger.depths.ready, "the record was checked against the broker"
    assert published.keys() == outcomes.keys() == workload
    # Each time that a task's work was really done is in the ledger, and no other.
    assert finished == storm.executions
    assert set(ledger.done_twice()) == {task for task, times in storm.executions.items() if times > 1}
    # The ledger names the tasks that were not done: they are lost.
    assert counts.waiting == counts.in_flight == 0
    assert set(outcomes.values()) <= {Outcome.DONE, Outcome.LOST}
    assert set(ledger.lost()) == published.keys() - storm.executions.keys()
    # The broker agrees: if it still has a message, then it is another copy of a task that is done.
    until(lambda: fault_proofs.consumers(lab, queue) == 0, "the broker to see that the workers left")
    assert messages(lab, queue) <= storm.executions.keys()
    # And no task is lost where the settings rule that out.
    if storm.loses_nothing:
        assert not ledger.lost(), about(ledger, ledger.lost())
        taken = never_acknowledged(ledger)
        until(
            lambda: taken <= messages(lab, queue),
            lambda: f"the broker to have {taken} again\n{about(ledger, taken)}",
            5,
        )
    if storm.ack == "automatic" and not storm.outages and storm.confirms:
        assert set(ledger.done_twice()) <= {task for task, times in published.items() if times > 1}


def about(ledger, tasks):
    """Return the ledger's events about these tasks and about connections, one per line."""
    return "\n".join(
        str(event) for event in ledger.events() if event.task_id is None or event.task_id in tasks
    )


def never_acknowledged(ledger):
    """Return the ids of the tasks that were sent to workers and never acknowledged."""
    sent = {event.task_id for event in ledger.events({Kind.DELIVERED, Kind.REDELIVERED})}
    return sent - {event.task_id for event in ledger.events({Kind.ACKNOWLEDGED})}


def messages(lab, queue):
    """Return the ids of the messages in the queue, which are requeued when the channel closes."""
    with lab.channel("looks") as channel:
        fetched = iter(lambda: channel.basic_get(queue), (None, None, None))
        return {properties.message_id for _, properties, _ in fetched}
