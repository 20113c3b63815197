"""Compare dispatch strategies by running them on the same tasks.

Start with ``Lab.compare``. A ``Strategy`` decides how tasks reach workers, and a ``Scenario`` supplies the tasks, the
workers and any faults. ``STRATEGIES`` and ``SCENARIOS`` hold the built-in ones by name. ``simulate`` gives the
same kind of result without a broker, for workloads that are too long to run, and ``study`` repeats a comparison
across seeds and across the values of one setting.
"""

# `arguments` turns `strategies` and a scenario into a `setup`.
# `compare` takes the setup through `preparation` and then `racing`, with `fault_injection` alongside.
# `simulation` takes it through the `model` instead, and `studies` varies it for either.
# `model_check` checks the model on a broker, for plans and studies.
# `support` says which settings take effect where.

import labkit.compare.strategies.catalog  # noqa: F401 (it fills STRATEGIES, which the scenarios need)
from labkit.compare.compare import compare
from labkit.compare.course_file import load_course as load_course
from labkit.compare.preparation.planning import ComparisonPlan as ComparisonPlan
from labkit.compare.preparation.planning import plan_comparison as plan_comparison
from labkit.compare.racing.lane import Lane as Lane
from labkit.compare.racing.measurement import measure as measure
from labkit.compare.racing.race import Race as Race
from labkit.compare.racing.race import RaceObserver as RaceObserver
from labkit.compare.saving import file_names as file_names
from labkit.compare.saving import save
from labkit.compare.scenarios import SCENARIOS as SCENARIOS
from labkit.compare.scenarios import Scenario
from labkit.compare.simulation import simulate
from labkit.compare.strategies.strategy import STRATEGIES, Strategy
from labkit.compare.strategies.strategy import TYPES as TYPES
from labkit.experiments.fault_schedule import Fault
from labkit.results.comparisons.comparison import Comparison, Result

# Studies load NumPy and joblib, which every Lab and the judge would otherwise wait for.
lazy from labkit.compare.studies.study import Study, study

__all__ = [
    "STRATEGIES",
    "Comparison",
    "Fault",
    "Result",
    "Scenario",
    "Strategy",
    "Study",
    "compare",
    "save",
    "simulate",
    "study",
]
