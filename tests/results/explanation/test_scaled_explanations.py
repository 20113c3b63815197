"""Explanations and task histories don't blame the lab for what a scaler did."""

import pytest
from support.results.made_up_shifts import CRASHED, SIGTERM, graceful, returning

from labkit.ledger.lab_actions import Action, LabAction
from labkit.results.one_run.task_history import task_history


@pytest.mark.parametrize("how", ["stopped", SIGTERM, CRASHED])
def test_only_a_fault_is_called_a_kill(how):
    explanation = graceful(how).explain().lower()
    assert "the lab" not in explanation and "was stopped" not in explanation
    assert ("killed" in explanation) == (how == CRASHED)


def test_an_interruption_is_the_scalers_doing():
    run = returning()
    # This is how the lab records a new process with an old name.
    run.ledger.actions += (LabAction(10.5, Action.RESTART, "worker-2"),)
    for text in (run.explain(), repr(task_history(run, "2"))):
        assert "scaler" in text
        assert "the lab" not in text.lower()
