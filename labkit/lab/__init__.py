"""Set up an experiment on a real broker, run it, and clean up afterward."""

from typing import TYPE_CHECKING

from labkit.base import notebook
from labkit.base.lazy import lazy_attributes
from labkit.brokers.guest_password import login_advice
from labkit.clients.connection_classes import advice_for_error
from labkit.lab.lab import Lab

if TYPE_CHECKING:
    from labkit.lab.lab_tap import LabTap
else:
    # The tap is imported when it is first used.
    __getattr__ = lazy_attributes(__name__, {"LabTap": "labkit.lab.lab_tap:LabTap"})

__all__ = ["Lab", "LabTap"]

notebook.explain_errors(lambda error: advice_for_error(error) or login_advice(repr(error)))
