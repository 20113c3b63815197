"""Remove the ports, folders and host name of the machine that ran a lesson from the lesson's outputs."""

import re
import socket

from nbformat import NotebookNode

REPLACEMENTS = (
    # The lab's own progress lines around a restart. The line that says how long it took stays.
    (re.compile(r"^(?:Starting|Stopping) RabbitMQ.*…(?:\n|\Z)", re.MULTILINE), ""),
    (re.compile(r"(?<=RabbitMQ is ready) at \S+(?= \()"), ""),
    # A link to the management UI, whose text is only directions.
    (re.compile(r'<a href="[^"]*"[^>]*>Management UI → [^<]*</a>'), ""),
    # RabbitMQ's default ports are the same everywhere.
    (re.compile(r"\b(127\.0\.0\.1:|127\.0\.0\.1', |localhost:)(?!1?5672\b)\d{4,5}\b"), r"\1PORT"),
    # The folder of a file in a traceback.
    (re.compile(r'(?<=File ")(?:/|[A-Za-z]:\\)[^"\n]*[/\\]'), ""),
    # A node's name, or a connection's.
    (re.compile(rf"(@|\d on ){re.escape(socket.gethostname())}\b"), r"\1HOST"),
)
TEXT_TYPES = ("text/plain", "text/html", "text/markdown")


def without_build_machine(text: str) -> str:
    """Return the text without anything that is specific to this machine."""
    for pattern, replacement in REPLACEMENTS:
        text = pattern.sub(replacement, text)
    return text


def remove_build_machine(output: NotebookNode) -> None:
    """Apply ``without_build_machine`` to every text of a cell's output."""
    if "text" in output:
        output.text = without_build_machine(output.text)
    for kind in TEXT_TYPES:
        if kind in output.get("data", {}):
            output.data[kind] = without_build_machine(output.data[kind])
