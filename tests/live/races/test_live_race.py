"""The live view follows a comparison on a real broker as a race."""

import threading
from concurrent.futures import ThreadPoolExecutor

import pytest
from support.charts.live_frames import Replay, statuses
from support.waiting import FOREVER, PATIENCE, until

from labkit import live, tasks
from labkit.compare import RaceObserver
from labkit.errors import CancelledError
from labkit.live import display

SECONDS_PER_DOT = 0.05
STRATEGIES = ["prefetch", "single-active-consumer"]


@pytest.fixture
def screen(monkeypatch):
    """What ``live.watch`` draws on."""
    screen = Replay()
    monkeypatch.setattr(display, "choose_view", lambda: screen)
    return screen


class Remote(RaceObserver):
    """Keeps the race, so that a test can cancel it."""

    def __init__(self):
        self.began = threading.Event()

    def race_begins(self, race):
        self.race = race
        self.began.set()


@pytest.fixture
def endless_race(lab):
    """Return a function that starts a race of endless tasks, and returns a function that cancels it."""
    remote = Remote()

    def cancel():
        assert remote.began.wait(PATIENCE)
        remote.race.cancel()

    def start(*observers, **settings):
        settings |= {"seconds_per_dot": FOREVER, "loads": False, "observers": [remote, *observers]}
        future = pool.submit(lab.compare, STRATEGIES, tasks.equal(4, 1), 2, **settings)

        def stop():
            cancel()
            with pytest.raises(CancelledError):
                future.result(PATIENCE)

        return stop

    with ThreadPoolExecutor(1) as pool:
        yield start
        if remote.began.is_set():
            cancel()


def lanes_of(view, field):
    return [lane[field] for lane in view.scene.get("lanes", ())]


def worker_statuses(view):
    return [sorted(statuses(lane)) for lane in view.scene.get("lanes", ())]


def test_a_watch_shows_a_race_between_two_experiments_and_replays_it(lab, screen):
    def experiment(view):
        queue = lab.queue("single")
        lab.workers(1, queue, loads=False)
        lab.publish(queue, tasks.equal(1, 1))
        until(lambda: "lanes" not in view.scene and view.scene["published"], "the experiment's picture")
        lab.finish()

    with live.watch(lab) as view:
        experiment(view)
        comparison = lab.compare(STRATEGIES, tasks.equal(4, 1), 2, loads=False, in_turn=False)
        until(lambda: "films" in view.scene, "the recording of the race")
        experiment(view)
    assert view.problem is None
    assert lab.race_observers == []
    before, race, after = [scene for scene in screen.scenes if scene["final"]]
    assert [before["take"], race["take"], after["take"]] == [0, 1, 2]
    assert race["t"] == before["until"], "the recording replaces the live scenes"
    assert [lane["say"] for lane in race["lanes"]] == [
        f"{result.name}: Done in {result.facts.time_text(result.makespan)}." for result in comparison
    ]


def test_a_fault_button_hits_every_lane(lab, endless_race):
    view = live.RaceView()
    remote = Remote()
    stop = endless_race(view, remote, in_turn=False)
    until(
        lambda: worker_statuses(view) == [["working", "working"], ["standby", "working"]],
        "both lanes to work",
    )
    until(lambda: len(view.scene["faults"]["targets"]) == 2, "the buttons")
    until(
        lambda: all(lane.ledger.first_task_time() is not None for lane in remote.race.lanes),
        "the race's clock to start, because it refuses faults until then",
    )
    view.press("crash", "worker-1")
    until(lambda: worker_statuses(view) == [["killed", "working"]] * 2, "the kill in both lanes")
    stop()
    assert view.problem is None
    assert lanes_of(view, "status") == ["Stopped with 0 of 4 done"] * 2


def test_in_turn_the_later_lanes_wait_and_there_are_no_fault_buttons(lab, screen, endless_race):
    with live.watch(lab) as view:
        stop = endless_race(in_turn=True)
        until(lambda: worker_statuses(view) == [["working", "working"], []], "the first lane to work")
        assert lanes_of(view, "status") == ["0 of 4 done", "Waiting for its turn"]
        assert view.scene["faults"] == {}
        stop()
    assert view.problem is None
    assert lanes_of(view, "status") == ["Stopped with 0 of 4 done", "Didn't run"]


def test_a_single_strategy_is_shown_only_as_a_race(lab, screen):
    with live.watch(lab):
        lab.compare(["prefetch"], tasks.equal(2, 1), 2, loads=False)
    assert [len(scene.get("lanes", ())) for scene in screen.scenes if scene["final"]] == [1]


def test_a_watch_with_its_own_screen_makes_strategies_run_in_turn(lab):
    screen = Replay()
    with live.Watch(lab, screen=screen):
        comparison = lab.compare(STRATEGIES, tasks.equal(2, 1), 2, loads=False)
    assert comparison.in_turn
    assert not any("lanes" in scene for scene in screen.scenes)
    assert lab.race_observers == []
