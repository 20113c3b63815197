"""Check a simulated study on the broker, by racing a few of its points for about half a minute in total."""

import math
from collections.abc import Iterator
from dataclasses import replace
from statistics import fmean
from typing import NamedTuple

import numpy as np

from labkit.compare.model_check.agreement import disturbance, was_busy
from labkit.compare.model_check.trial_race import TrialRace
from labkit.compare.preparation.planning import MIN_SPED_UP
from labkit.compare.racing.race import RaceHost
from labkit.compare.setup import ComparisonSetup
from labkit.compare.studies.design import Design
from labkit.compare.studies.running import RACE_OVERHEAD, Progress
from labkit.compare.studies.sampling import samples_of, simulate_setup
from labkit.compare.turns import MAX_WORKERS, room_for_workers
from labkit.errors import UsageError, WaitTimeoutError
from labkit.results.curves.curves import AVERAGE_WAIT, TOTAL_TIME, WORK, Curves, Dot

SECONDS = 30.0  # for all races together
MAX_RACES = 3
USUAL_TASK = 0.1  # seconds to which longer tasks are sped up; the broker's overhead is small next to that
SHORTEST_TASK = 2 * MIN_SPED_UP
MAX_WAIT = 6  # average tasks; points with longer waits are raced only if there are no others
MIN_TASKS = 10
MAX_TASKS = 3000  # of a race
STRETCHES = 30  # among which the most typical one is chosen
SHRINKING = 0.85  # of a stretch that takes too long, beyond what is needed in proportion
TINY = 1e-6  # stands in for zero on a log scale
TOO_LARGE = "The broker didn't check the model, because no point can be raced in about 30 s."


class ShortRace(NamedTuple):
    """A race at one value. ``is_whole`` is False if it has only a stretch of the workload."""

    position: int
    trial: TrialRace
    is_whole: bool

    @property
    def seconds(self) -> float:
        """About how long the race takes."""
        plan = self.trial.plan
        return plan.seconds + RACE_OVERHEAD * (1 if plan.races else len(plan.entries))


def checked(design: Design, curves: Curves, lab: RaceHost, progress: Progress) -> Curves:
    """Return the curves with the dots of the races."""
    races = short_races(design, curves)
    dots: list[Dot] = []
    notes = [] if races else [TOO_LARGE]
    column = curves.quantity.column
    for number, race in enumerate(races):
        progress(number, len(races))
        try:
            comparison = race.trial.run(lab)
        except (UsageError, WaitTimeoutError) as error:
            notes.append(f"A race to check the model failed. {error.what}")
            continue
        if was_busy(comparison):
            notes.append("Other programs kept this computer busy, which may have slowed the races down.")
        if disturbance(comparison):
            notes.append("A race to check the model was disturbed by a fault, and was left out.")
            continue
        is_comparable = race.is_whole or not curves.quantity.grows_with_tasks
        if not is_comparable:
            notes.append("A race of only a part of the tasks has no dot, because the curves show totals.")
        pairs = zip(samples_of(comparison), samples_of(race.trial.predict()), strict=True)
        dots += [
            Dot(
                race.position,
                strategy,
                broker[column],
                model[column],
                len(race.trial.setup.tasks),
                is_comparable,
            )
            for strategy, (broker, model) in enumerate(pairs)
            if not np.isnan(broker.get(column, np.nan))
        ]
    return replace(curves, dots=tuple(dots), notes=tuple(dict.fromkeys([*curves.notes, *notes])))


def short_races(design: Design, curves: Curves) -> list[ShortRace]:
    """Return races that are spread along the axis, and that together fit the time."""
    max_workers = min(MAX_WORKERS, room_for_workers())
    small = [
        position for position, workers in enumerate(curves.samples["workers"]) if workers.max() <= max_workers
    ]
    suitable = [position for position in small if _has_short_queues(curves, position)]
    for races in range(MAX_RACES, 0, -1):
        positions = [position for position in suitable if _can_match(curves, position, SECONDS / races)]
        if races == 1:
            positions = positions or small[:1]
        if len(positions) < races:
            continue
        places = [math.ceil(len(positions) * number / races) - 1 for number in range(1, races + 1)]
        chosen = [_short_race(design, curves, positions[place], SECONDS / races) for place in places]
        usable = [race for race in chosen if race is not None]
        is_drawn = not curves.quantity.grows_with_tasks or all(race.is_whole for race in usable)
        if usable and (is_drawn or races == 1):
            return usable
    return []


