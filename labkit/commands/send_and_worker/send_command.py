"""Publish each MESSAGE to a queue. Every dot in a message stands for one second of work for `labkit worker`.

On a broker by URL, the default queue is used only if it's missing, or if `send` or `worker` created it. To publish to
any other queue, name it with --queue.
"""

import argparse
import json
from uuid import uuid4

lazy import pika
lazy from pika.exceptions import AMQPError, NackError, UnroutableError

from labkit.base.progress import say
from labkit.commands.shared import arguments
from labkit.errors import BrokerError, QueueMissingError
from labkit.setup import bootstrap
lazy from labkit.brokers.connection import explain
lazy from labkit.commands.send_and_worker import queue_declaration
lazy from labkit.tasks.task import APP_ID


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit send``."""
    parser.add_argument(
        "message",
        nargs="+",
        metavar="MESSAGE",
        help='text or JSON; use quotes if it contains spaces, as in "two words.."',
    )
    arguments.add_queue(parser)
    parser.set_defaults(queue=None)
    arguments.add_option(parser, "--count N", "publish each message N times", arguments.positive, 1)


def run(args: argparse.Namespace) -> int:
    """Publish persistent messages, each confirmed by the broker before it is reported as sent."""
    bootstrap.ensure_environment(args.argv)

    from labkit.brokers import connect

    broker = arguments.running_broker(args.url)
    parameters = broker.parameters("labkit send")
    total, sent = args.count * len(args.message), 0
    try:
        connection = connect(parameters)
        args.queue = queue_declaration.open_queue(connection, broker, args)
        channel = connection.channel()
        channel.confirm_delivery()
        for _ in range(args.count):
            for text in args.message:
                properties = pika.BasicProperties(
                    delivery_mode=pika.DeliveryMode.Persistent,
                    message_id=uuid4().hex,
                    content_type=content_type(text),
                    app_id=APP_ID,
                )
                body = text.encode("utf-8", "surrogateescape")  # exactly the bytes of the command line
                channel.basic_publish("", args.queue, body, properties, mandatory=True)
                sent += 1
                say(f" [x] Sent {text!r}")
        connection.close()  # not when interrupted: the broker might not answer
    except UnroutableError as error:
        raise QueueMissingError(
            f"The queue {args.queue} was deleted while messages were being published.",
            do="Run the command again to recreate the queue.",
        ) from error
    except NackError as error:
        raise BrokerError(
            f"The broker refused the message. Either {args.queue} is full, or the message couldn't be stored.",
            do="Start a worker to drain the queue, or check `python3 -m labkit broker logs`.",
        ) from error
    except AMQPError as error:
        raise explain(error, parameters) from error
    finally:
        if sent < total > 1:
            say(f" [!] The broker confirmed only {sent:,} of {total:,} messages")
    return 0


def content_type(text: str) -> str:
    """Return "application/json" for a JSON object, otherwise "text/plain"."""
    try:
        return "application/json" if isinstance(json.loads(text), dict) else "text/plain"
    except ValueError, RecursionError:
        return "text/plain"
