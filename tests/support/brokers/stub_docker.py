"""A stand-in for Docker, in which a running private node is the container of compose.yaml."""

import json
import subprocess
from urllib.parse import urlsplit

from labkit.brokers import compose_broker


def use(node, volume, monkeypatch):
    """Make ``node`` a container that was started by hand, with this folder as its volume.

    Returns the list to which the arguments of each ``docker`` command are added.
    """
    urls = {"amqp": node.amqp_url, "management": node.management_url, "prometheus": node.prometheus_url}
    ports = {
        inside: [{"HostPort": str(urlsplit(urls[name]).port)}]
        for name, inside in compose_broker.CONTAINER_PORTS.items()
    }
    container = {
        "State": {"Running": True, "Paused": False, "StartedAt": "2026-01-01T00:00:00Z"},
        "Config": {
            "Labels": {"com.docker.compose.service": "rabbitmq"},
            "Env": [],
            "Image": compose_broker.DEFAULT_IMAGE,
        },
        "NetworkSettings": {"Ports": ports},
    }
    commands = []

    def docker(*arguments, stdin="", **_):
        commands.append(arguments)
        if arguments[0] == "inspect":
            return json.dumps([container])
        if "rabbitmqctl" in arguments:
            return node.ctl(*arguments[arguments.index("rabbitmqctl") + 1 :])
        if "sh" in arguments:
            script = arguments[-1].replace(compose_broker.VOLUME, str(volume))
            return subprocess.check_output(["sh", "-c", script], input=stdin, text=True)
        assert "ps" in arguments, f"The stand-in can't run {arguments}."
        return "container-id"

    monkeypatch.setattr(compose_broker, "docker", docker)
    monkeypatch.setattr(compose_broker, "CLUSTER_NAME", node.greeting()["cluster_name"])
    monkeypatch.setattr(compose_broker.ComposeBroker, "require_engine", lambda _: None)
    monkeypatch.setenv("LABKIT_BROKER", "compose")
    monkeypatch.setenv("COMPOSE_PROJECT_NAME", "stand-in")
    return commands
