"""The error for a file that can't be read without help, with advice that suits each way of using the lab."""

from __future__ import annotations

from collections.abc import Sequence

from labkit.errors import UsageError
from labkit.words import listed


class ReadingError(UsageError):
    """A table of tasks can be read only after a change to the file, or with one of the ``options`` of ``tasks.read``.

    ``do`` is the advice for Python, ``on_command_line`` for commands, and ``in_file`` for someone who can only change
    the file, as after an upload.
    """

    def __init__(self, what: str, *, in_file: str, options: Sequence[str]) -> None:
        """``in_file`` is a sentence, and the ``options`` are alternatives such as "dates=day-first"."""
        self.in_file = in_file
        self.options = tuple(options)
        super().__init__(what, do=self._advice("pass", '{}="{}"'))

    @property
    def on_command_line(self) -> str:
        """The advice with the options of ``labkit plan`` and ``labkit compare``."""
        return self._advice("use", "--{} {}").replace("--task_class", "--class")

    def _advice(self, verb: str, template: str) -> str:
        spelled = [template.format(*option.split("=")) for option in self.options]
        return f"{self.in_file.removesuffix('.')}, or {verb} {listed(spelled, 'or')}."
