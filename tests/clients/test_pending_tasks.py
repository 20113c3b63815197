"""The counts add up while a producer is still publishing, and don't if nothing will publish the rest."""

from dataclasses import replace
from unittest.mock import Mock

import pika
import pytest

from labkit import tasks
from labkit.base.waiting import wait_until
from labkit.clients.producer import Producer
from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger
from labkit.results.one_run.run import Run


def saved_counts(ledger, folder):
    Run("partial", ledger).save(folder / "run.jsonl")
    return Run.load(folder / "run.jsonl").counts


def test_the_counts_add_up_until_the_producer_is_stopped_early(lab, tmp_path):
    first, *rest = tasks.equal(3)
    workload = [first, *(replace(task, delay=600) for task in rest)]
    producer = lab.publish(lab.queue("work"), workload, wait=False)
    wait_until(lambda: producer.published == 1, "the first task to be published", 60)
    for counts in (lab.ledger.counts(), saved_counts(lab.ledger, tmp_path)):
        assert (counts.published, counts.problems, counts.adds_up) == (1, (), True)
    producer.stop()
    producer.join(60)
    counts = lab.ledger.counts()
    assert (counts.published, counts.unpublished, counts.adds_up) == (1, 2, False)
    assert lab.ledger.pending_ids() == set()


def test_the_tasks_of_a_producer_that_was_never_started_are_missing():
    producer = Producer(pika.ConnectionParameters(), "work", tasks.equal(3))
    assert producer.ledger.counts().problems == ("the record is missing 3 tasks from the workload",)


def test_pending_tasks_do_not_hide_missing_tasks(tmp_path):
    ledger = Ledger()
    workload = tasks.equal(5)
    ledger.add(workload)
    ledger.mark_pending(task.id for task in workload[:3])
    ledger.record(Kind.PUBLISHED, workload[0].id)
    assert ledger.pending_ids() == {workload[1].id, workload[2].id}
    for counts in (ledger.counts(), saved_counts(ledger, tmp_path)):
        assert counts.problems == ("the record is missing 2 tasks from the workload",)


def test_the_counts_add_up_just_before_the_labs_producer_starts(lab, monkeypatch):
    start = Producer.start
    seen = []

    def look_and_start(producer):
        seen.append((lab.ledger.counts().adds_up, len(lab.ledger.pending_ids())))
        start(producer)

    monkeypatch.setattr(Producer, "start", look_and_start)
    lab.publish(lab.queue("work"), tasks.equal(3))
    assert seen == [(True, 3)]


def test_the_tasks_are_missing_if_the_lab_fails_before_it_starts_the_producer(lab, monkeypatch):
    queue = lab.queue("work")
    monkeypatch.setattr("labkit.experiments.experiment.Experiment.use", Mock(side_effect=UsageError("No.")))
    with pytest.raises(UsageError):
        lab.publish(queue, tasks.equal(3))
    assert (lab.ledger.counts().adds_up, lab.ledger.pending_ids()) == (False, set())
