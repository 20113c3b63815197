"""A class on Kubernetes, tested without a cluster: the image's version, the hub's values and its hook."""

import asyncio
import re
from concurrent.futures import ThreadPoolExecutor
from types import SimpleNamespace
from urllib.parse import unquote, urlsplit

import pytest
import yaml

from labkit import brokers, management
from labkit.base.paths import ROOT
from labkit.brokers.remote_broker import RemoteBroker
from labkit.teaching.classroom.own_brokers import lessons_with_own_broker

# The appVersion in jupyterhub/Chart.yaml, at each tag of https://github.com/jupyterhub/zero-to-jupyterhub-k8s
JUPYTERHUB_OF_CHART = {"4.5.0": "5.5.5"}


def read(path):
    return (ROOT / path).read_text(encoding="utf-8")


@pytest.fixture
def values():
    return yaml.safe_load(read("labkit/classroom/kubernetes/hub.yaml"))


@pytest.fixture
def start_server(values, broker, monkeypatch):
    """A function that runs the hub's hook for a user's name, and returns the environment of that user's server."""
    page = urlsplit(broker.management_url)
    user, password = broker.management_credentials
    known = {"HOST": page.hostname, "MANAGEMENT_PORT": page.port, "USER": user, "PASSWORD": password}
    for name, value in known.items():
        monkeypatch.setenv(f"BROKER_{name}", str(value))
    config = SimpleNamespace(KubeSpawner=SimpleNamespace())
    hook = {"c": config}
    exec(values["hub"]["extraConfig"]["broker"], hook)
    # Each virtual host takes a while to create and delete, and two show as much as eight.
    hook["OPEN_LABS"] = 2
    environments = []

    def start(name):
        spawner = SimpleNamespace(user=SimpleNamespace(name=name), environment={"KEPT": "1"})
        # After a browser test, the main thread already has an event loop.
        with ThreadPoolExecutor() as pool:
            pool.submit(asyncio.run, config.KubeSpawner.pre_spawn_hook(spawner)).result()
        environments.append(spawner.environment)
        return spawner.environment

    yield start
    with management.of(broker) as api:
        for vhost in set().union(*map(vhosts_in, environments)):
            api.delete_tenant("vhosts", vhost)
        for account in set(map(user_in, environments)):
            api.delete_tenant("users", account)


@pytest.fixture
def administrator(broker):
    """The name of a second administrator, so that a faulty hook can't lock the other tests out of the broker."""
    name = "operator"
    with management.of(broker) as api:
        api.put(f"users/{name}", {"password_hash": "", "tags": "administrator"})
        yield name
        api.delete_tenant("users", name)


def user_in(environment):
    return unquote(urlsplit(environment["LABKIT_AMQP_URL"]).username)


def vhosts_in(environment):
    return {RemoteBroker(environment["LABKIT_AMQP_URL"]).vhost, *environment["LABKIT_VHOST"].split(",")}


def connect(broker, environment, vhost):
    """Connect as this server's user. The hook assumes the default port, which the test's broker doesn't have."""
    url = re.sub(r"@[^/]*/", f"@{broker.address()}/", environment["LABKIT_AMQP_URL"])
    return brokers.connect(RemoteBroker(url).in_vhost(vhost).parameters("learner"))


def test_the_image_has_the_jupyterhub_of_the_chart_that_the_manual_pins():
    manual = read("docs/teaching/classroom.md")
    (chart,) = re.findall(r"jupyterhub/jupyterhub --version (\S+)", manual)
    dockerfile = read("Dockerfile")
    assert f"ARG JUPYTERHUB_VERSION={JUPYTERHUB_OF_CHART[chart]}\n" in dockerfile
    assert "jupyterhub==$JUPYTERHUB_VERSION" in dockerfile
    assert set(re.findall(r"JupyterHub (\d+\.\d+\.\d+)", manual)) == {JUPYTERHUB_OF_CHART[chart]}


def test_nobody_can_log_in_until_the_teacher_chooses_an_authenticator(values):
    # Without quotes, Helm would read it as "no value", and JupyterHub would use its default.
    assert values["hub"]["config"]["JupyterHub"]["authenticator_class"] == "null"


@pytest.mark.own_broker
def test_a_learner_keeps_the_account_with_their_name_and_its_queues(broker, start_server):
    name = "ada@example.com"
    environment = start_server(name)
    assert environment["KEPT"] and environment["LABKIT_BROKER"] == "remote"
    assert {*lessons_with_own_broker()} <= {*environment["LABKIT_ALONE"].split()}
    assert user_in(environment) == name
    assert vhosts_in(environment) == {name, f"{name}-lab-1", f"{name}-lab-2"}
    with connect(broker, environment, name) as connection:
        connection.channel().queue_declare("kept", durable=True)
    with connect(broker, start_server(name), name) as connection:
        assert connection.channel().queue_declare("kept", passive=True)


@pytest.mark.own_broker
def test_no_name_leads_to_another_users_account_or_virtual_hosts(broker, start_server, administrator):
    environments = [start_server(name) for name in ("ada", "ada-lab-1", "ada,{ben}", administrator)]
    replacement = user_in(environments[1])
    environments.append(start_server(replacement))

    users = {administrator}
    vhosts = set()
    for environment in environments:
        assert user_in(environment) not in users
        assert vhosts.isdisjoint(vhosts_in(environment))
        users.add(user_in(environment))
        vhosts |= vhosts_in(environment)
        for vhost in vhosts_in(environment):
            connect(broker, environment, vhost).close()
