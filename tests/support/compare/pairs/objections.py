"""Ask the lab whether it refuses a case or warns about it, and check that it names the setting."""

import re
from typing import NamedTuple

from labkit.compare import RaceObserver, simulate
from labkit.errors import UsageError
from support.compare.pairs.factors import worker_kind
from support.compare.pairs.recipe import Recipe
from support.compare.pairs.strategies import comparison_arguments, typed_command

DOT = 0.1  # seconds
# These warnings are only for information, so they don't excuse a case from running.
FOR_INFORMATION = re.compile("gets JSON|^The pace of|has two priority levels")
# What a message may call a factor or a value, apart from its own name
SYNONYMS = {
    "priority": "consumer priorit",
    "priorities": "consumer priorit",
    "consumer-priorities": "consumer priorit",
    "priority_for": "priorities",
    "priority-queue": "priorit",
    "poll_interval": "poll|basic_get",
    "polling": "poll|basic_get",
    "shared queues": r"(several|\d) queues",
    "queue-per-customer": r"(several|\d) queues",
    "retries": "retry",
    "speeds": "speed",
    "hashing": "hash",
}


class Objection(NamedTuple):
    kind: str  # "refused" or "warned"
    message: str

    def names_a_setting_of(self, case):
        # The strategy's label lists its settings, whatever the objection is about.
        message = re.sub(r"(strategy|With|For) ['\"“].*?['\"”]", "", self.message)
        names = {*case, case.get("strategy", "strategy")} - {"strategy", "name", "workers", "via", "subclass"}
        patterns = [re.sub("[-_]", "[-_ ]", name.removeprefix("x-")) for name in names]
        patterns += [SYNONYMS[name] for name in names if name in SYNONYMS]
        return any(re.search(rf"\b({pattern})", message) for pattern in patterns)


class RaceBeganError(Exception):
    pass


class StopAtStart(RaceObserver):
    def race_begins(self, race):
        raise RaceBeganError


def race_arguments(case, dot):
    """Return the arguments of ``Lab.compare`` for a race in which a dot takes ``dot`` seconds after any speed-up."""
    speed_up = case.get("speed_up", 1)
    recipe = Recipe(case, dot * speed_up)
    arguments = comparison_arguments(recipe, failing=True)
    arguments |= {"speed_up": speed_up, "worker_kind": case.get("worker_kind", "threads"), "loads": False}
    if case.get("worker_kind") == "command":
        arguments["command"] = typed_command(recipe, own=False)
    return arguments


def objection_to_race(lab, case):
    """Return the refusal, or a warning about a command. The lab's own workers have to agree despite any warning."""
    messages = []
    try:
        lab.compare(**race_arguments(case, DOT), observers=[StopAtStart()], on_progress=messages.append)
    except UsageError as error:
        return Objection("refused", error.what)
    except RaceBeganError:
        messages = [message for message in messages if not FOR_INFORMATION.search(message)]
    if messages and worker_kind(case) == "command":
        return Objection("warned", " ".join(messages))
    return None


def objection_to_model(case):
    """Return the refusal, or None. A warning doesn't excuse the model from agreeing with the broker."""
    try:
        simulate(**comparison_arguments(Recipe(case, DOT)))
    except UsageError as error:
        return Objection("refused", error.what)
    return None
