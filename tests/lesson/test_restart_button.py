"""When a failed cell offers to restart RabbitMQ. test_lecture_hall.py restarts a real broker."""

from unittest.mock import Mock

import pytest

from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import BrokerDownError, BrokerStartError, ManagementError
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
    _, button, *_ = restart_button.RestartButton(lab).widget.children
    button.click()
    assert button.disabled
    assert lab.method_calls == []


def test_a_failed_restart_says_why_and_can_be_tried_again():
    lab = lab_with()
    lab.restart_broker.side_effect = BrokerStartError("<disk full>")
    status, button, *_ = restart_button.RestartButton(lab).widget.children
    button.click()
    assert "&lt;disk full&gt;" in status.value
    assert not button.disabled


@pytest.mark.parametrize(
    ("error", "running", "is_blamed"),
    [
        (BrokerDownError("Down."), False, True),
        (ConnectionError(), False, True),
        (ManagementError("Failed.", status=500), True, True),
        (ManagementError("Refused.", status=400), True, False),
        (NameError(), True, False),
    ],
)
def test_a_restart_from_elsewhere_is_named_and_not_repeated(monkeypatch, tmp_path, error, running, is_blamed):
    lab = Mock(broker=PrivateBroker(root=tmp_path))
    editors = []
    monkeypatch.setattr(lab.broker, "running", lambda: running)
    monkeypatch.setattr(restart_button.open_labs, "labs", lambda: [lab])
    monkeypatch.setattr(restart_button, "edit_tracebacks", editors.append)
    restart_button.offer_restarts(Mock())
    (edit,) = editors
    with PrivateBroker(root=tmp_path)._state.locked(timeout=0):
        assert restart_button._lab_to_restart(error) is None
        assert ("another notebook" in edit(error, ["what", "advice"])[-1]) == is_blamed
        _, old_button, *_ = restart_button.RestartButton(lab).widget.children
        old_button.click()
        assert not lab.restart_broker.called
    assert (restart_button._lab_to_restart(error) is None) == running
