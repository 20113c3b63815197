"""The target for waiting times: "95% < 30s"."""

import re
from dataclasses import dataclass

from labkit.base.words import duration
from labkit.errors import UsageError
from labkit.tasks.reading.recorded import Seconds
from labkit.tasks.typed_durations import parse_duration


@dataclass(frozen=True)
class Target:
    """A target for waiting times, such as "95% of the tasks wait less than 30 seconds".

    Attributes:
        share: The fraction of the tasks, from 0 to 1, that must start in time.
        seconds: The time that those tasks' waits must stay below, in seconds.
    """

    share: float
    seconds: float

    @property
    def text(self) -> str:
        """The target in short, such as "95% < 30 s"."""
        return f"{self.share * 100:g}% < {duration(self.seconds)}"

    def share_on_time(self, waits: Seconds) -> float:
        """Return the fraction of these waits that are short enough."""
        return float((waits < self.seconds).mean())

    @classmethod
    def parse(cls, text: str) -> Target:
        """Parse a target such as "95% < 30s". The unit can be ms, s, min or h.

        Raises:
            UsageError: If the text isn't a valid target.

        Example:
            >>> Target.parse("95% < 2 min")
            Target(share=0.95, seconds=120.0)
        """
        refused = f"{text!r} is not a valid target for the waiting time."
        match = re.fullmatch(r"(\d+(?:[.,]\d+)?)\s*%?\s*<=?\s*(.+)", str(text).strip())
        percent = float(match[1].replace(",", ".")) if match else 0.0
        if match is None or not 0 < percent <= 100:
            raise UsageError(refused, do='Use the form "95% < 30s". The unit can be ms, s, min or h.')
        try:
            return cls(percent / 100, parse_duration(match[2]))
        except UsageError as error:
            raise UsageError(refused, do=error.do) from error
