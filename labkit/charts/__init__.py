"""Draw a run for a projector: one function for each chart, which also says in a sentence what it shows.

``loads``       each worker's load over time and its totals, from the management API
``timeline``    which worker worked on what, and when
``backlog``     how many messages were ready, and how many unacknowledged
``comparison``  strategies side by side; ``comparison_charts`` has all the charts of a comparison
``survival``    which messages survived a restart or a crash of the broker
``amounts``     measured numbers side by side, with their spread
``detection``   how long it took until a failure was visible, and until its alert
``effects``     how often each effect of each job exists
``failover``    which node led a queue of a cluster, and how long the queue had no leader
``limits``      after how many deliveries a message leaves its queue, by how it is given back and by version
``plan``        how long tasks wait, for each number of workers and each prefetch
``sweep``       a prefetch for long tasks and for tiny ones: both sides of the trade-off

Each returns a ``Chart``, which shows itself in a notebook; ``savefig`` writes it to a file, and ``to_bytes``
returns that file's contents.
"""

from labkit.charts.amounts_chart import amounts
from labkit.charts.backlog_chart import backlog
from labkit.charts.chart import Chart, to_bytes
from labkit.charts.comparison_chart import comparison
from labkit.charts.comparison_set import comparison_charts
from labkit.charts.detection_chart import detection
from labkit.charts.effects_chart import effects
from labkit.charts.failover_chart import failover
from labkit.charts.limits_chart import limits
from labkit.charts.loads_chart import loads
from labkit.charts.plan_chart import plan
from labkit.charts.survival_chart import survival
from labkit.charts.sweep_chart import sweep
from labkit.charts.timeline_chart import timeline

__all__ = [
    "Chart",
    "amounts",
    "backlog",
    "comparison",
    "comparison_charts",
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
]
