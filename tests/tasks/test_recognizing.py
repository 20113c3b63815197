"""A task is told from another system's message, and the reason never quotes the message."""

import json

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit import tasks
from labkit.tasks.handlers import HANDLERS
from labkit.tasks.recognizing import why_unreadable

seeded = settings(max_examples=150, derandomize=True, deadline=None)
SECRET = "hunter2"


def is_task(body, content_type=None, *, from_lab=False, sentences=False):
    return why_unreadable(body, content_type, from_lab=from_lab, sentences=sentences) is None


@pytest.mark.parametrize(
    "body",
    [
        b"Hello World!",
        b"First message.",
        b"Second message..\n",
        tasks.dots(1).body,
        tasks.timed(0.5).body,
        tasks.arithmetic("multiply", 1, 5).body,
        pytest.param(tasks.job("send-email", {"user_id": 42}).body, id="a job with a random ID"),
    ],
)
def test_any_program_can_publish_the_documented_tasks(body):
    assert is_task(body)


@pytest.mark.parametrize(
    ("body", "content_type"),
    [
        (b"", None),
        (b"order 42", "text/plain"),
        (b"https://example.org/a.png", None),
        (b"Ship order 42.", None),
        (b"Dear Ada,\nto be continued...", None),
        (b"\x08\x01\x12\x02..", None),
        (b"\x80\x04..", None),
        (b"wait..", "application/x-protobuf"),
        (b"[[7], {}, {}]", "application/json"),
        (b'{"order": 42}', None),
        (b'{"task": "sum", "start": 1, "end": 2}', "text/plain"),
        (b'{"task": "shop.send", "args": [7]}', "application/json"),
        (b'{"job_id": "7", "operation": "send-email", "payload": {"to": "ada"}}', None),
    ],
)
def test_another_systems_message_is_no_task(body, content_type):
    assert not is_task(body, content_type)


def test_a_sentence_is_a_task_only_on_request():
    assert is_task(b"My task.", sentences=True)
    assert not is_task(b"order 42", sentences=True)


def test_the_labs_own_message_needs_no_dots_and_may_fail_but_must_name_a_known_task():
    assert is_task(b"two words", "text/plain", from_lab=True)
    assert is_task(b'{"task": "sum"}', "application/json", from_lab=True)
    assert not is_task(b'{"task": "unknown"}', "application/json", from_lab=True)


values = st.sampled_from([SECRET, [SECRET], {SECRET: 1}, {"month": SECRET}, -1, 7, None, *HANDLERS])
names = st.sampled_from(["task", "operation", "job_id", "payload", "cost", "start", "end", SECRET])
objects = st.dictionaries(names, values).map(lambda fields: json.dumps(fields).encode())
bodies = objects | st.binary().map(lambda start: start + SECRET.encode())


@seeded
@given(bodies, st.sampled_from([None, "text/plain", "application/json", SECRET]), st.booleans())
def test_no_message_raises_or_is_quoted(body, content_type, from_lab):
    assert SECRET not in (why_unreadable(body, content_type, from_lab=from_lab, sentences=False) or "")
