"""Make an HTML file of a lesson that was run, to keep or to hand in; it needs no kernel, no broker and no network."""

from labkit.handout.executed_notebook import (
    CLAIMS,
    ExecutedNotebook,
    run_notebook,
    run_notebooks,
    saved_notebook,
)
from labkit.handout.page import for_readers, index, page, plain_text, speaker_notes, with_working_links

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
