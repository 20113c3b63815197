"""A private node, compose.yaml and broker.yaml configure RabbitMQ alike, so the lessons behave alike on all three."""

import re

import pytest
import yaml

from labkit.base.paths import ROOT
from labkit.brokers import compose_broker, node_config

COMPOSE = "compose.yaml"
KUBERNETES = "broker.yaml"

# Each entry has the start of a setting's name, the brokers that leave it out, and the reason.
DIFFERENCES = [
    ("listeners.", {COMPOSE, KUBERNETES}, "A container has the default ports to itself."),
    ("management.tcp.", {COMPOSE, KUBERNETES}, "A container has the default ports to itself."),
    ("prometheus.tcp.", {COMPOSE, KUBERNETES}, "A container has the default ports to itself."),
    ("cluster_name", {COMPOSE, KUBERNETES}, "It only saves a lookup of the machine's name in DNS."),
    ("ssl_", {COMPOSE, KUBERNETES}, "Only a private node has the lab's certificates."),
    ("auth_mechanisms.", {COMPOSE, KUBERNETES}, "They add logging in with a certificate."),
    ("plugin rabbitmq_auth_mechanism_ssl", {COMPOSE, KUBERNETES}, "It adds logging in with a certificate."),
    ("plugin rabbitmq_management", {KUBERNETES}, "The operator always enables it."),
    ("plugin rabbitmq_prometheus", {KUBERNETES}, "The operator always enables it."),
    ("disk_free_limit.", {KUBERNETES}, "The operator's 2 GB is safer for a broker that hundreds share."),
    ("cluster_formation.", {KUBERNETES}, "The operator's nodes find each other through Kubernetes."),
    ("cluster_partition_handling", {KUBERNETES}, "It's for lesson 09, which freezes nodes of its own."),
    ("net_ticktime", {KUBERNETES}, "It's for lesson 09, which freezes nodes of its own."),
]


def read(path):
    return yaml.safe_load((ROOT / path).read_text(encoding="utf-8"))


def with_defaults(text):
    """Replace each of Compose's ``${NAME:-default}`` with its default."""
    return re.sub(r"\$\{\w+:-([^}]*)\}", r"\1", text)


def settings(conf, advanced, plugins):
    """Return everything that these two files and the list of plugins configure, by name."""
    values = {"advanced.config": "".join(advanced.split())}
    for line in conf.splitlines():
        if line and not line.startswith("#"):
            name, value = line.split(" = ")
            values[name] = value.partition("@")[0]  # a node's host differs
    for plugin in plugins:
        values[f"plugin {plugin}"] = "enabled"
    return values


def node_settings(cluster):
    conf = node_config.rabbitmq_conf(amqp=1, amqps=2, management=3, prometheus=4, cluster=cluster)
    plugins = [*node_config.PLUGINS, node_config.HASH_EXCHANGE_PLUGIN]
    return settings(conf, node_config.advanced_config(), plugins)


def compose_settings(service):
    """Return the settings in the files that this service mounts."""
    compose = read("compose.yaml")
    files = {}
    for mount in compose["services"][service]["configs"]:
        content = compose["configs"][mount["source"]]["content"]
        files[mount["target"].removeprefix("/etc/rabbitmq/")] = with_defaults(content)
    conf = "".join(content for path, content in files.items() if path.startswith("conf.d/"))
    return settings(conf, files["advanced.config"], re.findall(r"\w+", files["enabled_plugins"]))


def kubernetes_settings():
    rabbitmq = read("labkit/classroom/kubernetes/broker.yaml")["spec"]["rabbitmq"]
    return settings(rabbitmq["additionalConfig"], rabbitmq["advancedConfig"], rabbitmq["additionalPlugins"])


def expected_settings(broker, cluster):
    """Return a private node's settings, without those that this broker deliberately leaves out."""
    omitted = tuple(start for start, brokers, _reason in DIFFERENCES if broker in brokers)
    return {name: value for name, value in node_settings(cluster).items() if not name.startswith(omitted)}


def test_the_container_has_the_settings_of_a_private_node():
    assert compose_settings("rabbitmq") == expected_settings(COMPOSE, cluster=())


@pytest.mark.parametrize("node", "abc")
def test_the_containers_of_the_cluster_have_the_settings_of_a_private_cluster(node):
    assert compose_settings(f"rabbitmq-{node}") == expected_settings(COMPOSE, cluster="abc")


def test_the_cluster_on_kubernetes_has_the_settings_of_a_private_cluster():
    assert kubernetes_settings() == expected_settings(KUBERNETES, cluster="abc")


def test_every_listed_difference_is_about_a_setting_that_exists():
    names = node_settings(cluster="abc")
    for start, _brokers, _reason in DIFFERENCES:
        assert any(name.startswith(start) for name in names), start


def test_docker_and_kubernetes_run_the_same_image():
    assert with_defaults(read("compose.yaml")["x-rabbitmq"]["image"]) == compose_broker.DEFAULT_IMAGE
    assert read("labkit/classroom/kubernetes/broker.yaml")["spec"]["image"] == compose_broker.DEFAULT_IMAGE
