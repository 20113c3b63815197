"""RabbitMQ's metrics for Prometheus, from a real broker, and the errors without one."""

import pytest
import requests
from support.base.servers import server
from support.waiting import until

from labkit.errors import ManagementError
from labkit.management import Prometheus, metrics_of
from labkit.management.prometheus import GLOBAL

PUBLISHED = f"{GLOBAL}received_total"


@pytest.fixture
def metrics(broker):
    found = metrics_of(broker)
    yield found
    found.close()


def test_a_counter_grows_by_the_number_of_published_messages(metrics, channel, queue):
    channel.queue_declare(queue, durable=True)
    before = metrics.totals(GLOBAL)
    for _ in range(7):
        channel.basic_publish("", queue, b"")
    until(lambda: metrics.totals(GLOBAL)[PUBLISHED] - before[PUBLISHED] == 7, "seven more")
    assert metrics.totals(PUBLISHED).keys() == {PUBLISHED}, "only what was asked for"


def test_detailed_metrics_have_the_name_of_the_queue(metrics, broker, channel, queue):
    channel.queue_declare(queue, durable=True)
    channel.basic_publish("", queue, b"")

    def ready():
        samples = metrics.detailed("queue_coarse_metrics", vhost=broker.vhost)
        name = "rabbitmq_detailed_queue_messages_ready"
        return [f.value for f in samples if f.name == name and f.labels["queue"] == queue] == [1]

    until(ready, "one ready message (gauges are late)")


def test_detailed_metrics_are_limited_to_the_virtual_host(metrics, broker, channel, queue):
    def queues_in(vhost):
        samples = metrics.detailed("queue_coarse_metrics", vhost=vhost)
        return {sample.labels["queue"] for sample in samples if "queue" in sample.labels}

    channel.queue_declare(queue, durable=True)
    until(lambda: queue in queues_in(broker.vhost), "the queue's first metrics")
    assert queues_in("there is none of this name") == set()


def test_metrics_are_requested_as_text_since_json_is_refused(broker, metrics):
    refused = requests.get(
        f"{broker.prometheus_url}/metrics", headers={"Accept": "application/json"}, timeout=10
    )
    assert refused.status_code == 406
    assert metrics.totals(GLOBAL)


def test_an_unknown_metric_is_missing_without_an_error(metrics):
    assert metrics.totals("rabbitmq_no_such_") == {}
    assert [sample for sample in metrics.detailed("no_such_family") if "queue" in sample.labels] == []


def test_the_error_for_a_closed_port_names_the_plugin_and_the_setting():
    with server(None) as port:
        pass  # it is closed again
    with pytest.raises(ManagementError) as refused:
        Prometheus(f"http://ann:geheim@127.0.0.1:{port}").totals(GLOBAL)
    assert refused.value.url == f"http://127.0.0.1:{port}"
    assert "geheim" not in refused.value.what
    assert "rabbitmq_prometheus" in refused.value.do and "LABKIT_PROMETHEUS_URL" in refused.value.do


def test_another_program_at_the_address_is_reported(broker):
    with pytest.raises(ManagementError) as refused:
        Prometheus(broker.management_url).totals(GLOBAL)
    assert refused.value.status is not None
    with server(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nhi") as port, pytest.raises(ManagementError):
        Prometheus(f"http://127.0.0.1:{port}").totals(GLOBAL)


def test_a_request_to_a_silent_server_ends_at_the_time_limit():
    with server(None) as port, pytest.raises(ManagementError):
        Prometheus(f"http://127.0.0.1:{port}", timeout=0.3).totals(GLOBAL)


def test_the_error_for_an_unknown_address_names_the_setting():
    class Unknown:
        prometheus_urls = ()

    with pytest.raises(ManagementError) as refused:
        metrics_of(Unknown())
    assert "LABKIT_PROMETHEUS_URL" in refused.value.do
