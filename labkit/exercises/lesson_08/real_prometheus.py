"""Lesson 08: run a real Prometheus with the lab's alerts, where one is installed, until the experiment ends."""

import json
import shutil
import tempfile
from collections.abc import Iterable
from pathlib import Path
from typing import Any
from urllib.parse import urlsplit

from labkit.alerts import RULES, Rule
from labkit.alerts.queue_activity import FAMILIES
from labkit.base.ports import LOOPBACK
from labkit.exercises.shared.closed_port import free_port
from labkit.lab import Lab
from labkit.management.http_client import get_json

NAME = "prometheus"
READY_TIMEOUT = 30.0  # seconds; it takes a tenth of a second if the machine is idle


class RealPrometheus:
    """A Prometheus that reads the lab's broker every second and raises the lab's alerts; ``url`` is its page."""

    def __init__(self, lab: Lab, program: str, rules: Iterable[Rule] = RULES) -> None:
        self._folder = Path(tempfile.mkdtemp(prefix="labkit-prometheus-"))
        lab.at_end(lambda: shutil.rmtree(self._folder, ignore_errors=True))
        for name, content in {
            "config": _config(lab.broker.prometheus_url or ""),
            "rules": rule_file(rules),
        }.items():
            (self._folder / name).write_text(json.dumps(content), encoding="utf-8")  # JSON is YAML
        address = f"{LOOPBACK}:{free_port()}"
        self.url = f"http://{address}"
        options = {
            "config.file": self._folder / "config",
            "storage.tsdb.path": self._folder / "data",
            "web.listen-address": address,
            "log.level": "warn",
        }
        lab.program(
            [program, *(f"--{name}={value}" for name, value in options.items())], names=[NAME], tap=False
        )
        lab.wait(self._alerts, "Prometheus to be ready", READY_TIMEOUT)

    def _alerts(self) -> Any:
        return get_json(f"{self.url}/api/v1/alerts")

    def firing(self, queue: str) -> list[str]:
        """Return the names of the alerts that are raised for this queue now."""
        alerts = (self._alerts() or {"data": {"alerts": []}})["data"]["alerts"]
        firing = [each["labels"] for each in alerts if each["state"] == "firing"]
        return sorted(labels["alertname"] for labels in firing if labels.get("queue") == queue)


def prometheus(lab: Lab, rules: Iterable[Rule] = RULES) -> RealPrometheus | None:
    """Start a new experiment and a Prometheus that ends with it. Return None if none is installed."""
    lab.begin()
    program = shutil.which(NAME)
    return RealPrometheus(lab, program, rules) if program and lab.broker.prometheus_url else None


def rule_file(rules: Iterable[Rule]) -> dict[str, Any]:
    """Return the rules in the format of Prometheus's ``rule_files``."""
    alerts = [
        {"alert": rule.name, "expr": rule.promql, "for": f"{rule.for_:g}s", "annotations": {"summary": rule.sentence}}
        for rule in rules
    ]  # fmt: skip
    return {"groups": [{"name": "labkit", "rules": alerts}]}


def _config(address: str) -> dict[str, Any]:
    parts = urlsplit(address)
    job = {"scheme": parts.scheme, "static_configs": [{"targets": [parts.netloc]}]}
    of_queues = {"family": list(FAMILIES)}
    return {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": ["rules"],
        "scrape_configs": [
            {"job_name": "rabbitmq", **job},
            {"job_name": "queues", "metrics_path": "/metrics/detailed", "params": of_queues, **job},
        ],
    }
