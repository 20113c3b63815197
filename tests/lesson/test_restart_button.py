"""When a failed cell offers to restart RabbitMQ. tests/notebooks/test_lecture_hall.py restarts a real broker."""

from unittest.mock import Mock

import pytest

from labkit.errors import BrokerStartError
from labkit.lesson import restart_button


def lab_with(*, can_restart=True, running=False):
    return Mock(broker=Mock(can_restart=can_restart, running=lambda: running))


@pytest.mark.parametrize(
    ("error", "broker_state", "is_offered"),
    [
        (ConnectionError(), {}, True),
        (ConnectionError(), {"can_restart": False}, False),
        (ConnectionError(), {"running": True}, False),
        (KeyboardInterrupt(), {}, False),
        (None, {}, False),
    ],
)
def test_only_a_failure_with_the_labs_own_broker_down_gets_it(monkeypatch, error, broker_state, is_offered):
    lab = lab_with(**broker_state)
    monkeypatch.setattr(restart_button.open_labs, "labs", lambda: [lab])
    assert (restart_button._lab_to_restart(error) is lab) == is_offered


def test_an_old_button_leaves_a_running_broker_and_its_experiment_alone():
    lab = lab_with(running=True)
    _, button = restart_button.RestartButton(lab).widget.children
    button.click()
    assert button.disabled
    assert lab.method_calls == []


def test_a_failed_restart_says_why_and_can_be_tried_again():
    lab = lab_with()
    lab.restart_broker.side_effect = BrokerStartError("<disk full>")
    status, button = restart_button.RestartButton(lab).widget.children
    button.click()
    assert "&lt;disk full&gt;" in status.value
    assert not button.disabled
