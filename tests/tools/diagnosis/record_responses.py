"""Record what a management API says about everything on its broker, for ``support.tools.recorded_api`` to replay.

    python tests/tools/diagnosis/record_responses.py URL SECONDS FILE.json.xz

The user in the URL needs the ``monitoring`` tag and permissions in every virtual host.
"""

import json
import lzma
import sys
import time

import requests

LISTINGS = ("queues", "consumers", "channels", "connections", "nodes", "vhosts", "bindings", "exchanges")
# These say nothing about messages. They change in every response, or describe the machine.
SKIPPED = (
    "garbage_collection",
    "reductions",
    "memory",
    "idle_since",
    "recv_oct",
    "send_oct",
    "recv_cnt",
    "send_cnt",
)
NODE_COLUMNS = "name,running,mem_alarm,disk_free_alarm"
INTERVAL = 2  # seconds


def trimmed(value):
    if isinstance(value, list):
        return [trimmed(item) for item in value]
    if not isinstance(value, dict):
        return value
    return {
        key: trimmed(item)
        for key, item in value.items()
        if key not in SKIPPED and not (isinstance(item, dict) and "rate" in item)
    }


def record(url, seconds):
    def get(path, **params):
        return session.get(f"{url}/api/{path}", params=params, timeout=30)

    session = requests.Session()
    session.trust_env = False
    overview = get("overview").json()
    long_filter = get("channels", page=1, name="x" * 1025, use_regex="true")
    samples = []
    began = time.monotonic()
    while (now := time.monotonic() - began) < seconds:
        sample = {"time": round(now, 1)}
        for listing in LISTINGS:
            params = {"columns": NODE_COLUMNS} if listing == "nodes" else {}
            sample[listing] = trimmed(get(listing, **params).json())
        samples.append(sample)
        time.sleep(max(0, began + now + INTERVAL - time.monotonic()))
    return {
        "overview": {
            key: overview[key] for key in ("rabbitmq_version", "rates_mode", "sample_retention_policies")
        },
        "long_filter": [long_filter.status_code, long_filter.json()],
        "samples": samples,
    }


if __name__ == "__main__":
    with lzma.open(sys.argv[3], "wt", encoding="utf-8") as file:
        json.dump(record(sys.argv[1], float(sys.argv[2])), file, separators=(",", ":"))
