"""A warning about how a file was read, which has to accompany every answer that is based on it."""

from __future__ import annotations

from dataclasses import dataclass

from labkit.tasks.reading.reading_error import Interface, advice


@dataclass(frozen=True)
class Caveat:
    """``what`` is uncertain, and how to settle it: with a change ``in_file``, or with one of the ``options``.

    ``assumption`` completes "assuming …" if a column's meaning was guessed. If the caveat ``is_about_arrivals``, the
    tasks may have arrived earlier than the workload says.
    """

    what: str
    in_file: str
    options: tuple[str, ...] = ()
    assumption: str = ""
    is_about_arrivals: bool = False

    def text(self, interface: Interface = "python") -> str:
        """Return the warning, with advice for someone who uses this interface."""
        return f"{self.what} {advice(self.in_file, self.options, interface)}"

    def __str__(self) -> str:
        return self.text()
