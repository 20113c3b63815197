"""Say in a few words how a finished run did on what its race is about, because total time alone can mislead."""

from typing import NamedTuple

from labkit.results.one_run.run import Run
from labkit.results.ranking.strategy_result import Result
from labkit.results.ranking.verdict import Verdict


class LaneFinding(NamedTuple):
    """A phrase such as "short tasks took 0.55 s", with the verdict's number. ``is_flaw`` marks a missed goal."""

    text: str = ""
    is_flaw: bool = False


def finding(run: Run) -> LaneFinding:
    """Return how a run did that finished every task. The text is empty if its race is about time or safety."""
    result = Result.from_run(run)
    verdict = Verdict([result])
    focus = verdict.focus
    number = verdict.measures[-1]
    if verdict.deadline is not None:
        return LaneFinding(f"{number.text(result)} on time")
    if focus == "order" and result.out_of_order:
        return LaneFinding(f"{result.out_of_order:,} out of order", is_flaw=True)
    if focus == "order":
        return LaneFinding("all in order")
    if number.group is None or number.amount(result) is None:
        return LaneFinding()
    return LaneFinding(f"{number.group.name.removeprefix('the ')} took {number.text(result)}")
