"""On a real broker, the load chart has the numbers that an independent ``requests`` loop sees during the same run."""

from urllib.parse import quote

import pika
import requests
from support.waiting import PATIENCE, until

from labkit import charts, tasks
from labkit.errors import TaskError
from labkit.ledger import Ledger
from labkit.loads import Loads, LoadSampler
from labkit.loads.series import LoadSeries
from labkit.management import Management

# A learner's own program. It never acknowledges, so each state lasts until the test has seen it.
HOARDER = """
import os, sys, pika
channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
channel.basic_qos(prefetch_count=int(sys.argv[1]))
channel.basic_consume("tasks", lambda *delivery: None)
channel.start_consuming()
"""


def fetched(broker):
    """Return the ready messages and what each consumer holds, without using any of the lab's code."""
    api = f"{broker.management_url}/api"
    vhost = quote(broker.vhost, safe="")
    with requests.Session() as http:
        http.auth = broker.management_credentials
        queue = http.get(f"{api}/queues/{vhost}/tasks", timeout=PATIENCE).json()
        channels = http.get(f"{api}/vhosts/{vhost}/channels", timeout=PATIENCE).json()
    held = [channel["messages_unacknowledged"] for channel in channels if channel.get("consumer_count")]
    return queue.get("messages_ready"), sorted(held)


def test_the_chart_shows_what_an_independent_loop_sees_of_a_learners_programs(lab, tmp_path):
    def wait_for(ready, held):
        """Wait until the loop sees this state and the lab has sampled it for two seconds; return when that was."""

        def lab_sees_it(sample):
            loads = sorted(load.unacknowledged for load in sample.loads if not load.stale)
            return sample.api_depth is not None and (sample.api_depth.ready, loads) == (ready, held)

        def sampled_long_enough():
            times = [sample.time for sample in lab.samples if lab_sees_it(sample)]
            return times and times[-1] - times[0] >= 2 and times[-1]

        until(lambda: fetched(lab.broker) == (ready, held), f"{ready} ready and {held} held")
        return until(sampled_long_enough, "the lab's samples")

    program = tmp_path / "hoarder.py"
    program.write_text(HOARDER)
    lab.queue("tasks")
    lab.tap()
    lab.publish("tasks", tasks.equal(12))
    (ada,) = lab.program(program, arguments=[3], names=["Ada"], consumers="tasks")
    (ben,) = lab.program(program, arguments=[5], names=["Ben"], consumers="tasks")
    both_running = wait_for(4, [3, 5])
    ben.kill()
    ben_gone = wait_for(9, [3])
    ada.kill()
    run = lab.finish()

    series = LoadSeries(run.loads, origin=0)
    curves = [series.ready, series.workers["Ada"], series.workers["Ben"]]
    assert [curve.values[series.times.index(both_running)] for curve in curves] == [4, 3, 5]
    assert [curve.values[series.times.index(ben_gone)] for curve in curves] == [9, 3, None]
    sentence = charts.loads(run).sentence
    assert "Ada peaked at 3 " in sentence and "Ben peaked at 5 " in sentence
    assert "The broker delivered 3 messages to Ada and 5 to Ben" in sentence


def test_a_worker_that_stays_connected_does_not_carry_its_totals_into_the_next_run(lab):
    lab.queue("tasks")
    with lab.tap(loads=True) as parameters, pika.Connection(parameters) as connection:
        channel = connection.channel()
        channel.basic_consume("tasks", lambda _, method, *rest: channel.basic_ack(method.delivery_tag))
        for count, so_far in ((5, 5), (3, 8)):
            lab.publish("tasks", tasks.equal(count))
            until(
                lambda so_far=so_far: sum(each.acknowledged for each in lab.management.channels()) == so_far,
                "the broker to count the acknowledgements",
            )
            (load,) = lab.finish().loads.final.values()
            assert (load.delivered, load.acknowledged) == (count, count)


def test_each_queue_is_sampled_with_the_workers_that_subscribe_to_it(lab):
    ordered = lab.queue("ordered", arguments={"x-single-active-consumer": True})
    teams = {lab.queue("own"): ["Ada"], lab.queue("both"): ["Ben", "Cleo"], ordered: ["Dev", "Eli"]}
    workers = []
    for count, (queue, names) in zip((5, 9, 3), teams.items(), strict=True):
        for name in names:
            workers += lab.workers(1, queue, names=[name], prefetch=1, ack="forgotten")
        lab.publish(queue, tasks.equal(count, cost=0))

    def latest():
        series = LoadSeries(Loads(samples=list(lab.samples)))
        return {name: curve.values[-1] for name, curve in (series.own | series.shared).items()}

    until(lambda: latest() == {"Ada": 4, "both": 7, "ordered": 2}, "each queue's backlog")
    workers[3].stop()
    until(
        lambda: ("Eli",) in [queue.consumers for queue in lab.samples[-1].queues], "the standby to take over"
    )
    assert latest().keys() == {"Ada", "both", "ordered"}


def test_dead_letters_are_sampled_but_are_no_part_of_the_backlog(lab):
    def fail(task, fields):
        raise TaskError("poison")

    queue = lab.queue("tasks")
    retries = lab.retries(queue, delays=(1,))
    lab.workers(2, queue, retries=retries, handlers={"dots": fail})
    lab.publish(queue, tasks.equal(3, cost=0))

    def parked():
        curve = LoadSeries(Loads(samples=list(lab.samples))).unconsumed.get(retries.parked)
        return curve and curve.values[-1]

    until(lambda: parked() == 3, "the API to report the parked tasks")
    assert lab.samples[-1].ready == 0


def test_the_number_of_requests_does_not_grow_with_the_queues(lab, monkeypatch):
    queues = [lab.queue(f"shard-{number}") for number in range(20)]
    until(lambda: all(queue.reported for queue in lab.management.queues("shard-")), "the queues' statistics")
    paths = []
    get = Management.get
    monkeypatch.setattr(
        Management, "get", lambda api, path, **more: paths.append(path) or get(api, path, **more)
    )
    counts = []
    for size in (2, 20):
        sampler = LoadSampler(lab.management, queues[:size], Ledger())
        paths.clear()
        assert len(sampler.sample().queues) == size
        counts.append(len(paths))
        sampler.stop()
    assert 0 < counts[1] <= counts[0]
