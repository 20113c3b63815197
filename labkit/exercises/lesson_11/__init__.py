"""Lesson 11, idempotent jobs: an exercise for a program whose orders may be done twice."""

from __future__ import annotations

import functools
import shutil
import sys
import tempfile
from pathlib import Path

from labkit.base.words import brief, listed, plural
from labkit.errors import WaitTimeoutError
from labkit.exercises.lesson_11.shop_effects import Effects, Shop, shop
from labkit.exercises.lesson_11.week_of_faults import bad_week, orders_struck, start_service
from labkit.exercises.shared.closed_port import closed_port
from labkit.exercises.shared.exercise import Wrong, expect
from labkit.exercises.shared.texts import Texts
from labkit.programs.program import Program
from labkit.programs.program_environment import plain_environment

__all__ = ["bad_week", "orders_struck", "shop", "start_service"]  # the notebook finds them here

ORDER_TIMEOUT = 20.0  # seconds that an order may take; it takes a quarter of a second
DO_ORDER = """
import json, os, sys
_, home, order_id, body = sys.argv
os.chdir(home)  # where the first "import" looks
import orders
orders.do(order_id, json.loads(body))"""

texts = Texts("lesson_11")
before, pager = texts.questions("before", "pager")


def describe_damage(effects: Effects, orders: int) -> str:
    """Return what is wrong with the effects of orders 1 to ``orders``, or "nothing"."""
    problems = []
    if describe_missing(effects, orders) != "nothing":
        problems.append("some orders were never completed")
    repeated = [f"{kind}s" for kind, counts in effects.items() if max(counts.values(), default=0) > 1]
    if repeated:
        problems.append(f"some {listed(repeated)} were duplicated")
    return ", and ".join(problems) or "nothing"


def describe_missing(effects: Effects, orders: int) -> str:
    """Return which effects of orders 1 to ``orders`` don't exist, such as "one sale and 2 emails", or "nothing"."""
    missing = []
    for kind, counts in effects.items():
        absent = sum(not counts[str(order)] for order in range(1, orders + 1))
        if absent:
            missing.append(f"one {kind}" if absent == 1 else plural(absent, kind))
    return listed(missing) if missing else "nothing"


# ---------------------------------------------------------------- once


@functools.partial(texts.exercise, takes_file=True)
def once(file: str | Path) -> str:
    expect(isinstance(file, str | Path), f"Expected the name of a file, got {brief(file)}.")
    program = Path(file)
    expect(program.is_file(), f"There is no file named {program}. Run the cell above to create it.")
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as folder:
        home = Path(folder)
        shutil.copy(program, home / "orders.py")
        shop = Shop(home)
        try:
            _try_orders(shop, home)
        finally:
            shop.close()
    return "Repeating an order doesn't add a second sale or email, and an order that failed halfway gets finished."


def _try_orders(shop: Shop, home: Path) -> None:
    """Do an order twice, an equal one, and one that fails in the middle; raise Wrong for a mistake."""
    for order_id, trial in (
        ("1", "The checker ran order 1 once"),
        ("1", "The checker ran order 1 a second time, in a new process"),
        ("2", "The checker ran order 2, a separate order with the same customer and price"),
    ):
        if error := _do(shop, home, order_id):
            raise Wrong(f"{trial}. It failed with {error}")
        _each_once(shop, order_id, trial)
    with closed_port() as port:
        expect(
            _do(shop, home, "3", port=str(port)),
            "The mail server was down, but do() didn't raise an error, so the worker would acknowledge the order.",
        )
    if error := _do(shop, home, "3"):
        raise Wrong(f"Order 3 failed halfway, so the checker ran it again. That failed with {error}")
    _each_once(shop, "3", "Order 3 failed between the sale and the email, so the checker ran it again")


def _do(shop: Shop, home: Path, order_id: str, port: str = "") -> str:
    """Do an order in a process of its own; return the last line of its error, or ""."""
    body = shop.order(order_id, "zoe@example.org").body.decode()
    program = Program(
        f"order {order_id}",
        [sys.executable, "-c", DO_ORDER, str(home), order_id, body],
        {**plain_environment(), "SMTP_PORT": port or str(shop.port)},
    )
    try:
        return program.last_lines(1) if program.wait(ORDER_TIMEOUT) else ""
    except WaitTimeoutError:
        raise Wrong(
            f"Order {order_id} still hadn't finished after {ORDER_TIMEOUT:g} seconds. Is your code stuck?"
        ) from None
    finally:
        program.kill()


def _each_once(shop: Shop, order_id: str, trial: str) -> None:
    """Raise Wrong unless each effect of the order exists exactly once."""
    counts = {kind: by_order[order_id] for kind, by_order in shop.counts.items()}
    missing = [f"no {kind}" for kind, count in counts.items() if not count]
    more = [f"{count} {kind}s" for kind, count in counts.items() if count > 1]
    problem = f"{trial}. The order now has {listed(missing + more)}."
    message_ids = [email["Message-ID"] for email in shop.emails if email["Message-ID"]]
    if len(message_ids) > len(set(message_ids)):
        problem += " A Message-ID doesn't prevent a second email, and not all mailboxes hide duplicates."
    expect(not (missing or more), problem)
