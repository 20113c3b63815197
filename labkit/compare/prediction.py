"""Turn the model's predictions for a planned comparison into results."""

from labkit.compare.preparation.planning import ComparisonPlan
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
    results = []
    for number, entry in enumerate(plan.entries):
        about = {
            "title": plan.title,
            "description": plan.description,
            "focus": plan.focus,
            "speed_up": plan.speed_up,
            "latency": plan.latency,
            "random_workload": plan.is_random,
            "baseline": plan.baseline == number,
            "notes": [
                *plan.notes,
                *filter(None, [plan.shortage]),
                OVERHEAD_NOTE.format(overhead_text(plan.overhead)),
            ],
        }
        speeds = dict(zip(entry.names, entry.speeds, strict=True))
        results.append(
            simulated_result(entry.strategy, entry.layout, speeds, workload, entry.prediction, about)
        )
    return Comparison(tuple(results))
