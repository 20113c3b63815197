"""What ``labkit loads`` asks of the management API, and what it says if the API or a proxy answers badly."""

import json
import re
import socket
from random import Random
from types import SimpleNamespace
from urllib.parse import quote

import pytest
from support.base.servers import Server, saying
from support.commands.command_line import labkit_here
from support.tools.recorded_api import RecordedApi, fake_api, made_up_broker

from labkit.errors import QueueMissingError
from labkit.tools.diagnosis.api_readers.address import management_api
from labkit.tools.diagnosis.api_readers.channel_reader import name_filters
from labkit.tools.diagnosis.output import summary
from labkit.tools.diagnosis.sampler import QueueSampler

TOKEN = "eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiJvcHMifQ.c2VjcmV0"


@pytest.fixture(autouse=True)
def no_configured_broker(monkeypatch):
    for name in ("LABKIT_MANAGEMENT_URL", "LABKIT_AMQP_URL"):
        monkeypatch.delenv(name, raising=False)


def respond(handler, status, headers=(), content=None):
    body = json.dumps(content).encode() if content else b""
    handler.send_response(status)
    for name, value in [*headers, ("Content-Length", str(len(body)))]:
        handler.send_header(name, value)
    handler.end_headers()
    handler.wfile.write(body)
    return True


def error_of(capsys, url):
    assert labkit_here("loads", "--queue", "jobs", "--url", url, "--seconds", "0.1") == 1
    return capsys.readouterr().err


@pytest.mark.parametrize("count", [1, 100, 3000])
def test_the_filters_match_every_wanted_channel_and_few_others_and_are_short_enough(count):
    random = Random(count)
    hosts = ["10.0.3.7", "[fe80::1]", "pod.example"]
    names = [
        f"{random.choice(hosts)}:{port} -> 10.0.0.9:5672 ({random.randint(1, 9)})"
        for port in random.sample(range(1024, 65536), 2 * count)
    ]
    wanted = {*names[:count], "<rabbit@a.1.2.3> (1)"}
    others = [*names[count:], names[0].replace("(", "(1")]
    patterns = list(name_filters(wanted))
    compiled = [re.compile(pattern) for pattern in patterns]
    assert {name for name in [*wanted, *others] if any(regex.search(name) for regex in compiled)} == wanted
    assert max(map(len, patterns)) <= 1024
    assert max(len(quote(pattern, safe="")) for pattern in patterns) < 4000
    assert (len(patterns) == 1) == (count <= 100)


@pytest.mark.parametrize(
    ("queues", "workers", "requests"),
    [(1, 100, 5), (1, 150, 6), (50, 50, 6), (1000, 1000, 8), (2000, 2000, 12)],
)
def test_the_requests_of_a_sample_grow_with_pages_and_pass_the_limits_of_rabbitmq_4_3(
    queues, workers, requests
):
    broker = made_up_broker(
        [f"q{number}" for number in range(queues)], [f"w{number}" for number in range(workers)]
    )
    assert broker["long_filter"][0] == 400
    api = RecordedApi(broker)
    sampler = QueueSampler(api, "q0" if queues == 1 else ())
    sampler.sample()
    api.requests.clear()
    sampler.sample()
    assert len(api.requests) == requests
    assert sum(len(watch.workers) for watch in sampler.watches.values()) == workers


@pytest.mark.parametrize(
    ("names", "chosen"),
    [
        (["a*"], ["a*"]),
        (["a.*"], ["a.1", "a.[2]"]),
        (["*.[2]", "b"], ["a.[2]", "b"]),
        (["*"], ["a*", "a.1", "a.[2]", "b", "größe"]),
        (["grö*", "b", "b"], ["b", "größe"]),
    ],
)
def test_only_a_star_is_a_wildcard_and_an_exact_name_wins(names, chosen):
    sampler = QueueSampler(RecordedApi(made_up_broker(["a*", "a.1", "a.[2]", "b", "größe"], [])), names)
    sampler.sample()
    assert sorted(queue.name for queue in sampler.watches) == chosen


@pytest.mark.parametrize("name", ["c*", "a.?"])
def test_a_name_that_matches_nothing_is_refused(name):
    with pytest.raises(QueueMissingError, match=re.escape(name)):
        QueueSampler(RecordedApi(made_up_broker(["a.1", "b"], [])), ["b", name])


