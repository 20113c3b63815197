"""Follow races as they run, and turn them into scenes. The race's own threads only leave notes; another one draws."""

import time
from collections import deque
from collections.abc import Callable, Iterable
from typing import Any

from labkit.base.log import logger
from labkit.compare import Lane, Race, RaceObserver
from labkit.ledger import Ledger
from labkit.live.faults import Buttons
from labkit.live.following.lab_follower import LabFollower
from labkit.live.races.lane_picture import LanePicture
from labkit.live.races.race_film import LaneFilm, finished_race, lane_film, last_lane, race_scene
from labkit.live.scenes.film import Film
from labkit.live.scenes.scene import Scene
from labkit.live.state.dispatch import Dispatch, Workload, has_single_active_consumer, short_name
from labkit.live.state.run_state import RunState
from labkit.results.one_run.run import Run
from labkit.results.run_facts.conditions import Conditions

MAX_INTERVAL = 0.5  # seconds between two scenes during a run: without new ones the browser stops the clock
MAX_CPU_SHARE = 0.04  # of one core; if drawing needs more, there are fewer scenes


class LaneFollower:
    """Keeps the ``scene`` of one lane up to date."""

    def __init__(self, lane: Lane, race: Race, workload: Workload) -> None:
        self.lane = lane
        self.result: Scene | None = None
        self._race = race
        self._workload = workload
        self._began = False
        self.follower: LabFollower | None = None
        self.scene = self._empty_lane(final=False)
        if race.in_turn:
            self.scene |= {"phase": "waiting", "status": "Waiting for its turn"}
            self.scene["say"] = f"{lane.strategy.label} is waiting for its turn."

    def _empty_lane(self, *, final: bool) -> Scene:
        title = self.lane.strategy.label
        return LanePicture(RunState(Ledger()), self._workload, now=0.0, title=title, final=final).lane()

    @property
    def ledger(self) -> Ledger:
        """The lane's ledger; an empty one before it has begun."""
        if self.lane.result is not None:
            return self.lane.result.run.ledger
        return Ledger() if self.follower is None else self.follower.ledger

    def begin(self) -> None:
        """Start following the lane."""
        self._began = True

    def update(self, *, overdue: bool) -> bool:
        """Bring the scene up to date if anything has happened or it is ``overdue``; return True if it is new."""
        if self.result is not None:
            changed = self.scene is not self.result
            self.scene = self.result
            return changed
        if not self._began:
            return False
        if self.follower is None or not self.follower.state.event_count:
            self.follower = LabFollower(self.lane.workspace, asks_broker=False)
        follower = self.follower
        if not follower.read() and not overdue:
            return False
        now = follower.mark_time()
        follower.state.observations.dispatch = self._dispatch(follower)
        title = self.lane.strategy.label
        self.scene = LanePicture(
            follower.state, self._workload, now=now, pace=follower.task_pace, title=title
        ).lane()
        self.scene["at"] = time.monotonic()
        return True

    def _dispatch(self, follower: LabFollower) -> Dispatch:
        queues = [short_name(queue) for queue in follower.state.observations.queues]
        single_active = has_single_active_consumer(map(self.lane.strategy.queue_arguments, queues))
        return Dispatch(
            single_active,
            {name: worker.speed for name, worker in follower.workers.items()},
            self._race.speed_up,
            self.lane.scaling(),
        )

    def film(self) -> LaneFilm:
        """Return the lane's recording, as far as it got."""
        if self.lane.result is not None:
            return lane_film(self.lane.result.run)
        race = self._race
        film = {"title": race.title, "caption": race.description, "legend": self._workload.legend}
        if not self.ledger.task_ids():
            return {**film, "scenes": [{**self._empty_lane(final=True), "t": 0.0}]}
        about = Conditions(focus=race.focus, speed_up=race.speed_up, scaling=self.lane.scaling()).to_about()
        run = Run(self.lane.strategy.label, self.ledger, about=about)
        return {**lane_film(run, stopped=True), **film}


