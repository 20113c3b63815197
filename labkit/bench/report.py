"""Run the sections of the benchmark, print their results, and save them as JSON."""

import json
import os
import platform
import time
import tracemalloc
from collections.abc import Callable, Sequence
from functools import partial
from importlib import metadata
from pathlib import Path

import psutil

from labkit import __version__
from labkit.base.file_owners import FileKind
from labkit.base.paths import INSTALLED
from labkit.base.user_files import check_destination, save_files
from labkit.bench import (
    clients,
    cluster,
    consumers,
    curves,
    dispatch,
    frames,
    hands_on,
    live_view,
    model,
    model_accuracy,
    overhead,
    picture,
    race,
    startup,
    verdict,
    voting,
    watching,
)
from labkit.bench.costs import Setting, in_turns, publishing
from labkit.bench.results import Section
from labkit.brokers import Broker
from labkit.errors import LabError, UsageError
from labkit.lab import Lab
from labkit.results.table_text import text_table

Table = dict[str, dict[str, float]]  # row, column
ROUNDS = 5
TRACED_TASKS = 20_000  # to measure memory, which is slow
QUICK_SCALE = 0.1  # the share of the work that a quick run does
PRINTED_FACTS = {
    "date": "Date",
    "system": "System",
    "rabbitmq": "RabbitMQ",
    "python": "Python",
    "pika": "pika",
    "labkit": "labkit",
}
# How to print the rows and columns of the tables. Scripts read the saved results by these keys, so they can't change.
LABELS = {
    "the lab's, a second": "Tasks per second",
    **{f"÷ {name}": f"vs. {name}" for name in consumers.PIKA},
    "a second": "Messages per second",
    "direct, a second": "Direct",
    "through a tap": "Through a tap",
    "questions": "synchronous requests",
    "µs a task": "CPU time per task (µs)",
    "bytes a task": "Bytes per task",
    "seconds": "Seconds",
    "the first start": "first start",
    "a later one": "later start",
    "while RabbitMQ runs": "with RabbitMQ already running",
}
SAVED_BENCHMARK = FileKind("benchmark", rb'\A\{\s*"about": \{[^}]*"labkit": ')


def run(
    broker: Broker,
    *,
    quick: bool = False,
    only: Sequence[str] = (),
    rounds: int = ROUNDS,
    save: Path | None = None,
    say: Callable[[str], object] = print,
) -> dict[str, Table | Section]:
    """Measure the sections, call ``say`` with the results of each, and return them.

    ``quick`` measures a little of each. ``only`` names the sections (default: those in ``TABLES``). The file ``save``
    is written after each section, so an interrupted run keeps its results. Raises UsageError for an unknown section.
    If a section can't be measured, the others still run, and LabError is raised at the end.
    """
    if unknown := set(only) - SECTIONS.keys():
        raise UsageError(
            f"Unknown benchmark section: {', '.join(sorted(unknown))}.",
            do=f"Choose from {', '.join(SECTIONS)}.",
        )
    if save is not None:
        check_destination(save, SAVED_BENCHMARK)
    names = list(only or TABLES)
    if not only and (quick or INSTALLED):
        # It downloads all packages again, and it needs a clone.
        names.remove("startup")
    results: dict[str, Table | Section] = {}
    failed = []
    with Lab("bench", broker=broker, progress=False, on_progress=say) as lab:
        about = _about(lab)
        say("\n".join(f"{label:<10}{about[fact]}" for fact, label in PRINTED_FACTS.items()))
        for name in names:
            title, measure = SECTIONS[name]
            say(f"\n{title}")
            # Each round of that section downloads everything twice.
            is_single_round = quick or (name == "startup" and not only)
            try:
                result = measure(lab, QUICK_SCALE if quick else 1, 1 if is_single_round else rounds)
            except LabError as error:
                result = Section(note=f"Not measured: {error.what}\n  → {error.do}", failed=True)
            say(str(result) if isinstance(result, Section) else _text(result))
            if isinstance(result, Section) and result.failed:
                failed.append(name)
            # A table has no place for a note, so one that failed is left out.
            if name in WITH_GOALS or name not in failed:
                results[name] = result
            if save is not None:
                _save(save, about, results, as_list=set(names) <= WITH_GOALS.keys())
    if quick:
        say("\nResults vary a lot in a quick run. For reliable numbers, omit --quick.")
    if not only:
        say(
            f"\nUse --only to run the other sections: {', '.join(name for name in SECTIONS if name not in names)}."
        )
    if failed:
        raise LabError(
            f"The benchmark is incomplete: {', '.join(failed)} could not be fully measured.",
            do="Follow the advice above, then run the benchmark again.",
        )
    return results


def _about(lab: Lab) -> dict[str, object]:
    """Return the facts about the machine and the versions that belong with every result."""
    overview = lab.management.overview()
    return {
        "date": time.strftime("%Y-%m-%d %H:%M"),
        "machine": platform.machine(),
        "system": f"{platform.platform()}, {os.cpu_count()} cores",
        "cores": os.cpu_count(),
        "memory_gb": round(psutil.virtual_memory().total / 1e9, 1),
        "load_before": os.getloadavg()[0] if hasattr(os, "getloadavg") else None,
        "python": platform.python_version(),
        "rabbitmq": overview.rabbitmq_version,
        "erlang": overview.erlang_version,
        "broker": lab.broker.kind,
        "labkit": __version__,
        "pika": metadata.version("pika"),
        "clients": clients.versions(),
    }


def _save(
    path: Path, about: dict[str, object], results: dict[str, Table | Section], *, as_list: bool
) -> None:
    """Write the results as JSON. Released scripts read the sections with goals as a list, and tables by name."""
    by_name = {
        name: result.to_dict(name) if isinstance(result, Section) else result
        for name, result in results.items()
    }
    sections = list(by_name.values()) if as_list else by_name
    save_files(path, SAVED_BENCHMARK, json.dumps({"about": about, "sections": sections}, indent=1) + "\n")


