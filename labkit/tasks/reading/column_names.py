"""Tell from a column's name what it holds: the vocabulary of job tables, queue libraries, CI systems and logs."""

import functools
import re
from dataclasses import dataclass
from enum import Enum, auto

from labkit.tasks.reading.attributes import is_attribute
from labkit.tasks.units import UNIT_WORDS


class Role(Enum):
    """What a column's name says about its values."""

    # Lengths of time
    RUNTIME = auto()  # the work, and nothing else
    DURATION = auto()  # usually the work
    LATENCY = auto()  # the work, the wait, or both
    WAIT = auto()
    # Points in time
    ENQUEUED = auto()
    SENT = auto()  # to the queue, or, in a table of emails, by the worker
    RECEIVED = auto()  # by the service, or, in Celery, by the worker
    CREATED = (
        auto()
    )  # usually the arrival, but some libraries only create the row when the work starts or ends
    DUE = auto()  # a scheduled task isn't waiting for a worker before this time
    RUN_AT = auto()  # when the task is due, or when it ran
    START = auto()
    END = auto()
    FAILED = auto()  # the end, for the tasks that have no other
    PROCESSED = auto()  # the start or the end
    UPDATED = auto()  # often the end
    TIMESTAMP = auto()
    UNRELATED = auto()  # looks like one of the above, but says nothing about the work or the queue


# Regular expressions for names without case, punctuation, unit and FILLER. Within a role, the best comes first.
NAMES = {
    Role.WAIT: (
        "(?:wait(?:ing|ed)?|delay|lag|idle|pending|backoff|sleep)(?:for|duration|latency)?",
        "(?:in|time)?queue(?:ing)?(?:wait)?time", "timeinqueue", "queuedfor",
    ),
    Role.RUNTIME: (
        "realtime", "runtimes?",
        "(?:process(?:ing)?|execution|exec|service|work|running|handling|talk|perform(?:ance)?)(?:time|length|duration)",
    ),
    Role.DURATION: ("took", "durations?", "elapsed(?:raw)?", "taken", "wall(?:clock)?time", "seconds"),
    Role.LATENCY: ("requesttime", "responsetime", "latency", "total(?:time|duration)", "turnaround", "leadtime"),
    Role.DUE: (
        "scheduled(?:for)?", "available", "eligible", "eta", "(?:start|run|process)after", "notbefore",
    ),
    Role.RUN_AT: ("runat",),
    Role.ENQUEUED: ("arrived", "arrival", "enqueued?", "queued", "submitted", "submission", "submit"),
    Role.SENT: ("sent",),
    Role.RECEIVED: ("received?",),
    Role.CREATED: ("published", "requested", "inserted", "created", "creation", "create", "added", "pushed"),
    Role.START: (
        "answered", "started", "start", "began", "begin", "dequeued", "attempted", "performed", "picked(?:up)?",
        "claimed", "reserved", "locked", "fetched",
    ),
    Role.END: (
        "finished", "finish", "ended", "end", "completed", "complete", "completion", "succeeded", "done", "stopped",
        "stop", "finalized", "acked", "acknowledged", "closed", "terminated", "exited",
    ),
    Role.FAILED: ("failed", "errored", "discarded", "cancell?ed"),
    Role.PROCESSED: ("processed", "executed", "handled", "delivered"),
    Role.UPDATED: ("updated?", "modified", "changed", "logged"),
    Role.UNRELATED: (
        "logical", "executiondate", "deadline", "due", "expire[sd]?", "expiry", "heartbeat", "timeout", "limit", "ttl",
    ),
}  # fmt: skip
TIMESTAMPS = ("timestamp", "datetime", "eventtime", "ts", "time", "date")  # only as the whole name
FILLER = (
    "(?:job|task|call|run|message|processing|execution|worker|work|date|timestamp|time|dttm|dt|ts|at|on|when"
    "|gmt|utc|local|iso|unix|epoch)*"
)
# Objects in JSON that only group a task's own fields.
CONTAINERS = re.compile(
    r"_source|fields|attributes|ctx|meta(?:data)?|status|stats|tim(?:es?|ings?|estamps)|job|task"
)
# Words that turn a duration into a wait, as in "queued_duration", or into something other than the whole work.
WAIT_WORDS = re.compile(r"(?:en)?queue(?:d|ing)?|wait(?:ing|ed)?|schedul(?:ed|ing)|pending|idle|delay|pickup")
UNRELATED_WORDS = re.compile(
    r"cpu|system|db|sql|redis|gc|estimated?|expected|planned|max|min|avg|average|mean|limit|timeout|lock|lease"
    r"|next|previous|prev|parent|interval|is|has"
)
SHORT_UNITS = ("s", "ms", "us", "ns")  # a column called "seconds" has durations, one called "hour" doesn't
UNNAMED = re.compile(r"column \d+|\d+")  # the names of columns without a header
MAX_WORDS = 10  # anything longer is a sentence
LENGTHS = (Role.RUNTIME, Role.DURATION, Role.LATENCY)

