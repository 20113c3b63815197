"""Replay a recording of a real management API (see record_responses.py), with its paging and its filters."""

import functools
import json
import lzma
import re
from pathlib import Path
from urllib.parse import parse_qsl, unquote, urlsplit

from labkit.management import Management
from labkit.tools.diagnosis.sampler import QueueSampler
from support.base.servers import Server, saying

RESPONSES = Path(__file__).parents[2] / "tools" / "diagnosis" / "responses"
VERSIONS = ("3.13", "4.2", "4.3")
NAMES = ["=cmd()", "<b>bold</b>", "two\nlines\x1b[2J"]  # of workers
NOT_FOUND = (404, {"error": "Object Not Found", "reason": "Not Found"})


@functools.cache
def recording(name, version):
    with lzma.open(RESPONSES / f"{name}-{version}.json.xz", "rt", encoding="utf-8") as file:
        return json.load(file)


def columns_of(value, paths):
    """Return only these dotted paths of a row, as RabbitMQ does for ``columns``."""
    if isinstance(value, list):
        return [columns_of(item, paths) for item in value]
    if not isinstance(value, dict) or "" in paths:
        return value
    parts = [path.partition(".") for path in paths]
    return {
        key: columns_of(value[key], [rest for first, _, rest in parts if first == key])
        for key in value.keys() & {first for first, _, _ in parts}
    }


class RecordedApi(Management):
    """A client that answers from ``sample`` instead of sending requests, which it lists in ``requests``."""

    def __init__(self, recorded, vhost="/"):
        super().__init__("http://127.0.0.1:9", "watcher", "", vhost)
        self.recorded = recorded
        self.sample = recorded["samples"][0]
        self.requests = []

    def _fetch(self, method, url, timeout, params):
        self.requests.append(url)
        status, content = self.answer(urlsplit(url).path, params)
        return status, json.dumps(content).encode()

    def serve(self, handler):
        """Return the status and the content for a request to an HTTP server."""
        parts = urlsplit(handler.path)
        return self.answer(parts.path, dict(parse_qsl(parts.query)))

    def answer(self, path, params):
        listing, *names = map(unquote, path.partition("/api/")[2].split("/"))
        if listing in ("overview", "whoami"):
            return 200, self.recorded.get(listing, {"name": "watcher", "tags": ["monitoring"]})
        rows = [
            row for row in self.sample[listing] if not names or row.get("queue", row)["vhost"] == names[0]
        ]
        paths = params.get("columns", "").split(",")
        if len(names) > 1:
            row = next((row for row in rows if row["name"] == names[1]), None)
            queue = {"vhost": names[0], "name": names[1]}
            consumers = [consumer for consumer in self.sample["consumers"] if consumer["queue"] == queue]
            return (200, columns_of(row | {"consumer_details": consumers}, paths)) if row else NOT_FOUND
        if "page" not in params:
            return 200, columns_of(rows, paths)
        name = params.get("name", "")
        if len(name) > 1024 and self.recorded["long_filter"][0] != 200:
            return self.recorded["long_filter"]
        pattern = re.compile(name if params.get("use_regex") == "true" else re.escape(name))
        rows = [row for row in rows if pattern.search(row["name"])]
        if "sort" in params:
            rows.sort(key=lambda row: row.get(params["sort"], 0), reverse="sort_reverse" in params)
        size = int(params["page_size"])
        start = (int(params["page"]) - 1) * size
        return 200, {
            "items": columns_of(rows[start : start + size], paths),
            "page_count": -(-len(rows) // size),
        }


def replay(recorded, queues=(), vhost=None, *, start=0, seconds=1000, **options):
    """Yield a sampler after each recorded sample. Without a virtual host, it watches all of them."""
    samples = [sample for sample in recorded["samples"] if start <= sample["time"] <= start + seconds]
    api = RecordedApi(recorded, vhost or "/")
    api.sample = samples[0]
    sampler = QueueSampler(api, queues, all_vhosts=not vhost, clock=lambda: api.sample["time"], **options)
    for api.sample in samples:
        sampler.sample()
        yield sampler


def made_up_broker(queues, workers, **overview):
    """Return a recording of RabbitMQ 4.3 with these queues, whose workers take turns and acknowledge automatically."""
    connections = [f"10.0.0.1:{40000 + number} -> 10.0.0.9:5672" for number in range(len(workers))]
    sample = {
        "time": 0,
        "queues": [{"vhost": "/", "name": name, "durable": True, "messages_ready": 0} for name in queues],
        "consumers": [
            {
                "queue": {"vhost": "/", "name": queues[number % len(queues)]},
                "channel_details": {"name": f"{name} (1)"},
                "consumer_tag": "ctag1.a",
                "ack_required": False,
            }
            for number, name in enumerate(connections)
        ],
        "channels": [{"name": f"{name} (1)", "consumer_count": 1} for name in connections],
        "connections": [
            {"name": name, "user_provided_name": own} for name, own in zip(connections, workers, strict=True)
        ],
        "nodes": [],
        "vhosts": [{"name": "/"}],
        "exchanges": [{"vhost": "/", "name": "amq.fanout"}],
    }
    real = recording("alarm", "4.3")
    return {**real, "overview": real["overview"] | overview, "samples": [sample]}


def fake_api(workers=NAMES, before=lambda handler, count: False, **overview):
    """Return a server for a queue "jobs", whose workers all use automatic acknowledgement.

    ``before`` sees each request first, and returns True if it has answered.
    """
    api = RecordedApi(made_up_broker(["jobs"], workers, **overview))

    def answer(handler, count):
        if not before(handler, count):
            status, content = api.serve(handler)
            saying(status, json.dumps(content).encode())(handler, count)

    return Server(answer)
