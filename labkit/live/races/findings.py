"""Say in a few words how a finished run did on what its race is about, because total time alone can mislead."""

from typing import NamedTuple

from labkit.results.one_run.run import Run
from labkit.results.ranking.focus import focus_of, groups_of
from labkit.results.ranking.measures import group_measure
from labkit.results.ranking.strategy_result import Result


class LaneFinding(NamedTuple):
    """A phrase such as "short tasks waited 0.55 s" (the median). ``is_flaw`` is True if the run missed its goal."""

    text: str = ""
    is_flaw: bool = False


def finding(run: Run) -> LaneFinding:
    """Return how a run did that finished every task. The text is empty if its race is about time or safety."""
    result = Result.from_run(run)
    focus = focus_of([result])
    if focus == "order" and result.out_of_order:
        return LaneFinding(f"{result.out_of_order:,} out of order", is_flaw=True)
    if focus == "order":
        return LaneFinding("all in order")
    groups = groups_of([result], focus)
    if not groups or not groups[0].waits(result).count:
        return LaneFinding()
    median = group_measure("median", [result], groups[0])
    verb = "waited" if median.quantity == "wait" else "finished after"
    return LaneFinding(f"{groups[0].name.removeprefix('the ')} {verb} {median.text(result)}")
