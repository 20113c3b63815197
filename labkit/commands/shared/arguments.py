"""What subcommands share: finding the broker, and the types of their arguments."""

import argparse
import contextlib
import os
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring
from labkit.base.paths import state_path
from labkit.base.progress import say, say_if_possible, waiting
from labkit.errors import BrokerDownError, BrokerNotInstalledError, BrokerTooOldError, SetupError, UsageError
from labkit.setup import bootstrap, conda_forge, consent, provide_rabbitmq
from labkit.setup.docker_cli import engine_answers, has_image
from labkit.tasks.typed_durations import parse_duration
lazy from labkit import brokers
lazy from labkit.brokers import Broker
lazy from labkit.brokers.compose_broker import ComposeBroker
lazy from labkit.commands.shared import broker_use

QUEUE = "task_queue"  # as in RabbitMQ's tutorial two
QUEUE_TYPES = ("classic", "quorum")


def add_option(
    parser: argparse._ActionsContainer,
    words: str,
    explanation: str,
    kind: Callable[[str], Any] = str,
    default: Any = None,
    **more: Any,
) -> None:
    """Declare an option with a value, such as "--lines N". The explanation gets the ``default``, unless it has one."""
    option, metavar = words.split()
    if default not in (None, []) and "(default" not in explanation:
        explanation += f" (default: {default})"
    parser.add_argument(option, metavar=metavar, type=kind, default=default, help=explanation, **more)


def add_queue(parser: argparse.ArgumentParser) -> None:
    """Declare the queue and the broker for `send` and `worker`."""
    add_option(
        parser,
        "--queue Q",
        "the queue; an existing one is used as is, and a missing one is created as a durable queue",
        name,
        QUEUE,
    )
    parser.add_argument(
        "--queue-type",
        choices=QUEUE_TYPES,
        help="the type of queue to create if it doesn't exist yet (default: quorum, as in RabbitMQ's tutorial)",
    )
    add_url(parser)


def add_url(parser: argparse.ArgumentParser) -> None:
    """Declare ``--url``, for commands that work with any broker."""
    broker = (
        "the broker's URL, such as amqp://user:password@host:5672/%%2F"
        " (default: LABKIT_AMQP_URL, or the lab's own broker)"
    )
    add_option(parser, "--url URL", broker, url)


def add_course(parser: argparse.ArgumentParser) -> None:
    """Declare ``--course``. The command line selects the course before the command runs."""
    course = (
        "use a teacher's course instead of the lab's own lessons. A course is code that runs on this machine,"
        " so only use one that you trust"
    )
    add_option(parser, "--course FOLDER", course, folder)


def find_broker(yes: bool = False, install: bool = True, url: str | None = None) -> Broker:
    """Return the lab's broker without starting it. If there is none, install RabbitMQ first.

    With ``url`` it is the broker at that address, as with ``LABKIT_AMQP_URL``.
    """
    if url:
        if os.environ.get("LABKIT_AMQP_URL", "") not in ("", url):  # these belong to that other broker
            os.environ.pop("LABKIT_MANAGEMENT_URL", None)
            os.environ.pop("LABKIT_PROMETHEUS_URL", None)
        os.environ |= {"LABKIT_AMQP_URL": url, "LABKIT_BROKER": "remote"}
    if install:
        install_rabbitmq(yes)
    try:
        broker = brokers.find(fetch=False)
        return _with_image(broker, yes) if install else broker
    except BrokerNotInstalledError, BrokerTooOldError:
        if not install or not provide_rabbitmq.is_needed(node_directory()):
            raise
        provide_rabbitmq.provide(node_directory(), yes=yes)  # Docker answers, but can't get the image
        return brokers.find()


def _with_image(broker: Broker, yes: bool) -> Broker:
    """Return the broker, after asking whether Docker may download its image. If not, return a private node instead.

    Raises SetupError if a private node can't take the container's place.
    """
    if not isinstance(broker, ComposeBroker) or broker.in_use() or has_image(broker.image):
        return broker
    question = f"Download the Docker image {broker.image}? Docker keeps it outside the lab's folder."
    if yes or consent.user_agrees(question):
        return brokers.find()
    # An existing container's volume has the user's messages.
    if os.environ.get("LABKIT_BROKER") or broker.exists() or not conda_forge.has_rabbitmq():
        raise SetupError(
            f"The lab's broker needs the Docker image {broker.image}, which isn't on this machine.",
            do=f"Run this command, then try again: docker pull {broker.image}",
        )
    say("The lab will run RabbitMQ without Docker.")
    os.environ["LABKIT_BROKER"] = "node"
    install_rabbitmq(yes)
    return brokers.find()


