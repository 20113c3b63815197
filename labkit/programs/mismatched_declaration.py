"""Say how to fix a declaration that RabbitMQ refused with "inequivalent arg", from the values in its reply."""

import re

_VALUE = r"none|(?:the value )?'.*?'(?: of type '\w+')?"
_MISMATCH = re.compile(
    r"inequivalent arg '(?P<setting>.*?)' for (?P<kind>queue|exchange) '(?P<name>.*?)' in vhost"
    rf"(?: '.*?': received (?P<received>{_VALUE}) but current is (?P<current>{_VALUE}))?"
)
_QUOTED = re.compile(r"(?:the value )?'(?P<text>.*?)'(?: of type '(?P<type>\w+)')?")
_NAMES = ("x-dead-letter-exchange", "x-dead-letter-routing-key", "alternate-exchange")  # strings, even "7"
_PARAMETERS = {
    "durable": "durable",
    "auto_delete": "auto_delete",
    "internal": "internal",
    "type": "exchange_type",
}
_QUEUE_TYPE = "x-queue-type"


def mismatch_advice(error: str) -> str:
    """Return what differs between the two declarations, and how to make them agree; "" for any other error."""
    mismatch = _MISMATCH.search(error)
    if mismatch is None:
        return ""
    setting = mismatch["setting"]
    subject = f"The {mismatch['kind']} {mismatch['name']!r} already exists"
    # RabbitMQ cuts off a long reply.
    if mismatch["current"] is None:
        return f"{subject} with a different {setting!r} setting, and every declaration must match."
    received = _value(setting, mismatch["received"])
    current = _value(setting, mismatch["current"])
    other_way = f"delete the {mismatch['kind']} first"
    if mismatch["kind"] == "queue" and (call := _lab_call(mismatch["name"], setting, received)):
        other_way = f"create the queue with {call}"
    return (
        f"{subject} {_described(setting, current)}, but the program declares it {_described(setting, received)}."
        f" Every declaration must match, so either change the program's declaration, or {other_way}."
    )


def _value(setting: str, words: str) -> bool | int | str | None:
    """Return the Python value that RabbitMQ's words stand for, or None for an argument that isn't there."""
    quoted = _QUOTED.fullmatch(words)
    if quoted is None:
        return None
    text = quoted["text"]
    if quoted["type"] == "longstr" or setting in _NAMES:
        return text
    if text in ("true", "false"):
        return text == "true"
    return int(text) if re.fullmatch(r"-?\d+", text) else text


def _described(setting: str, value: object) -> str:
    if value is None:
        return f"without the argument {setting!r}"
    if setting in _PARAMETERS:
        return f"with {_PARAMETERS[setting]}={value!r}"
    return f"with arguments={ {setting: value} }"


def _lab_call(queue: str, setting: str, value: object) -> str:
    """Return the call of ``Lab.queue`` that gives a queue this setting, or "" if there is none."""
    if setting == "durable":
        return f"lab.queue({queue!r}, durable={value!r})"
    if setting == _QUEUE_TYPE:
        return (
            f"lab.queue({queue!r}, type={value or 'classic'!r})"
            if value in (None, "classic", "quorum")
            else ""
        )
    if setting in _PARAMETERS:
        return ""
    if value is None:
        return f"lab.queue({queue!r}), without that argument"
    return f"lab.queue({queue!r}, arguments={ {setting: value} })"