class RaceFollower:
    """Makes the scenes of one race."""

    def __init__(self, race: Race, faults: Iterable[str] | None) -> None:
        self.race = race
        self.workload = Workload(race.tasks, race.focus)
        self.lanes = [LaneFollower(lane, race, self.workload) for lane in race.lanes]
        # In turn, a fault would hit only one strategy.
        self.buttons = Buttons([] if race.in_turn else faults, race=race)
        self.over = False
        self._drawn = -MAX_INTERVAL
        self._faults: dict[str, Any] = {}

    def next_scene(self) -> Scene | None:
        """Return the present moment, or None if nothing has changed."""
        race = self.race
        now = time.monotonic()
        overdue = now - self._drawn > MAX_INTERVAL
        updates = [lane.update(overdue=overdue) for lane in self.lanes]
        self.buttons.refresh()
        faults = self.buttons.state
        if not any(updates) and faults == self._faults and self._drawn > 0:
            return None
        if overdue or all(updates):
            self._drawn = now
        self._faults = faults
        lanes = [lane.scene for lane in self.lanes]
        scene = race_scene(lanes, race.title, race.in_turn or race.description, self.workload.legend)
        scene["at"] = time.monotonic()
        scene["faults"] = faults
        clocks = [lane["now"] + scene["at"] - lane["at"] for lane in lanes if lane["running"]]
        if clocks:
            scene["now"] = round(max(clocks), 2)
        elif race.in_turn:
            scene["now"] = next((lane["now"] for lane in reversed(lanes) if lane["phase"] != "waiting"), 0.0)
        return scene

    def recording(self) -> tuple[Scene, float]:
        """Return the scene that replays all lanes together, and the seconds that it plays for."""
        return finished_race([lane.film() for lane in self.lanes], in_turn=bool(self.race.in_turn))


class Races(RaceObserver):
    """Collects races for a thread that calls ``draw_next``. ``faults`` are the buttons to offer."""

    def __init__(self, faults: Iterable[str] | None = None) -> None:
        self._faults = faults
        self._pending: deque[RaceFollower] = deque()  # those whose end hasn't been drawn
        self._latest: RaceFollower | None = None
        self._next_draw = 0.0  # monotonic

    def race_begins(self, race: Race) -> None:
        """Start following a race."""
        self._latest = RaceFollower(race, self._faults)
        self._pending.append(self._latest)

    def lane_begins(self, lane: Lane) -> None:
        """Start following one strategy's lane. ``Lab.compare`` calls this."""
        if self._latest is not None:
            self._latest.lanes[lane.number - 1].begin()

    def lane_ends(self, lane: Lane) -> None:
        """Prepare the final frame of a lane that has finished. ``Lab.compare`` calls this."""
        # Here rather than in the drawing thread, where a large run would disturb the next strategy's turn.
        if self._latest is not None and lane.result is not None:
            try:
                self._latest.lanes[lane.number - 1].result = last_lane(lane.result.run)
            except Exception:  # a mistake in the picture must not end the race
                logger.debug("The result of %s could not be drawn", lane.strategy.label, exc_info=True)

    def race_ends(self, race: Race) -> None:
        """Mark the latest race as finished."""
        if self._latest is not None:
            self._latest.over = True

    @property
    def pending(self) -> bool:
        """True if a race is still running, or if its result hasn't been drawn yet."""
        return bool(self._pending)

    @property
    def ledgers(self) -> list[Ledger]:
        """The ledgers of the latest race's lanes."""
        return [] if self._latest is None else [lane.ledger for lane in self._latest.lanes]

    def press(self, fault: str, worker: str) -> None:
        """Inject a fault into all lanes of the latest race."""
        if self._latest is not None:
            self._latest.buttons.press(fault, worker)

    def draw_next(self, film: Film, draw: Callable[[Scene], object], *, last: bool = False) -> None:
        """Pass the oldest pending race's next frame to ``draw``, if one is due. With ``last``, pass its recording."""
        follower = self._pending[0]
        if follower.over or last:
            self._pending.popleft()
            draw(film.replace_take(*follower.recording()))
        elif (began := time.monotonic()) >= self._next_draw:
            before = time.thread_time()
            if (scene := follower.next_scene()) is not None:
                draw(film.stamp(scene))
            # Drawing competes with the workers for the interpreter.
            self._next_draw = began + min(2 * MAX_INTERVAL, (time.thread_time() - before) / MAX_CPU_SHARE)
