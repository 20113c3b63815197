"""Find the largest price of choosing a winner: what got worse by the largest factor, although it didn't decide."""

from collections.abc import Sequence
from itertools import product
from statistics import fmean
from typing import NamedTuple

from labkit.results.ranking.focus import Group
from labkit.results.ranking.measures import (
    FAILED_ATTEMPTS,
    FINISH_MEAN,
    LONGEST_WAIT,
    NOISE_SECONDS,
    TOTAL_TIME,
    Measure,
)
from labkit.results.ranking.rule import finish_measures
from labkit.results.ranking.strategy_result import Result


class Price(NamedTuple):
    """The ``other`` result beats the ``winner`` on this measure."""

    measure: Measure
    other: Result
    winner: Result


def largest_price(
    winners: Sequence[Result], ranked: Sequence[Result], groups: Sequence[Group]
) -> Price | None:
    """Return the price, or None if no strategy beats a winner on any measure."""
    if not winners or len(ranked) < 2:
        return None
    # Leaving tasks undone makes any run look fast, so such a run counts only if there is no other,
    # and if it gave up on those tasks deliberately.
    peers = [result for result in ranked if result.missing <= winners[0].missing]
    deliberate = [result for result in ranked if result.sheds_load or result.dead_lettered == result.missing]
    others = peers if len(peers) > 1 else deliberate
    candidates = [TOTAL_TIME, *finish_measures(ranked, groups), LONGEST_WAIT, FAILED_ATTEMPTS]
    if not groups:
        candidates.append(FINISH_MEAN)
    prices = [
        Price(measure, other, winner)
        for measure, other, winner in product(candidates, others, winners)
        if measure.beats(other, winner) and None not in (measure.amount(other), measure.amount(winner))
    ]
    if not prices:
        return None
    # Any wait is many times as long as a wait of almost zero, so the average task sets the scale for short times.
    min_seconds = max(NOISE_SECONDS, fmean(prices[0].winner.facts.work.values() or [0.0]))

    def growth(price: Price) -> float:
        before = price.measure.value(price.other)
        scale = max(before, 1.0 if price.measure.quantity == "count" else min_seconds)
        return (price.measure.value(price.winner) - before) / scale

    # The longest wait is about a single task, so any other price is more important.
    return max(prices, key=lambda price: (price.measure is not LONGEST_WAIT, growth(price)))
