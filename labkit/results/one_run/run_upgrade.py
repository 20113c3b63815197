"""Upgrade a run from an earlier release while it loads. Whatever the file didn't record stays unknown.

Format 1 has no delivery numbers, 2 has fewer kinds of events, 3 has no unpublished tasks, gaps, queue depths or
routing, 4 has no probed programs, notices or labels, and 5 has only a subscription for each worker's name. Loads and
workers are upgraded by what they lack, because 0.10 saves an old run again as format 6 without filling it in.
"""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import Any

from labkit.ledger import Ledger
from labkit.ledger.evidence import MOST_PARALLEL
from labkit.ledger.ledger_file import FORMAT
from labkit.ledger.roster import Roster
from labkit.ledger.worker_setup import Change, Subscription, WorkerSetup
from labkit.loads import Loads
from labkit.loads.load import total
from labkit.results.run_facts.about_values import as_list, as_mapping, as_numbers, as_positive, as_text


def upgrade_entries(entries: Iterator[Any]) -> Iterator[Any]:
    """Yield the parsed lines of a ledger in the current format."""
    file_format = FORMAT
    for entry in entries:
        if isinstance(entry, list):
            if file_format == 1:
                entry.append(0)
        elif "ledger" in entry and entry["ledger"] in range(1, FORMAT):
            file_format = entry["ledger"]
            subscriptions = dict(entry.get("subscriptions", {}))
            entry["ledger"] = FORMAT
            entry["workers"] = [
                {"name": name, "id": number, "since": 0.0, "subscription": subscription}
                for number, (name, subscription) in enumerate(subscriptions.items(), 1)
            ]
        yield entry


def upgraded_loads(saved: Mapping[str, Any]) -> Loads:
    """Return the broker's counts. Raises SavedRunError, KeyError, TypeError or ValueError if they are damaged."""
    samples = saved["samples"]
    unknown = {
        "at_least": [],
        "total_at_least": False,
        "statistics_age": None,
        "note": "",
        "api_depths": [None] * len(samples),
        "queues": [[]] * len(samples),
        "balances": [[None] * len(loads) for _, _, _, loads, *_ in samples],
    }
    loads = Loads.from_dict({**unknown, **saved})
    adds_up = loads.total is not None and loads.total.agrees(total(loads.final.values()))
    if "at_least" not in saved and not adds_up:
        for name, load in loads.final.items():
            loads.final[name] = replace(load, at_least=load.stale or load.late)
    return loads


def upgrade_team(ledger: Ledger, about: Mapping[str, Any]) -> None:
    """If the ledger has no full record of its workers, make one from what ``about`` says about them."""
    roster = ledger.routing.roster
    if any(setup.kind for setup in roster):
        return
    recorded = {setup.name: setup for setup in roster}
    threads = {str(worker.get("name")): worker for worker in map(as_mapping, as_list(about.get("workers")))}
    strategy = as_mapping(about.get("strategy"))
    speeds = as_numbers(about.get("speeds"))
    poll_intervals = as_numbers(about.get("poll_intervals"))
    slots = {
        name: int(count) for name, count in as_numbers(about.get("slots")).items() if count <= MOST_PARALLEL
    }
    setups = []
    for number, name in enumerate(
        dict.fromkeys([*threads, *recorded, *ledger.workers, *slots, *poll_intervals]), 1
    ):
        thread = threads.get(name, {})
        setup = recorded.get(name, WorkerSetup(name))
        subscription = setup.subscription
        if subscription is None and (thread or slots.get(name, 1) > 1):
            subscription = Subscription("", int(as_positive((thread or strategy).get("prefetch"))))
        if subscription is not None and slots.get(name):
            subscription = replace(subscription, concurrency=slots[name])
        final_speed = as_positive(thread.get("speed")) or None
        setup = replace(
            setup,
            id=number,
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
    ledger.routing.roster = Roster(setups)
