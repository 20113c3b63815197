"""A class on Kubernetes, tested without a cluster: the hook that creates a virtual host for each learner."""

from pathlib import Path
from types import SimpleNamespace
from urllib.parse import urlsplit

import pytest
import yaml

from labkit import brokers, classroom, management
from labkit.brokers.node_config import FRESH_STATISTICS
from labkit.brokers.remote_broker import RemoteBroker
from labkit.classroom.own_brokers import lessons_with_own_broker

FOLDER = Path(classroom.__file__).with_name("kubernetes")


def read(name):
    return yaml.safe_load((FOLDER / name).read_text(encoding="utf-8"))


def test_the_broker_has_the_same_configuration_as_the_labs_own():
    assert read("broker.yaml")["spec"]["rabbitmq"]["additionalConfig"] == FRESH_STATISTICS


@pytest.mark.own_broker
def test_each_learner_gets_a_virtual_host_that_the_lab_finds(broker, monkeypatch):
    page, (user, password) = urlsplit(broker.management_url), broker.management_credentials
    known = {"HOST": page.hostname, "MANAGEMENT_PORT": page.port, "USER": user, "PASSWORD": password}
    for name, value in known.items():
        monkeypatch.setenv(f"BROKER_{name}", str(value))
    config = SimpleNamespace(KubeSpawner=SimpleNamespace())
    exec(read("hub.yaml")["hub"]["extraConfig"]["broker"], {"c": config})
    spawner = SimpleNamespace(user=SimpleNamespace(name="ada@example.com"), environment={"KEPT": "1"})
    config.KubeSpawner.pre_spawn_hook(spawner)
    try:
        given = spawner.environment
        assert given["KEPT"] and given["LABKIT_BROKER"] == "remote"
        assert {*lessons_with_own_broker()} <= {*given["LABKIT_ALONE"].split()}
        url = given["LABKIT_AMQP_URL"].replace(f"@{page.hostname}/", f"@{broker.address()}/")
        with brokers.connect(RemoteBroker(url).parameters("ada")) as connection:
            assert connection.channel().queue_declare("", exclusive=True)
        for vhost in given["LABKIT_VHOST"].split(","):
            brokers.connect(RemoteBroker(url).in_vhost(vhost).parameters("ada")).close()
    finally:
        with management.of(broker) as api:
            for vhost in api.tenants("vhosts", "ada@example.com"):
                api.delete_tenant("vhosts", vhost)
            api.delete_tenant("users", "ada@example.com")
