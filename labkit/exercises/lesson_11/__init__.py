"""Lesson 11, idempotent jobs: an exercise for a program whose orders may be done twice."""

import functools
from pathlib import Path

from labkit.base.words import brief, listed, plural
from labkit.exercises.lesson_11.order_trial import try_orders
from labkit.exercises.lesson_11.shop_effects import Effects, shop
from labkit.exercises.lesson_11.week_of_faults import bad_week, orders_struck, start_service
from labkit.exercises.shared.exercise import expect
from labkit.exercises.shared.texts import Texts

__all__ = ["bad_week", "orders_struck", "shop", "start_service"]  # the notebook finds them here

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
    try_orders(program)
    return (
        "Every order ended up with its picture, exactly one sale and its email, despite repeats, outages, kills and"
        " a second worker. A second email is still possible, as the next section shows."
    )
