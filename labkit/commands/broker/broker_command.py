"""Start, stop, restart, kill or inspect the lab's RabbitMQ.

A broker that you start this way keeps running after JupyterLab exits. If the broker is down, 'status', 'pause' and
'resume' exit with status 3. See docs/setup/brokers.md.
"""

import argparse
import os
from datetime import timedelta

from labkit.base.progress import say
from labkit.commands.shared import arguments
from labkit.errors import LabError
from labkit.results.table_text import text_table
from labkit.setup import bootstrap
lazy from labkit.brokers import Broker, Status

DOWN = 3  # the exit status when the broker is down, as init scripts have it
MOVED = "the lab's folder was moved, so RabbitMQ can't find its files; run `python3 -m labkit broker start`"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit broker``."""
    parser.add_argument(
        "action",
        choices=["start", "stop", "restart", "kill", "pause", "resume", "status", "logs"],
        help="'stop' and 'restart' shut the broker down gracefully, so durable queues keep their persistent messages;"
        " 'kill' sends SIGKILL (use 'start' to bring the broker back); 'pause' freezes the broker with its connections"
        " open until you resume it; 'status' prints its addresses and versions, and 'logs' the end of its log",
    )
    parser.add_argument(
        "--nodes",
        type=int,
        choices=[1, 3],
        help="use 3 for the three-node cluster, which is a separate broker (default: LABKIT_NODES, or 1)",
    )
    arguments.add_option(parser, "--node NAME", "act on only one node of the cluster: a, b or c")
    arguments.add_option(parser, "--lines N", "how many lines of the log to show", arguments.positive, 100)
    parser.add_argument(
        "--yes", action="store_true", help="if RabbitMQ is missing, install it without asking"
    )


def run(args: argparse.Namespace) -> int:
    """Run one action of the broker, which prints what it does."""
    if args.nodes or args.node:  # also for the programs that this command starts
        os.environ["LABKIT_NODES"] = str(args.nodes or 3)
    starts = args.action in ("start", "restart")
    if starts:
        arguments.ensure_environment(args)
    else:
        bootstrap.ensure_environment(args.argv)
    broker = arguments.find_broker(yes=args.yes, install=starts)
    nodes = broker.select_nodes(args.node)
    if args.action == "status":
        return _print_nodes(broker) if len(broker.nodes) > 1 else _print_status(broker)
    if args.action == "logs":
        say(broker.logs(args.lines, node=args.node).rstrip("\n"))
        return 0
    if args.action in ("pause", "resume"):
        if broker.can_restart and all(broker.uptime(node) is None for node in nodes):
            say(_why_down(broker))
            return DOWN
        getattr(broker, args.action)(*nodes)
        say("RabbitMQ is paused." if args.action == "pause" else "RabbitMQ is running again.")
        return 0
    ran = broker.running()
    stays_up = ran and args.action == "start" and not broker.was_moved
    if args.action == "start":
        from labkit.commands.shared import broker_use

        broker_use.forget(broker)
    getattr(broker, args.action)(*nodes, on_progress=say)
    if len(broker.nodes) > 1:
        _print_nodes(broker)
    elif args.action == "kill":
        say("To start it again, run `python3 -m labkit broker start`.")
    elif args.action == "stop":
        say("RabbitMQ is down." if ran else "RabbitMQ was already down.")
    else:
        management = broker.management_url or "an unknown address"
        running = "is already running" if stays_up else "is running"
        say(f"RabbitMQ {running}: AMQP at {broker.address()}, management UI at {management}")
    return 0


def _print_nodes(broker: Broker) -> int:
    """Print a line for each node of a cluster; return the exit status."""
    rows = [("Node", "State", "AMQP", "Management UI", "RabbitMQ", "Uptime")]
    for node in broker.nodes:
        one = broker.status(node)
        state, uptime = "up" if one.running else "down", _uptime(one, unknown="")
        rows.append((node, state, one.amqp, one.management or "", one.rabbitmq_version or "", uptime))
    say(text_table(rows))
    if notes := _notes(broker):
        say(text_table(notes))
    return 0 if any(row[1] == "up" for row in rows) else DOWN


def _uptime(status: Status, unknown: str) -> str:
    return unknown if status.uptime is None else str(timedelta(seconds=int(status.uptime)))


def _why_down(broker: Broker) -> str:
    """Return what to print about a broker that is down; "" if a slow remote one answers after all."""
    if broker.can_restart:
        return f"RabbitMQ ({broker.kind}) is down. To start it, run `python3 -m labkit broker start`."
    try:
        broker.wait_ready(timeout=0)
    except LabError as error:
        return f"{error.what}\n  → {error.do}"
    return ""


def _print_status(broker: Broker) -> int:
    """Print a table about a single broker; return the exit status."""
    if not broker.running() and (why := _why_down(broker)):
        say(why)
        return DOWN
    status = broker.status()
    rows = [
        ("Kind:", status.kind),
        ("RabbitMQ:", status.rabbitmq_version or "unknown"),
        ("Erlang:", status.erlang_version or "unknown"),
        ("AMQP:", status.amqp),
        ("Management UI:", status.management or "none"),
        ("Uptime:", _uptime(status, unknown="unknown")),
    ]
    say(text_table([*rows, *_notes(broker)]))
    return 0


def _notes(broker: Broker) -> list[tuple[str, str]]:
    """Return the rows that say how to log in to the lab's own broker, and whether it needs a restart."""
    rows = []
    if broker.password_file:
        rows.append(("Login:", f"user {broker.username}; the password is in {broker.password_file}"))
    elif broker.can_restart and broker.running():
        rows.append(("Login:", "user guest, password guest; set LABKIT_PRIVATE=1 for a secret password"))
    if broker.was_moved:
        rows.append(("Warning:", MOVED))
    return rows
