"""Find which curve of a study is the lowest where, and where its lead may be chance."""

from collections import Counter
from dataclasses import dataclass
from typing import NamedTuple

from labkit.base.words import some
from labkit.results.curves.curves import Axis, Curves, Quantity
from labkit.results.finding import Finding
from labkit.results.phrases import quoted

MAX_LEADS = 3  # that a headline names
MAX_TIED = 3  # strategies that a headline names for one lead


class Lead(NamedTuple):
    """The strategies with the lowest mean at these positions on the axis. Several differ too little to matter."""

    strategies: tuple[str, ...]
    positions: tuple[int, ...]


@dataclass(frozen=True)
class LowestCurves(Finding):
    """Who leads where.

    Attributes:
        axis: The varied setting.
        quantity: The measure that decides.
        leads: The leads, starting with the curve that is lowest most often.
        doubtful: The positions of those leads at which some rival isn't significantly behind.
        rival: That rival, if it's the same one everywhere and the lead over the others is clear, or "".
        overloaded: The positions at which no backlog settles.
        has_dropouts: True if a strategy was left out at one of these leads, because it didn't get every task done.
    """

    axis: Axis
    quantity: Quantity
    leads: tuple[Lead, ...]
    doubtful: tuple[int, ...] = ()
    rival: str = ""
    overloaded: tuple[int, ...] = ()
    has_dropouts: bool = False

    def text(self) -> str:
        first, *others = self.leads
        verb = "has" if len(first.strategies) == 1 else "virtually tie for"
        best = (
            f"the shortest {self.quantity.noun}" if self.quantity.is_time else "the fewest tasks out of order"
        )
        clauses = [f"{_names(first)} {verb} {best} {self.axis.where(first.positions)}".rstrip()]
        clauses += [f"{_names(lead)} {self.axis.where(lead.positions)}" for lead in others]
        if others:
            clauses[-1] = f"and {clauses[-1]}"
        text = ", ".join(clauses)
        if self.has_dropouts:
            text = f"Of the strategies that got every task done, {text}"
        if self.doubtful:
            text += f", but {self._doubt()}"
        if self.overloaded:
            text += f"; no backlog settles {self.axis.where(self.overloaded)}"
        return text

    def _doubt(self) -> str:
        lead = f"the lead over {quoted(self.rival)}" if self.rival else "the lead"
        if all(position in self.doubtful for lead in self.leads for position in lead.positions):
            return f"{lead} may be chance"
        return f"{lead} may be chance {self.axis.where(self.doubtful)}"


def _names(lead: Lead) -> str:
    return some([quoted(name) for name in lead.strategies], MAX_TIED)


def lowest_curves(curves: Curves) -> LowestCurves | None:
    """Return who leads where, or None if no curve is noticeably below another one anywhere."""
    fronts = _fronts(curves)
    if not fronts:
        return None
    rivals = {position: open_rivals(curves, position) for position in fronts}
    times_in_front = Counter(strategy for front in fronts.values() for strategy in front)
    groups = _groups(fronts)

    def breadth(group: frozenset[int]) -> int:
        return max(times_in_front[strategy] for strategy in group)

    def clear_leads(group: frozenset[int]) -> int:
        return sum(not rivals[position] for position in groups[group])

    # If there isn't room for all, a lead that may be chance gives way to a clear one.
    first, *others = sorted(groups, key=lambda group: (breadth(group), clear_leads(group)), reverse=True)
    others.sort(key=clear_leads, reverse=True)
    shown = [first, *others][:MAX_LEADS]
    named = sorted(position for group in shown for position in groups[group])
    doubters = {rival for position in named for rival in rivals[position]}
    has_one_doubter = len(doubters) == 1 and len(shown) == 1 and len(curves.labels) > len(first) + 1
    return LowestCurves(
        axis=curves.axis,
        quantity=curves.quantity,
        leads=tuple(_lead(curves, group, groups[group]) for group in shown),
        doubtful=tuple(position for position in named if rivals[position]),
        rival=curves.labels[min(doubters)] if has_one_doubter else "",
        overloaded=tuple(curves.overloaded),
        has_dropouts=any(len(curves.contenders(position)) < len(curves.labels) for position in named),
    )


def open_rivals(curves: Curves, position: int) -> list[int]:
    """Return the strategies that are noticeably behind at this position, but perhaps only by chance."""
    unbeaten = curves.contenders(position) if curves.may_be_chance else curves.leaders[position]
    front = _front(curves, position)
    return [strategy for strategy in unbeaten if strategy not in front]


def _front(curves: Curves, position: int) -> frozenset[int]:
    contenders = curves.contenders(position)
    indices = curves.lowest_of([(position, strategy) for strategy in contenders])
    return frozenset(contenders[index] for index in indices)


def _fronts(curves: Curves) -> dict[int, frozenset[int]]:
    """Return the lowest strategies by position, leaving out the positions at which all tie or their backlog grows."""
    fronts = {}
    for position, points in enumerate(curves.points):
        front = _front(curves, position)
        all_tie = len(front) == len(curves.contenders(position)) > 1
        if front and not all_tie and all(points[strategy].settles for strategy in front):
            fronts[position] = front
    return fronts


def _groups(fronts: dict[int, frozenset[int]]) -> dict[frozenset[int], list[int]]:
    """Return the positions of each front. A tie adds little if one of its strategies leads alone elsewhere."""
    alone = {strategy for front in fronts.values() if len(front) == 1 for strategy in front}
    groups: dict[frozenset[int], list[int]] = {}
    for position, front in fronts.items():
        if len(front) == 1 or front.isdisjoint(alone):
            groups.setdefault(front, []).append(position)
    return groups


def _lead(curves: Curves, group: frozenset[int], positions: list[int]) -> Lead:
    means = curves.samples[curves.quantity.column][positions].mean(axis=(0, 2))
    in_order = sorted(group, key=lambda strategy: (means[strategy], strategy))
    return Lead(tuple(curves.labels[strategy] for strategy in in_order), tuple(positions))
