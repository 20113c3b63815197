"""Which plugins the lab's brokers enable."""

from pathlib import Path

import pytest

from labkit.brokers.node_config import HASH_EXCHANGE_PLUGIN, enabled_plugins
from labkit.setup.find_programs import RabbitMQ


@pytest.mark.parametrize("suffix", ["-3.10.8", "-4.2.5.ez"])
def test_the_hash_exchange_is_enabled_only_if_rabbitmq_ships_it(tmp_path, suffix):
    program = RabbitMQ(tmp_path / "sbin", (4, 2, 5))
    assert HASH_EXCHANGE_PLUGIN not in enabled_plugins(program)
    (tmp_path / "plugins" / f"{HASH_EXCHANGE_PLUGIN}{suffix}").mkdir(parents=True)
    assert enabled_plugins(program).endswith(f",{HASH_EXCHANGE_PLUGIN}].\n")


def test_compose_yaml_enables_it_for_the_single_node_and_the_cluster():
    text = (Path(__file__).parents[2] / "compose.yaml").read_text(encoding="utf-8")
    assert f"[rabbitmq_management,rabbitmq_prometheus,{HASH_EXCHANGE_PLUGIN}]." in text
    assert text.count("target: /etc/rabbitmq/enabled_plugins") == 2
