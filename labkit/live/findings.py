"""Say in a few words how a finished run did on what its race is about, because total time alone can mislead."""

from __future__ import annotations

from labkit.results.focus import focus_of, groups_of
from labkit.results.run import Run
from labkit.results.strategy_result import Result


def finding(run: Run) -> str:
    """Return a phrase such as "short tasks waited 0.55 s" (the median); "" if the race is about time or safety."""
    result = Result.from_run(run)
    focus = focus_of([result])
    if focus == "order":
        return f"{result.out_of_order:,} out of order" if result.out_of_order else "all in order"
    groups = groups_of([result], focus)
    if not groups or not (waits := groups[0].waits(result)).count:
        return ""
    return f"{groups[0].name.removeprefix('the ')} waited {result.facts.time_text(waits.median)}"
