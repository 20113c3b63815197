"""Record finished runs as the lanes of a race. Each run gets a film of its own, which starts at its first task.

The browser combines any number of them into one (``front/race_film.js``).
"""

import math
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import Any

from labkit.base.words import brief
from labkit.errors import UsageError
from labkit.live.races.lane_picture import LanePicture
from labkit.live.scenes.film import LEAD_IN, LINGER, ticks
from labkit.live.scenes.histories import all_histories
from labkit.live.scenes.played_run import PlayedRun
from labkit.live.scenes.scene import Scene
from labkit.live.state.dispatch import Workload
from labkit.results.comparisons.comparison import Result
from labkit.results.one_run.run import Run

MAX_LANE_SCENES = 300  # a longer run gets fewer scenes per second
MIN_LANE_SCENES = 20
MAX_EFFORT = 600_000  # scenes times tasks: the time to record a lane grows with both
IN_TURN = "These strategies ran one at a time and are replayed together."

LaneFilm = dict[str, Any]  # the race's "title", "caption" and "legend", and the lane's "scenes"
Runs = Iterable[Run | Result | str | Path]  # for example a Comparison


def as_runs(runs: Runs) -> list[Run]:
    """Return the runs of these results, runs or files.

    Raises UsageError for anything else or for none at all, and SavedRunError for a file that is not a run.
    """
    do = "Pass a comparison, a list of runs or a list of saved run files."
    if isinstance(runs, str) or not isinstance(runs, Iterable):
        raise UsageError(f"Expected several runs, got {brief(runs)}.", do=do)
    loaded = []
    for run in runs:
        if isinstance(run, Result):
            loaded.append(run.run)
        elif isinstance(run, Run):
            loaded.append(run)
        elif isinstance(run, str | Path):
            loaded.append(Run.load(run))
        else:
            raise UsageError(f"Expected a run, got {brief(run)}.", do=do)
    if not loaded:
        raise UsageError("There are no runs to play.", do=do)
    return loaded


class _PlayedLane(PlayedRun):
    """The lane of a finished run at any moment; ``stopped`` if the race was canceled."""

    def __init__(self, run: Run, *, stopped: bool = False) -> None:
        super().__init__(run)
        self.workload = Workload.of(run.ledger, run.facts.conditions.focus)
        self._stopped = stopped

    def lane_at(self, moment: float) -> Scene:
        """Return the lane at this moment, in seconds of the ledger."""
        self.seek(moment)
        final = self.position >= self.length
        title = self.run.name or "Unnamed run"
        return LanePicture(
            self.state,
            self.workload,
            now=self.position,
            title=title,
            pace=self.task_pace,
            final=final,
            stopped=self._stopped,
            run=self.run,
        ).lane()


def last_lane(run: Run) -> Scene:
    """Return the lane of a finished run at its end. Raises UsageError if the run has no events."""
    return _PlayedLane(run).lane_at(math.inf)


def lane_film(run: Run, *, stopped: bool = False) -> LaneFilm:
    """Return the film of a run's lane; ``stopped`` if it was canceled. Raises UsageError if the run has no events."""
    played = _PlayedLane(run, stopped=stopped)
    workload = played.workload
    start = played.began if played.race_start is None else played.race_start
    length = max(0.0, played.work_end - start)
    before = played.lane_at(math.nextafter(start, -math.inf))
    scenes = [{**before, "t": 0.0, "now": 0.0, "running": False}]
    max_scenes = min(MAX_LANE_SCENES, max(MIN_LANE_SCENES, MAX_EFFORT // max(1, workload.total)))
    changes = sorted([*played.times, *played.scaler_times()])
    for clock in ticks([at - start for at in changes if at >= start], max_scenes):
        if clock < length:
            scenes.append({**played.lane_at(start + clock), "t": round(LEAD_IN + clock, 3)})
    last = played.lane_at(math.inf)
    last["t"] = round(LEAD_IN + length, 3)
    last["histories"] = all_histories(played.state) if workload.numbered else []
    return {
        "title": run.facts.conditions.title,
        "caption": run.facts.conditions.description,
        "legend": workload.legend,
        "scenes": [*scenes, last],
    }


def race_scene(lanes: Sequence[Scene], title: str, caption: str, legend: Sequence[str] = ()) -> Scene:
    """Return one moment of a race."""
    return {
        "title": title,
        "caption": caption,
        "legend": list(legend),
        "say": " ".join(lane["say"] for lane in lanes),
        "at": 0.0,
        "now": max((lane["now"] for lane in lanes), default=0.0),
        "running": any(lane["running"] for lane in lanes),
        "final": False,
        "published": sum(lane["published"] for lane in lanes),
        "faults": {},
        "lanes": list(lanes),
    }


def finished_race(films: Sequence[LaneFilm], *, in_turn: bool = False) -> tuple[Scene, float]:
    """Return the last scene of a race, which holds the films of all its lanes, and the seconds that they play for."""
    first = films[0]
    lanes = [{**film["scenes"][-1], "histories": []} for film in films]
    caption = f"{first['caption']} {IN_TURN}".lstrip() if in_turn and len(films) > 1 else first["caption"]
    scene = race_scene(lanes, first["title"], caption, first["legend"])
    return {**scene, "final": True, "films": list(films)}, max(lane["t"] for lane in lanes) + LINGER


def recorded_race(runs: Runs) -> tuple[Scene, float]:
    """Return ``finished_race`` for these runs. Raises the errors of ``as_runs`` and ``lane_film``."""
    loaded = as_runs(runs)
    in_turn = all(run.facts.conditions.in_turn for run in loaded)
    return finished_race([lane_film(run) for run in loaded], in_turn=in_turn)
