"""Each worker has one record, with the settings that were in force. Its name is only a label."""

import asyncio
import pickle
from dataclasses import fields, replace

import pika
import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.storms import logging_worker
from support.waiting import FOREVER, until

from labkit import Run, Strategy, tasks
from labkit.charts.drawing.chart_input import chart_inputs
from labkit.charts.worker_loads.loads_findings import acks_early
from labkit.clients import Worker
from labkit.clients.recorded_setup import setup_of
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare import simulate
from labkit.errors import UsageError
from labkit.ledger import WorkerSetup
from labkit.ledger.roster import free_names

SECONDS_PER_DOT = 0.01
some_names = st.lists(st.sampled_from(["Ada", "Ada (2)", "Ben", "é" * 127]), max_size=12)


@given(some_names, some_names)
def test_only_a_name_that_is_in_use_gets_a_number(wanted, taken):
    names = free_names(wanted, taken)
    assert len(set(names) - set(taken)) == len(wanted)
    for position, name in enumerate(names):
        assert len(name.encode()) <= 255
        assert (name != wanted[position]) == (wanted[position] in taken + names[:position])


def test_the_record_has_a_place_for_every_setting():
    in_subscription = {"prefetch", "priority", "queue_settings", "concurrency"}
    unnamed = {field.name for field in fields(WorkerSettings)} - {field.name for field in fields(WorkerSetup)}
    record = setup_of("Ada", "thread", ["tasks"], WorkerSettings())
    assert unnamed == in_subscription | {"retries", *record.other_settings}


def test_live_workers_with_one_name_are_told_apart(lab, tmp_path):
    queue = lab.queue("twins")
    lab.workers(2, queue, names=["Ada", "Ada"])
    lab.program(
        logging_worker.__file__,
        names=["Ada"],
        arguments=[queue, 0, "manual", tmp_path / "log"],
        consumers=queue,
    )
    lab.processes(1, queue, names=["Ada"], speed=2)
    run = lab.run(tasks.equal(12, 1), queue)
    shares = dict.fromkeys(["Ada", "Ada (2)", "Ada (3)", "Ada (4)"], 3)
    assert run.facts.tasks_per_worker == shares
    assert {name: load.delivered for name, load in run.loads.final.items()} == shares
    assert [(setup.id, setup.kind, setup.speed) for setup in run.team] == [
        (1, "thread", 1),
        (2, "thread", 1),
        (3, "program", None),
        (4, "process", 2),
    ]


def test_a_worker_that_is_created_directly_is_told_apart_too(lab):
    queue = lab.queue("direct")
    lab.workers(1, queue, names=["Ada"], loads=False)
    twin = Worker(lab.parameters("twin"), queue, name="Ada", ledger=lab.ledger)
    lab.active.append(twin)
    twin.start()
    until(twin.subscribed.is_set, "the twin to subscribe")
    assert lab.run(tasks.equal(4, 1), queue).facts.tasks_per_worker == {"Ada": 2, "Ada (2)": 2}


def test_a_client_of_the_tap_cannot_take_a_threads_name(lab):
    queue = lab.queue("intruder")
    lab.workers(1, queue, names=["Ada"], prefetch=3, loads=False)
    parameters = pika.URLParameters(str(lab.tap().parameters))
    parameters.client_properties = {"connection_name": "Ada"}
    with pika.BlockingConnection(parameters) as connection:
        connection.channel().basic_consume(queue, print)
    assert [(setup.name, setup.subscription.prefetch) for setup in lab.finish().team] == [
        ("Ada", 3),
        ("Ada 2", 0),
    ]


@pytest.mark.parametrize("ending", ["kill", "stop"])
def test_nothing_that_is_done_to_a_dead_worker_reaches_her_successor(lab, ending):
    queue = lab.queue("successor")
    (dead,) = lab.workers(1, queue, names=["Ada"], prefetch=1, loads=False)
    dead.pause()
    getattr(dead, ending)()
    until(lambda: lab.depth(queue)[1] == 0, "RabbitMQ to notice")
    lab.workers(1, queue, names=["Ada"], prefetch=5, loads=False)
    for control in (dead.kill, dead.cut, dead.stop, dead.pause):
        control()
    dead.speed = 9
    run = lab.run(tasks.equal(6, 1), queue)
    assert run.facts.tasks_per_worker == {"Ada": 6}
    assert run.facts.records["Ada"].status == "idle"
    assert len(run.ledger.actions) == 1
    assert [(setup.subscription.prefetch, setup.history("speed")) for setup in run.team] == [
        (1, [1]),
        (5, [1]),
    ]


