"""Run a worker in this terminal. Each dot in a message takes one second to process.

Press Ctrl-C once to finish the tasks in progress and exit, or twice to requeue them and exit immediately.

If the worker can't read a message, it leaves the message in the queue and exits with status 1, whatever its options.
So that it can check first, `--auto-ack` acknowledges each task on arrival instead of letting RabbitMQ do that. On a
broker by URL, the default queue is used only if it's missing, or if `send` or `worker` created it. For the messages
that count as tasks, see docs/reference/settings.md.

By default, a task that fails is rejected: it goes to the queue's dead-letter exchange, or is discarded if the queue
doesn't have one. With --on-error, 'requeue' puts it back and 'acknowledge' discards it.
"""

import argparse
import os
import time
from dataclasses import Field
from typing import Any

lazy from pika.connection import Parameters
lazy from pika.exceptions import AMQPError

from labkit.base.location import SERVES
from labkit.base.progress import say
from labkit.clients.worker_settings import option_name, options
from labkit.commands.shared import arguments
from labkit.errors import LabError, UsageError
from labkit.setup import bootstrap
from labkit.tasks.typed_durations import parse_duration
lazy from labkit.base import checks
lazy from labkit.brokers import Broker
lazy from labkit.brokers.connection import explain
lazy from labkit.clients.cautious_worker import CautiousWorker
lazy from labkit.clients.worker import Worker
lazy from labkit.clients.worker_listener import Listener
lazy from labkit.clients.worker_metrics import WorkerMetrics
lazy from labkit.commands.send_and_worker import queue_declaration
lazy from labkit.commands.send_and_worker.worker_lines import PrintedLines

DEFAULT_DELIVERY_LIMIT = 20  # of a quorum queue, since RabbitMQ 4.0
POLL_INTERVAL = 0.05  # seconds between two checks that the worker still runs
KINDS = {float: "a number", parse_duration: "a duration"}  # what a setting's ``parse`` expects


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit worker``."""
    arguments.add_queue(parser)
    parser.set_defaults(queue=None)
    parser.add_argument(
        "--name",
        type=arguments.name,
        default=f"worker-{os.getpid()}",
        metavar="NAME",
        help="the worker's name in the management UI and in the charts",
    )
    for one in options():
        add_setting(parser, one)
    parser.set_defaults(seconds_per_dot=1.0)
    parser.add_argument(
        "--auto-ack",
        dest="ack",
        action="store_const",
        const="automatic",
        help="the same as `--ack automatic`",
    )
    metrics = "serve the worker's Prometheus metrics (done, failed, busy, unacknowledged) at http://127.0.0.1:P/metrics"
    arguments.add_option(parser, "--metrics-port P", metrics, arguments.port)


def add_setting(parser: argparse.ArgumentParser, setting: Field[Any]) -> None:
    """Declare the option for a worker's setting."""
    about, option = setting.metadata, option_name(setting.name)
    if isinstance(setting.default, bool):
        parser.add_argument(
            option, action=argparse.BooleanOptionalAction, default=setting.default, help=about["explanation"]
        )
        return

    def read(text: str) -> Any:
        try:
            return about["check"](setting.name, about["parse"](text))
        except UsageError as error:  # a ValueError, too
            raise argparse.ArgumentTypeError(f"{error.what} {error.do}") from error
        except ValueError as error:
            kind = KINDS.get(about["parse"], "a whole number")
            raise argparse.ArgumentTypeError(f"{text!r} is not {kind}") from error

    if about["choices"]:
        explanation = f"{about['explanation']} (default: {setting.default})"
        parser.add_argument(option, choices=about["choices"], default=setting.default, help=explanation)
    else:
        arguments.add_option(parser, f"{option} N", about["explanation"], read, setting.default)


