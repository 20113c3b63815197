"""Name what the lab did to a run, in the words that captions, charts and task histories share."""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from labkit.base.words import called, listed
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action

MAX_NAMED = 3


class _Words(NamedTuple):
    past: str
    present: str
    target: str


_WORDS = {
    Action.KILL: _Words("killed", "kills", "{who}"),
    Action.PLANNED_CRASH: _Words("crashed", "crashes", "{who}"),
    Action.STOP: _Words("stopped", "stops", "{who}"),
    Action.CUT: _Words("cut", "cuts", "{connection}"),
    Action.DISCONNECT: _Words("closed", "closes", "{connection}"),
    Action.DROP_ACK: _Words("cut", "cuts", "{connection}"),
    Action.DROP_CONFIRM: _Words("cut", "cuts", "{connection}"),
    Action.SILENCE: _Words("blocked", "blocks", "{connection}"),
    Action.DELAY: _Words("added", "adds", "latency to {connection}"),
    Action.LIMIT: _Words("throttled", "throttles", "{connection}"),
    Action.CLOSE_CHANNEL: _Words("made", "makes", "RabbitMQ close a channel on {connection}"),
    Action.RESTART_BROKER: _Words("restarted", "restarts", "RabbitMQ"),
    Action.KILL_BROKER: _Words("killed", "kills", "RabbitMQ"),
    Action.KILL_NODE: _Words("killed", "kills", "a RabbitMQ node"),
    Action.END_LOOP: _Words("ended", "ends", "a redelivery loop"),
}


def lab_did(interventions: Iterable[Intervention]) -> str:
    """Return a clause such as "the lab killed Ada and Ben", or "" if there are no interventions."""
    clients: dict[_Words, dict[str, None]] = {}
    dropped_acks = 0
    for intervention in interventions:
        clients.setdefault(_WORDS[intervention.action], {})[intervention.client] = None
        dropped_acks += intervention.dropped_ack
    deeds = [f"{words.past} {_target(words, list(names))}" for words, names in clients.items()]
    if dropped_acks:
        deeds.insert(0, "dropped an ack" if dropped_acks == 1 else f"dropped {dropped_acks:,} acks")
    if len(deeds) > MAX_NAMED:
        deeds[MAX_NAMED - 1 :] = ["injected other faults"]
    return f"the lab {listed(deeds)}" if deeds else ""


def lab_does(intervention: Intervention) -> str:
    """Return a clause in the present tense, such as "the lab kills Ben"."""
    words = _WORDS[intervention.action]
    deed = f"{words.present} {_target(words, [intervention.client])}"
    return f"the lab drops an ack and {deed}" if intervention.dropped_ack else f"the lab {deed}"


def by_the_lab(intervention: Intervention) -> str:
    """Return a label for the end of a connection, such as "killed by the lab"."""
    words = _WORDS[intervention.action]
    return f"{words.past} by the lab" if words.target == "{who}" else "disconnected by the lab"


def _target(words: _Words, clients: list[str]) -> str:
    who = listed([called(client) for client in clients])
    if len(clients) > MAX_NAMED:
        who = f"{len(clients):,} workers"
    connection = (
        f"{who}'s connection" if len(clients) == 1 else f"the connections of {len(clients):,} clients"
    )
    return words.target.format(who=who, connection=connection)
