"""A worker with a pool: its slots, the tasks that it only holds, its labels, and what a crash does to both."""

import pytest
from support.charts.live_frames import Replay, bins, labels, slots, workers
from support.results.race_runs import strategy_run
from support.waiting import until

from labkit import live, tasks
from labkit.ledger import Kind, Ledger
from labkit.ledger.routing import Subscription
from labkit.live.races.race_film import last_lane
from labkit.live.scenes.histories import history
from labkit.live.scenes.played_run import PlayedRun
from labkit.live.scenes.scene_text import scene_text
from labkit.results.one_run.run import Run
from labkit.tasks import Task

QUEUE = "lane-1/tasks"
# Tasks and slots that stick out of every worker's card, or that lie on top of one of their own kind
MISPLACED = """() => {
  const boxes = (selector) => [...document.querySelectorAll(selector)].map((box) => box.getBoundingClientRect());
  const inside = (a, b) => a.left >= b.left && a.right <= b.right && a.top >= b.top && a.bottom <= b.bottom;
  const overlap = (a, b) => a !== b && a.left < b.right && b.left < a.right && a.top < b.bottom && b.top < a.bottom;
  const cards = boxes(".lk-worker");
  const all = boxes(".lk-task.work, .lk-task.held, .lk-slot.free, .lk-divider");
  return all.filter((a) => !cards.some((card) => inside(a, card)) || all.some((b) => overlap(a, b))).length;
}"""


def numbered(count):
    return [Task(str(number), b"", cost=1) for number in range(1, count + 1)]


def early_start(at, task):
    return [(at, kind, task, "Ada", None) for kind in (Kind.ACKNOWLEDGED, Kind.STARTED)]


@pytest.fixture
def run():
    """Ada has 2 slots and 5 tasks, and acknowledges early. Task 1 ends after 2 s, and she crashes after 4 s."""
    events = [(0, Kind.DELIVERED, task, "Ada", None) for task in "12345"]
    events += [*early_start(0, "1"), *early_start(0, "2"), (2, Kind.FINISHED, "1", "Ada", None)]
    events += [*early_start(2, "3"), (4, Kind.CRASHED, None, "Ada", None)]
    pool = Subscription(QUEUE, 4, concurrency=2)
    return strategy_run("early", numbered(5), {"Ada": pool, "Ben": pool}, events, start=0)


def scenes_at(run, *moments):
    played = PlayedRun(run)
    for moment in moments:
        played.seek(moment)
        yield played.picture().scene()


def running(worker):
    return [slot["current"] and slot["current"].label for slot in slots(worker)]


def test_each_running_task_keeps_its_slot_and_has_its_own_progress(run):
    first, second = scenes_at(run, 1, 3)
    ada, ben = first["workers"]
    assert (running(ada), labels(ada["buffer"]), ada["status"]) == (["1", "2"], ["3", "4", "5"], "working")
    assert [slot["progress"] for slot in slots(ada)] == [0.5, 0.25]
    assert (running(ben), ben["status"]) == ([None, None], "idle")
    assert running(second["workers"][0]) == ["3", "2"]
    assert "2 of 2 busy" in scene_text(first) and "1 (50%), 2 (25%)" in scene_text(first)


def test_acknowledged_tasks_leave_room_in_the_buffer(run):
    (scene,) = scenes_at(run, 1)
    assert [worker["pool"]["room"] for worker in scene["workers"]] == [1, 2]


def test_a_crash_loses_the_running_tasks_and_requeues_the_others(run):
    (scene,) = scenes_at(run, 99)
    assert running(workers(scene)["Ada"]) == [None, None]
    assert bins(scene) == {"Lost": ["2", "3"]}
    assert labels(scene["queues"][0]["tokens"]) == ["4", "5"]
    assert "2 were lost and 2 were still queued" in scene["caption"]
    assert ["is lost" in history(run.ledger, task) for task in "2345"] == [True, True, False, False]


def test_a_tap_that_knows_the_concurrency_shows_the_oldest_tasks_as_running():
    events = [(0, Kind.CONNECTED, None, "Ada", "foreign 2")]
    events += [(0, Kind.PUBLISHED, task, None, None) for task in "123"]
    events += [(0, Kind.DELIVERED, task, "Ada", None) for task in "123"]
    ledger = Ledger.from_events(events)
    ledger.add(numbered(3))
    (scene,) = scenes_at(Run("tapped", ledger), 0)
    assert (running(scene["workers"][0]), labels(scene["workers"][0]["buffer"])) == (["1", "2"], ["3"])


def test_settings_that_differ_by_queue_are_listed_in_the_order_of_the_queues():
    subscription = Subscription.of_consumers(["bulk", "urgent"], [1, 0], [None, 5])
    run = strategy_run("mixed", numbered(2), {"Ada": subscription}, [], queue_of={"1": "urgent", "2": "bulk"})
    (scene,) = scenes_at(run, 99)
    assert [queue["name"] for queue in scene["queues"]] == ["urgent", "bulk"]
    assert scene["workers"][0]["setting"] == "prefetch unlimited/1, priority 5/0"
    assert last_lane(run)["workers"][0]["note"] == "prefetch unlimited/1, priority 5/0"


def test_the_live_picture_has_a_pace_for_each_slot(lab):
    screen = Replay()
    workload = tasks.workload([tasks.timed(seconds / lab.seconds_per_dot) for seconds in (1000, 500, 1)])
    with live.Watch(lab, screen=screen):
        queue = lab.queue("tasks")
        lab.workers(1, queue, prefetch=3, concurrency=2)
        lab.publish(queue, workload)

        def full_worker():
            rows = screen.scenes[-1]["workers"] if screen.scenes else []
            return rows and rows[0]["waiting"] == 1 and rows[0]["pool"]["busy"] == 2 and rows[0]

        worker = until(full_worker, "both slots to be busy")
    assert [slot["pace"] for slot in slots(worker)] == [0.001, 0.002]


def busy_run(count, size):
    """Return a run that ends with one free slot and three waiting tasks at each worker."""
    names = [f"worker-{number + 1}" for number in range(count)]
    workload = numbered(count * (size + 2))
    events = []
    for number, task in enumerate(workload):
        turn, worker = divmod(number, count)
        kinds = [Kind.DELIVERED, Kind.STARTED] if turn < size - 1 else [Kind.DELIVERED]
        events += [(0, kind, task.id, names[worker], None) for kind in kinds]
    return strategy_run(
        "busy", workload, dict.fromkeys(names, Subscription(QUEUE, 0, concurrency=size)), events
    )


@pytest.mark.parametrize(("count", "size"), [(2, 2), (4, 4), (2, 16)])
def test_every_slot_fits_on_its_card_in_a_run_and_in_a_race(page, tmp_path, count, size):
    run = busy_run(count, size)
    for copies, runs in ((1, run), (4, [run] * 4)):
        page.goto(live.export(runs, tmp_path / f"{copies}.html").as_uri())
        page.locator(".lk-slot.free").first.wait_for()
        assert page.locator(".lk-slot.free").count() == copies * count
        assert page.locator(".lk-task.work").count() == copies * count * (size - 1)
        assert page.evaluate(MISPLACED) == 0


def test_a_large_pool_is_drawn_as_a_count(page, tmp_path):
    page.goto(live.export(busy_run(1, 100), tmp_path / "run.html").as_uri())
    assert page.inner_text(".lk-slot.gauge") == "99/100"
    assert "99 of 100 busy" in page.inner_text(".lk-label.header")
