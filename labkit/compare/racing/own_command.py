"""Fill in the command that starts a user's own worker, and compare what that worker does with what was asked for."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import fields

from labkit.base.redaction import MASK, Command
from labkit.base.words import listed, plural, prefetch_limit, split_words
from labkit.clients.worker_settings import TeamSettings, WorkerSettings
from labkit.compare.strategies.strategy import Strategy, built_in_class, named_strategies
from labkit.compare.support.checking import warning
from labkit.errors import UsageError
from labkit.ledger import Span
from labkit.ledger.worker_setup import WorkerSetup
from labkit.results.phrases import quoted
from labkit.results.ranking.unseen_work import all_ack_early
from labkit.tasks import JSON, Task

QUEUE = "{queue}"
PREFETCH = "{prefetch}"
PLACEHOLDER = re.compile(r"\{(\w+)\}")
FILLED_IN = ("queue", "prefetch", "name")  # ``Lab.program`` fills in the worker's name
UNSEEN_STARTS = (
    "The lab can't see whether your command had begun a requeued task, so waits may be longer than shown."
)


def command_words(command: str, queue: str, prefetch: int | None = None) -> list[str]:
    """Return the words of the command. It's split first, so a value always stays within its argument."""
    typed = Command(command).typed
    words = [word.replace(PREFETCH, str(prefetch or 0)).replace(QUEUE, queue) for word in split_words(typed)]
    return words if QUEUE in typed else [*words, queue]


def check_command(command: object, field: str = "command") -> None:
    """Raise UsageError if the command is missing or malformed, or if it was saved without its secrets."""
    if not isinstance(command, str):
        do = 'Use a string, such as "python worker.py".'
        raise UsageError(f"The command can't be {command!r}.", do=do, field=field)
    command = Command(command)
    if command.lacks_secret:
        what = f"The lab doesn't save secrets, so this command has {MASK} in place of one: {command}"
        do = f"Replace {MASK} with the real value, or let the worker read it from an environment variable."
        raise UsageError(what, do=do, field=field)
    try:
        words = split_words(command.typed)
    except ValueError as error:
        raise UsageError("The command has an unclosed quotation mark.", field=field) from error
    if not words:
        do = "Enter the command that starts one worker, for example: python worker.py"
        raise UsageError("You haven't entered a command yet.", do=do, field=field)


def input_warnings(command: str, tasks: Sequence[Task]) -> Iterator[str]:
    """Yield a sentence about each argument or message body that the command may not expect."""
    owners: set[type[TeamSettings]] = {WorkerSettings, *map(built_in_class, named_strategies().values())}
    settings = [field.name for owner in owners for field in fields(owner)]
    for name in PLACEHOLDER.findall(command):
        if name not in FILLED_IN and any(known in name.lower() for known in (*settings, "queue", "latency")):
            yield f"The command gets {{{name}}} as it's written. The lab fills in {PREFETCH} and {QUEUE}."
    if in_json := [task for task in tasks if task.content_type == JSON and task.kind == "dots"]:
        example = f'{{"task": "dots", "cost": {in_json[0].cost:g}}}'
        yield (
            f"For {len(in_json):,} of {plural(len(tasks), 'task')}, your command gets JSON such as {example}"
            " instead of dots."
        )


def unpassed_settings(strategy: Strategy, command: str, team: Iterable[WorkerSettings]) -> Iterator[str]:
    """Yield a sentence about each setting that the command doesn't get, although the tap can check it."""
    for settings in team:
        if PREFETCH not in command and _claims_prefetch(strategy, command, settings):
            yield warning(
                strategy, f"can't pass on its prefetch count, because the command has no {PREFETCH}"
            )
        if settings.ack == "automatic":
            yield warning(strategy, "sets ack=automatic, but your command chooses its own ack mode")


def mismatches(
    strategy: Strategy, command: str, planned: Mapping[str, WorkerSettings], team: Iterable[WorkerSetup]
) -> list[str]:
    """Return a sentence if the tap saw other settings than the ``planned`` ones, which are by worker name."""
    seen = [setup for setup in team if setup.kind == "program" and setup.ack]
    label = quoted(strategy.label)
    if not seen:
        return [f"The workers of {label} didn't connect through the tap, so their settings weren't checked."]
    differences: list[str] = []
    wrong = set()
    for setup in seen:
        # A program can choose its own name, and then it may be any of the workers.
        candidates = [planned[setup.name]] if setup.name in planned else planned.values()
        found = [_difference(strategy, command, settings, setup) for settings in candidates]
        if all(found):
            differences += found[:1]
            wrong.add(setup.name)
    if not differences:
        return []
    who = "its workers" if wrong == {setup.name for setup in seen} else f"{len(wrong)} of its workers"
    return [
        warning(strategy, f"didn't run as labeled: {who} used {listed(list(dict.fromkeys(differences)))}")
    ]


def early_acks(strategy: Strategy, attempts: Iterable[Span], tasks: Iterable[Task]) -> list[str]:
    """Return a sentence if the workers seem to acknowledge before the work, so that their times mean little."""
    if not all_ack_early(attempts, tasks):
        return []
    reason = "may acknowledge tasks before processing them, because its first acks came almost immediately"
    return [warning(strategy, reason)]


def _claims_prefetch(strategy: Strategy, command: str, settings: WorkerSettings) -> bool:
    """Return False if the prefetch count is left to the command, and the label doesn't say otherwise."""
    says_unlimited = prefetch_limit(None) in strategy.label or strategy.title == "round-robin"
    return PREFETCH in command or settings.prefetch is not None or says_unlimited


def _difference(strategy: Strategy, command: str, settings: WorkerSettings, seen: WorkerSetup) -> str:
    if settings.ack == "automatic":
        return "" if seen.ack == "automatic" else "manual instead of automatic acknowledgement"
    if not _claims_prefetch(strategy, command, settings):
        return ""
    planned = prefetch_limit(settings.prefetch)
    if seen.ack == "automatic":
        return f"automatic acknowledgement instead of manual acknowledgement with {planned}"
    actual = "basic_get" if seen.subscription is None else prefetch_limit(seen.subscription.prefetch or None)
    return "" if actual == planned else f"{actual} instead of {planned}"
