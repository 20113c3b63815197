"""Charts of runs, comparisons and measurements, sized for a projector.

Most scripts need ``loads`` (each worker's load over time), ``timeline`` (which worker processed which task, and when),
``backlog`` (the queue's depth over time), ``waits`` (how long tasks waited) or ``comparison`` (strategies side by
side). The other charts belong to individual lessons and to the planner.

Each chart function returns a ``Chart``, whose title states the finding. A notebook displays it automatically. In a
script, call its ``show`` method to open a window or ``savefig`` to write a file, or pass it to ``to_bytes``.
"""

from typing import TYPE_CHECKING

from labkit.base.lazy import lazy_attributes

if TYPE_CHECKING:
    from labkit.charts.backlogs.backlog_chart import backlog
    from labkit.charts.comparisons.comparison_chart import comparison
    from labkit.charts.comparisons.comparison_set import comparison_charts
    from labkit.charts.drawing.chart import Chart, to_bytes
    from labkit.charts.plans.plan_chart import plan
    from labkit.charts.single_lessons.amounts_chart import amounts
    from labkit.charts.single_lessons.detection_chart import detection
    from labkit.charts.single_lessons.effects_chart import effects
    from labkit.charts.single_lessons.failover_chart import failover
    from labkit.charts.single_lessons.limits_chart import limits
    from labkit.charts.single_lessons.survival_chart import survival
    from labkit.charts.single_lessons.sweep_chart import sweep
    from labkit.charts.studies.curves_chart import curves
    from labkit.charts.timelines.timeline_chart import timeline
    from labkit.charts.waiting_times.waits_chart import waits
    from labkit.charts.worker_loads.loads_chart import loads
else:
    # Each chart is imported on first use, and matplotlib with the first one.
    __getattr__ = lazy_attributes(
        __name__,
        {
            "Chart": "labkit.charts.drawing.chart:Chart",
            "amounts": "labkit.charts.single_lessons.amounts_chart:amounts",
            "backlog": "labkit.charts.backlogs.backlog_chart:backlog",
            "comparison": "labkit.charts.comparisons.comparison_chart:comparison",
            "comparison_charts": "labkit.charts.comparisons.comparison_set:comparison_charts",
            "curves": "labkit.charts.studies.curves_chart:curves",
            "detection": "labkit.charts.single_lessons.detection_chart:detection",
            "effects": "labkit.charts.single_lessons.effects_chart:effects",
            "failover": "labkit.charts.single_lessons.failover_chart:failover",
            "limits": "labkit.charts.single_lessons.limits_chart:limits",
            "loads": "labkit.charts.worker_loads.loads_chart:loads",
            "plan": "labkit.charts.plans.plan_chart:plan",
            "survival": "labkit.charts.single_lessons.survival_chart:survival",
            "sweep": "labkit.charts.single_lessons.sweep_chart:sweep",
            "timeline": "labkit.charts.timelines.timeline_chart:timeline",
            "to_bytes": "labkit.charts.drawing.chart:to_bytes",
            "waits": "labkit.charts.waiting_times.waits_chart:waits",
        },
    )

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
    "limits",
    "loads",
    "plan",
    "survival",
    "sweep",
    "timeline",
    "to_bytes",
    "waits",
]
