"""Watch any AMQP program through a proxy, without changing its code.

Point your programs at the address that this command prints. Press Ctrl-C to
save the run and its timeline.

To inject a fault while the tap is running, type one of these lines. NAME is
the name of a connection; without it, the fault applies to all connections.

  cut NAME              reset the connection
  disconnect NAME       close the connection without an AMQP close
  silence NAME          hold back all traffic in both directions
  release NAME          end the silence
  delay SECONDS NAME    add latency in each direction (0 removes it)
  limit BYTES NAME      limit the bytes per second (none removes the limit)
  swallow_ack NAME      drop the next ack, then cut the connection
  swallow_confirm NAME  drop the next confirm, then cut the connection
  close_channel NAME    make RabbitMQ close the consumer's channels

See docs/own-system/tap.md.
"""

import argparse
import logging
import os
import queue
import sys
import threading
import time
from collections.abc import Mapping
from datetime import datetime
from functools import partial
from pathlib import Path

from labkit.base.log import ignoring, logger
from labkit.base.paths import state_directory, state_path
from labkit.base.progress import say, say_if_possible
from labkit.base.redaction import MASK, hide_url_passwords
from labkit.base.streams import input_lines
from labkit.commands.shared import arguments
from labkit.commands.shared.interrupts import deferred_interrupts
from labkit.errors import LabError, PortTakenError, UsageError
from labkit.setup import bootstrap
from labkit.tasks.typed_durations import parse_duration
lazy from labkit.base.words import plural, some
lazy from labkit.brokers import Broker
lazy from labkit.commands.tap.tap_files import check_path, save_recording, save_timeline
lazy from labkit.commands.tap.tap_table import TapTable
lazy from labkit.experiments.open_taps import port_taken
lazy from labkit.faults import find_fault
lazy from labkit.ledger import Ledger
lazy from labkit.management.topology import Topology
lazy from labkit.results.one_run.run import Run, warning
lazy from labkit.tap import Tap
lazy from labkit.tap.fault_steps import FAULTS

