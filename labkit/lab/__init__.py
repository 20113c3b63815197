"""Set up an experiment on a real broker, run it, and clean up afterward."""

from importlib.util import find_spec

if not find_spec("pika"):
    raise ModuleNotFoundError(
        "The lab's packages aren't installed in this Python environment. In the lab's folder, run"
        " `python3 -m labkit shell`, which installs them, and start Python there.",
        name="pika",
    )

from labkit.base import notebook
from labkit.brokers.guest_password import login_advice
from labkit.clients.connection_classes import advice_for_error
from labkit.lab.lab import Lab

# The tap is imported when it is first used.
lazy from labkit.experiments.lab_tap import LabTap

__all__ = ["Lab", "LabTap"]

notebook.explain_errors(lambda error: advice_for_error(error) or login_advice(repr(error)))