_PATTERNS = [
    (role, re.compile(FILLER + name + FILLER)) for role, names in NAMES.items() for name in names
]  # fmt: skip


@dataclass(frozen=True)
class Meaning:
    """A column's ``role``, its ``rank`` among such columns (lower is better), and the words before the known name.

    ``prefix`` is "order" for both "orderCreatedAt" and "order.created_at".
    """

    role: Role
    rank: int = 0
    prefix: str = ""


@functools.lru_cache(maxsize=4096)
def meaning_of(name: str) -> Meaning | None:
    """Return what a column's name says; None if it is no known name for a time or a duration."""
    parents, words, _ = _split(name)
    if len(words) > MAX_WORDS:
        return None
    for length in range(len(words)):
        key = "".join(words[length:])
        prefix = [*parents, *words[:length]]
        if not length and key in TIMESTAMPS:
            return _with_prefix(Role.TIMESTAMP, TIMESTAMPS.index(key), prefix)
        for rank, (role, pattern) in enumerate(_PATTERNS):
            if pattern.fullmatch(key):
                return _with_prefix(role, rank, prefix)
    return None


def _with_prefix(role: Role, rank: int, prefix: list[str]) -> Meaning:
    if role in LENGTHS and any(map(WAIT_WORDS.fullmatch, prefix)):
        role = Role.WAIT
    elif role is Role.START and "scheduled" in prefix:
        role = Role.DUE
    elif any(UNRELATED_WORDS.fullmatch(word) or is_attribute(word) for word in prefix):
        role = Role.UNRELATED  # "user_created_at" is about the user
    elif role in LENGTHS and "total" in prefix:
        role = Role.LATENCY
    return Meaning(role, rank, " ".join(prefix))


def role_of(name: str) -> Role | None:
    """Return the role that a column's name suggests, if any."""
    meaning = meaning_of(name)
    return meaning.role if meaning else None


def _split(name: str) -> tuple[list[str], list[str], str]:
    """Return the objects that a field of JSON is nested in, the words of its name in lower case, and its unit."""
    *parents, field = re.split(r"(?<=\w)\.(?=[\w@])", name)
    words = _words(field)
    unit = ""
    for symbol, spellings in UNIT_WORDS.items():
        if words and re.fullmatch(spellings, words[-1]):
            unit = symbol
            words.pop()
            break
    if unit and words[-1:] == ["in"]:
        words.pop()
    if unit and not words and parents:
        words = _words(parents.pop())
    if unit in SHORT_UNITS and not words:
        words = ["seconds"]
    return [parent.lower() for parent in parents if not CONTAINERS.fullmatch(parent.lower())], words, unit


def _words(text: str) -> list[str]:
    return [word.lower() for word in re.findall(r"[A-Z]?[a-zµμß-öø-ÿ]+|[A-Z]+(?![a-z])|\d+", text)]


def bare_name(name: str) -> str:
    """Return a column's name in lower case, without punctuation and unit: "jobid" for "Job ID"."""
    return "".join(_split(name)[1])


def unit_of(name: str) -> str:
    """Return the unit that a column's name ends with, as a key of ``values.UNITS``; "" if there is none."""
    return _split(name)[2]


def is_known(name: object) -> bool:
    """Return True if this is a usual name for a time or a duration."""
    return role_of(str(name)) not in (None, Role.UNRELATED)


def is_duration(name: str) -> bool:
    """Return True if this is a usual name for a length of time."""
    meaning = meaning_of(name)
    # With several words before it, it is a title such as "Report on job durations".
    return meaning is not None and meaning.role in (*LENGTHS, Role.WAIT) and " " not in meaning.prefix
