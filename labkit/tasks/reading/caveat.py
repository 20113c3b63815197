"""A warning about how a file was read, which has to accompany every answer that is based on it."""

from dataclasses import dataclass

from labkit.tasks.reading.reading_error import Interface, advice


@dataclass(frozen=True)
class Caveat:
    """``what`` is uncertain, and how to settle it: with a change ``in_file``, or with one of the ``options``.

    ``assumption`` completes "assuming …" if a column's meaning was guessed. If the caveat ``is_about_arrivals``, the
    tasks may have arrived earlier than the workload says. If it ``suggests_batch``, the advice also says how to
    ignore the arrival times.
    """

    what: str
    in_file: str
    options: tuple[str, ...] = ()
    assumption: str = ""
    is_about_arrivals: bool = False
    suggests_batch: bool = False

    def text(self, interface: Interface = "python") -> str:
        """Return the warning, with advice for someone who uses this interface."""
        text = f"{self.what} {advice(self.in_file, self.options, interface)}"
        if not self.suggests_batch or interface == "upload":
            return text
        how = 'pass arrival="none"' if interface == "python" else "use --arrival none"
        return f"{text} To treat the tasks as one batch, {how}."

    def __str__(self) -> str:
        return self.text()
