"""Time a consumer in its own process, and compare the lab's worker with other Python clients."""

import os
import subprocess
import sys
from functools import partial
from importlib import metadata

from labkit.base.typed_commands import join_command
from labkit.bench import consumers
from labkit.bench.counter import BODY
from labkit.bench.results import Section, Timing, speed_ratio
from labkit.errors import LabError
from labkit.lab import Lab

CLIENTS = ("pika", "pika.Connection", "kombu", "amqpstorm", "aio-pika", "dramatiq", "celery")
QUEUE = "bench"
DRAMATIQ_SUFFIXES = (".DQ", ".XQ")  # of the extra queues that dramatiq declares
MESSAGES = 1500
PREFETCHES = (1, 100)
MAX_ROUNDS = 3
MIN_RATIO_TO_PIKA = 0.95


def versions() -> dict[str, str | None]:
    """Return the version of each client, or None if it isn't installed."""
    installed: dict[str, str | None] = {}
    for name in CLIENTS:
        try:
            installed[name] = metadata.version(name.partition(".")[0])
        except metadata.PackageNotFoundError:
            installed[name] = None
    return installed


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Compare the lab's worker with each installed client. A client that fails doesn't stop the others."""
    section = Section()
    installed = versions()
    notes = []
    if absent := [name for name, version in installed.items() if version is None]:
        install = join_command([sys.executable, "-m", "pip", "install", *absent])
        notes.append(f"Not installed: {', '.join(absent)}.\n  → To include them, run: {install}")
    for prefetch in PREFETCHES:
        for name in [name for name in CLIENTS if name not in absent]:
            count = int(MESSAGES * scale)
            # amqpstorm polls, so with prefetch 1 it only gets about 100 messages per second.
            if (name, prefetch) == ("amqpstorm", 1):
                count //= 10
            try:
                ratio = speed_ratio(
                    f"{name}, prefetch {prefetch}",
                    partial(timing, lab, "labkit", prefetch, count),
                    partial(timing, lab, name, prefetch, count),
                    other=f"{name} {installed[name]}",
                    rounds=min(rounds, MAX_ROUNDS),
                    goal=MIN_RATIO_TO_PIKA if name == "pika" else 1.0,
                )
            except LabError as error:
                notes.append(f"Not measured: {error.what}\n  → {error.do}")
                section.failed = True
            else:
                section.found.append(ratio)
    section.note = "\n".join(notes)
    return section


def timing(lab: Lab, client: str, prefetch: int, count: int, url: str = "") -> Timing:
    """Return how fast a client drains a queue of ``count`` messages. Raises LabError if it doesn't finish."""
    queue = lab.name(QUEUE) if client in consumers.TASK_FRAMEWORKS else lab.queue(QUEUE)
    queues = [queue]
    if client == "dramatiq":
        queues += [lab.name(queue + suffix) for suffix in DRAMATIQ_SUFFIXES]
    if client not in ("questions", *consumers.TASK_FRAMEWORKS):
        with lab.channel() as channel:
            for _ in range(count):
                channel.basic_publish("", queue, BODY.encode())
        lab.wait(lambda: lab.depth(queue)[0] == count, f"{count} messages to be ready")
    command = [sys.executable, "-m", "labkit.bench.consumers", client, queue, str(prefetch), str(count)]
    # Other users can see a program's arguments, and the URL contains the password.
    environment = {**os.environ, "AMQP_URL": url or lab.amqp_url}
    try:
        done = subprocess.run(
            command, env=environment, capture_output=True, text=True, timeout=consumers.TIMEOUT
        )
        # Some clients print lines of their own first.
        seconds, cpu = map(float, done.stdout.split()[-2:])
    except (subprocess.TimeoutExpired, ValueError) as error:
        why = done.stderr.strip().rpartition("\n")[2] if isinstance(error, ValueError) else str(error)
        what = f"{client} didn't finish processing its {count} messages: {why}"
        raise LabError(what, do="Run the benchmark again when the machine is idle.") from error
    finally:
        for name in queues:
            lab.delete(name)
    return Timing((count - 1) / seconds, cpu / count * 1e6)
