"""Set up an experiment on a real broker, run it, and clean up afterward."""

from labkit.base import notebook
from labkit.clients.connection_classes import advice_for_error
from labkit.lab.lab import Lab
from labkit.lab.lab_tap import LabTap

__all__ = ["Lab", "LabTap"]

notebook.explain_errors(advice_for_error)
