"""Translate between the records of a run's workers and the entries that ``run.about`` has for them.

Programs read those entries, so they are still written. The lab reads them only for a worker without a full record, as
in a run from an earlier release.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

from labkit.ledger.evidence import MOST_PARALLEL
from labkit.ledger.worker_setup import Change, Subscription, WorkerSetup
from labkit.results.run_facts.about_values import as_list, as_mapping, as_numbers, as_positive, as_text


def about_team(team: Iterable[WorkerSetup], *, compared: bool = False) -> dict[str, Any]:
    """Return the entries for ``run.about``. A run that is ``compared`` with others has more of them."""
    workers = []
    slots = {}
    poll_intervals = {}
    for setup in team:
        if setup.slots > 1 or (compared and setup.kind != "program"):
            slots[setup.name] = setup.slots
        if setup.poll_interval:
            poll_intervals[setup.name] = setup.poll_interval
        if setup.kind in ("thread", "simulated") and setup.subscription is not None:
            workers.append(
                {
                    "name": setup.name,
                    "ack": setup.history("ack")[-1],
                    "prefetch": setup.subscription.prefetch or None,
                    "speed": setup.history("speed")[-1],
                    "queues": list(setup.subscription.queues),
                    "crash_in": setup.crash_in,
                }
            )
    if compared:
        return {"workers": workers, "slots": slots, "poll_intervals": poll_intervals}
    return {"workers": workers, "slots": slots}


def complete_team(
    recorded: Iterable[WorkerSetup], names: Iterable[str], about: Mapping[str, Any]
) -> tuple[WorkerSetup, ...]:
    """Return the records of a run's workers, made from ``about`` if it has none. ``names`` are those in its events."""
    team = tuple(recorded)
    if any(setup.kind for setup in team):
        return team
    subscriptions = {setup.name: setup.subscription for setup in team}
    threads = {str(worker.get("name")): worker for worker in map(as_mapping, as_list(about.get("workers")))}
    strategy = as_mapping(about.get("strategy"))
    speeds = as_numbers(about.get("speeds"))
    poll_intervals = as_numbers(about.get("poll_intervals"))
    slots = {
        name: int(count) for name, count in as_numbers(about.get("slots")).items() if count <= MOST_PARALLEL
    }
    setups = []
    for number, name in enumerate(
        dict.fromkeys([*threads, *subscriptions, *names, *slots, *poll_intervals]), 1
    ):
        thread = threads.get(name, {})
        subscription = subscriptions.get(name)
        if subscription is None and (thread or slots.get(name, 1) > 1):
            subscription = Subscription("", int(as_positive((thread or strategy).get("prefetch"))))
        if subscription is not None and slots.get(name):
            subscription = replace(subscription, concurrency=slots[name])
        final_speed = as_positive(thread.get("speed")) or None
        setup = WorkerSetup(
            name,
            number,
            kind="thread" if thread else None,
            subscription=subscription,
            ack=as_text(thread.get("ack", strategy.get("ack"))) or None,
            ack_when=as_text(strategy.get("ack_when")) or None,
            speed=speeds.get(name, final_speed),
            poll_interval=poll_intervals.get(name),
            crash_in=int(as_positive(thread.get("crash_in"))) or None,
        )
        if final_speed not in (None, setup.speed):
            setup = replace(setup, changes=(Change(0.0, "speed", final_speed),))
        setups.append(setup)
    return tuple(setups)
