"""Spell the lab's symbols, such as "→", in ASCII where the output's encoding lacks them. Standard library only."""

import codecs
import functools
import sys

ASCII_SYMBOLS = {
    "…": "...",
    "→": "->",
    "–": "-",
    "·": "-",
    "“": '"',
    "”": '"',
    "×": "x",
    "÷": "/",
    "±": "+/-",
    "µ": "u",
    "✔": "+",
    "✘": "x",
    "✕": "x",
    "█": "#",
    "░": ".",
}
STRICT_HANDLERS = ("strict", "surrogateescape")  # Python's defaults, which raise UnicodeEncodeError


def printable(text: str) -> str:
    """Return ``text`` in a form that stdout can encode. The stream itself may belong to the user's program."""
    if getattr(sys.stdout, "errors", None) not in STRICT_HANDLERS:
        return text
    encoding = sys.stdout.encoding
    return text.encode(encoding, error_handler(encoding)).decode(encoding)


def error_handler(fallback: str) -> str:
    """Register an error handler for characters that a stream's encoding lacks, and return its name."""
    name = f"labkit-{fallback}"
    codecs.register_error(name, functools.partial(_substitute, fallback))
    return name


def _substitute(fallback: str, error: UnicodeError) -> tuple[str | bytes, int]:
    """Spell one of the lab's symbols in ASCII; write any other character in the ``fallback`` encoding, or escaped."""
    assert isinstance(error, UnicodeEncodeError)
    text = error.object
    position = error.start
    character = text[position]
    end = position + 1
    if character == "…" and text[position - 1 : position].strip() and text[end : end + 1].isalnum():
        return "~", end  # inside a shortened name, which must still fit its column
    if character in ASCII_SYMBOLS:
        return ASCII_SYMBOLS[character], end
    return character.encode(fallback, "backslashreplace"), end
