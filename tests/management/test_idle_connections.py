"""Requests reuse their HTTP connection, but not one that RabbitMQ may be about to close."""

from types import SimpleNamespace

import pytest
from support.base.servers import Server

from labkit.management import http_client
from labkit.management.api_client import ApiClient

IDLE_TIMEOUT = 5  # seconds, in RabbitMQ's HTTP server


@pytest.mark.parametrize(("pause", "connections"), [(0.5, 1), (IDLE_TIMEOUT, 12)])
@pytest.mark.parametrize("method", ["get", "delete"])
def test_no_request_is_lost_to_the_idle_timeout(monkeypatch, method, pause, connections):
    clock = SimpleNamespace(now=0.0)
    last_used = {}  # by connection

    def answer(handler, _):
        if clock.now - last_used.get(handler, clock.now) >= IDLE_TIMEOUT:
            handler.close_connection = True  # the timeout has crossed the request
            return
        last_used[handler] = clock.now
        handler.protocol_version = "HTTP/1.1"
        handler.send_response(204)
        handler.send_header("Connection", "keep-alive")
        handler.end_headers()

    monkeypatch.setattr(http_client, "time", SimpleNamespace(monotonic=lambda: clock.now))
    with Server(answer) as server:
        client = ApiClient(server.url, "guest", "guest")
        for _ in range(12):
            getattr(client, method)("queues")
            clock.now += pause
        client.close()
    assert len(server.requests) == 12
    assert len(last_used) == connections
