"""Monitor RabbitMQ's metrics, and raise an alert when something goes wrong.

A ``Watcher`` takes a ``Snapshot`` of the metrics at regular intervals and checks it against each ``Rule``. When a
rule's condition has held for long enough, the watcher raises an ``Alert``. Every rule also comes as a PromQL
expression that you can use in Prometheus.

The broker needs the ``rabbitmq_prometheus`` plugin, which the lab's own broker already has.
"""

from labkit.alerts.metrics_snapshot import MetricsReader as MetricsReader
from labkit.alerts.metrics_snapshot import Snapshot
from labkit.alerts.queue_activity import QueueActivity as QueueActivity
from labkit.alerts.rules import RULES, Rule, named, rules_for
from labkit.alerts.watcher import Alert, Watcher
from labkit.alerts.watcher import Detection as Detection

__all__ = ["RULES", "Alert", "Rule", "Snapshot", "Watcher", "named", "rules_for"]
