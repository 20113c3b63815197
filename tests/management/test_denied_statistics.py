"""A broker that denies the deprecated feature behind the management API's statistics is named as such."""

import pytest
from support.commands.command_line import labkit_here

from labkit.brokers import node_config
from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import ManagementError
from labkit.lab import Lab

SETTING = "deprecated_features.permit.management_metrics_collection = true"


def test_the_setting_that_permits_statistics_is_named(rabbitmq, tmp_path, monkeypatch, capsys):
    # Reversing the lab's own setting also shows that RabbitMQ reads it.
    denied = node_config.advanced_config().replace("collection => true", "collection => false")
    monkeypatch.setattr(node_config, "advanced_config", lambda **_: denied)
    node = PrivateBroker(root=tmp_path)
    version = node.require_program().version
    if version < (3, 13):
        pytest.skip("This RabbitMQ has no deprecated features.")
    try:
        with pytest.raises(ManagementError) as caught:
            Lab("01", broker=node, progress=False, on_progress=lambda _: None)
        url = node.management_url.replace("://", f"://{node.username}:{node.password}@")
        assert labkit_here("loads", "--url", url, "--seconds", "0.1") == 1
    finally:
        node.delete(on_progress=lambda _: None)
    assert SETTING in caught.value.do
    assert SETTING in capsys.readouterr().err
    if version >= (4, 2):
        assert "disable_metrics_collector" not in caught.value.do