def run(args: argparse.Namespace) -> int:
    """Consume until Ctrl-C or a message that isn't a task; unfinished messages stay in the queue."""
    bootstrap.ensure_environment(args.argv)

    from labkit.brokers import connect

    broker = arguments.running_broker(args.url)
    parameters = broker.parameters(args.name)
    # Tells a tap how many tasks this worker does at a time.
    parameters.client_properties = {**(parameters.client_properties or {}), "at_once": args.concurrency}
    dead_letter_queue = None
    try:
        # A broker that is down is an error now; later the worker waits for it.
        with connect(parameters) as connection:
            args.queue = queue_declaration.open_queue(connection, broker, args)
            if args.on_error == "dead-letter":
                dead_letter_queue = checks.text(
                    "The name of the dead-letter queue", f"{args.queue}.dead-letters"
                )
                existing = queue_declaration.look_up(broker, args.queue)
                queue_type = existing[0].type if existing else args.queue_type
                queue_declaration.declare_if_missing(connection, dead_letter_queue, queue_type)
    except AMQPError as error:
        raise explain(error, parameters) from error
    lines = PrintedLines(
        broker, args.queue, auto_ack=args.ack == "automatic", dead_letter_queue=dead_letter_queue
    )
    metrics = WorkerMetrics(args.name, args.queue, lines, lambda: worker.unacknowledged, args.concurrency)
    worker = _make_worker(
        broker, parameters, args, dead_letter_queue, metrics if args.metrics_port else lines
    )
    try:
        if args.metrics_port:
            metrics.serve(args.metrics_port)
            say(f" [*] Serving metrics at http://127.0.0.1:{args.metrics_port}/metrics")
        say(f" [*] {args.name} is waiting for messages on {args.queue}. To exit, press Ctrl-C")
        worker.start()
        _wait(worker)
        if isinstance(worker, CautiousWorker) and worker.unreadable:
            raise LabError(
                f"{args.name} can't read a message in the queue {args.queue!r}, because {worker.unreadable}."
                " The message is still in the queue.",
                do="If it's another system's, choose another queue with --queue. If it's yours, remove it in the"
                " management UI, and publish tasks with `labkit send`.",
            )
        if worker.error:
            raise worker.error
        return 0
    except KeyboardInterrupt:
        return _leave(worker)


def _make_worker(
    broker: Broker,
    parameters: Parameters,
    args: argparse.Namespace,
    dead_letter_queue: str | None,
    listener: Listener,
) -> Worker:
    """Return the command's worker. Raises UsageError if RabbitMQ would delete the queue when that worker exits."""
    from labkit.commands.send_and_worker.queue_declaration import look_up

    settings = {setting.name: getattr(args, setting.name) for setting in options()}
    settings |= {"name": args.name, "dead_letter_queue": dead_letter_queue, "listener": listener}
    # Only Lab.processes sets this variable. Its queue is an experiment's, where a process has to act like a thread.
    if SERVES in os.environ:
        return Worker(parameters, args.queue, **settings)
    limit = DEFAULT_DELIVERY_LIMIT
    if found := look_up(broker, args.queue):
        queue = found[0]
        if queue.auto_delete:
            raise UsageError(
                f"{args.queue!r} is an auto-delete queue, so RabbitMQ could delete it, with its messages, when this"
                " worker exits.",
                do="Choose another queue with --queue.",
            )
        if isinstance(own_limit := queue.setting("delivery-limit"), int):
            limit = own_limit
    return CautiousWorker(
        parameters,
        args.queue,
        sentences=broker.kind != "remote",
        delivery_limit=limit if limit >= 0 else None,
        **settings,
    )


def _wait(worker: Worker) -> None:
    """Return when the worker has ended. Ctrl-C during ``join()`` can mark a running thread as ended, so it polls."""
    while worker.is_alive():
        time.sleep(POLL_INTERVAL)


def _finishing(worker: Worker) -> str:
    """Return what a worker that is asked to stop is waiting for, and what another Ctrl-C would do."""
    count = len(worker.in_progress)
    tasks, them = ("this task", "it") if count <= 1 else (f"{count:,} tasks", "them")
    is_acknowledged = worker.ack == "automatic" or (worker.ack == "manual" and worker.ack_when == "before")
    return f"Finishing {tasks}; press Ctrl-C again to {'abandon' if is_acknowledged else 'requeue'} {them}"


def _leave(worker: Worker) -> int:
    """Stop the worker after its task, or immediately on another Ctrl-C."""
    try:
        if worker.state == "working":
            say(f" [*] {_finishing(worker)}")
        worker.stop(timeout=None)
        _wait(worker)
    except KeyboardInterrupt:
        worker.crash()  # RabbitMQ sees the connection close, and requeues the task
        _wait(worker)
        say(" [*] Requeued the unfinished tasks")
    say(" [*] Stopped")
    return 0
