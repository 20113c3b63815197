"""Replay a list of tasks with a strategy's layout, and measure the outcome like a real run."""

from collections.abc import Mapping, Sequence
from dataclasses import replace

import numpy as np

from labkit.clients.recorded_setup import setup_of
from labkit.compare.model.dispatch import BROKER_DELAY, dispatch
from labkit.compare.model.routing import Router
from labkit.compare.model.topology import ModelTopology
from labkit.compare.strategies.layout import ROUTING_SEED, Layout
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.support.checking import check_model
from labkit.ledger.roster import Roster
from labkit.results.one_run.simulated import Replayed, SimulatedRun, SimulatedWorkload
from labkit.results.ranking.strategy_result import Result
from labkit.results.run_facts.conditions import Conditions


def replay(
    strategy: Strategy,
    layout: Layout,
    speeds: Sequence[float],
    workload: SimulatedWorkload,
    latency: float = BROKER_DELAY,
    *,
    seed: int = ROUTING_SEED,
) -> Replayed:
    """Replay the workload.

    ``latency`` is how long a message takes between the broker and a worker, and ``seed`` decides the random choices
    of a strategy that overrides ``choose_queue``.
    """
    topology = ModelTopology.of(layout, workload.ids, speeds, workload.pace, strategy.queue_type)
    arrivals = workload.arrivals
    if strategy.publish_first:
        arrivals = np.full(len(arrivals), arrivals[-1])
    return dispatch(
        topology,
        arrivals,
        workload.seconds,
        latency=latency,
        subscribe_last=strategy.publish_first,
        router=Router(strategy, workload.tasks, len(layout.queues), seed) if layout.is_chosen_live else None,
    )


def simulated_result(
    strategy: Strategy,
    layout: Layout,
    speeds: Mapping[str, float],
    workload: SimulatedWorkload,
    replayed: Replayed,
    conditions: Conditions,
) -> Result:
    """Return a replay's result. ``speeds`` is by worker name, and ``conditions`` describe the comparison."""
    roster = Roster()
    for name, queues, settings in zip(speeds, layout.subscriptions, layout.worker_settings, strict=True):
        # As in a race, a worker without a queue isn't started.
        if queues:
            in_force = settings.in_force(speeds[name], workload.pace)
            roster.enroll(setup_of(name, "simulated", queues, in_force, conditions.latency), 0.0)
    conditions = replace(
        conditions,
        compared=True,
        simulated=True,
        strategy=strategy.settings(),
        queue_arguments={name: dict(arguments) for name, arguments in layout.queues.items()},
        chooses_queues=layout.is_chosen_live,
        seconds_per_dot=workload.pace,
        speeds=dict(speeds),
        team=tuple(roster),
        notes=(*conditions.notes, *layout.notes, *check_model(strategy, layout)),
        caveats=layout.caveats,
    )
    return Result.from_run(SimulatedRun(strategy.label, conditions, workload, replayed))
