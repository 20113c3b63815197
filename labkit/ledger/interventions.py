"""Match the lab's actions with the disconnects and outages that they caused."""

from collections import defaultdict, deque
from collections.abc import Iterable, Sequence
from operator import attrgetter
from typing import NamedTuple

from labkit.ledger.events import Event, Kind
from labkit.ledger.lab_actions import Action, LabAction

# The actions that can cause each kind of event. If there were several, the first of these explains it.
_CAUSES = {
    Kind.CRASHED: (Action.KILL, Action.PLANNED_CRASH, Action.STOP, Action.SILENCE),
    Kind.STOPPED: (Action.STOP,),
    Kind.DISCONNECTED: (Action.CUT, Action.DISCONNECT, Action.DROP_ACK, Action.DROP_CONFIRM, Action.SILENCE),
    Kind.CHANNEL_CLOSED: (Action.CLOSE_CHANNEL,),
    Kind.BROKER_DOWN: (Action.KILL_BROKER, Action.RESTART_BROKER),
}
# These change a run even if no event shows it.
_ALWAYS_NOTABLE = (Action.SILENCE, Action.DELAY, Action.LIMIT, Action.KILL_NODE, Action.END_LOOP)
RELEVANT_KINDS = frozenset((Kind.CONNECTED, *_CAUSES))


class Intervention(NamedTuple):
    """Something that the lab did to a run.

    Attributes:
        time: The ledger's time of the effect, or of the action if no event shows an effect.
        action: What the lab did.
        client: The client that it hit, or "" if it hit no single client.
        effect: The kind of event that it caused, if any.
        dropped_ack: True if the lab had dropped an acknowledgement on the connection that it ended.
    """

    time: float
    action: Action
    client: str
    effect: Kind | None = None
    dropped_ack: bool = False


def interventions(actions: Sequence[LabAction], events: Iterable[Event]) -> list[Intervention]:
    """Return what the lab did, in order. ``events`` are the ledger's events of the ``RELEVANT_KINDS``."""
    matched = [Intervention(*action) for action in actions if action.what in _ALWAYS_NOTABLE]
    upcoming = deque(actions)
    pending: defaultdict[str, set[Action]] = defaultdict(set)
    for event in events:
        while upcoming and upcoming[0].time <= event.time:
            action = upcoming.popleft()
            pending[action.client].add(action.what)
        client = event.worker or ""
        if (cause := _cause(event, pending[client])) is not None:
            dropped_ack = Action.DROP_ACK in pending[client]
            matched.append(Intervention(event.time, cause, client, event.kind, dropped_ack))
        if event.kind is Kind.CHANNEL_CLOSED:
            pending[client].discard(Action.CLOSE_CHANNEL)
        else:
            pending[client].clear()
    return sorted([*matched, *_unseen_kills(actions, matched)], key=attrgetter("time"))


def _unseen_kills(actions: Sequence[LabAction], matched: Sequence[Intervention]) -> list[Intervention]:
    """Return the kills that no event shows, because the lab had already ended the worker's connection."""
    latest = {deed.client: deed for deed in matched if deed.effect is not None}
    seen = {deed.client: deed.time for deed in matched if deed.action is Action.KILL}
    kills = {action.client: action for action in actions if action.what is Action.KILL}
    return [
        Intervention(*kill)
        for client, kill in kills.items()
        if client in latest
        and latest[client].effect is Kind.DISCONNECTED
        and kill.time > seen.get(client, 0.0)
    ]


def _cause(event: Event, actions: set[Action]) -> Action | None:
    # A process can die of the request to stop, but a thread can't. A thread that crashes on cue leaves no note.
    if event.kind is Kind.CRASHED and event.note is None:
        actions = actions - {Action.STOP}
    return next((action for action in _CAUSES.get(event.kind, ()) if action in actions), None)
