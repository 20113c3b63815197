"""Race dispatch strategies on a real broker with point-and-click controls, and inject faults along the way.

Call ``show()`` to display the playground in a notebook, or run ``python3 -m labkit playground`` to open it on its own
page. ``Playground`` runs the same comparisons from code.
"""

from collections.abc import Iterable

from labkit.compare import Scenario, Strategy, load_course
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import ScheduledFault
from labkit.playground.playground import Playground
from labkit.playground.settings import Settings

__all__ = ["ScheduledFault", "Playground", "Settings", "show"]

FIRST_SCENARIO = "uneven"

_shown: Playground | None = None  # the latest one in this kernel


def show(
    playground: Playground | None = None,
    *,
    scenario: Scenario | str | None = None,
    strategies: Iterable[Strategy] = (),
) -> Playground:
    """Display the playground in a notebook, and stop any playground that was displayed earlier.

    Args:
        playground: The playground to display. By default, a new one is created.
        scenario: The scenario to start with: a name such as ``"flood"``, or your own ``Scenario``. The default is
            the first scenario in the course's ``course.py``, if there is one.
        strategies: Instances of your own strategies, which are listed after the built-in ones.

    Returns:
        The playground, which holds the latest comparison in ``results``.

    Raises:
        UsageError: If the scenario is unknown, if one of the ``strategies`` isn't a ``Strategy``, or if the
            course's ``course.py`` fails.
    """
    global _shown
    from labkit.playground.page import Page

    if not isinstance(playground, Playground | None):
        raise UsageError(
            f"Expected a Playground, got {playground!r}.",
            do='To open a scenario, write show(scenario="flood").',
        )
    first_scenario = next(iter(load_course().scenarios), FIRST_SCENARIO)
    if playground is None:
        playground = Playground(Settings.for_scenario(scenario or first_scenario))
    elif scenario is not None:
        playground.settings = Settings.for_scenario(scenario)
    page = Page(playground, strategies)
    if _shown is not None and _shown is not playground:
        _shown.stop()
    _shown = playground
    page.show()
    return playground
