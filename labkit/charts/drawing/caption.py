"""Word the caption below a chart: the setup that caused the result, and the source of the numbers."""

from collections import Counter
from collections.abc import Sequence

from labkit.base.words import listed, plural
from labkit.charts.drawing.chart_input import value_range
from labkit.charts.drawing.text_metrics import fit, width_of
from labkit.faults import JOIN
from labkit.results.phrases import time_range
from labkit.results.run_facts import cost
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.fault_records import FaultRecord

SEPARATOR = " · "
MAX_SPEEDS_LISTED = 6
MAX_SPEED_GROUPS = 3
MAX_FAULTS_NAMED = 5


def setup_of(runs: Sequence[RunFacts]) -> list[str]:
    """Return the runs' tasks, workers, speeds, latency and faults, as phrases. What wasn't recorded is left out."""
    failing = dict.fromkeys(facts.conditions.failing for facts in runs)
    parts = [_tasks(runs), *failing, _team(runs), _slots(runs), _latency(runs), *_faults(runs)]
    return [part for part in parts if part]


def caption_lines(parts: Sequence[str], width: float) -> list[str]:
    """Join a caption's phrases into lines of at most ``width`` inches, breaking between phrases where possible."""
    lines: list[str] = []
    for part in filter(None, parts):
        if lines and width_of(lines[-1] + SEPARATOR + part) <= width:
            lines[-1] += SEPARATOR + part
        else:
            lines += fit(part, width)
    return lines


def _tasks(runs: Sequence[RunFacts]) -> str:
    counts = [facts.counts.published + facts.counts.unpublished for facts in runs]
    return _counted(counts, "task")


def _team(runs: Sequence[RunFacts]) -> str:
    sizes = [facts.once(cost.peak_workers) if facts.scaling else len(facts.workers) for facts in runs]
    team = _counted(sizes, "worker")
    if not team:
        return ""
    if any(fault.kind == JOIN for facts in runs for fault in facts.faults):
        team += " in all"
    elif any(facts.scaling for facts in runs):
        team += " at the peak"
    return f"{team}{_speeds(runs)}"


def _slots(runs: Sequence[RunFacts]) -> str:
    slots = [facts.conditions.slots_of(worker) for facts in runs for worker in facts.workers]
    return f"{value_range(slots)} slots per worker" if max(slots, default=1) > 1 else ""


def _counted(counts: Sequence[int], noun: str) -> str:
    if not any(counts):
        return ""
    return plural(counts[0], noun) if len(set(counts)) == 1 else f"{value_range(counts)} {noun}s"


def _speeds(runs: Sequence[RunFacts]) -> str:
    """Return the workers' initial speeds, to follow their number, or "" if all had the normal speed."""
    teams = {_initial_speeds(facts) for facts in runs}
    distinct = {speed for team in teams for speed in team}
    if distinct <= {1}:
        return ""
    if len(distinct) == 1:
        return f" at speed {_speed(min(distinct))}"
    speeds = max(teams, key=len)
    groups = sorted(Counter(speeds).items(), reverse=True)
    if len(teams) == 1 and len(speeds) <= MAX_SPEEDS_LISTED:
        return f" at speeds {', '.join(map(_speed, speeds))}"
    if len(teams) == 1 and len(groups) <= MAX_SPEED_GROUPS:
        return f" ({listed([f'{count:,} at speed {_speed(speed)}' for speed, count in groups])})"
    return f" at speeds from {_speed(min(distinct))} to {_speed(max(distinct))}"


def _initial_speeds(facts: RunFacts) -> tuple[float, ...]:
    recorded = {setup.name: setup.speed for setup in facts.conditions.team if setup.speed}
    return tuple((facts.conditions.speeds or recorded).values())


def _speed(speed: float) -> str:
    return f"{speed:.3g}×"


def _latency(runs: Sequence[RunFacts]) -> str:
    delays = [facts.conditions.latency * facts.conditions.speed_up for facts in runs]
    return f"{time_range(delays)} latency each way" if any(delays) else ""


def _faults(runs: Sequence[RunFacts]) -> list[str]:
    """Return a phrase for each of the first faults, and one that counts the rest."""
    hits: dict[FaultRecord, list[int]] = {}
    for index, facts in enumerate(runs):
        for fault in facts.faults:
            same = (earlier for earlier in hits if fault.matches(earlier) and index not in hits[earlier])
            hits.setdefault(next(same, fault), []).append(index)
    phrases = []
    for fault in sorted(hits, key=lambda fault: fault.after):
        victims = hits[fault]
        phrase = fault.timed_event(runs[victims[0]].conditions.speed_up)
        if len(victims) < len(runs):
            phrase += f" in {len(victims)} of {len(runs)} runs"
        phrases.append(phrase)
    if len(phrases) <= MAX_FAULTS_NAMED + 1:
        return phrases
    return [*phrases[:MAX_FAULTS_NAMED], f"{len(phrases) - MAX_FAULTS_NAMED:,} more faults"]
