"""Say what to change in a program, in terms of its own framework or client library.

advice.json has four parts:

``frameworks``  the advice for each topic, for programs that use a task framework
``clients``     the advice for all other programs; the ``terms`` of their client library are filled in
``terms``       each library's calls and settings
``libraries``   how libraries introduce themselves, in lowercase: part of the product, part of the platform, our name

Advice is a string, "=topic" for the same advice as for another topic, or a list of steps: ["conditions", "text"].
A step is included if all of its conditions hold. Each is a fact about the program, or "!" and a fact that must not
hold; "otherwise" means that no earlier step applies. That is how a setting that is already in effect stays out of
the advice.
"""

import functools
import json
from collections.abc import Collection
from pathlib import Path
from typing import Any

from labkit.tap import amqp_events
from labkit.tap.trial import WireLog
from labkit.tools.judge.judged_program import frameworks
from labkit.tools.judge.running.tapped_program import TappedProgram

ANY_LIBRARY = "AMQP"


@functools.cache
def _texts() -> Any:
    return json.loads(Path(__file__).with_name("advice.json").read_text(encoding="utf-8"))


def advice(topic: str, program: TappedProgram | None) -> str:
    """Return what to change in the program; ``topic`` is one of the topics in advice.json."""
    if program is None:
        return advice_text(topic)
    framework = program.worker.framework or frameworks.recognize(program.wire, program.output)
    facts = program.worker.settings | _facts_in_traffic(program)
    return advice_text(topic, framework, library_of(program.wire), facts)


def advice_text(
    topic: str, framework: str = "", library: str = ANY_LIBRARY, facts: Collection[str] = ()
) -> str:
    """Return the advice for a program with this framework and library, of which these ``facts`` are known."""
    own_advice = _texts()["frameworks"].get(framework, {})
    entry = own_advice.get(topic, _texts()["clients"][topic])
    if isinstance(entry, str) and entry.startswith("="):
        entry = own_advice[entry[1:]]
    steps = [["", entry]] if isinstance(entry, str) else entry
    sentences: list[str] = []
    for conditions, sentence in steps:
        known = {*facts} if sentences else {*facts, "otherwise"}
        if all(_holds(condition, known) for condition in conditions.split()):
            sentences.append(sentence)
    text = " ".join(sentences)
    if topic in own_advice:
        return text
    terms = _texts()["terms"]
    return text.format_map(terms[ANY_LIBRARY] | terms[ANY_LIBRARY if framework else library])


def _holds(condition: str, facts: Collection[str]) -> bool:
    if condition.startswith("!"):
        return condition[1:] not in facts
    return condition in facts


def _facts_in_traffic(program: TappedProgram) -> set[str]:
    """Return what the program's subscription, its declaration of the queue, and its messages show."""
    queue = program.declaration
    arguments = queue.arguments if queue else {}
    deliveries = program.wire.all(amqp_events.Delivered)
    counted = any("x-delivery-count" in (delivery.message.headers or {}) for delivery in deliveries)
    facts = {
        "prefetch_one": program.prefetch == 1,
        "prefetch_set": program.prefetch > 0,
        "quorum": counted or arguments.get("x-queue-type") == "quorum",
        "delivery_limit": "x-delivery-limit" in arguments,
        "dead_letters": "x-dead-letter-exchange" in arguments,
        "time_limit": any(frameworks.carries_time_limit(delivery.message) for delivery in deliveries[:1]),
        "durable": queue is not None and queue.durable,
        "private": queue is not None and queue.private,
    }
    return {fact for fact, holds in facts.items() if holds}


def library_of(wire: WireLog) -> str:
    """Return our name for the client library that has logged in on this wire."""
    client = wire.latest(amqp_events.LoggedIn)
    if client is None:
        return ANY_LIBRARY
    for product, platform, library in _texts()["libraries"]:
        if product in client.product.lower() and platform in client.platform.lower():
            return str(library)
    return ANY_LIBRARY
