"""Charts of runs, comparisons and measurements, sized for a projector.

Most scripts need ``loads`` (each worker's load over time), ``timeline`` (which worker processed which task, and when),
``backlog`` (the queue's depth over time), ``waits`` (how long tasks waited) or ``comparison`` (strategies side by
side). The other charts belong to individual lessons and to the planner.

Each chart function returns a ``Chart``. Its title states the finding of a single run, or the verdict of ``comparison``;
other charts of several runs just say what they plot. A notebook displays it automatically. In a script, call its
``show`` method to open a window or ``savefig`` to write a file, or pass it to ``to_bytes``.
"""

# Each chart is imported on first use, and matplotlib with the first one.
lazy from labkit.charts.backlogs.backlog_chart import backlog
lazy from labkit.charts.comparisons.comparison_chart import comparison
lazy from labkit.charts.comparisons.comparison_set import comparison_charts
lazy from labkit.charts.drawing.chart import Chart
lazy from labkit.charts.drawing.chart import to_bytes as to_bytes
lazy from labkit.charts.plans.plan_chart import plan
lazy from labkit.charts.single_lessons.amounts_chart import amounts
lazy from labkit.charts.single_lessons.detection_chart import detection
lazy from labkit.charts.single_lessons.effects_chart import effects
lazy from labkit.charts.single_lessons.failover_chart import failover
lazy from labkit.charts.single_lessons.limits_chart import limits as limits
lazy from labkit.charts.single_lessons.survival_chart import survival
lazy from labkit.charts.single_lessons.sweep_chart import sweep
lazy from labkit.charts.studies.curves_chart import curves
lazy from labkit.charts.timelines.timeline_chart import timeline
lazy from labkit.charts.waiting_times.waits_chart import waits
lazy from labkit.charts.worker_loads.loads_chart import loads

__all__ = [
    "Chart",
    "amounts",
    "backlog",
    "comparison",
    "comparison_charts",
    "curves",
    "detection",
    "effects",
    "failover",
    "loads",
    "plan",
    "survival",
    "sweep",
    "timeline",
    "waits",
]
