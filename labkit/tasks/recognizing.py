"""Tell a task from another system's message, for a worker on a queue that may be somebody else's."""

import re

from labkit.errors import TaskError
from labkit.tasks import JSON, TEXT
from labkit.tasks.handlers import HANDLERS, parse, perform

# The examples in https://www.rabbitmq.com/tutorials/tutorial-two-python that read like anybody's text.
TUTORIAL_MESSAGES = ("Hello World!", "First message.")
_ENDS_LIKE_A_SENTENCE = re.compile(r"[^. ]\.\Z")


def why_unreadable(body: bytes, content_type: str | None, *, from_lab: bool, sentences: bool) -> str | None:
    """Return why a message isn't a task, or None if it is one. The reason never quotes the message.

    Args:
        from_lab: Whether the lab published the message. Any text is then a task, and a task may have invalid fields.
        sentences: Whether another program's text is a task if it ends in a single period, as any sentence does.
    """
    media_type = (content_type or "").partition(";")[0].strip().lower()
    if not from_lab and media_type not in ("", TEXT, JSON):
        return "its content type is neither text/plain nor application/json"
    try:
        task = parse(body, None, content_type)
    except TaskError as error:
        if error.field == "body":
            return "its body is neither UTF-8 text nor a JSON object"
        return f"its JSON has no valid {error.field!r} field"
    if task.kind not in HANDLERS:
        return f"its JSON names none of the tasks that this worker knows ({', '.join(sorted(HANDLERS))})"
    if from_lab:
        return None
    if task.content_type == TEXT:
        return _why_not_dotted(body.decode().strip(), sentences)
    try:
        # The built-in handlers only compute, and they're what validates the fields.
        perform(task)
    except TaskError as error:
        return f"its JSON has no valid {error.field!r} field"
    return None


def _why_not_dotted(text: str, sentences: bool) -> str | None:
    if text in TUTORIAL_MESSAGES:
        return None
    if not text.isprintable() or not text.endswith("."):
        return "it isn't a line of text that ends in dots"
    if not sentences and _ENDS_LIKE_A_SENTENCE.search(text):
        return "it ends in a single period, like any sentence"
    return None
