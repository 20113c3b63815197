"""Raise alerts: metrics of the broker, rules about them, and a thread that checks the rules.

``metrics_snapshot``  the metrics of one moment, from Prometheus and from the queues themselves
``queue_activity``    each queue's own counters and gauges, on every version of RabbitMQ
``rules``             what is wrong, and for how long it may be; each rule in PromQL as well
``watcher``           takes snapshots, and raises an alert when a rule has been true for too long; also measures how
                      long a failure was not seen
"""

from labkit.alerts.metrics_snapshot import MetricsReader, Snapshot
from labkit.alerts.rules import RULES, Rule, named, rules_for
from labkit.alerts.watcher import Alert, Detection, Watcher

__all__ = [
    "RULES",
    "Alert",
    "Detection",
    "MetricsReader",
    "Rule",
    "Snapshot",
    "Watcher",
    "named",
    "rules_for",
]
