"""Check the form that all of the lab's error messages have."""

import re

SENTENCE = re.compile(r"([A-Z][a-z]|\d|/|[A-Z]:\\).*[.?]", re.DOTALL)


def explains(error):
    """Return True if an error says what happened and what to do about it, each in a complete sentence."""
    return all(SENTENCE.fullmatch(text) for text in (error.what, error.do))
