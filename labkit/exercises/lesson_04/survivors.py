"""Explain which messages survived, for any version of lesson 04's restart experiments."""

from labkit.base.words import plural
from labkit.results.one_run.survival_result import SurvivalMatrix, SurvivalResult


def explain_survivors(matrix: SurvivalMatrix) -> str:
    """Return a line with the counts for each kind of queue and message, and one with the rules behind them."""
    results = {cell: result for cell, result in matrix.items() if result.sent}
    if not results:
        return "The queues were empty, so there were no messages to lose."
    lines = [
        f"{queue.capitalize()}, {messages}: {_fate(result)}." for (queue, messages), result in results.items()
    ]
    if matrix.name.startswith("Without "):
        return "\n".join(["RabbitMQ never went down, so durability wasn't put to the test.", *lines])
    rules = dict.fromkeys(_rule(queue, messages, result) for (queue, messages), result in results.items())
    return "\n".join([*lines, "", " ".join(filter(None, rules))]).strip()


def _fate(result: SurvivalResult) -> str:
    if result.kept is None:
        return f"the queue is gone, along with {plural(result.sent, 'message')}"
    return f"{result.kept:,} of {result.sent:,} survived"


def _rule(queue: str, messages: str, result: SurvivalResult) -> str:
    """Return the rule that this result illustrates, or "" if there is none."""
    if queue.startswith("non-durable") and result.kept is None:
        return "A queue with `durable=False` disappears when RabbitMQ goes down, even if its messages are persistent."
    if result.kept is None:
        return ""
    if result.outcome == "kept":
        if messages in ("confirmed messages", "unconfirmed messages"):
            return ""
        if queue == "quorum queue":
            return "A quorum queue writes every message to disk, whatever its delivery mode."
        if messages == "persistent messages":
            return "RabbitMQ reloads a durable queue and its persistent messages from disk when it starts."
        return ""
    if messages == "transient messages" and queue != "quorum queue":
        return "A classic queue drops its transient messages (`delivery_mode=1`) when RabbitMQ goes down."
    if messages == "confirmed messages":
        return ""
    return "Even a persistent message may exist only in memory until RabbitMQ confirms it, so a crash can lose it."
