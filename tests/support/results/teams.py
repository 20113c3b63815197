"""Describe the workers of a made-up run briefly, with the entries that ``run.about`` has for them."""

from labkit import Run
from labkit.loads import Loads
from labkit.results.one_run.run_upgrade import upgrade_team


def run_with_team(name, ledger, loads=None, about=None):
    """Return a run whose workers are as "workers", "speeds", "slots" and "poll_intervals" in ``about`` say."""
    upgrade_team(ledger, about or {})
    return Run(name, ledger, loads or Loads(), about or {})
