"""The management API of other servers, of nodes that fail, and of none."""

import contextlib
import json
import socket
import threading
import time

import pytest
import requests
from support.base.servers import Server, cut_off, saying
from support.waiting import FOREVER, until

from labkit.errors import ManagementError
from labkit.management import Management, api_client


def management_at(server, timeout=5.0):
    return Management(server.url, "guest", "guest", timeout=timeout)


NOT_RABBITMQ, NO_METRICS = "not RabbitMQ's management API", "not to collect metrics"
DISABLED = b'{"error": "bad_request", "reason": "Stats in management UI are disabled on this node"}'


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        *(
            (saying(200, body), NOT_RABBITMQ)
            for body in (b"<html>a router</html>", b"", b"[]", b'"text"', b"{}")
        ),
        (saying(404, b"<html>nothing here</html>"), NOT_RABBITMQ),
        (cut_off, "was interrupted"),
        (saying(400, DISABLED), NO_METRICS),
        (saying(200, b'{"rabbitmq_version": "4.3.6", "disable_stats": true}'), NO_METRICS),
    ],
)
def test_an_answer_that_is_of_no_use_is_explained(answer, said):
    with (
        Server(answer) as server,
        management_at(server) as api,
        pytest.raises(ManagementError, match=said),
    ):
        api.overview()


def test_an_unrecognized_error_is_quoted_without_a_guess_or_a_password(monkeypatch):
    def fail(*_, **__):
        raise requests.TooManyRedirects("Gave up on http://ada:secret@127.0.0.1/api")

    with Server(cut_off) as server, management_at(server) as api:
        monkeypatch.setattr(api._http, "fetch", fail)
        with pytest.raises(
            ManagementError, match=r"TooManyRedirects: Gave up on http://ada:\*\*\*@127"
        ) as caught:
            api.overview()
    assert not caught.value.do


def test_a_wrong_address_is_explained(broker):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))  # bound and not listening: refused
        for address, said in (
            (f"http://127.0.0.1:{unused.getsockname()[1]}", "its management plugin is disabled"),
            (f"http://{broker.address()}", "usually port 15672"),
            ("localhost-15672", "is not a valid URL"),
        ):
            with (
                Management(address, "guest", "guest") as api,
                pytest.raises(ManagementError, match=said) as caught,
            ):
                api.overview()
            assert caught.value.do and caught.value.__cause__ is not None


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_refused_request_is_sent_once(nodes):
    with contextlib.ExitStack() as stack:
        refuses = saying(400, b'{"error": "x", "reason": "no"}')
        servers = [stack.enter_context(Server(refuses)) for _ in range(nodes)]
        api = stack.enter_context(Management([one.url for one in servers], "guest", "guest"))
        with pytest.raises(ManagementError, match="400. no"):
            api.overview()
        assert sum(len(one.requests) for one in servers) == 1


def test_a_get_is_repeated_after_status_500():
    def answer(handler, number):
        ready = b'[{"name": "n", "mem_alarm": true, "disk_free_alarm": true}]'
        saying(500, b"")(handler, number) if number < 3 else saying(200, ready)(handler, number)

    with Server(answer) as server, management_at(server) as api:
        assert [(alarm.node, alarm.resource) for alarm in api.alarms()] == [("n", "memory"), ("n", "disk")]
        assert len(server.requests) == 3


def test_a_server_that_keeps_failing_is_reported_with_its_status():
    with Server(saying(500, b'{"error": "x", "reason": "it burns"}')) as server, management_at(server) as api:
        with pytest.raises(ManagementError, match="500. it burns") as caught:
            api.overview()
        assert (caught.value.status, caught.value.reason, caught.value.url) == (500, "it burns", server.url)
        assert len(server.requests) == 5


@pytest.mark.parametrize("nodes", [1, 3])
def test_status_500_just_after_a_start_is_retried(nodes):
    """RabbitMQ 4.3 accepts messages a third of a second before its management API works."""
    ready = time.monotonic() + 0.5

    def answer(handler, number):
        status = 500 if time.monotonic() < ready else 200
        saying(status, b'{"rabbitmq_version": "4.3.6"}')(handler, number)

    with contextlib.ExitStack() as stack:
        urls = [stack.enter_context(Server(answer)).url for _ in range(nodes)]
        with Management(urls, "guest", "guest") as api:
            assert api.overview().rabbitmq_version == "4.3.6"


