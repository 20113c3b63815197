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
    from labkit.charts.amounts_chart import amounts
    from labkit.charts.backlog_chart import backlog
    from labkit.charts.chart import Chart, to_bytes
    from labkit.charts.comparison_chart import comparison
    from labkit.charts.comparison_set import comparison_charts
    from labkit.charts.curves_chart import curves
    from labkit.charts.detection_chart import detection
    from labkit.charts.effects_chart import effects
    from labkit.charts.failover_chart import failover
    from labkit.charts.limits_chart import limits
    from labkit.charts.loads_chart import loads
    from labkit.charts.plan_chart import plan
    from labkit.charts.survival_chart import survival
    from labkit.charts.sweep_chart import sweep
    from labkit.charts.timeline_chart import timeline
    from labkit.charts.waits_chart import waits
else:
    # Each chart is imported on first use, and matplotlib with the first one.
    __getattr__ = lazy_attributes(
        __name__,
        {
            "Chart": "labkit.charts.chart:Chart",
            "amounts": "labkit.charts.amounts_chart:amounts",
            "backlog": "labkit.charts.backlog_chart:backlog",
            "comparison": "labkit.charts.comparison_chart:comparison",
            "comparison_charts": "labkit.charts.comparison_set:comparison_charts",
            "curves": "labkit.charts.curves_chart:curves",
            "detection": "labkit.charts.detection_chart:detection",
            "effects": "labkit.charts.effects_chart:effects",
            "failover": "labkit.charts.failover_chart:failover",
            "limits": "labkit.charts.limits_chart:limits",
            "loads": "labkit.charts.loads_chart:loads",
            "plan": "labkit.charts.plan_chart:plan",
            "survival": "labkit.charts.survival_chart:survival",
            "sweep": "labkit.charts.sweep_chart:sweep",
            "timeline": "labkit.charts.timeline_chart:timeline",
            "to_bytes": "labkit.charts.chart:to_bytes",
            "waits": "labkit.charts.waits_chart:waits",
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