@pytest.mark.parametrize("status", [401, 404])  # 404 from RabbitMQ 4.2.9 and 4.3.3 on
def test_a_hidden_queue_is_not_called_missing(status):
    def hide(handler, _):
        if handler.path.startswith("/api/queues/"):
            return respond(handler, status, content={"error": "hidden", "reason": "Not Found"})
        return handler.path.startswith(("/api/queues", "/api/exchanges")) and respond(
            handler, 200, content={"items": []}
        )

    with fake_api(before=hide) as server, management_api(server.url) as api:
        sampler = QueueSampler(api, "jobs")
        sampler.sample()
    assert len(sampler.watch.workers) == 3
    assert "set_permissions" in summary.notes(sampler)[0]


def test_it_works_behind_a_proxy_that_decodes_slashes():
    def decode(handler, _):
        return "%2F" in handler.path and respond(handler, 404, content={"error": "Object Not Found"})

    with fake_api(before=decode) as server, management_api(server.url) as api:
        sampler = QueueSampler(api, "jobs")
        sampler.sample()
    assert sampler.watch.readings[-1].ready == 0
    assert len(sampler.watch.workers) == 3


@pytest.mark.parametrize(("retry_after", "pauses"), [("", [2, 4, 8, 16, 20]), ("20", [20, 20]), ("3600", [])])
def test_a_failing_broker_is_asked_less_and_less_often_and_the_command_fails_on_time(
    monkeypatch, capsys, retry_after, pauses
):
    def fail(handler, _):
        if state.is_failing:
            state.failures += 1
            return respond(handler, 503, [("Retry-After", retry_after)])
        state.is_failing = handler.path.startswith("/api/queues/%2F/jobs")
        return False

    state = SimpleNamespace(is_failing=False, failures=0, pauses=[])
    monkeypatch.setattr("labkit.tools.diagnosis.sampler.time", SimpleNamespace(sleep=state.pauses.append))
    monkeypatch.setitem(QueueSampler.__init__.__kwdefaults__, "clock", lambda: sum(state.pauses))
    with fake_api(before=fail) as server:
        assert labkit_here("loads", "--queue", "jobs", "--url", server.url, "--seconds", "50") == 1
    assert state.pauses == pauses
    assert state.failures == len(pauses) + 1
    assert re.search("No sample succeeded.*503", capsys.readouterr().err, re.S)


@pytest.mark.parametrize(
    "form", ["http://:{token}@{host}", "http://{token}@{host}", "http://{host}/?access_token={token}"]
)
def test_a_token_in_the_url_is_sent_as_a_token_and_never_printed(capsys, form):
    def require_token(handler, _):
        is_valid = handler.headers["Authorization"] == f"Bearer {TOKEN}"
        return not is_valid and respond(
            handler, 401, content={"reason": "HTTP access denied: basic auth disabled"}
        )

    with fake_api(before=require_token) as server:
        host = server.url.removeprefix("http://")
        assert labkit_here("loads", "--url", form.format(token=TOKEN, host=host), "--seconds", "0.1") == 0
        assert TOKEN not in "".join(capsys.readouterr())
        refusal = error_of(capsys, form.format(token=f"{TOKEN}x", host=host))
        assert "didn't accept the token" in refusal
        assert TOKEN not in refusal
        assert "only OAuth 2 tokens" in error_of(capsys, f"http://ops:secret@{host}")


def test_a_redirect_to_another_port_is_named_and_does_not_get_the_login(capsys):
    def refuse(handler, _):
        logins.append(handler.headers["Authorization"])
        respond(handler, 401)

    logins = []
    with (
        Server(refuse) as target,
        Server(lambda handler, _: respond(handler, 302, [("Location", target.url + handler.path)])) as front,
    ):
        assert f"redirects to {target.url}" in error_of(capsys, front.url)
    assert logins == [None]


def test_a_mistyped_host_is_not_a_broker_that_is_down(monkeypatch, capsys):
    def fail(*_, **__):
        raise socket.gaierror(socket.EAI_NONAME, "Name or service not known")

    monkeypatch.setattr(socket, "getaddrinfo", fail)
    monkeypatch.setenv("NO_PROXY", "*")
    monkeypatch.setenv("no_proxy", "*")
    assert "can't be resolved" in error_of(capsys, "http://mq.invalid:15672")


def test_lavinmq_is_recognized(capsys):
    with Server(saying(200, b'{"lavinmq_version": "2.4.0", "product_name": "LavinMQ"}')) as server:
        assert "is LavinMQ" in error_of(capsys, server.url)
