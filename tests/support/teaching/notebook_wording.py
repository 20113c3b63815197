"""Recognize wording that only makes sense in a running notebook, or on the machine that built the website."""

import re

NOTEBOOK_WORDING = re.compile(
    r"""
    shift\s?\+\s?enter | \bcells?\b | \bthis\ notebook | jupyter | vs\ code | \bkernel\b | run\ all\b
    | file\ → | double-click | %%\w+ | \bthe\ panel\b | \bpress\ \W*run\b | \bpress\ the\ \W*(kill\W*)?button
    | \bchange\ the\ (settings|experiment) | \bedit\ the\ (\w+\ )?experiment | \brerun | run\ (this|that)\ section
    | follow\ the\ link | \bchecker\b | not\ attempted | not\ quite | \bfind\ out:
    | \.check\( | lesson\.predict\( | answers_\w+\. | panels\.\w+\(
    """,
    re.IGNORECASE | re.VERBOSE,
)


def notebook_wording(text):
    """Return each such phrase in the text, with the words around it."""
    return [text[max(0, match.start() - 40) : match.end() + 40] for match in NOTEBOOK_WORDING.finditer(text)]
