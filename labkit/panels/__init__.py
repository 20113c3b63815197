"""Show the lessons' *Try it* panels, where you change a few settings and run a real experiment on the broker.

Each function takes the lesson's ``Lab``, shows a panel and returns immediately. In most panels, nothing runs until you
press Run; ``work_queue`` and ``hands_on`` react to every click instead. The experiment runs in the background in a
separate lab, so it doesn't disturb the lesson's queues or workers. Outside a notebook, the functions print the panel's
questions instead.

Every function raises ``UsageError`` if its argument isn't a ``Lab``.

A panel's settings and results aren't saved with the notebook.
"""

# ``experiment`` defines what a panel consists of, ``runner`` runs it in the background, and ``panel`` is the widget.
# The hands-on panel has the same three parts in ``hands_on_setup``, ``workbench`` and ``hands_on_panel``.

from labkit.lab import Lab
from labkit.panels import crashes, dispatch, failing_tasks, hands_on_setup, restart
from labkit.panels.showing import show, show_hands_on

__all__ = [
    "acknowledgements",
    "durability",
    "fair_dispatch",
    "hands_on",
    "lost_messages",
    "rejections",
    "retries",
    "round_robin",
    "work_queue",
]


def work_queue(lab: Lab) -> None:
    """Show lesson 00's hands-on panel, with the picture next to a scrolling load chart.

    You publish tasks with a click, and stop, kill and restart the only worker.
    """
    show_hands_on(lab, hands_on_setup.FIRST_STEPS)


def hands_on(lab: Lab) -> None:
    """Show the hands-on panel with all of its controls, as in the playground's Hands-on tab.

    You publish tasks, add, stop and kill workers, change their settings and the queue's, and restart the broker.
    """
    show_hands_on(lab, hands_on_setup.EVERYTHING)


def round_robin(lab: Lab) -> None:
    """Show lesson 01's panel on round-robin dispatch.

    You choose the number of workers, the mix of tasks, and whether the workers start before or after publishing.
    """
    show(lab, dispatch.ROUND_ROBIN)


def lost_messages(lab: Lab) -> None:
    """Show lesson 02's panel on lost messages.

    You choose automatic or manual acknowledgements, when a worker crashes, and the number of tasks and workers.
    """
    show(lab, crashes.LOST_MESSAGES)


def acknowledgements(lab: Lab) -> None:
    """Show lesson 03's panel on manual acknowledgements.

    You choose when the workers acknowledge a task, and when one of them crashes.
    """
    show(lab, crashes.ACKNOWLEDGEMENTS)


def rejections(lab: Lab) -> None:
    """Show lesson 03b's panel on failed tasks.

    You choose the number of workers, whether they ack, nack or reject a failed task, and whether they requeue it.
    """
    show(lab, failing_tasks.REJECTIONS)


def durability(lab: Lab) -> None:
    """Show lesson 04's panel on what survives a restart.

    You choose the queue type, whether the queue is durable, and whether the messages are persistent. Pressing Run
    restarts the broker. If the lab isn't allowed to restart it, the panel shows a recorded result instead.
    """
    show(lab, restart.DURABILITY)


def fair_dispatch(lab: Lab) -> None:
    """Show lesson 05's panel on fair dispatch.

    You choose the prefetch count, the number of workers, the mix of tasks, and whether one worker is slow.
    """
    show(lab, dispatch.FAIR_DISPATCH)


def retries(lab: Lab) -> None:
    """Show lesson 06's panel on poison messages.

    You choose the delivery limit, whether there's a dead-letter queue, and how one of the tasks fails.
    """
    show(lab, failing_tasks.RETRIES)
