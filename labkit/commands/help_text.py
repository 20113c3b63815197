"""Show the lab's command in usage lines and examples as the user would type it on this system."""

import argparse
import contextlib
import re
from collections.abc import Iterator
from typing import Any, NoReturn

from labkit.base.redaction import Command
from labkit.base.typed_commands import lab_command

# At the start of a usage line, or of an indented example in a description.
_PROGRAM_NAME = re.compile(r"^( *)labkit\b", re.MULTILINE)


class Parser(argparse.ArgumentParser):
    """A parser that works out the lab's command only when it prints help, since that may start another Python."""

    def format_usage(self, *args: Any, **kwargs: Any) -> str:
        """Return the usage line. argparse passes a formatter, here and to ``format_help``."""
        with self._with_typed_command():
            return super().format_usage(*args, **kwargs)

    def format_help(self, *args: Any, **kwargs: Any) -> str:
        """Return the text of ``--help``."""
        with self._with_typed_command():
            return super().format_help(*args, **kwargs)

    def error(self, message: str) -> NoReturn:
        """Print a usage error and exit. It may quote a misplaced URL or command, so hide any secrets."""
        super().error(Command(message))

    @contextlib.contextmanager
    def _with_typed_command(self) -> Iterator[None]:
        command = lab_command()
        originals = {name: getattr(self, name) for name in ("prog", "usage", "description", "epilog")}
        for name, text in originals.items():
            if text:
                # argparse always treats a custom usage line as a format string.
                typed = command.replace("%", "%%") if name == "usage" else command
                setattr(self, name, _replace_program(text, typed))
        try:
            yield
        finally:
            for name, text in originals.items():
                setattr(self, name, text)


def _replace_program(text: str, command: str) -> str:
    return _PROGRAM_NAME.sub(lambda line: line[1] + command, text)