def _text(table: Table) -> str:
    """Return the table as text, with three digits of each number below 1,000."""
    columns = list(dict.fromkeys(column for cells in table.values() for column in cells))
    rows = []
    for name, cells in table.items():
        texts = {column: f"{round(value, 0 if value >= 1000 else 2):,g}" for column, value in cells.items()}
        rows.append([LABELS.get(name, name), *(texts.get(column, "") for column in columns)])
    return text_table(rows, ["", *(LABELS.get(column, column) for column in columns)], left=0, rule=False)


def rate(lab: Lab, client: str, prefetch: int, count: int, url: str = "") -> float:
    """Return the messages a second with which a client empties a queue, in a process of its own."""
    return clients.timing(lab, client, prefetch, count, url).rate


def _workers(lab: Lab, scale: float, rounds: int) -> Table:
    """Return for each prefetch how many times as fast the lab's worker is as the others."""
    table: Table = {}
    for prefetch, full_count in ((1, 1500), (10, 4000), (100, 4000), (0, 12000)):
        count = int(scale * full_count)
        ways = {name: partial(rate, lab, name, prefetch, count) for name in ("labkit", *consumers.PIKA)}
        rates = in_turns("done", ways, rounds)
        row = table[f"prefetch {prefetch}" if prefetch else "automatic acknowledgement"] = {}
        row["the lab's, a second"] = rates.median("labkit")
        row |= {f"÷ {name}": rates.times("labkit", name) for name in consumers.PIKA}
    return table


def _producer(lab: Lab, scale: float, rounds: int) -> Table:
    ways = {
        "transient": Setting(persistent=False),
        "persistent": Setting(),
        "confirmed": Setting(confirms=True),
        "confirmed, 100 at a time": Setting(confirms=100),
    }
    rates = publishing(lab, ways, count=int(3000 * scale), rounds=rounds)
    return {name: {"a second": rates.median(name)} for name in rates.by_setting}


def _tap(lab: Lab, scale: float, rounds: int) -> Table:
    table: Table = {}
    with lab.tap() as tapped:
        urls = {"direct, a second": lab.amqp_url, "through a tap": str(tapped)}
        for client, prefetch in (("BlockingConnection", 1), ("BlockingConnection", 100), ("questions", 1)):
            count = int(2000 * scale)
            ways = {name: partial(rate, lab, client, prefetch, count, url) for name, url in urls.items()}
            rates = in_turns("done", ways, rounds)
            row = client if client == "questions" else f"messages, prefetch {prefetch}"
            table[row] = {name: rates.median(name) for name in urls}
    return table


def _record(lab: Lab, scale: float, rounds: int) -> Table:
    """Measure the processor time and the memory of the ledger's record, without a broker."""
    table: Table = {}
    for count in (int(10_000 * scale), int(1_000_000 * scale)):
        began = time.process_time()
        overhead.filled_ledger(count)
        table[f"{count:,} tasks"] = {"µs a task": (time.process_time() - began) / count * 1e6}
    tracemalloc.start()
    kept = overhead.filled_ledger(TRACED_TASKS)
    for row in table.values():
        row["bytes a task"] = tracemalloc.get_traced_memory()[0] / TRACED_TASKS
    tracemalloc.stop()
    del kept
    return table


def _startup(lab: Lab, scale: float, rounds: int) -> Table:
    return startup.starts(rounds)


# A section is a title and a function of the lab, the share of the full amount of work, and the number of rounds.
TABLES: dict[str, tuple[str, Callable[[Lab, float, int], Table]]] = {
    "workers": ("The speed of the lab's worker, which records every event, relative to plain pika", _workers),
    "producer": ("Publishing throughput", _producer),
    "tap": ("Messages or requests per second, with and without a tap between client and broker", _tap),
    "scale": ("The cost of recording a task", _record),
    "startup": ("Startup time, from `python3 -m labkit` until it prints its address", _startup),
}
WITH_GOALS: dict[str, tuple[str, Callable[[Lab, float, int], Section]]] = {
    "clients": ("The speed of the lab's worker relative to other Python clients", clients.measure),
    "dispatch": ("Prefetch 1 compared with the greedy schedule", dispatch.measure),
    "race": ("Racing strategies side by side, compared with running them one after another", race.measure),
    "model": ("The speed of the dispatch model", model.measure),
    "curves": ("The speed of a study across utilizations and seeds", curves.measure),
    "frames": ("How the time to build a DataFrame grows with the number of tasks", frames.measure),
    "accuracy": ("The dispatch model compared with the real broker", model_accuracy.measure),
    "live": ("Throughput with the live view, relative to throughput without it", live_view.measure),
    "picture": ("The live view in a browser, with 8 workers and 200 tasks", picture.measure),
    "hands-on": ("The time from a click in the hands-on panel until the picture shows it", hands_on.measure),
    "voting": ("Voting with 300 simulated phones, while a browser draws the live view", voting.measure),
    "loads": (
        "What one sample of `labkit loads` costs",
        watching.measure,
    ),
    "cluster": ("Throughput and failover in a three-node cluster", cluster.measure),
    "overhead": (
        "The speed of charts, task parsing and the command line, each compared with a baseline",
        overhead.measure,
    ),
    "judge": (
        "How long the judge takes to test the production worker, including a RabbitMQ restart",
        verdict.measure,
    ),
}
SECTIONS: dict[str, tuple[str, Callable[[Lab, float, int], Table | Section]]] = {**TABLES, **WITH_GOALS}
