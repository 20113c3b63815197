"""The command of the judged program: its words, its arguments with their placeholders, and its name.

Braces other than {name}, {queue} and {url} are left alone. A path with spaces needs quotes of its own, as in ``"node
'my app/worker.js'"``. A backslash is part of a path on Windows, and an escape character elsewhere.
"""

import importlib.util
import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.redaction import Command, hide_in_command
from labkit.base.words import split_words
from labkit.errors import UsageError
from labkit.programs import program_lookup
from labkit.tap.names import name_of_command

INTERPRETERS = {
    ".js": "node", ".mjs": "node", ".cjs": "node", ".rb": "ruby", ".php": "php", ".java": "java", ".jar": "java -jar",
}  # fmt: skip
PYTHON_COMMANDS = ("celery", "dramatiq", "taskiq", "faststream")  # each also runs with "python -m"
_PLACEHOLDER = re.compile(r"\{(name|queue|url)\}")


@dataclass(frozen=True)
class WorkerCommand:
    """How to start the judged program: ``words`` and environment ``variables``, which may contain placeholders.

    ``framework`` is its name if the command shows it, and ``settings`` are the facts that were read from the app
    itself, such as "acks_late"; advice.json uses them as conditions. ``time_limit`` is the app's own limit for the
    task, in seconds.
    """

    words: Sequence[str]
    variables: Mapping[str, str] = field(default_factory=dict)
    framework: str = ""
    settings: frozenset[str] = frozenset()
    time_limit: float | None = None

    @property
    def acknowledges_early(self) -> bool:
        """True if the app's own settings say that it acknowledges a task before running it."""
        return "acks_early" in self.settings

    def filled_in(self, **values: str) -> tuple[list[str], dict[str, str]]:
        """Return the words and the variables, with {name}, {queue} and {url} filled in."""
        words = [fill_placeholders(word, **values) for word in self.words]
        variables = {name: fill_placeholders(text, **values) for name, text in self.variables.items()}
        return words, variables


def program_name(command: str | Path | Sequence[object]) -> str:
    """Return a short name for the program that a command starts, such as "worker.js" for "node worker.js"."""
    if isinstance(command, Path) or (isinstance(command, str) and Path(command).is_file()):
        return Path(command).name
    if not isinstance(command, str):
        return name_of_command(hide_in_command([str(word) for word in command]))
    command = Command(command)
    try:
        return name_of_command(split_words(command))
    except ValueError:  # a quotation mark is open: the command is refused later
        return command


def split_command(command: object, arguments: str) -> list[str]:
    """Return the words of a command with its ``arguments``, in which {name}, {queue} and {url} are not filled in yet.

    A string that names no file is split: "node worker.js". Raises UsageError if there is no such program.
    """
    try:
        argument_words = split_words(arguments)
    except ValueError as error:
        what = f"Can't parse the arguments {Command(arguments)!r}: {error}."
        raise UsageError(
            what, do="Make sure that every quotation mark is closed.", field="arguments"
        ) from error
    if isinstance(command, str | Path) and (file := Path(command)).suffix in INTERPRETERS and file.is_file():
        command = [*INTERPRETERS[file.suffix].split(), str(file)]
    elif isinstance(command, str) and not Path(command).is_file():
        with ignoring(ValueError):
            if len(words := split_words(command)) > 1:
                command = words
    if isinstance(command, list) and command and _is_only_in_this_python(command[0]):
        command = [program_lookup.console_python(), "-m", *command]
    return program_lookup.command_line(command, argument_words)


def _is_only_in_this_python(executable: object) -> bool:
    """Return True for a framework's command that isn't on the PATH because its environment isn't activated."""
    if executable not in PYTHON_COMMANDS or program_lookup.find_executable(str(executable)):
        return False
    return importlib.util.find_spec(str(executable)) is not None


def fill_placeholders(word: str, **values: str) -> str:
    """Return the word with {name}, {queue} and {url} filled in. Other braces stay, such as those of JSON."""
    return _PLACEHOLDER.sub(lambda found: values[found[1]], word)
