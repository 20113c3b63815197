"""The playground: pick a scenario and some strategies, race them on a real broker, and inject faults along the way.

``show()`` displays it in a notebook, and ``python3 -m labkit playground`` opens it on a page of its own.
``Playground`` does the same from code, and ``happen`` schedules a fault in any experiment.
"""

from __future__ import annotations

from collections.abc import Iterable

from labkit.compare import Strategy
from labkit.errors import UsageError
from labkit.playground.playground import Playground
from labkit.playground.scheduled_fault import ScheduledFault, happen
from labkit.playground.settings import Settings
from labkit.playground.worker_pool import WorkerPool

__all__ = ["WorkerPool", "ScheduledFault", "Playground", "Settings", "happen", "show"]

FIRST_SCENARIO = "uneven"

_shown: Playground | None = None  # the latest one in this kernel


def show(
    playground: Playground | None = None, *, scenario: str | None = None, strategies: Iterable[Strategy] = ()
) -> Playground:
    """Display the playground in a notebook and return it; one that was displayed earlier is stopped.

    It opens on the ``scenario`` with this name. Your own ``strategies`` are offered after the ready-made ones::

        show(scenario="flood", strategies=[VipLane(prefetch=1)])

    Raises UsageError for an unknown scenario, or for something that isn't a strategy.
    """
    global _shown
    from labkit.playground.page import Page

    if not isinstance(playground, Playground | None):
        raise UsageError(
            f"Expected a Playground, got {playground!r}.",
            do='To open a scenario, write show(scenario="flood").',
        )
    if playground is None:
        playground = Playground(Settings.for_scenario(scenario or FIRST_SCENARIO))
    elif scenario is not None:
        playground.settings = Settings.for_scenario(scenario)
    page = Page(playground, strategies)
    if _shown is not None and _shown is not playground:
        _shown.stop()
    _shown = playground
    page.show()
    return playground
