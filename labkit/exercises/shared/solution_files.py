"""Split a solution that consists of several programs. Each one starts with a line like ``# --- worker.py ---``."""

import re

HEADER = re.compile(r"^# --- (\S+\.py) ---\n", re.MULTILINE)


def solution_files(solution: str) -> dict[str, str]:
    """Return the source of each program by its file's name, in order; nothing if the solution has no such lines."""
    _, *parts = HEADER.split(solution)
    return {name: f"{source.strip()}\n" for name, source in zip(parts[::2], parts[1::2], strict=True)}
