"""Answer notebooks that ask which file holds a lesson's version of a program. It's always the program's own file."""

from __future__ import annotations

from pathlib import Path

lesson_versions: dict[str, str] = {}


def lesson_version(command: str | Path) -> str | Path:
    """Return the name that was passed in."""
    return command