@pytest.mark.parametrize("begun", [False, True], ids=["silent", "stops in the middle"])
def test_waiting_for_an_answer_ends_at_the_time_limit(begun):
    over = threading.Event()

    def slowly(handler, _):
        if begun:
            handler.send_response(200)
            handler.send_header("Content-Length", "100000")
            handler.end_headers()
            handler.wfile.flush()
        over.wait(FOREVER)

    with Server(slowly) as server, management_at(server, timeout=0.5) as api:
        try:
            with pytest.raises(ManagementError, match="within 0.5 seconds"):
                api.overview()
        finally:
            over.set()
        assert until(lambda: server.requests, "the request") == ["GET"]


def test_the_last_node_of_a_slow_cluster_gets_the_full_timeout(monkeypatch):
    monkeypatch.setattr(api_client, "FAILOVER_TIMEOUT", 0.2)

    def slowly(handler, number):
        time.sleep(0.6)
        saying(200, b'{"rabbitmq_version": "4.3.0"}')(handler, number)

    with (
        Server(slowly) as a,
        Server(slowly) as b,
        Management([a.url, b.url], "guest", "guest", timeout=20) as api,
    ):
        assert api.overview().rabbitmq_version == "4.3.0"
        assert len(a.requests) == len(b.requests) == 1


class WritableServer(Server):
    """A server that accepts POST and PUT as well."""

    def __init__(self, answer):
        super().__init__(answer)
        handler = self._http.RequestHandlerClass
        handler.do_POST = handler.do_PUT = handler.do_GET


@pytest.mark.parametrize("change", ["post", "put", "delete"])
def test_a_slow_change_is_not_sent_to_another_node(monkeypatch, change):
    """The first node may have made the change although no answer arrived."""
    monkeypatch.setattr(api_client, "FAILOVER_TIMEOUT", 0.1)

    gave_up = threading.Event()

    def slowly(handler, number):
        gave_up.wait(0.5 if number == 1 else FOREVER)
        saying(200, b"{}")(handler, number)

    with WritableServer(slowly) as a, WritableServer(slowly) as b:
        with Management([a.url, b.url], "guest", "guest") as api:
            getattr(api, change)("replicas/add", {"node": "c"})
            api.timeout = 0.1
            with pytest.raises(ManagementError, match="within 0.1 seconds"):
                getattr(api, change)("replicas/add", {"node": "b"})
        gave_up.set()
        until(lambda: len(a.requests) >= 2, "the second request")
        assert [len(a.requests), len(b.requests)] == [2, 0]


def test_a_change_goes_to_the_next_node_if_the_first_is_down():
    with socket.socket() as unused, WritableServer(saying(200, b"{}")) as server:
        unused.bind(("127.0.0.1", 0))  # bound and not listening: refused
        down = f"http://127.0.0.1:{unused.getsockname()[1]}"
        with Management([down, server.url], "guest", "guest") as api:
            api.post("rebalance/queues")
        assert len(server.requests) == 1


@pytest.mark.parametrize("nodes", [1, 2])
def test_a_changed_timeout_applies_to_the_next_request(nodes):
    over = threading.Event()
    with contextlib.ExitStack() as stack:
        urls = [stack.enter_context(Server(lambda *_: over.wait(20))).url for _ in range(nodes)]
        stack.callback(over.set)
        api = stack.enter_context(Management(urls, "guest", "guest"))
        api.timeout = 0.2
        with pytest.raises(ManagementError, match="within 0.2 seconds"):
            api.overview()


def test_missing_counters_are_zeros():
    # 3.10 answers [] for message_stats where 4.x leaves it out; both before any traffic.
    answers = {
        "connections": b'[{"name": "c"}]',
        "channels": b'[{"name": "c (1)", "message_stats": [], "connection_details": {"name": "c"}}, {"vhost": "/"}]',
        "consumers": b"[]",
    }

    def answer(handler, number):
        path = handler.path.split("?")[0].split("/")
        saying(200, next(body for key, body in answers.items() if key in path))(handler, number)

    with Server(answer) as server, management_at(server) as api:
        (only,) = api.channels()
    assert (only.delivered, only.unacknowledged, only.queues) == (0, 0, ())


@pytest.mark.parametrize("acknowledged, holds", [(6, 0), (5, 1)])
def test_nothing_is_unacknowledged_once_the_counters_are_equal(acknowledged, holds):
    stats = {"deliver": 6, "ack": acknowledged}
    channel = {"name": "c (1)", "connection_details": {"name": "c"}, "message_stats": stats}
    channel["messages_unacknowledged"] = 1
    with Server(lambda handler, number: listing(handler, channel)) as server, management_at(server) as api:
        (only,) = api.channels()
    assert (only.delivered, only.unacknowledged) == (6, holds)


def listing(handler, channel):
    """Answer with this channel, and with empty lists for everything else."""
    rows = [channel] if "/channels" in handler.path else []
    saying(200, json.dumps(rows).encode())(handler, 1)
