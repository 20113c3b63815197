"""Check the arguments with which the judge calls a Celery task or a dramatiq actor."""

import json
import re
from dataclasses import dataclass
from typing import Any

from labkit.base import checks
from labkit.tools.judge.messages.recorded_message import MARKERS
from labkit.tools.judge.messages.user_tasks import SECONDS

_STRING_OR_PLACEHOLDER = re.compile(r'"(?:\\.|[^"\\])*"|(\{(?:number|seconds)\})')


@dataclass(frozen=True)
class TaskCall:
    """The arguments of one call, in which strings may contain {number} and {seconds}."""

    args: list[Any]
    kwargs: dict[str, Any]

    @classmethod
    def checked(cls, args: object, kwargs: object, prefix: str = "") -> TaskCall:
        """Return the call. Both are Python values, or JSON as on the command line. Raises UsageError otherwise."""
        return cls(
            _parsed(f"{prefix}args", args, list, 'Use a JSON list, such as [7, "a@example.com"].'),
            _parsed(f"{prefix}kwargs", kwargs, dict, 'Use a JSON object, such as {"order": 7}.'),
        )

    @property
    def sets_duration(self) -> bool:
        """True if an argument tells the task how long to take."""
        return SECONDS in json.dumps([self.args, self.kwargs])

    def with_markers(self) -> dict[str, Any]:
        """Return ``args`` and ``kwargs`` with the values that stand for the placeholders in a first run."""
        text = json.dumps({"args": self.args, "kwargs": self.kwargs})
        for placeholder, marker in MARKERS.items():
            text = text.replace(f'"{placeholder}"', marker).replace(placeholder, marker)
        return dict(json.loads(text))


def _parsed(name: str, value: object, kind: type, do: str) -> Any:
    if value is None:
        return kind()
    try:
        text = value if isinstance(value, str) else json.dumps(value)
        # A placeholder doesn't need quotation marks: [7, {seconds}]
        parsed = json.loads(_STRING_OR_PLACEHOLDER.sub(_quoted, text))
    except (TypeError, ValueError, RecursionError) as error:
        raise checks.refused(name, value, do) from error
    if not isinstance(parsed, kind):
        raise checks.refused(name, value, do)
    return parsed


def _quoted(match: re.Match[str]) -> str:
    return f'"{match[1]}"' if match[1] else match[0]
