"""Adapt the command of a Celery or dramatiq worker, so that several copies can run side by side with a hook.

docs/own-system/judge.md lists the changes.
"""

import json
import os
from collections.abc import Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from labkit.tools.judge import worker_side
from labkit.tools.judge.judged_program.frameworks import CELERY, DRAMATIQ, FASTSTREAM, TASKIQ
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand
from labkit.tools.judge.worker_side.labkit_hooks.judge_link import PLAN_VARIABLE, URL_VARIABLE

HOOKED = (CELERY, DRAMATIQ)
EXECUTABLES = {
    "celery": CELERY,
    "dramatiq": DRAMATIQ,
    "dramatiq-gevent": DRAMATIQ,
    "taskiq": TASKIQ,
    "faststream": FASTSTREAM,
}
ELSEWHERE = ("docker", "podman", "kubectl", "ssh", "sudo")  # the hook and its variables wouldn't get through
SCRIPT_SUFFIXES = (".py", ".js", ".rb", ".php", ".sh")  # what follows a script are its own arguments
DRAMATIQ_FLAGS = ("--use-spawn", "--watch-use-polling", "--skip-logging", "--verbose", "-v", "-vv", "--")
DRAMATIQ_LISTS = ("--path", "-P", "--queues", "-Q")  # options that take any number of values
URL_VARIABLES = {
    CELERY: ("CELERY_BROKER_READ_URL", "CELERY_BROKER_WRITE_URL"),  # every program gets CELERY_BROKER_URL
    DRAMATIQ: ("DRAMATIQ_BROKER_URL", "BROKER_URL"),
}


def framework_of(words: Sequence[str]) -> str:
    """Return the framework whose own command line this is, also behind "python -m" or "uv run"; or ""."""
    position = _position_of_framework(words)
    if position is None:
        return ""
    framework = EXECUTABLES[_name(words[position])]
    return "" if framework == CELERY and "worker" not in words[position:] else framework


def _position_of_framework(words: Sequence[str]) -> int | None:
    for position, word in enumerate(words):
        if _name(word) in EXECUTABLES:
            return position
        if _name(word) in ELSEWHERE or word.endswith(SCRIPT_SUFFIXES):
            break
    return None


def _name(word: str) -> str:
    return Path(word).name.lower().removesuffix(".exe")


def worker_command(words: Sequence[str], variables: Mapping[str, str]) -> WorkerCommand:
    """Return how to start the worker. ``variables`` are the user's additions to its environment."""
    framework = framework_of(words)
    if framework not in HOOKED:
        return WorkerCommand(words, variables, framework)
    start = (_position_of_framework(words) or 0) + 1
    adapt = _celery_arguments if framework == CELERY else _dramatiq_arguments
    own_path = variables.get("PYTHONPATH", os.environ.get("PYTHONPATH"))
    environment = dict.fromkeys((URL_VARIABLE, *URL_VARIABLES[framework]), "{url}")
    if framework == CELERY:
        environment["C_FORCE_ROOT"] = "1"  # containers usually run as root
    environment |= variables
    environment["PYTHONPATH"] = os.pathsep.join(
        filter(None, (own_path, str(Path(worker_side.__file__).parent)))
    )
    return WorkerCommand([*words[:start], *adapt(list(words[start:]))], environment, framework)


def with_plan(command: WorkerCommand, **plan: object) -> WorkerCommand:
    """Return the command with instructions for its hook; ``judge_link`` describes them."""
    return replace(command, variables={**command.variables, PLAN_VARIABLE: json.dumps(plan)})


def _celery_arguments(words: list[str]) -> list[str]:
    """Return Celery's arguments without those that would reach another broker or collide between workers."""
    position = words.index("worker")
    if position and words[position - 1] in ("-A", "--app") and "worker" in words[position + 1 :]:
        position = words.index("worker", position + 1)  # the app's module is called "worker", too
    general = words[:position]
    options = words[position + 1 :]
    _remove_option(general, "-b", "--broker")
    _remove_option(options, "--pidfile")
    _remove_option(options, "-S", "--statedb")
    _remove_option(options, "-f", "--logfile")  # the judge quotes errors from the output
    includes = _remove_option(options, "-I", "--include")
    options = [word for word in options if word not in ("-D", "--detach", "-B", "--beat")]
    return [
        *general,
        "worker",
        *options,
        "--include=" + ",".join([*includes[-1:], "labkit_hooks.for_celery"]),
        "--hostname={name}@%h",  # two workers with one name lock each other out of their control queue
        "--without-mingle",  # it blocks for a second, which is too long for the short heartbeat of a trial
    ]


def _dramatiq_arguments(words: list[str]) -> list[str]:
    """Return dramatiq's arguments, with the hook right after the first module, which has the broker."""
    _remove_option(words, "--pid-file")
    _remove_option(words, "--log-file")
    option = ""
    for position, word in enumerate(words):
        if word.startswith("-"):
            has_value = "=" in word or (not word.startswith("--") and len(word) > 2)
            option = "" if has_value or word in DRAMATIQ_FLAGS else word
        elif not option:
            return [*words[: position + 1], "labkit_hooks.for_dramatiq", *words[position + 1 :]]
        elif option not in DRAMATIQ_LISTS:
            option = ""
    return words  # there is no module, and dramatiq will say so


def _remove_option(words: list[str], *names: str) -> list[str]:
    """Remove an option that has a value from the words, however it is written. Return its values."""
    values = []
    remaining = iter(list(words))
    words.clear()
    for word in remaining:
        name, _, value = word.partition("=")
        if word in names:
            values.append(next(remaining, ""))
        elif name in names:
            values.append(value)
        elif word[:2] in names:
            values.append(word[2:])
        else:
            words.append(word)
    return values
