"""The lessons' "Try it" panels: change a few settings, press Run, and watch a real experiment on the broker.

Each function shows its panel and returns immediately; nothing runs until Run is pressed. ``experiment`` defines what a
panel is made of, ``runner`` runs it in the background, and ``panel`` is the widget.
"""

from labkit.lab import Lab
from labkit.panels import crashes, dispatch, failing_tasks, restart
from labkit.panels.showing import show

__all__ = [
    "acknowledgements",
    "durability",
    "fair_dispatch",
    "lost_messages",
    "rejections",
    "retries",
    "round_robin",
]


def round_robin(lab: Lab) -> None:
    """Show the panel for lesson 01: the number of workers, the task mix, and when the workers start."""
    show(lab, dispatch.ROUND_ROBIN)


def lost_messages(lab: Lab) -> None:
    """Show the panel for lesson 02: the ack mode, when a worker crashes, and the number of tasks and workers."""
    show(lab, crashes.LOST_MESSAGES)


def acknowledgements(lab: Lab) -> None:
    """Show the panel for lesson 03: when a worker acknowledges, and when it crashes."""
    show(lab, crashes.ACKNOWLEDGEMENTS)


def rejections(lab: Lab) -> None:
    """Show the panel for lesson 03b: ack, nack or reject a failed task, with or without requeue."""
    show(lab, failing_tasks.REJECTIONS)


def durability(lab: Lab) -> None:
    """Show the panel for lesson 04: which queues and messages survive a restart. Run restarts the broker."""
    show(lab, restart.DURABILITY)


def fair_dispatch(lab: Lab) -> None:
    """Show the panel for lesson 05: the prefetch, the number of workers, the task mix, and a slow worker."""
    show(lab, dispatch.FAIR_DISPATCH)


def retries(lab: Lab) -> None:
    """Show the panel for lesson 06: the delivery limit, the dead-letter queue, and how a task fails."""
    show(lab, failing_tasks.RETRIES)
