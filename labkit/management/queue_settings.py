"""Decide which value applies to a queue, given its argument and its policy.

The rules are those of ``rabbit_amqqueue_process.erl`` and ``rabbit_quorum_queue.erl`` in RabbitMQ 3.13 to 4.3, except
that 3.13 applies a policy's ``expires`` to a quorum queue even if the argument is lower.
"""

from typing import Any

LIMITS = ("max-length", "max-length-bytes", "message-ttl", "expires", "delivery-limit", "consumer-timeout")


def effective_setting(queue_type: str, name: str, argument: Any, policy: Any) -> Any:
    """Return the value that RabbitMQ uses. None stands for a value that isn't set."""
    if name == "overflow" and queue_type == "quorum":
        overflow = policy or argument
        # A quorum queue doesn't support this mode, and falls back to its default.
        return "drop-head" if overflow == "reject-publish-dlx" else overflow
    if name in LIMITS and isinstance(argument, int) and isinstance(policy, int):
        lower, higher = sorted((argument, policy))
        # A negative delivery limit means "unlimited".
        return higher if lower < 0 else lower
    return policy if argument is None else argument
