"""Set up an experiment on a real broker, run it, and clean up afterward."""

from labkit.base import notebook
from labkit.brokers.guest_password import login_advice
from labkit.clients.connection_classes import advice_for_error
from labkit.lab.lab import Lab

# The tap is imported when it is first used.
lazy from labkit.lab.lab_tap import LabTap

__all__ = ["Lab", "LabTap"]

notebook.explain_errors(lambda error: advice_for_error(error) or login_advice(repr(error)))
