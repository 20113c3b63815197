"""``comparison_charts``: offer every chart of a comparison, to be drawn when it is needed."""

from collections.abc import Callable
from functools import partial

from labkit.charts.comparisons.comparison_chart import comparison
from labkit.charts.drawing.chart import Chart
from labkit.charts.drawing.comparison_frame import ComparedRuns, as_comparison
from labkit.charts.timelines.comparison_timeline import comparison_timeline
from labkit.charts.waiting_times.waits_chart import waits
from labkit.charts.worker_loads.comparison_totals import comparison_totals
from labkit.charts.worker_loads.loads_chart import loads
from labkit.results.comparisons.comparison import Comparison


def comparison_charts(results: ComparedRuns, compact: bool = False) -> dict[str, Callable[[], Chart]]:
    """Return the five charts of a comparison as functions, so that you draw only the ones you need.

    "Verdict" shows the deciding measures with a star for each winner, and "Timeline" shows every task and fault.
    "Tasks per worker" shows how many tasks each worker finished, and "Waits" how long tasks waited to be started, or
    how long they took to finish if that counts in the verdict, if there is a deadline, or if any attempt failed.
    "Worker load" comes from the management API, which lags, so it needs a run of at least five seconds. For a shorter
    run, or with ``loads=False``, it shows the deliveries to each worker instead.

    Args:
        results: A comparison, or a list or dictionary of runs.
        compact: If True, the charts have no title, and are 840 CSS pixels wide. Up to four strategies usually fit into
            a height of 300 pixels. A chart grows taller for large teams, long names, long captions or a scaler.

    Returns:
        A dictionary with the keys "Verdict", "Timeline", "Worker load", "Tasks per worker" and "Waits". Call a value to
        draw that chart, as in ``comparison_charts(results)["Timeline"]()``. A simulated comparison has no "Worker
        load", because that chart shows what the management API reported.

    Raises:
        UsageError: If ``results`` is anything else.
    """
    compared = as_comparison(results)
    drawings: dict[str, Callable[[], Chart]] = {
        "Verdict": partial(comparison, compared, compact=compact),
        "Timeline": partial(comparison_timeline, compared, compact=compact),
        "Worker load": partial(loads, compared, compact=compact),
        "Tasks per worker": partial(comparison_totals, compared, compact=compact),
        "Waits": partial(waits, compared, to_finish=_is_about_finishing(compared), compact=compact),
    }
    if compared.simulated:
        del drawings["Worker load"]
    return drawings


def _is_about_finishing(compared: Comparison) -> bool:
    """Return True if times to finish say more about the verdict than waits do."""
    # A wait ends at the first attempt, so it hides the cost of retries.
    if compared.deadline is not None or any(result.failed_attempts for result in compared):
        return True
    return any(measure.quantity == "finish" for measure in compared.verdict.measures)