RUNS = "runs"  # the folder in .labkit/
REFRESH_INTERVAL = 0.25  # seconds


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit tap``."""
    parser.formatter_class = argparse.RawDescriptionHelpFormatter
    port = "the port to listen on; use 5672 for programs that hard-code the default port (default: any free port)"
    arguments.add_option(parser, "--port P", port, arguments.port, 0)
    queue = (
        "count only this queue's messages as tasks. Use a name or a pattern such as 'jobs.*', and repeat the"
        " option to add more. By default, all queues count except those that are private to one client; use '*' to"
        " include private queues too"
    )
    arguments.add_option(parser, "--queue Q", queue, arguments.name, [], action="append")
    concurrency = (
        "how many tasks each program processes in parallel (default: unknown, unless its prefetch count is 1)"
    )
    arguments.add_option(parser, "--concurrency N", concurrency, arguments.positive)
    save = f"where to save the run; the chart is saved next to it (default: a new file in .labkit/{RUNS}/)"
    arguments.add_option(parser, "--save FILE", save, Path)
    arguments.add_url(parser)


def run(args: argparse.Namespace) -> int:
    """Watch until Ctrl-C, and save the run."""
    bootstrap.ensure_environment(args.argv)
    from labkit.brokers import connect

    path = args.save or state_directory() / RUNS / f"tap-{datetime.now():%Y-%m-%d-%H%M%S}.jsonl"
    check_path(path)  # an error is better before a long run than after it
    broker = arguments.running_broker(args.url)
    parameters = broker.parameters("labkit tap")
    connect(parameters).close()  # raises if the broker is down
    # The table reports the tap's problems. Without a handler, Python would also print them as log warnings.
    logger.addHandler(logging.NullHandler())
    ledger = Ledger()
    try:
        tap = Tap(
            parameters,
            ledger,
            port=args.port,
            concurrency=args.concurrency,
            queues=args.queue,
            topology=partial(Topology.of, broker),
        )
    except PortTakenError as error:
        raise port_taken(args.port, broker) from error
    with tap:
        table = TapTable(tap)
        with ignoring(KeyboardInterrupt, OSError):  # OSError: the terminal was closed
            address = hide_url_passwords(str(tap.parameters))
            say(f" [*] Watching programs that connect to {address} (press Ctrl-C to stop)")
            if MASK in address:
                where = (
                    f"the one in {broker.password_file}"
                    if broker.password_file
                    else "the one in LABKIT_AMQP_URL"
                )
                say(f"     Replace {MASK} with the password for {broker.address()} ({where})")
            lines = _read_typed_lines()
            while True:
                _run_typed_commands(tap, lines, table)
                with deferred_interrupts():  # reading the ledger also stores its latest events
                    table.show()
                time.sleep(REFRESH_INTERVAL)
        with ignoring(KeyboardInterrupt, OSError):
            tap.find_missing()
            with deferred_interrupts():
                table.show()
    return _save(ledger, broker, path, tap.left_out)


def _read_typed_lines() -> queue.SimpleQueue[str]:
    """Return a queue of the lines that are typed; in the background none are read, as that would stop the program."""
    lines: queue.SimpleQueue[str] = queue.SimpleQueue()
    if sys.stdin is None:
        return lines
    if sys.platform != "win32":
        with ignoring(OSError, ValueError):
            if sys.stdin.isatty() and os.tcgetpgrp(sys.stdin.fileno()) != os.getpgrp():
                return lines

    def read() -> None:
        for line in input_lines():
            lines.put(line.strip())

    threading.Thread(target=read, daemon=True).start()
    return lines


def _run_typed_commands(tap: Tap, lines: queue.SimpleQueue[str], table: TapTable) -> None:
    """Strike the faults that were typed since the last call."""
    while not lines.empty():
        line = lines.get()
        table.interrupt()
        if line:
            try:
                say(f" [!] {strike(tap, line)}")
            except LabError as error:
                say(f" [!] {error.what} {error.do}")


def strike(tap: Tap, line: str) -> str:
    """Strike the fault in a line such as "delay 0.1 worker.py", and return what it struck; UsageError for others."""
    fault, *words = line.split()
    if (kind := find_fault(fault)) is not None:
        fault = kind.name
    if fault not in FAULTS or len(words) < FAULTS[fault]:
        raise UsageError(
            f"Expected a fault, got {line!r}.",
            do=f"The faults are {', '.join(FAULTS)}. 'delay' takes a duration, and 'limit' takes a number"
            " of bytes per second.",
        )
    values = [_fault_value(fault, word) for word in words[: FAULTS[fault]]]
    name = " ".join(words[FAULTS[fault] :]) or None
    return f"Applied {fault} to {plural(getattr(tap, fault)(*values, name), 'connection')}"


def _fault_value(fault: str, word: str) -> float | None:
    if word == "none":
        return None
    if fault == "delay":
        return parse_duration(word, "The delay")
    try:
        return float(word)
    except ValueError as error:
        raise UsageError(
            f"Expected a number, got {word!r}.", do="For example, type 'limit 100000'."
        ) from error


def _save(ledger: Ledger, broker: Broker, path: Path, left_out: Mapping[str, str]) -> int:
    """Save the run, then draw its chart; return the exit status, which is 1 if anything is missing."""
    if ledger.gaps and not len(ledger):
        say_if_possible(f" [!] No run was saved. {warning(ledger.counts())}")
        return 1
    if not len(ledger):
        where = f", except in ignored queues ({some(list(left_out), 5)})" if left_out else ""
        say_if_possible(f" [*] Nothing was published or consumed through the tap{where}")
        return 0
    done = Run(
        "tap", ledger, about={"broker": broker.address(), "date": datetime.now().isoformat(" ", "seconds")}
    )
    say_if_possible(f" [*] {done!r}")
    saved = save_recording(done, path, state_path() / RUNS)
    say_if_possible(f"     Saved the run to {saved}")
    # After the run is saved, because drawing takes a while and may be interrupted.
    if picture := save_timeline(done, saved):
        say_if_possible(f"     Saved the timeline to {picture}")
    return 1 if ledger.gaps or saved != path else 0
