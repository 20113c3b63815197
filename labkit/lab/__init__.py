"""Set up an experiment on a real broker, run it, and clean up."""

from labkit.lab.lab import Lab

__all__ = ["Lab"]