def _can_match(curves: Curves, position: int, seconds: float) -> bool:
    """Return False if the curves show a total, and all the tasks would take too long even when sped up."""
    speed_up = max(1.0, float(curves.samples[WORK][position].mean()) / SHORTEST_TASK)
    longest = float(curves.samples[TOTAL_TIME.column][position].max())
    return not curves.quantity.grows_with_tasks or longest / speed_up + RACE_OVERHEAD <= seconds


def _has_short_queues(curves: Curves, position: int) -> bool:
    """Return False if the waits take longer to build up than a short race lasts, so that it can't match the curves."""
    waits = curves.samples[AVERAGE_WAIT.column][position].mean(axis=1)
    is_short = waits.max() <= MAX_WAIT * curves.samples[WORK][position].mean()
    return curves.quantity.grows_with_tasks or (
        is_short and all(point.settles for point in curves.points[position])
    )


def _short_race(design: Design, curves: Curves, position: int, seconds: float) -> ShortRace | None:
    setup = design.setup(design.axis.values[position], 0)
    setup = replace(setup, strategies=tuple(strategy.for_model()[0] for strategy in setup.strategies))
    task_seconds = fmean(task.cost for task in setup.tasks) * setup.pace
    count = min(len(setup.tasks), MAX_TASKS)

    def race_of(stretch: ComparisonSetup) -> ShortRace:
        trial = TrialRace(stretch)
        plan = trial.plan
        # A total can only be drawn for all the tasks, which is worth some more overhead.
        shortest = (
            SHORTEST_TASK if curves.quantity.grows_with_tasks and plan.seconds > seconds else USUAL_TASK
        )
        speed_up = min(float(f"{task_seconds / shortest:.1g}"), plan.max_speed_up)
        reads_api = any(strategy.loads == "api" for strategy in setup.strategies)
        if speed_up > 1 and not reads_api and not design.keeps_speed:
            trial = TrialRace(replace(stretch, speed_up=speed_up))
        return ShortRace(position, trial, len(stretch.tasks) == len(setup.tasks))

    while count >= min(MIN_TASKS, len(setup.tasks)):
        try:
            race = race_of(replace(setup, workload=setup.tasks[:count]))
            if race.seconds <= seconds and not race.is_whole and not curves.quantity.grows_with_tasks:
                race = race_of(_typical_stretch(design, curves, position, setup, count))
        except UsageError:  # the broker can't race what the model can simulate, or the stretch lacks a class
            return None
        if race.seconds <= seconds:
            return race
        count = int(count * SHRINKING * seconds / race.seconds)
    return None


def _typical_stretch(
    design: Design, curves: Curves, position: int, setup: ComparisonSetup, count: int
) -> ComparisonSetup:
    """Return the stretch whose simulated results are closest to the curves, so that luck moves the dots least."""
    column = curves.quantity.column
    targets = curves.samples[column][position].mean(axis=1)

    def distances() -> Iterator[tuple[float, int]]:
        for start in sorted({*np.linspace(0, len(setup.tasks) - count, STRETCHES).astype(int).tolist()}):
            stretch = replace(setup, workload=setup.tasks[start : start + count])
            try:
                samples = simulate_setup(stretch, 0, is_poisson=design.is_poisson)
            except UsageError:  # the stretch lacks a class that a strategy needs
                continue
            values = np.array([sample.get(column, np.nan) for sample in samples])
            ratios = np.maximum(values, TINY) / np.maximum(targets, TINY)
            yield float(np.nan_to_num(np.abs(np.log(ratios)).sum(), nan=np.inf)), start

    _, start = min(distances(), default=(0.0, 0))
    first, *others = setup.tasks[start : start + count]
    return replace(setup, workload=[replace(first, delay=0.0), *others])
