"""Send each answer to the teacher's page, in a class that ``labkit class`` has started; elsewhere send nothing.

A message has the question, the answer, the lesson, and a random word for this JupyterLab, but no name. Only the result
of an exercise has the learner's account, and no such word, so that it does not tell whose the answers are. Messages go
to the exchange ``votes`` in the class's own virtual host, where a learner may publish answers and nothing else.

The teacher's side finds the lesson by the question, so a notebook can have any name. The lab's name and the file's name
only tell it which lesson a learner is in, and decide between lessons that ask the same question.

Because votes are anonymous, nothing stops a learner from writing a program that votes twice. The teacher can still see
who is connected in the management UI.

While the broker is down, ``labkit.lesson.outbox`` keeps the answers, with exercise results in the state folder's
``unsent-results/``. A result that version 0.6 left on a laptop doesn't name its class, so the learner is asked to check
that exercise again. If the broker fails during a check, the learner sees an error and the answer isn't graded.
"""

import functools
import json
import os
import secrets
from collections.abc import Callable
from pathlib import Path
from typing import Any

from labkit.lesson import answer_times
from labkit.lesson.lesson_file import lab_name
from labkit.lesson.outbox import CHECK as CHECK
from labkit.lesson.outbox import EXCHANGE as EXCHANGE
from labkit.lesson.outbox import Outbox

CLASS = "LABKIT_CLASS_URL"  # the address of the class's virtual host; without it there is no class
SENDER = "LABKIT_CLASS_SENDER"  # a random word for all kernels of a JupyterLab: its learner counts once
KINDS = ("asked", "vote", "outcome", CHECK)  # the routing keys


def in_class() -> bool:
    """Return True if this notebook's answers go to a teacher's page."""
    return bool(os.environ.get(CLASS))


def send(kind: str, question: str, *, on_reply: Callable[[Any], object] | None = None, **facts: Any) -> None:
    """Send an answer to the class, if there is one, and return at once: no notebook waits for the class's broker.

    If the teacher's page replies, a background thread calls ``on_reply`` with the decoded reply. With or without
    a class, the time of a result is recorded for ``labkit report``.
    """
    if kind in (CHECK, "outcome"):
        answer_times.record(lab_name(), question)
    if address := os.environ.get(CLASS):
        file = Path(os.environ.get("JPY_SESSION_NAME", "")).stem
        who = {} if kind == CHECK else {"who": _sender()}
        message = {**who, "lab": lab_name(), "lesson": file, "question": question, **facts}
        on_body = (lambda body: on_reply(json.loads(body))) if on_reply else None
        _outbox(address).put(kind, json.dumps(message, default=str), on_body)


@functools.cache
def _sender() -> str:
    return os.environ.get(SENDER) or secrets.token_hex(8)


@functools.cache
def _outbox(address: str) -> Outbox:
    return Outbox(address)
