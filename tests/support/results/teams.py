"""Describe the workers of a made-up run briefly, with the entries that ``run.about`` has for them."""

from labkit import Run
from labkit.loads import Loads
from labkit.results.one_run.run_upgrade import upgrade_team


def run_with_team(name, ledger, loads=None, about=None):
    """Return a run whose workers are as ``about`` describes them."""
    about = about or {}
    if about.keys() & {"workers", "speeds", "slots", "poll_intervals", "strategy"}:
        upgrade_team(ledger, about)
    return Run(name, ledger, loads or Loads(), about)