@contextlib.contextmanager
def broker_meanwhile(yes: bool = False, install: bool = True, *, quiet: bool = False) -> Iterator[Broker]:
    """Yield the lab's broker, running. If it was down before, stop it at the end of the block, or later.

    With ``quiet``, starting and stopping leave no lines behind unless something is unusual.
    """
    broker = find_broker(yes=yes, install=install)
    if not install:  # starting a container would download its image
        broker = _with_image(broker, yes)
    with contextlib.ExitStack() as undo:
        if broker_use.register(broker):
            undo.callback(broker_use.release, broker, say_if_unusual if quiet else say_if_possible)
        with waiting("Starting RabbitMQ", shown=quiet):
            broker.start(on_progress=say_if_unusual if quiet else say)
        yield broker


def say_if_unusual(message: str) -> None:
    """Print a broker's message, unless it only says that the broker is starting or stopping."""
    if not message.startswith(("Starting ", "RabbitMQ is ready", "Stopping ", "Stopped ", "Killed ")):
        say_if_possible(message)


def running_broker(url: str | None) -> Broker:
    """Return the broker at ``url``, or else the lab's.

    Raises BrokerDownError if that is the lab's own and does not run: another broker may have its ports meanwhile.
    """
    broker = find_broker(install=False, url=url)
    if broker.can_restart and broker.uptime() is None:
        raise BrokerDownError(
            "The lab's broker isn't running.", do="Start it with `python3 -m labkit broker start`."
        )
    return broker


def ensure_environment(args: argparse.Namespace, download: contextlib.ExitStack | None = None) -> None:
    """Install the packages, and at the same time RabbitMQ, for commands that start the lab's broker.

    With a stack for the ``download``, return as soon as the packages are there. Closing it waits for RabbitMQ.
    """
    bootstrap.ensure_environment(args.argv, beside=lambda: install_rabbitmq(args.yes), unfinished=download)


def install_rabbitmq(yes: bool = False, *, for_new_nodes: bool = False) -> None:
    """Get the RabbitMQ that the lab's private node needs, or that a new one would; unless another broker is used.

    This needs no packages, so it can run while they are installed.
    """
    forced = os.environ.get("LABKIT_BROKER", "").strip().lower()
    if forced not in ("", "node") or (not forced and os.environ.get("LABKIT_AMQP_URL")):
        return
    node = None if for_new_nodes else node_directory()
    if provide_rabbitmq.is_needed(node) and (forced or not engine_answers()):
        provide_rabbitmq.provide(node, yes=yes)


def node_directory() -> Path:
    """Return the directory of the private node, or of the private cluster if ``LABKIT_NODES`` asks for one."""
    return state_path() / ("cluster" if os.environ.get("LABKIT_NODES", "").strip() == "3" else "node")


def name(text: str) -> str:
    """Return the name of a queue or of a worker (for argparse)."""
    if not 1 <= len(text.encode("utf-8", "surrogateescape")) <= 255:
        raise argparse.ArgumentTypeError("a name must be 1 to 255 bytes long")
    return text


def folder(text: str) -> Path:
    """Return the path of a folder (for argparse). Not every shell expands the tilde."""
    return Path(os.path.expanduser(text))  # noqa: PTH111 - never raises


def url(text: str) -> str:
    """Return the URL of a broker (for argparse). An error does not repeat it: it may have a password."""
    if not text.startswith(("amqp://", "amqps://")):
        raise argparse.ArgumentTypeError("the URL must start with amqp:// or amqps://")
    return text


def duration(text: str) -> float:
    """Return the seconds in a duration greater than 0, such as "90" or "2min" (for argparse)."""
    try:
        seconds = parse_duration(text)
    except UsageError as error:
        raise argparse.ArgumentTypeError(f"{error.what} {error.do}") from error
    if not seconds:
        raise argparse.ArgumentTypeError(f"{text!r} is not a duration greater than 0")
    return seconds


def _number[N: (int, float)](
    kind: Callable[[str], N], what: str, is_valid: Callable[[N], bool]
) -> Callable[[str], N]:
    """Return a function that reads a valid number (for argparse); ``what`` says which numbers are."""

    def read(text: str) -> N:
        with ignoring(ValueError):
            if is_valid(number := kind(text)):
                return number
        raise argparse.ArgumentTypeError(f"{text!r} is not {what}")

    return read


def _fraction(text: str) -> float:
    return float(text.removesuffix("%")) / 100 if text.endswith("%") else float(text)


positive = _number(int, "a whole number greater than 0", lambda number: number > 0)
port = _number(int, "a port from 1 to 65535", lambda number: 1 <= number <= 65535)
share = _number(_fraction, "a share from 0% to 100%, such as 10% or 0.1", lambda number: 0 <= number <= 1)
above_zero = _number(float, "a number greater than 0", lambda number: 0 < number < float("inf"))
