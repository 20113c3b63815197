"""Say what was done to a run and who crashed, in the words that captions, explanations and charts share."""

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from labkit.base.words import MAX_NAMED, plural
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action
from labkit.results.explanation.wording import TaskWords, names, ordinal, pronouns, times
from labkit.results.finding import Finding

_THE_LAB = "the lab "


class _Words(NamedTuple):
    past: str
    present: str
    target: str


_WORDS = {
    Action.PLANNED_CRASH: _Words("crashed", "crashes", "{who}"),
    Action.RESTART: _Words("restarted", "restarts", "{who}"),
    Action.CUT: _Words("cut", "cuts", "{connection}"),
    Action.DISCONNECT: _Words("closed", "closes", "{connection}"),
    Action.DROP_ACK: _Words("cut", "cuts", "{connection}"),
    Action.DROP_CONFIRM: _Words("dropped a confirm and cut", "drops a confirm and cuts", "{connection}"),
    Action.SILENCE: _Words("blocked", "blocks", "{connection}"),
    Action.DELAY: _Words("added", "adds", "latency to {connection}"),
    Action.LIMIT: _Words("throttled", "throttles", "{connection}"),
    Action.CLOSE_CHANNEL: _Words("made", "makes", "RabbitMQ close a channel on {connection}"),
    Action.KILL_NODE: _Words("killed", "kills", "a RabbitMQ node"),
    Action.END_LOOP: _Words("ended", "ends", "a redelivery loop"),
}
# A person can do these with a button, and the record doesn't say who did, so their clauses are in the passive.
_PARTICIPLES = {
    Action.KILL: "killed",
    Action.STOP: "stopped",
    Action.RESTART_BROKER: "restarted",
    Action.KILL_BROKER: "killed",
}
# What to call a worker that vanished after one of these actions, instead of "crashed"
EXIT_WORDS = {Action.KILL: "killed", Action.STOP: "stopped"}


class Mishap(Enum):
    """A disturbance other than one of the lab's recorded actions. The value is its clause."""

    CRASHED = "{who} crashed"
    VANISHED = "{who} disconnected unexpectedly"
    LEFT = "{who} disconnected"
    DROPPED = "{connection} dropped"
    OUTAGE = "RabbitMQ went down"
    CONNECTION_CLOSED = "RabbitMQ closed {connection}"
    CHANNEL_CLOSED = "RabbitMQ closed a channel on {connection}"
    CONSUMER_CANCELED = "RabbitMQ canceled a consumer on {connection}"
    FROZEN = "{who} {was} frozen"
    SLOWED = "{who} {was} slowed down"
    SPED_UP = "{who} {was} sped up"


class Moment(Enum):
    """When a disturbance came. The value is its phrase."""

    BEFORE_TASKS = "before the first task"
    AFTER_TASKS = "after the last task"
    NO_DELIVERIES = "before {they} had received any tasks"
    NO_ACKS = "before {they} had sent any acks"
    NO_STARTS = "before {they} had started any tasks"
    AFTER_ACKS = "after {they} had acknowledged {tasks}"
    WHILE_PROCESSING = "while {they} was processing {tasks}"
    DURING_TASK = "during {their} {ordinal} task"
    AFTER_TASK = "after {their} {ordinal} task"
    DURING_ATTEMPT = "during {their} {ordinal} attempt"
    AFTER_ATTEMPT = "after {their} {ordinal} attempt"


