"""A task that fails waits and is retried; one that can never be done is parked, and can be replayed."""

from collections import Counter

import pytest
from support.waiting import until

from labkit import tables, tasks
from labkit.clients.republisher import Republisher
from labkit.clients.retries import Retries, attempts
from labkit.errors import QueueMissingError, TaskError, UsageError, WaitTimeoutError
from labkit.ledger import Kind, Outcome

SECONDS_PER_DOT = 0.1


class Flaky:
    """Fail the given number of times for each label, then work; "never" for a task that can never be done."""

    def __init__(self, **failures):
        self.failures, self.tried = failures, Counter()

    def __call__(self, task, fields):
        self.tried[task.label] += 1
        wanted = self.failures.get(f"task_{task.label}", 0)
        if wanted == "never":
            raise TaskError("There is no such customer.", field="customer")
        if self.tried[task.label] <= wanted:
            raise ConnectionError("The mail server does not answer.")


def test_a_temporary_error_is_retried_after_delays_and_a_permanent_one_is_parked_at_once(lab):
    queue = lab.queue("work")
    retries = lab.retries(queue, delays=(0.3, 0.6))
    flaky = Flaky(task_2=2, task_3="never", task_4=99)
    lab.workers(1, queue, names=["Ada"], handlers={"dots": flaky}, retries=retries)
    run = lab.run(tasks.equal(5), queue)
    assert flaky.tried == {"1": 1, "2": 3, "3": 1, "4": 3, "5": 1}
    by_label = {run.ledger.label(task): outcome for task, outcome in run.ledger.outcomes().items()}
    parked = {label for label, outcome in by_label.items() if outcome is Outcome.DEAD_LETTERED}
    assert parked == {"3", "4"}
    assert (run.counts.done, run.counts.total) == (3, 5)
    assert run.counts.adds_up, run
    starts = [span.started for span in run.ledger.spans() if run.ledger.label(span.task_id) == "2"]
    gaps = [later - earlier for earlier, later in zip(starts, starts[1:], strict=False)]
    assert gaps[0] >= 0.28 and gaps[1] >= 0.58  # never early
    assert lab.depth(retries.parked)[0] == 2


def test_other_tasks_are_done_while_a_failed_one_waits_for_its_retry(lab):
    queue = lab.queue("neighbours")
    retries = lab.retries(queue, delays=(1.0,))
    lab.workers(1, queue, names=["Ada"], handlers={"dots": Flaky(task_1=1)}, retries=retries)
    run = lab.run(tasks.equal(10), queue)
    order = [run.ledger.label(task) for task in run.ledger.finished_by("Ada")]
    assert order == ["2", "3", "4", "5", "6", "7", "8", "9", "10", "1"]


def test_replaying_a_parked_task_resets_its_number_of_attempts(lab):
    queue = lab.queue("replay")
    retries = lab.retries(queue, delays=(0.1,), limit=2)
    flaky = Flaky(task_1=2)
    lab.workers(1, queue, names=["Ada"], handlers={"dots": flaky}, retries=retries)
    lab.publish(queue, tasks.equal(2))
    lab.wait(lambda: lab.depth(retries.parked)[0] == 1, "the first is parked")
    with lab.channel() as channel:
        method, properties, _ = channel.basic_get(retries.parked)
        assert properties.headers["x-attempts"] == 2
        assert "ConnectionError" in properties.headers["x-error"]
        channel.basic_nack(method.delivery_tag)
    lab.wait(lambda: lab.depth(retries.parked)[0] == 1, "it is back")
    assert lab.replay(retries.parked, queue) == 1
    run = lab.finish()
    assert run.counts.done == 2 and lab.depth(retries.parked)[0] == 0
    kinds = [event.kind for event in run.ledger.events() if event.task_id == run.ledger.task_ids()[0]]
    assert Kind.REPLAYED in kinds and Kind.DELAYED in kinds


