"""Describe how long runs took, in the words that the lessons' predictions use."""

import re
from collections.abc import Sequence

from labkit.base.words import plural
from labkit.results.one_run.run import Run
from labkit.results.run_facts.pace import difference_in_work
from labkit.results.run_facts.run_history import history_of


def nearest_option(seconds: float, options: Sequence[str], originals: Sequence[str]) -> str:
    """Return the option whose time is within 15%, or else the time itself. ``originals`` are the lab's options."""
    # A teacher's options may have other times, or spell the lab's times out.
    for candidates in (options, originals):
        numbers = {option: re.search(r"\d+(?:[.,]\d+)?", option) for option in candidates}
        times = {float(number[0].replace(",", ".")): option for option, number in numbers.items() if number}
        close = [time for time in times if abs(seconds - time) <= 0.15 * time]
        if close:
            return times[min(close, key=lambda time: abs(seconds - time))]
    return f"{seconds:.1f} seconds"


def time_compared(second: Run, first: Run) -> str:
    """Return a sentence with both total times, or one that says why they can't be compared."""
    difference = difference_in_work(first.facts, second.facts)
    if any(run.counts.done < run.counts.total for run in (first, second)):
        difference = "not every task is known to be done"
    elif len(first.workers) != len(second.workers):
        difference = (
            f"the first had {plural(len(first.workers), 'worker')} and the second had {len(second.workers)}"
        )
    elif history_of(second.facts).early_acks:
        difference = "the second run's acks came before the work was done"
    if difference:
        return f"The two runs' times aren't comparable, because {difference}."
    return f"The second run took {second.makespan:.1f} seconds, compared with {first.makespan:.1f} for the first."
