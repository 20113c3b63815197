"""What lesson 05a asks of the learner's programs: the queue, the valid tasks, and the malformed ones."""

import json
import math
import random
import re
from collections.abc import Iterator
from dataclasses import dataclass

from labkit.base.log import ignoring

QUEUE = "calculations"
RETRY_WITHIN = 5.0  # seconds after a timeout
# Bodies, and what's wrong with each
MALFORMED = {
    b"sum 1 to 100": "isn't JSON",
    b'{"task": "divide", "start": 1, "end": 100}': "names an unknown operation",
    b'{"task": "sum", "start": 1}': "lacks a field",
    b'{"task": "sum", "start": "one", "end": "ten"}': "has words in place of numbers",
    b"[1, 100]": "isn't a JSON object",
    b"\xff\xd8\xff": "isn't even text",
}
RANGE_SPACING = 100  # between the starts of two tasks, so that no number is in both


@dataclass(frozen=True)
class Calculation:
    """A valid task. ``operation`` is "sum" or "multiply", and the range includes its ``end``."""

    operation: str
    start: int
    end: int

    @property
    def fields(self) -> dict[str, object]:
        """The task as the dictionary that the lesson specifies."""
        return {"task": self.operation, "start": self.start, "end": self.end}

    @property
    def body(self) -> bytes:
        """The body of its message."""
        return json.dumps(self.fields).encode()

    @property
    def result(self) -> int:
        """The sum or the product."""
        numbers = range(self.start, self.end + 1)
        return sum(numbers) if self.operation == "sum" else math.prod(numbers)

    def is_body(self, body: bytes) -> bool:
        """Return True if a message with this body carries the task. It may have more fields."""
        with ignoring(ValueError):
            fields = json.loads(body)
            return isinstance(fields, dict) and self.fields.items() <= fields.items()
        return False

    def is_named_in(self, text: str) -> bool:
        """Return True if the text has both ends of the range, in whichever form a worker keeps its tasks."""
        return {str(self.start), str(self.end)} <= set(re.findall(r"-?\d+", text))

    def is_result(self, text: str) -> bool:
        """Return True if the text is the result, as an integer or as a float."""
        return text in (str(self.result), f"{self.result}.0")

    def __str__(self) -> str:
        return f"{self.operation} {self.start} {self.end}"


def fresh_ranges() -> Iterator[tuple[int, int]]:
    """Yield ranges that differ from check to check, because a worker may remember the tasks that it has done."""
    start = random.randrange(1_000, 90_000)
    while True:
        yield start, start + random.randint(2, 4)
        start += RANGE_SPACING
