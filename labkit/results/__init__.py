"""The results of experiments: finished runs, comparisons of strategies, and tables of both."""

# A record's `run_facts` are the base of everything else. From them come the `explanation` of `one_run`, and for
# `comparisons` the `ranking`, the `verdict_causes` and the `verdict_wording`. `curves` has the results of studies.
# Users import `tables` and `failover` by their paths, so those stay here.

__all__ = ["Comparison", "Explanation", "Result", "Run", "RunFacts", "Verdict", "Waits"]

# The command line imports the table formatter before the lab's packages are installed.
lazy from labkit.results.comparisons.comparison import Comparison
lazy from labkit.results.comparisons.comparison_table import Row as Row
lazy from labkit.results.explanation.text import Explanation
lazy from labkit.results.one_run.run import Run
lazy from labkit.results.ranking.strategy_result import Result
lazy from labkit.results.ranking.verdict import Verdict
lazy from labkit.results.run_facts.facts import RunFacts
lazy from labkit.results.run_facts.task_measures import Waits
