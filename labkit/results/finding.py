"""A finding: something that a record shows, with its numbers, apart from the words for it."""

from abc import ABC, abstractmethod


class Finding(ABC):
    """Something that the record of a run or a comparison shows, such as the cause of a delay.

    Each kind of finding is a frozen dataclass whose fields are its numbers and names. Times are seconds in the
    workload's own units. The code that reads the record returns findings and writes no text, and ``text`` reads only
    the fields and does no arithmetic, so that each can be tested without the other.
    """

    @abstractmethod
    def text(self) -> str:
        """Return the finding as a clause or a sentence, without a final period."""
