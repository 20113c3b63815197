"""Write the lines of plain pika that a strategy shows. A ``queue`` here is a Python expression."""

import json
from collections.abc import Mapping, Sequence
from dataclasses import fields
from typing import Any

from labkit.base.redaction import Command, hide_url_passwords
from labkit.clients.declaration import YES, declared
from labkit.clients.worker_settings import TeamSettings

POOL_CALLBACK = "submit_to_pool"
ROUTING_METHODS = ("queue_for", "choose_queue", "priority_for", "queue_arguments", "queues_for")


def literal(value: object) -> str:
    """Return a value as Python code, with strings in double quotes and ``***`` in place of secrets."""
    if isinstance(value, str):
        return json.dumps(Command(value), ensure_ascii=False)
    if isinstance(value, Mapping):
        return "{" + ", ".join(f"{literal(key)}: {literal(item)}" for key, item in value.items()) + "}"
    return hide_url_passwords(repr(value))


def declare(queue: str, queue_type: str, arguments: Mapping[str, Any] | str = "") -> str:
    """Return the line that declares a durable queue. ``arguments`` is a mapping, or an expression that yields one."""
    of_type = {} if queue_type == "classic" else {"x-queue-type": queue_type}
    if arguments and isinstance(arguments, str):
        expression = f"{literal(of_type)} | {arguments}" if of_type else arguments
    else:
        combined = {**of_type, **arguments} if isinstance(arguments, Mapping) else of_type
        expression = literal(combined) if combined else ""
    more = f", arguments={expression}" if expression else ""
    return f"channel.queue_declare({queue}, durable=True{more})"


def publish(queue: str, priority: str = "") -> list[str]:
    """Return the lines that publish ``body``, with the message priority that this expression yields."""
    if not priority:
        return [f'channel.basic_publish("", {queue}, body)']
    return [
        f"properties = pika.BasicProperties(priority={priority})",
        f'channel.basic_publish("", {queue}, body, properties)',
    ]


def loads(source: str) -> list[str]:
    """Return the lines that find the load of each of the ``queues``, from "exact" counts or from the "api"."""
    if source == "exact":
        return [
            "loads = {queue: published[queue] - finished[queue] for queue in queues}  # as workers report"
        ]
    return [
        'replies = {queue: requests.get(f"{api}/queues/%2F/{queue}", auth=auth) for queue in queues}',
        'loads = {queue: reply.json().get("messages", 0) for queue, reply in replies.items()}',
    ]


def limit(prefetch: int | None) -> list[str]:
    """Return the line that sets the prefetch count, if there is one."""
    return [] if prefetch is None else [f"channel.basic_qos(prefetch_count={prefetch})"]


def auto_ack(ack: str) -> str:
    """Return the argument for automatic acknowledgement, with its comma, if that is used."""
    return ", auto_ack=True" if ack == "automatic" else ""


def callback(strategy: TeamSettings) -> str:
    """Return the name of the function that gets each message."""
    return "ack_then_work" if _acks_first(strategy) else "work"


def consume(queue: str, strategy: TeamSettings, priority: str) -> str:
    """Return the line that subscribes to a queue, with the consumer priority that this expression yields."""
    more = f', arguments={{"x-priority": {priority}}}' if priority else ""
    function = POOL_CALLBACK if strategy.concurrency > 1 else callback(strategy)
    return f"channel.basic_consume({queue}, {function}{auto_ack(strategy.ack)}{more})"


def _acknowledgement(strategy: TeamSettings) -> list[str]:
    """Return the lines that acknowledge in an unusual way. Normally, ``work`` acknowledges when it has finished."""
    if strategy.ack == "forgotten":
        return ["# The bug: work() never calls basic_ack."]
    if not _acks_first(strategy):
        return []
    return [
        f"def {callback(strategy)}(channel, method, properties, body):",
        "    channel.basic_ack(method.delivery_tag)",
        "    work(channel, method, properties, body)  # must not acknowledge again",
        "",
    ]


def _pool(strategy: TeamSettings) -> list[str]:
    """Return the lines that process each message in a thread of a pool, and answer from the connection's thread."""
    ack = "lambda: channel.basic_ack(method.delivery_tag)"
    reject = "lambda: channel.basic_reject(method.delivery_tag, requeue=False)"
    in_slot = ["try:", "    process(body)", "except Exception:", '    logging.exception("The task failed")']
    if strategy.ack == "forgotten":
        in_slot.append("# The bug: nothing ever calls basic_ack.")
    elif _acks_first(strategy):
        in_slot.insert(0, f"in_pika_thread({ack})")
    elif strategy.ack == "manual":
        in_slot += [f"    in_pika_thread({reject})", "else:", f"    in_pika_thread({ack})"]
    setup = [f"pool = concurrent.futures.ThreadPoolExecutor({strategy.concurrency})"]
    if strategy.ack == "manual":
        setup.append("in_pika_thread = channel.connection.add_callback_threadsafe  # pika isn't thread-safe")
    return [
        *setup,
        "",
        "def run_in_slot(method, body):",
        *(f"    {line}" for line in in_slot),
        "",
        f"def {POOL_CALLBACK}(channel, method, properties, body):",
        "    pool.submit(run_in_slot, method, body)",
        "",
    ]


def _acks_first(strategy: TeamSettings) -> bool:
    return strategy.ack == "manual" and strategy.ack_when == "before"


def program(strategy: TeamSettings, producer: Sequence[str], worker: Sequence[str]) -> str:
    """Join the producer's and the worker's lines, and add a comment about anything that they leave out."""
    shows_pool = any(POOL_CALLBACK in line for line in worker)
    callbacks = _pool(strategy) if shows_pool else _acknowledgement(strategy)
    lines = ["# Producer", *producer, "", "# Worker", *callbacks, *worker]
    omitted = _omitted(strategy)
    if strategy.concurrency > 1 and not shows_pool:
        omitted.insert(0, f"concurrency={strategy.concurrency}")
    if omitted:
        lines += ["", "# Not shown: " + " ".join(", ".join(omitted).splitlines())]
    return "\n".join(lines) + "\n"


def _omitted(strategy: TeamSettings) -> list[str]:
    """Return the changed settings and the overridden methods that a strategy's code doesn't reflect."""
    omitted = []
    for field in fields(strategy):
        value = getattr(strategy, field.name)
        support = declared(type(strategy), field.name).get("support")
        if value != field.default and (support is None or support.code is not YES):
            omitted.append(f"{field.name}={literal(value)}")
    # The class that writes the code knows only its own methods, except that Strategy shows most of a subclass's.
    *subclasses, base = [owner for owner in type(strategy).__mro__ if "pika_code" in vars(owner)]
    author = subclasses[-1] if subclasses else base
    methods = [*(ROUTING_METHODS if subclasses else ()), "settings_for", "queue_names", "layout"]
    for method in methods:
        if getattr(type(strategy), method) is not getattr(author, method):
            omitted.append(f"{method}()")
    return omitted