@dataclass(frozen=True)
class Disturbance(Finding):
    """A fault that the lab injected, or a crash, a disconnect or an outage. Similar ones are one finding.

    Attributes:
        what: What happened.
        clients: The clients that it hit, each once.
        count: How often it happened, if it hit some client more than once; otherwise 1.
        dropped_ack: True if the lab had dropped an acknowledgement on the connection.
        reason: What RabbitMQ gave as its reason for closing something.
        moment: When it came, if that adds anything.
        progress: The number of tasks that ``moment`` refers to.
        held_task: The task that the workers were holding at each of their crashes, if it was always the same.
        is_disruption: True if it ended a connection, a channel or the run, as opposed to slowing something down.
        is_late: True if it came too late to change where the tasks ended up.
        has_antecedent: True if the previous disturbance hit the same worker, so a pronoun can stand for it.
    """

    what: Action | Mishap
    clients: Sequence[str] = ()
    count: int = 1
    dropped_ack: bool = False
    reason: str = ""
    moment: Moment | None = None
    progress: int = 0
    held_task: str = ""
    is_disruption: bool = True
    is_late: bool = False
    has_antecedent: bool = False

    @property
    def is_orderly(self) -> bool:
        """True if the workers closed their connections themselves."""
        return self.what in (Action.STOP, Mishap.LEFT)

    def brief(self) -> str:
        """Return only what happened and how often: "Ben was killed". A closed connection keeps its reason."""
        if self.what is Mishap.CONNECTION_CLOSED and self.reason:
            return f"{self._clause()} ({self.reason}){self._how_often()}"
        return self._clause() + self._how_often()

    def text(self) -> str:
        """Return what happened, with its reason or its moment: "Ben was killed during his third task"."""
        clause = self._clause()
        if self.reason:
            clause += f" ({self.reason})"
        if self.moment is not None:
            own = pronouns(self.clients[0] if self.clients else "")
            clause += " " + self.moment.value.format(
                they=own.they,
                their=own.their,
                tasks=plural(self.progress, "task"),
                ordinal=ordinal(self.progress),
            )
        clause += self._how_often()
        if self.held_task:
            clause += f" while holding {TaskWords([self.held_task])}"
        return clause

    def _clause(self) -> str:
        who = names(self.clients)
        connection = _connection(self.clients)
        was = "were" if len(self.clients) > 1 else "was"
        if isinstance(self.what, Mishap):
            return self.what.value.format(who=who, connection=connection, was=was)
        if self.what in _PARTICIPLES:
            clause = _passive(self.what, self.clients, was)
            return f"the lab dropped an ack and then {clause}" if self.dropped_ack else clause
        words = _WORDS[self.what]
        subject = _THE_LAB
        if self.dropped_ack:
            subject += f"dropped an ack from {who} and then "
        if len(self.clients) == 1 and (self.dropped_ack or self.has_antecedent):
            own = pronouns(self.clients[0])
            who = own.them
            connection = f"{own.their} connection"
        return f"{subject}{words.past} {words.target.format(who=who, connection=connection)}"

    def _how_often(self) -> str:
        if self.count == 1:
            return ""
        return f" {times(self.count)} in total" if len(self.clients) > 1 else f" {times(self.count)}"


@dataclass(frozen=True)
class MissedCrash(Finding):
    """A worker was set to crash during its ``number``th task, but never received that many."""

    worker: str
    number: int

    def text(self) -> str:
        own = pronouns(self.worker)
        task = f"{own.their} {ordinal(self.number)} task"
        return f"{names([self.worker])} didn't crash, because {own.they} never received {task}"


def joined(clauses: Sequence[str]) -> str:
    """Join the clauses of some disturbances, and name the lab only once if it's the subject of all of them."""
    clauses = list(clauses)
    if all(clause.startswith(_THE_LAB) for clause in clauses):
        clauses[1:] = [clause.removeprefix(_THE_LAB) for clause in clauses[1:]]
    if len(clauses) > MAX_NAMED:
        clauses[MAX_NAMED:] = ["more disruptions followed"]
    *earlier, last = clauses
    if not earlier:
        return last
    # Without the comma, "restarted Ada and Ben crashed" would be hard to read.
    return ", ".join([*earlier, f"and {last}"])


def lab_did(interventions: Iterable[Intervention]) -> str:
    """Return a clause such as "Ada and Ben were killed", or "" if there are no interventions."""
    clients: dict[tuple[Action, bool], dict[str, None]] = {}
    for intervention in interventions:
        clients.setdefault((intervention.action, intervention.dropped_ack), {})[intervention.client] = None
    deeds = [
        Disturbance(action, list(hit), dropped_ack=dropped_ack).brief()
        for (action, dropped_ack), hit in clients.items()
    ]
    return joined(deeds) if deeds else ""


def lab_does(intervention: Intervention) -> str:
    """Return a clause in the present tense, such as "Ben is killed"."""
    clients = [intervention.client]
    if intervention.action in _PARTICIPLES:
        clause = _passive(intervention.action, clients, "is")
        return f"the lab drops an ack and then {clause}" if intervention.dropped_ack else clause
    words = _WORDS[intervention.action]
    deed = f"{words.present} {words.target.format(who=names(clients), connection=_connection(clients))}"
    return f"the lab drops an ack and {deed}" if intervention.dropped_ack else f"the lab {deed}"


def by_the_lab(intervention: Intervention) -> str:
    """Return a label for the end of a connection, such as "killed" or "disconnected by the lab"."""
    if intervention.action in _PARTICIPLES:
        return _PARTICIPLES[intervention.action]
    words = _WORDS[intervention.action]
    return f"{words.past} by the lab" if words.target == "{who}" else "disconnected by the lab"


def _passive(action: Action, clients: Sequence[str], auxiliary: str) -> str:
    hits_broker = action in (Action.RESTART_BROKER, Action.KILL_BROKER)
    subject = "RabbitMQ" if hits_broker else names(clients)
    return f"{subject} {auxiliary} {_PARTICIPLES[action]}"


def _connection(clients: Sequence[str]) -> str:
    return f"{names(clients)}'s connection" if len(clients) == 1 else f"the connections of {names(clients)}"
