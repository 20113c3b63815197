"""Describe the hands-on panel's buttons as plain data, which ``live/front/hands_on.js`` draws."""

from collections.abc import Collection, Mapping
from typing import Any

from labkit.lesson import restart_button
from labkit.panels import hands_on_news as news
from labkit.panels.hands_on_setup import BATCHES, LONG, SECONDS_PER_DOT, SHORT, SWITCHES, Edition, Setup

Group = dict[str, Any]

SWITCH_HINTS = {
    "prefetch": "How many unacknowledged messages a worker may hold. The workers restart to apply it.",
    "ack": "With auto-ack, RabbitMQ deletes a message as it delivers it. The workers restart to apply it.",
    "durable": "Whether the queue survives a restart. Changing this replaces the queue with an empty one.",
    "persistent": "Whether the messages that you publish from now on are marked as persistent.",
}
WORKER_BUTTONS = (
    ("stop", "Stop", "Let the worker finish its current task, and then disconnect it"),
    ("kill", "Kill", "Kill the worker in the middle of its work"),
)


def toolbar(edition: Edition, setup: Setup, *, has_room: bool, can_restart: bool) -> list[list[Group]]:
    """Return the rows of buttons. ``has_room`` is True if another worker can be started."""
    publish = [
        _button("Short task", "publish", "short", f"Takes {SHORT * SECONDS_PER_DOT:g} s"),
        _button("Long task", "publish", "long", f"Takes {LONG * SECONDS_PER_DOT:g} s"),
        _button("Burst", "publish", "burst", f"{len(BATCHES['burst'])} tasks, alternating long and short"),
    ]
    add = "Add worker" if len(edition.names) > 1 else f"Start {edition.names[0]}"
    actions = [_button(add, "add", "", "Start a worker", available=has_room)]
    if edition.advanced:
        hint = "This affects every notebook that uses this broker" if can_restart else news.NOT_OUR_BROKER
        actions.append(_button(restart_button.LABEL, "restart", "", hint, available=can_restart))
    actions.append(_button("Clear", "clear", "", "Empty the queue and the picture, and keep the settings"))
    rows = [[{"label": "Publish", "look": "primary", "buttons": publish}, {"label": "", "buttons": actions}]]
    if edition.advanced:
        rows.append(_switches(setup))
    return rows


def _switches(setup: Setup) -> list[Group]:
    groups = []
    for switch in SWITCHES:
        buttons = [
            _button(label, switch.name, label, SWITCH_HINTS[switch.name])
            | {"pressed": value == getattr(setup, switch.name)}
            for value, label in switch.options.items()
        ]
        groups.append({"label": switch.label, "look": "switch", "buttons": buttons})
    return groups


def _button(label: str, action: str, value: str, hint: str, *, available: bool = True) -> dict[str, Any]:
    return {"label": label, "action": action, "value": value, "hint": hint, "available": available}


def worker_buttons(
    edition: Edition, running: Collection[str], statuses: Mapping[str, str], result: str
) -> dict[str, Any]:
    """Return the buttons on the workers' cards, in the form of ``live.faults.Buttons.state``."""
    targets = []
    for name in edition.names:
        if name in running:
            targets.append([name, name, ["stop", "kill"]])
        elif statuses.get(name) == "stopping":
            targets.append([name, name, ["kill"]])
    return {"targets": targets, "faults": WORKER_BUTTONS, "result": result, "onCards": True}
