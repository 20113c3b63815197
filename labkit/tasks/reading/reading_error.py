"""The error for a file that can't be read without help, with advice that suits each way of using the lab."""

import re
from collections.abc import Sequence
from typing import Literal

from labkit.base.words import listed
from labkit.errors import UsageError

Interface = Literal["python", "command line", "upload"]


class ReadingError(UsageError):
    """Raised when a table of tasks can only be read with another option, or after a change to the file.

    Attributes:
        do: What to do about it, in terms of the arguments of ``tasks.read``.
        in_file: What to change in the file, for users who can't pass options, as after an upload.
        options: The alternative options that would help, such as "dates=day-first".
    """

    def __init__(self, what: str, *, in_file: str, options: Sequence[str]) -> None:
        """``in_file`` is a sentence, and the ``options`` are alternatives such as "dates=day-first"."""
        self.in_file = in_file
        self.options = tuple(options)
        super().__init__(what, do=advice(in_file, options, "python"))

    @property
    def on_command_line(self) -> str:
        """What to do about the error, in terms of the options of ``labkit plan`` and ``labkit compare``."""
        return advice(self.in_file, self.options, "command line")


def advice(in_file: str, options: Sequence[str], interface: Interface) -> str:
    """Return a sentence with the change ``in_file`` and the ``options``, written as the interface needs them.

    Each option is an alternative: "unit=ms", or "start=began end=done" for two that go together.
    """
    if interface == "upload" or not options:
        return in_file
    alternatives = []
    for option in options:
        settings = [setting.split("=", 1) for setting in re.split(r" (?=end=)", option)]
        if interface == "python":
            alternatives.append(", ".join(f'{name}="{value}"' for name, value in settings))
        else:
            alternatives.append(" ".join(f"--{name} {_quoted(value)}" for name, value in settings))
    verb = "pass" if interface == "python" else "use"
    return f"{in_file.removesuffix('.')}, or {verb} {listed(alternatives, 'or')}."


def _quoted(value: str) -> str:
    return value if re.fullmatch(r"[\w.:-]+", value) else f'"{value}"'
