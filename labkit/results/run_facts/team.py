"""Describe the workers of a run in ``run.about``, for the programs that read it."""

from collections.abc import Iterable
from typing import Any

from labkit.ledger.worker_setup import WorkerSetup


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