def test_a_process_is_not_credited_twice_with_the_work_of_the_thread_before_it(lab):
    queue = lab.queue("mixed")
    lab.tap()
    (thread,) = lab.workers(1, queue, names=["Ada"], loads=False)
    lab.publish(queue, tasks.equal(3, 1))
    until(lambda: lab.ledger.counts().done == 3, "the thread to finish")
    thread.stop()
    lab.processes(1, queue, names=["Ada"], loads=False)
    assert lab.run(tasks.equal(2, 1), queue).facts.tasks_per_worker == {"Ada": 5}


def test_a_plain_run_a_race_and_the_model_write_the_same_record(lab, tmp_path):
    settings = {"prefetch": 3, "ack_when": "before", "concurrency": 2}
    shared = {"names": ["Ada", "Ada"], "seconds_per_dot": 0.02, "latency": 0.001}
    workload = tasks.equal(4, 1)
    queue = lab.queue("tasks")
    lab.workers(2, queue, speed=[1, 2], loads=False, **shared, **settings)
    runs = [
        lab.run(workload, queue),
        lab.compare([Strategy(**settings)], workload, speeds=[1, 2], loads=False, **shared)[0].run,
        simulate([Strategy(**settings)], workload, speeds=[1, 2], **shared)[0].run,
    ]

    def portable(setup):
        return replace(
            setup, kind=None, since=0, subscription=replace(setup.subscription, queue="", queues=())
        )

    for run in runs:
        assert [(setup.name, setup.speed, setup.slots) for setup in run.team] == [
            ("Ada", 1, 2),
            ("Ada (2)", 2, 2),
        ]
        assert list(map(portable, run.team)) == list(map(portable, runs[0].team))
        loaded = Run.load(run.save(tmp_path / "run.jsonl"))
        loaded.about.clear()
        assert loaded.team == pickle.loads(pickle.dumps(run)).team == run.team
        assert acks_early(*chart_inputs(loaded))


def test_an_assigned_setting_is_recorded_only_if_it_takes_effect(lab):
    queue = lab.queue("assigned")
    (worker,) = lab.workers(1, queue, loads=False)
    handled = []
    worker.handlers = {"dots": lambda task, fields: handled.append(task.id)}
    worker.speed = 2
    for setting, value in (("prefetch", 1), ("ack", "automatic"), ("crash_in", 1)):
        with pytest.warns(RuntimeWarning, match=setting):
            setattr(worker, setting, value)
    worker.pause()
    lab.publish(queue, tasks.equal(5, 1))
    until(lambda: worker.unacknowledged == 5, "the worker to hold more than one task")
    worker.resume()
    run = lab.finish()
    assert len(handled) == 5
    assert worker.prefetch is run.about["workers"][0]["prefetch"] is None
    assert [change[1:] for change in run.team[0].changes] == [("handlers", ("dots",)), ("speed", 2)]


@pytest.mark.parametrize("cost", [0, 1])
def test_forgotten_acks_stay_unacknowledged(lab, cost):
    queue = lab.queue("forgotten")
    (worker,) = lab.workers(1, queue, ack="forgotten", loads=False)
    lab.publish(queue, [*tasks.equal(4, cost), tasks.dots(FOREVER)])
    until(lambda: len(lab.ledger.spans()) == 5, "the last task to start")
    assert worker.unacknowledged == 5
    worker.kill()
    until(lambda: lab.depth(queue)[0] == 5 and not worker.is_alive(), "RabbitMQ to requeue all five")
    assert worker.unacknowledged == 0


def test_async_functions_run_and_generators_are_refused(lab):
    calls = []

    async def note(*arguments):
        await asyncio.gather()
        calls.append(arguments)

    queue = lab.queue("async")
    with pytest.raises(UsageError, match="generator"):
        lab.workers(1, queue, handlers={"dots": lambda task, fields: (yield)}, loads=False)
    lab.workers(1, queue, handlers={"dots": note}, on_event=note, loads=False)
    assert lab.run(tasks.equal(3, 1), queue).counts.done == 3
    assert len(calls) == 9


def test_the_run_mentions_a_broken_listener(lab, tmp_path):
    queue = lab.queue("listener")
    lab.workers(1, queue, on_event=lambda what, about: 1 / 0, loads=False)
    run = Run.load(lab.run(tasks.equal(3, 1), queue).save(tmp_path / "run.jsonl"))
    assert run.counts.done == 3
    assert run.explain().count("ZeroDivisionError") == 1
