"""Set up an experiment on a real broker, run it, and clean up afterward."""

from labkit.lab.lab import Lab
from labkit.lab.lab_tap import LabTap

__all__ = ["Lab", "LabTap"]
