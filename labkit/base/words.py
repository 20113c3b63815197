"""Text helpers for messages, charts and tables: lists, numbers with nouns, durations, shortened names."""

import re
import shlex
import sys
from collections.abc import Sequence

# A backslash escapes the next character, but on Windows it separates the folders of a path.
ESCAPE = "" if sys.platform == "win32" else "\\"
MAX_NAMED = 4  # workers, tasks or queues that a sentence names one by one
MAX_SECONDS_SHOWN = 600  # longer durations are given in minutes, hours or days
_LONG_UNITS = {"days": 86_400, "h": 3600, "min": 60}  # seconds
# https://owasp.org/www-community/attacks/CSV_Injection
_FORMULA_STARTS = ("=", "+", "-", "@")
# Japanese and Chinese keyboards type these instead of the ASCII characters from "!" to "~".
_FULL_WIDTH = {code + 0xFEE0: code for code in range(ord("!"), ord("~") + 1)}
_CONTROL_CHARACTERS = {code: "·" for code in (*range(32), *range(127, 160)) if chr(code) not in "\n\t"}


def listed(parts: Sequence[str], last: str = "and") -> str:
    """Join the parts as in a sentence: "a, b and c"."""
    return parts[0] if len(parts) == 1 else f"{', '.join(parts[:-1])} {last} {parts[-1]}" if parts else ""


def some(parts: Sequence[str], most: int = 8) -> str:
    """Join the parts as in a sentence, and only count those beyond ``most``: "a, b and 5 more"."""
    if len(parts) <= most:
        return listed(parts)
    return f"{', '.join(parts[: most - 1])} and {len(parts) - most + 1} more"


def as_text(value: object) -> str:
    """Return a field of a message as a string, whatever type its client gave it; "" if it is no text."""
    if isinstance(value, str):
        return value
    return value.decode("utf-8", "replace") if isinstance(value, bytes) else ""


def split_words(command: str) -> list[str]:
    """Split a command line as a shell does. Raises ValueError if a quotation mark is open."""
    words = shlex.shlex(command, posix=True, punctuation_chars=False)
    words.whitespace_split, words.commenters, words.escape = True, "", ESCAPE
    return list(words)


def plural(number: int, one: str, many: str | None = None) -> str:
    """Return the number with its noun: "1 task", "2 tasks"."""
    return f"{number:,} {one if number == 1 else many or one + 's'}"


def duration(seconds: float, *, precise: bool = False) -> str:
    """Format a duration about as precisely as it can be reproduced: "20 ms", "0.55 s", "3.3 s", "10.5 min", "2.0 days".

    An int stands for whole seconds, such as a rounded estimate, and gets no decimals: "4 s". To tell close
    durations apart, ``precise`` gives all seconds two decimals.
    """
    if seconds < 0.0005:
        return "0 s"
    if seconds < 0.0995:
        return f"{seconds * 1000:.0f} ms"
    if seconds < (MAX_SECONDS_SHOWN if precise else 0.995):
        return f"{seconds:.2f} s"
    if seconds < MAX_SECONDS_SHOWN:
        text = f"{seconds:.0f}" if isinstance(seconds, int) or seconds >= 100 else f"{seconds:.1f}"
        return f"{text.removesuffix('.0') if seconds >= 10 else text} s"
    unit, size = next((unit, size) for unit, size in _LONG_UNITS.items() if seconds >= 2 * size)
    return f"{seconds / size:,.1f} {unit}"


def prefetch_limit(prefetch: int | None) -> str:
    """Return "prefetch 1", or "no prefetch limit" for None."""
    return "no prefetch limit" if prefetch is None else f"prefetch {prefetch}"


def called(name: str, most: int = 24) -> str:
    """Return the name for a title or a sentence, shortened to ``most`` characters."""
    return name if len(name) <= most else cut(name, most - 1)


def plain(text: str) -> str:
    """Replace control characters, so that foreign text cannot send escape sequences to a terminal."""
    return text.translate(_CONTROL_CHARACTERS)


def half_width(text: str) -> str:
    """Replace full-width digits, letters and punctuation with their ASCII forms."""
    return text if text.isascii() else text.translate(_FULL_WIDTH)


def numbered_twins(names: Sequence[str]) -> list[str]:
    """Return the names with "(1)", "(2)" and so on after those that occur more than once."""
    return [
        f"{name} ({names[: index + 1].count(name)})" if names.count(name) > 1 else name
        for index, name in enumerate(names)
    ]


def csv_text(text: str) -> str:
    """Return a user's text as a CSV cell that a spreadsheet won't evaluate as a formula."""
    is_formula = text.startswith(("\t", "\r")) or half_width(text).lstrip().startswith(_FORMULA_STARTS)
    return f"'{text}" if is_formula else text


def cut(text: str, keep: int) -> str:
    """Return ``keep`` characters of the text, with "…" in place of its middle."""
    tail = keep // 2
    return f"{text[: keep - tail]}…{text[len(text) - tail :] if tail else ''}"


def brief(value: object, most: int = 80) -> str:
    """Return the repr of a value for an error message, cut after ``most`` characters."""
    try:
        text = repr(value)
    except Exception:  # a number of thousands of digits, or an object that fails at it
        return f"<unprintable {type(value).__name__}>"
    return text if len(text) <= most else f"{text[:most]}…"


def natural(name: str) -> list[tuple[int, int, str]]:
    """Return a sort key that puts worker-2 before worker-10."""
    return [
        (0, int(part), "") if part.isdecimal() else (1, 0, part) for part in re.split(r"(\d+)", name) if part
    ]
