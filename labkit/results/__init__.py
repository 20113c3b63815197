"""The results of experiments: finished runs, comparisons of strategies, and tables of both."""

# A record's `run_facts` are the base of everything else. From them come the `explanation` of `one_run`, and for
# `comparisons` the `ranking`, the `verdict_causes` and the `verdict_wording`. `curves` has the results of studies.
# Users import `tables` and `failover` by their paths, so those stay here.

from typing import TYPE_CHECKING

from labkit.base.lazy import lazy_attributes

__all__ = ["Comparison", "Result", "Row", "Run", "Verdict", "Waits"]

if TYPE_CHECKING:
    from labkit.results.comparisons.comparison import Comparison
    from labkit.results.comparisons.comparison_table import Row
    from labkit.results.one_run.run import Run
    from labkit.results.ranking.strategy_result import Result
    from labkit.results.ranking.verdict import Verdict
    from labkit.results.run_facts.task_measures import Waits
else:
    # The command line imports the table formatter before the lab's packages are installed.
    __getattr__ = lazy_attributes(
        __name__,
        {
            "Comparison": "labkit.results.comparisons.comparison:Comparison",
            "Result": "labkit.results.ranking.strategy_result:Result",
            "Row": "labkit.results.comparisons.comparison_table:Row",
            "Run": "labkit.results.one_run.run:Run",
            "Verdict": "labkit.results.ranking.verdict:Verdict",
            "Waits": "labkit.results.run_facts.task_measures:Waits",
        },
    )
