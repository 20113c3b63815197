"""Parse ``--fault`` and ``--latency``, which make the conditions of a comparison worse."""

import re
from collections.abc import Sequence

from labkit.base.words import brief, listed
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import Fault
from labkit.faults import FAIL, FAULTS, find_fault
from labkit.tasks.typed_durations import parse_duration

NO_FAULTS = "none"


def parse_faults(texts: Sequence[str]) -> list[Fault]:
    """Return the faults for values such as "crash:worker-1@1.5", "join@2" and "fail:3s@1", or for "none"."""
    return [_parse_fault(text) for text in texts if text.strip() != NO_FAULTS]


def _parse_fault(text: str) -> Fault:
    event, has_time, time = text.partition("@")
    name, _, worker = event.partition(":")
    kind = find_fault(name)
    worker = worker.strip()
    refused = f"{brief(text)} is not a valid value for --fault."
    if kind is None:
        names = listed([re.sub("[ _]", "-", known) for known in FAULTS], "or")
        raise UsageError(refused, do=f"Use {names}, as in crash:worker-1@1.5 or join@2.")
    seconds = None
    # It has a length where the others have a worker.
    if kind.name == FAIL and worker:
        seconds = parse_duration(worker, "The length in --fault fail:LENGTH@TIME")
        worker = ""
    if kind.needs_worker and not worker:
        raise UsageError(refused, do=f"Name the worker, as in {name}:worker-1@1.5.")
    if worker and not kind.needs_worker:
        raise UsageError(refused, do=f"Leave out the worker, as in {name}@2.")
    after = parse_duration(time, "The time in --fault") if has_time else Fault.after
    if worker.isdecimal():
        worker = f"worker-{worker}"
    fault = Fault(kind.name, worker or None, after, seconds=seconds)
    if problem := fault.problem():
        raise UsageError(refused, do=problem)
    return fault


def parse_latency(text: str) -> float:
    """Return the seconds for a value such as "25ms" or "0.025"."""
    return parse_duration(text, "--latency")
