"""Plan a comparison from the arguments that a user would pass."""

from labkit.compare import plan_comparison
from labkit.compare.arguments import checked_setup


def plan_for(*arguments, broker=None, obstacle="", **settings):
    """Return the plan for these arguments of ``checked_setup``."""
    return plan_comparison(checked_setup(*arguments, **settings), broker, obstacle)
