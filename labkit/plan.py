"""Find the prefetch count or the dispatch strategy, and the number of workers, that a recorded workload needs.

``plan`` simulates how RabbitMQ would dispatch the workload with each setting, so it doesn't need a broker. ``check``
then verifies the result with real workers.

Example:
    >>> from labkit import tasks
    >>> from labkit.plan import plan
    >>> workload = tasks.read([{"arrived": second, "runtime": 2.5} for second in range(100)])
    >>> plan(workload, wait="95% < 1s").best.workers
    3
"""

from labkit.compare.model_check.retiming import waited
from labkit.tools.plan.broker_check import Checked, check
from labkit.tools.plan.plan import Plan, plan
from labkit.tools.plan.strategy_check import StrategyCheck
from labkit.tools.plan.strategy_option import StrategyOption
from labkit.tools.plan.strategy_plan import StrategyPlan
from labkit.tools.plan.target import Target as Target
from labkit.tools.plan.worker_counts import Setting

__all__ = [
    "Checked",
    "Plan",
    "Setting",
    "StrategyCheck",
    "StrategyOption",
    "StrategyPlan",
    "check",
    "plan",
    "waited",
]
