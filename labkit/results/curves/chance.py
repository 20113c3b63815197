"""Estimate a mean from one sample per seed, and find the strategies that no other one beats significantly."""

import functools
import math
from typing import NamedTuple

import numpy as np
import numpy.typing as npt

Samples = npt.NDArray[np.float64]

RISK = 0.05  # that a band misses the true value, or that a study names a winner by chance
BISECTIONS = 50
MIN_OFFSET = 0.001


class Estimate(NamedTuple):
    """A mean with its 95% confidence interval. With only one seed, the bounds are NaN."""

    mean: float
    low: float
    high: float

    @classmethod
    def of(cls, samples: Samples) -> Estimate:
        """Return the estimate for samples that can't be negative."""
        mean = float(samples.mean())
        if len(samples) < 2 or math.isnan(mean):
            return cls(mean, math.nan, math.nan)
        if not mean:
            return cls(0.0, 0.0, 0.0)
        # Waits are skewed, so the interval is symmetric on a log scale, where it holds the true mean more often.
        spread = critical_t(len(samples) - 1, RISK) * _standard_error(samples) / mean
        return cls(mean, mean * math.exp(-spread), mean * math.exp(spread))


def leaders(samples: Samples, risk: float, negligible: float) -> list[int]:
    """Return the rows that the one with the lowest mean doesn't clearly beat, including that one.

    Args:
        samples: One row per contender, and one column per seed. With a single seed, only ``negligible`` applies.
        risk: The probability of leaving out any row if all of them are equally good.
        negligible: A difference of this size doesn't count, even if it is significant.
    """
    contenders, seeds = samples.shape
    means = samples.mean(axis=1)
    best = int(means.argmin())
    pairs = max(1, math.comb(contenders, 2))
    # On a log scale, one seed with very long waits doesn't drown out the others. The offset allows for zeros.
    logs = np.log(samples + max(negligible, MIN_OFFSET))

    def is_beaten(row: int) -> bool:
        differences = logs[row] - logs[best]
        margin = critical_t(seeds - 1, risk / pairs) * _standard_error(differences) if seeds > 1 else 0.0
        return bool(differences.mean() > margin and means[row] - means[best] > negligible)

    return [row for row in range(contenders) if not is_beaten(row)]


def _standard_error(samples: Samples) -> float:
    return float(samples.std(ddof=1)) / math.sqrt(len(samples))


@functools.cache
def critical_t(freedom: int, risk: float) -> float:
    """Return the size that Student's t exceeds with this probability. SciPy would be a large download for this."""
    low = 0.0
    high = math.pi / 2
    for _ in range(BISECTIONS):
        angle = (low + high) / 2
        if _probability_within(angle, freedom) < 1 - risk:
            low = angle
        else:
            high = angle
    return math.sqrt(freedom) * math.tan(low)


def _probability_within(angle: float, freedom: int) -> float:
    """Return P(|t| < sqrt(freedom) * tan(angle)), by Abramowitz and Stegun's formulas 26.7.3 and 26.7.4."""
    is_odd = freedom % 2
    term = math.cos(angle) ** is_odd
    series = 0.0
    for power in range(is_odd, freedom - 1, 2):
        series += term
        term *= math.cos(angle) ** 2 * (power + 1) / (power + 2)
    return (angle + math.sin(angle) * series) * 2 / math.pi if is_odd else math.sin(angle) * series
