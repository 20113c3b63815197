"""Turn a finished lesson into an HTML page to keep or hand in.

The page works without a kernel, a broker or a network connection. ``python3 -m labkit report`` uses these functions.
"""

from labkit.lesson.handout.executed_notebook import (
    CLAIMS,
    ExecutedNotebook,
    run_notebook,
    run_notebooks,
    saved_notebook,
)
from labkit.lesson.handout.page import for_readers, index, page, plain_text, speaker_notes, with_working_links

__all__ = [
    "CLAIMS",
    "ExecutedNotebook",
    "for_readers",
    "index",
    "page",
    "plain_text",
    "run_notebook",
    "run_notebooks",
    "saved_notebook",
    "speaker_notes",
    "with_working_links",
]