def test_a_replay_to_a_missing_queue_is_refused_and_changes_nothing(lab):
    queue = lab.queue("replay")
    retries = lab.retries(queue, delays=(0.1,))
    lab.workers(1, queue, handlers={"dots": Flaky(task_1="never")}, retries=retries)
    lab.publish(queue, tasks.equal(1))
    lab.wait(lambda: lab.depth(retries.parked)[0] == 1, "the task is parked")
    with pytest.raises(QueueMissingError):
        lab.replay(retries.parked, lab.name("replya"))
    run = lab.finish()
    assert run.counts.dead_lettered == 1 and lab.depth(retries.parked)[0] == 1


def test_equal_delays_share_a_queue_and_the_experiment_continues(lab):
    queue = lab.queue("equal")
    (worker,) = lab.workers(1, queue)
    retries = lab.retries(queue, delays=(1, 5, 1))
    assert worker.is_alive() and lab.active == [worker]
    assert retries.delays == (1, 5, 1)


def test_a_task_history_lists_every_step_of_a_task(lab):
    queue = lab.queue("passport")
    retries = lab.retries(queue, delays=(0.2,))
    lab.workers(1, queue, names=["Ada"], handlers={"dots": Flaky(task_1=1)}, retries=retries)
    run = lab.run(tasks.equal(1), queue)
    life = tables.task_history(run, "1")
    said = [entry.what for entry in life.entries]
    for words in (
        "confirmed by the broker",
        "delivered to Ada",
        "Ada starts processing it",
        "Ada fails to process it",
        "Ada moves it to a retry queue",
        "Ada finishes it",
        "Ada acknowledges it, so the broker deletes it",
    ):
        assert words in said, said
    second = [entry for entry in life.entries if entry.what == "delivered to Ada"][1]
    assert "x-attempt: 1" in second.note and "x-death: expired 1 from" in second.note
    assert "Status: done." in repr(life) and "<table" in life._repr_html_()


def test_a_task_history_names_the_worker_that_crashed_with_the_task(lab):
    queue = lab.queue("crash")
    lab.workers(1, queue, names=["Ada"], crash_in=1)
    lab.workers(1, queue, names=["Ben"])
    run = lab.run(tasks.equal(1, cost=2), queue)
    said = [entry.what for entry in tables.task_history(run, "1").entries]
    assert any("Ada" in line and "back to the queue" in line for line in said)
    assert "redelivered to Ben" in said
    with pytest.raises(UsageError, match="no task '7'"):
        tables.task_history(run, "7")


@pytest.mark.parametrize(
    ("delays", "limit", "said"),
    [
        ((), None, "delays can't be empty"),
        ((-1,), None, "delay"),
        ((1,), 0, "limit"),
        (("1",), None, "delay"),
    ],
)
def test_invalid_settings_for_retries_are_refused(delays, limit, said):
    with pytest.raises(UsageError, match=said):
        Retries("q", delays, len(delays) if limit is None else limit)


def test_an_invalid_attempt_header_counts_as_no_attempt():
    import pika

    for value in ("7", -1, None, 2.5, {}):
        assert attempts(pika.BasicProperties(headers={"x-attempt": value})) == 0
    assert attempts(pika.BasicProperties(headers={"x-attempt": 3})) == 3
    assert attempts(pika.BasicProperties()) == 0


def test_an_experiment_is_not_finished_while_a_worker_waits_for_the_confirm_of_a_parked_task(
    lab, monkeypatch
):
    withheld = []
    monkeypatch.setattr(Republisher, "_confirmed", lambda _, frame: withheld.append(frame))
    queue = lab.queue("work")
    lab.workers(1, queue, handlers={"dots": Flaky(task_1="never")}, retries=lab.retries(queue), loads=False)
    lab.publish(queue, tasks.equal(1))
    until(lambda: withheld, "the broker's confirm to be withheld")
    with pytest.raises(WaitTimeoutError, match="and 1 with a worker"):
        lab.finish(timeout=2)
