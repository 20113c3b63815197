"""RabbitMQ's metrics for Prometheus: counters are up to date, gauges as old as the statistics.

``/metrics`` has totals of a whole node, ``/metrics/detailed`` metrics of single queues and channels. Neither needs a
user. A metric that this version of RabbitMQ does not know is not an error: it is missing from the answer.

https://www.rabbitmq.com/docs/prometheus
"""

import contextlib
import re
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol
from urllib.parse import urlencode

import requests
from prometheus_client.parser import text_string_to_metric_families
from prometheus_client.samples import Sample

from labkit.base.log import ignoring
from labkit.errors import ManagementError
from labkit.management.http_client import ANSWER_TIMEOUT, FAILOVER_TIMEOUT, HttpClient

GLOBAL = "rabbitmq_global_messages_"  # counters that outlive connections and queues


class HasPrometheus(Protocol):
    """A broker with metrics: one address for each of its nodes."""

    @property
    def prometheus_urls(self) -> Sequence[str]: ...


def metrics_of(broker: HasPrometheus) -> Prometheus:
    """Return a client for ``broker``'s Prometheus metrics.

    Raises:
        ManagementError: The URL of the broker's metrics is unknown.
    """
    if not broker.prometheus_urls:
        raise ManagementError(
            "The URL of this broker's metrics is unknown.",
            do="Set LABKIT_PROMETHEUS_URL, for example to http://broker.example:15692.",
        )
    return Prometheus(broker.prometheus_urls)


class Prometheus:
    """A client for RabbitMQ's `Prometheus metrics <https://www.rabbitmq.com/docs/prometheus>`__.

    Counters are always up to date, but gauges are only as fresh as the broker's statistics. A client isn't
    thread-safe.

    Args:
        url: The URL of the metrics, without ``/metrics``. For a cluster, pass one URL per node. The nodes' totals
            are then added up, using the last known values for any node that is down.
        timeout: How long to wait for each response, in seconds. In a cluster, the limit is 2 seconds per node.
    """

    def __init__(self, url: str | Sequence[str], timeout: float = ANSWER_TIMEOUT) -> None:
        self.urls = [each.rstrip("/") for each in ([url] if isinstance(url, str) else url)]
        self.timeout = timeout if len(self.urls) == 1 else min(timeout, FAILOVER_TIMEOUT)
        self._last_totals: dict[str, dict[str, float]] = {}  # by URL of the node
        self._http = HttpClient(self.urls[0], accept="text/plain")  # status 406 for JSON and OpenMetrics

    def close(self) -> None:
        """Close the HTTP connection. It is safe to call this more than once."""
        self._http.close()

    def stop_retrying(self) -> None:
        """Don't repeat failed requests from now on."""
        self._http.stop_retrying()

    def totals(self, *prefixes: str) -> dict[str, float]:
        """Return the broker-wide metrics whose names begin with any of the ``prefixes``, summed over their labels.

        Only the matching lines are parsed, because parsing all of them takes 15 ms.

        Raises:
            ManagementError: No node responded.
        """

        def of_node(url: str) -> dict[str, float]:
            lines = [line for line in self._get(url, "metrics").splitlines() if line.startswith(prefixes)]
            return _sum_by_name((one.name, one.value) for one in _parse("\n".join(lines) + "\n"))

        self._last_totals |= self._ask_each_node(of_node)
        return _sum_by_name(each for totals in self._last_totals.values() for each in totals.items())

    def detailed(self, *families: str, vhost: str | None = None) -> list[Sample]:
        """Return per-object metrics for queues, channels or exchanges.

        Args:
            *families: The `metric families <https://www.rabbitmq.com/docs/prometheus#detailed-endpoint>`__ to fetch.
            vhost: The virtual host to report on. The default is all of them.

        Raises:
            ManagementError: No node responded.
        """
        params = [("family", family) for family in families] + ([("vhost", vhost)] if vhost else [])
        answers = self._ask_each_node(
            lambda url: _parse(self._get(url, f"metrics/detailed?{urlencode(params)}"))
        )
        return [metric for metrics in answers.values() for metric in metrics]

    def _ask_each_node[Answer](self, ask: Callable[[str], Answer]) -> dict[str, Answer]:
        """Return the answers of the nodes that are up, by URL. Raises the last node's error if all are down."""
        answers: dict[str, Answer] = {}
        for url in self.urls:
            try:
                answers[url] = ask(url)
            except ManagementError:
                if url == self.urls[-1] and not answers:
                    raise
        return answers

    def _get(self, url: str, path: str) -> str:
        shown = re.sub("//[^/]*@", "//", url)  # without user and password
        try:
            status, body = self._http.fetch("GET", f"{url}/{path}", self.timeout)
        except requests.RequestException as error:
            raise ManagementError(
                f"The lab couldn't fetch metrics from {shown} ({type(error).__name__}).",
                do="Check that the broker is running and that its Prometheus plugin is enabled"
                " (`rabbitmq-plugins enable rabbitmq_prometheus`). For a remote broker, set LABKIT_PROMETHEUS_URL."
                " The usual ports are 15692 for HTTP and 15691 for HTTPS.",
                url=shown,
            ) from error
        text = body.decode(errors="replace")
        if status != requests.codes.ok or "# TYPE" not in text:
            raise ManagementError(
                f"The server at {shown} didn't return RabbitMQ's metrics (status {status}).",
                do="Check the address. Metrics are usually on port 15692, not on the management UI's port.",
                url=shown,
                status=status,
            )
        return text


def _sum_by_name(metrics: Iterable[tuple[str, float]]) -> dict[str, float]:
    sums: dict[str, float] = {}
    for name, value in metrics:
        sums[name] = sums.get(name, 0.0) + value
    return sums


def _parse(text: str) -> list[Sample]:
    return [sample for family in text_string_to_metric_families(text) for sample in family.samples]


# ---- the log of a quorum queue ----------------------------------------------------------------------

# RabbitMQ 4.3 has other names for these metrics than the versions before it.
LOG_METRIC = re.compile(r"rabbitmq_detailed_raft_(term|(?:log_)?commit_index)(?:_total)?")


@dataclass(frozen=True)
class Raft:
    """The state of a `quorum queue <https://www.rabbitmq.com/docs/quorum-queues>`__'s log, as one member reports it.

    Attributes:
        term: The Raft term, which increases with every leader election.
        committed: The commit index. A majority of the members have stored the log up to this entry.
    """

    term: int
    committed: int


def raft(urls: Mapping[str, str | None], queue: str, vhost: str) -> dict[str, Raft]:
    """Return the log of each member of the queue that is up, by node; ``urls`` are those of the nodes' metrics."""
    found: dict[str, Raft] = {}
    for node, url in urls.items():
        if url is None:
            continue
        with (
            ignoring(ManagementError),
            contextlib.closing(Prometheus(url, FAILOVER_TIMEOUT)) as metrics,
        ):
            log = {
                match[1].removeprefix("log_"): int(metric.value)
                for metric in metrics.detailed("ra_metrics", vhost=vhost)
                if (match := LOG_METRIC.fullmatch(metric.name)) and metric.labels.get("queue") == queue
            }
            if log:
                found[node] = Raft(log.get("term", 0), log.get("commit_index", 0))
    return found
