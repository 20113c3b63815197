"""Turn the model's predictions for a planned comparison into results."""

from dataclasses import replace

from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.racing.measurement import planned_conditions
from labkit.results.comparisons.comparison import Comparison
from labkit.results.run_facts.notes import OVERHEAD_NOTE
from labkit.results.run_facts.overhead import overhead_text
lazy from labkit.results.one_run.simulated import SimulatedWorkload


def predicted(plan: ComparisonPlan) -> Comparison:
    """Return the model's results for a planned comparison. UsageError if the model can't simulate it."""
    # These load NumPy, which every Lab and the judge would otherwise wait for.
    from labkit.compare.model.replay import simulated_result

    plan.check_model()
    workload = SimulatedWorkload(plan.tasks, plan.pace)
    notes = (*plan.notes, *filter(None, [plan.shortage]), OVERHEAD_NOTE.format(overhead_text(plan.overhead)))
    results = []
    for index, entry in enumerate(plan.entries):
        conditions = replace(planned_conditions(plan, index), notes=notes)
        speeds = dict(zip(entry.names, entry.speeds, strict=True))
        results.append(
            simulated_result(entry.strategy, entry.layout, speeds, workload, entry.prediction, conditions)
        )
    return Comparison(tuple(results))
