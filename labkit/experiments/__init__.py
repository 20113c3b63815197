"""Run an experiment on a real broker, and clean up afterward. ``Lab`` and a race both do so through a ``Workspace``."""
