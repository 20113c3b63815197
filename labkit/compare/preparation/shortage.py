"""Notice when a comparison has far too few workers for its workload."""

import math
from collections.abc import Sequence

from labkit.base.words import duration, plural
from labkit.compare.strategies.layout import Layout
lazy from labkit.results.one_run.simulated import SimulatedWorkload

FAR_TOO_FEW = 2.0  # the work takes at least this many times as long as it takes to arrive
# Tasks that all arrive within fewer seconds than this are a backlog, which nobody has to keep up with.
MIN_ARRIVAL_TIME = 60.0


def shortage(workload: SimulatedWorkload, teams: Sequence[tuple[Layout, Sequence[float]]]) -> str:
    """Return a sentence if even the strongest team falls far behind the arrivals, or else "".

    Each team is a strategy's layout with the speed of each worker.
    """
    period = float(workload.arrivals[-1])
    work = float(workload.seconds.sum())
    capacity, workers = max((layout.capacity(speeds), len(speeds)) for layout, speeds in teams)
    # If one task outlasts the arrivals, the period says nothing about the number of workers.
    longest = float(workload.seconds.max())
    if period < MIN_ARRIVAL_TIME or work / capacity < FAR_TOO_FEW * max(period, longest):
        return ""
    needed = math.ceil(work / period / (capacity / workers))
    return (
        f"{plural(workers, 'worker is', 'workers are')} far too few: the tasks arrive over {duration(period)}, but"
        f" would keep {'it' if workers == 1 else 'them'} busy for at least {duration(work / capacity)}. It takes"
        f" about {needed:,} workers to do the work as fast as it arrives."
    )
