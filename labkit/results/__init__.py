"""The results of experiments: finished runs, comparisons of strategies, and tables of both."""

from typing import TYPE_CHECKING

from labkit.base.lazy import lazy_attributes

__all__ = ["Comparison", "Result", "Row", "Run", "Verdict", "Waits"]

if TYPE_CHECKING:
    from labkit.results.comparison import Comparison
    from labkit.results.comparison_table import Row
    from labkit.results.run import Run
    from labkit.results.strategy_result import Result
    from labkit.results.task_measures import Waits
    from labkit.results.verdict import Verdict
else:
    # The command line imports the table formatter before the lab's packages are installed.
    __getattr__ = lazy_attributes(
        __name__,
        {
            "Comparison": "labkit.results.comparison:Comparison",
            "Result": "labkit.results.strategy_result:Result",
            "Row": "labkit.results.comparison_table:Row",
            "Run": "labkit.results.run:Run",
            "Verdict": "labkit.results.verdict:Verdict",
            "Waits": "labkit.results.task_measures:Waits",
        },
    )
