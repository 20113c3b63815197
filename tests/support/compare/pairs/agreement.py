"""Decide whether a race or the model agrees with the same setup built by hand.

A difference in the setup is a disagreement at once. A difference in the course may come from a near-tie, so the same
workload then runs more slowly, which widens every gap between two events but leaves a real difference as it is.
"""

import traceback
import uuid
from typing import NamedTuple

from labkit import Lab
from labkit.base.machine_load import LoadWatch
from labkit.compare import RaceObserver, simulate
from labkit.errors import BrokerError, WaitTimeoutError
from support.compare.pairs import factors
from support.compare.pairs.by_hand import DEFAULT_POLL_INTERVAL, run_by_hand
from support.compare.pairs.objections import race_arguments
from support.compare.pairs.observation import Observation, differences, plain, time_differences
from support.compare.pairs.recipe import Recipe
from support.compare.pairs.strategies import comparison_arguments

PACES = (0.1, 0.25, 0.7)  # seconds per dot
TOLERANCE = 1.2  # dots; less than the shortest task
TIMEOUT = 120.0  # seconds
SHORT_TIMEOUT = 8.0  # seconds, for a run that isn't expected to finish


class Finding(NamedTuple):
    case: dict
    verdict: str
    details: tuple = ()

    def __str__(self):
        return "\n    ".join([f"{self.verdict}: {self.case}", *self.details[:8]])


class QueueReader(RaceObserver):
    def __init__(self, observation):
        self.observation = observation

    def lane_ends(self, lane):
        self.observation.add_broker(lane.workspace, lane.result.run)


def observe_race(lab, case, dot):
    """Return the observations of a race and of the run by hand."""
    raced = Observation()
    by_hand = Observation()
    arguments = race_arguments(case, dot)
    timeout = SHORT_TIMEOUT if factors.cannot_finish(case) else TIMEOUT
    expected_errors = (BrokerError, WaitTimeoutError) if factors.cannot_finish(case) else ()
    routes = None
    warnings = []
    try:
        (result,) = lab.compare(
            **arguments, timeout=timeout, observers=[QueueReader(raced)], on_progress=warnings.append
        )
        raced.add_run(result.run, arguments["workload"], dot)
        raced.setup["has new caveats"] = bool(set(result.run.about.get("caveats", ())) - set(warnings))
        by_hand.setup["has new caveats"] = factors.worker_kind(case) == "command" and "ack" in case
        if "loads" in case:
            routes = [plain(result.run.ledger.routing.queue_of[task.id]) for task in arguments["workload"]]
    except expected_errors as error:
        raced.setup["error"] = type(error).__name__
    recipe = Recipe(case, dot)
    tasks = recipe.tasks(failing=True)
    try:
        run = run_by_hand(lab, recipe, tasks, timeout=timeout, routes=routes)
        by_hand.add_broker(lab.workspace, run)
        by_hand.add_run(run, tasks, dot)
    except expected_errors as error:
        by_hand.setup["error"] = type(error).__name__
    return raced, by_hand


def observe_model(lab, case, dot):
    """Return the observations of a simulation and of the run by hand. No task fails, as the model assumes."""
    simulated = Observation()
    by_hand = Observation()
    arguments = comparison_arguments(Recipe(case, dot))
    tasks = arguments["workload"]
    (result,) = simulate(**arguments)
    simulated.add_run(result.run, tasks, dot)
    # The model says that it hashes in the producer, and that it only approximates the API's loads.
    recipe = Recipe({"hashing": "producer", **case}, dot)
    routes = None
    if "loads" in case:
        routes = [worker.replace("worker-", "tasks.") for worker in result.run.to_dataframe()["worker"]]
    by_hand.add_run(run_by_hand(lab, recipe, tasks, timeout=TIMEOUT, routes=routes), tasks, dot)
    # The model has no use for the default dead-letter queue, so it doesn't name one.
    for name, value in by_hand.setup.items():
        if str(value).endswith(".dead-letters"):
            by_hand.setup[name] = None
    return simulated, by_hand


def check(broker, observe, case, *, excuses_load=False):
    """Return the ``Finding`` for a case that the lab has no objection to.

    With ``excuses_load``, a difference in the course is only undecided if the computer was busy.
    """
    rounds = []
    for dot in PACES:
        try:
            with (
                Lab(f"pairs-{uuid.uuid4().hex[:8]}", broker=broker, progress=False) as lab,
                LoadWatch() as load,
            ):
                actual, expected = observe(lab, case, dot)
        except Exception:
            return Finding(case, "disagreed", (traceback.format_exc(limit=-1, chain=False),))
        if lines := differences(actual.setup, expected.setup):
            return Finding(case, "disagreed", tuple(lines.values()))
        if "error" in actual.setup:
            return Finding(case, "failed alike", (actual.setup["error"],))
        lines = differences(actual.course, expected.course)
        mistimed = time_differences(actual.times, expected.times, _tolerance(case, dot))
        rounds.append(
            {*lines.values(), *((name, actual.times[name] > expected.times[name]) for name in mistimed)}
        )
        lines |= mistimed
        if not lines:
            return Finding(case, "agreed")
        if factors.has_tie(case):
            return Finding(case, "agreed on the setup")
    is_repeatable = bool(set.intersection(*rounds))
    is_excused = excuses_load and load.busy
    return Finding(
        case, "disagreed" if is_repeatable and not is_excused else "undecided", tuple(lines.values())
    )


def _tolerance(case, dot):
    """Return by how many dots two times may differ. A polling worker may be anywhere in its sleep."""
    if not factors.polls(case):
        return TOLERANCE
    return TOLERANCE + case.get("poll_interval", case.get("interval", DEFAULT_POLL_INTERVAL / dot))
