"""Work out what a study's varied setting belongs to, and read its values."""

import copy
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import fields
from typing import Any

from labkit.base import checks
from labkit.base.words import brief, numbered_twins, plural
from labkit.compare.strategies.strategy import Strategy, with_settings
from labkit.errors import UsageError
from labkit.results.curves.curves import Axis
from labkit.tasks.patterns import Pattern
from labkit.tasks.typed_costs import parse_option
from labkit.tasks.typed_durations import has_durations, split_values
from labkit.tasks.workloads import DOTS, SECONDS, WORKLOADS, option_value

MAX_VALUES = 200
GENERAL = ("utilization", "workers", "latency")
IN_SECONDS = ("latency", "interval", "refresh", *SECONDS)
EXAMPLE = "utilization=0.5,0.7,0.9"
ADVICE = {
    "seed": "Set the number of seeds instead.",
    "durations": "Vary the spread of the poisson workload's durations instead, as in spread=0,0.5,1,2.",
    "choices": "Add the strategy two-choices, which has that setting.",
}
PLACEHOLDER = 54321  # stands for "N" while a label is made


def variable_settings(strategies: Sequence[Strategy], pattern: Pattern | None) -> list[str]:
    """Return the names of the settings that can be varied."""
    options = pattern.options if pattern else {}
    of_workload = [name for name, value in options.items() if checks.is_number(value) and name != "seed"]
    of_workload += WORKLOADS[pattern.name].optional if pattern else ()
    of_strategies = [
        field.name
        for strategy in strategies
        for field in fields(strategy)
        if checks.is_number(getattr(strategy, field.name)) or field.name == "prefetch"
        if field.name != "refresh" or strategy._overrides("choose_queue")
    ]
    return list(dict.fromkeys([*GENERAL, *of_workload, *of_strategies]))


def checked_axis(vary: Any, strategies: Sequence[Strategy], pattern: Pattern | None, pace: float) -> Axis:
    """Return the axis for ``{name: values}``, for a string such as "latency=0,25ms", or for None."""
    if vary is None:
        return Axis()
    if isinstance(vary, str):
        typed_name, _, typed_values = vary.partition("=")
        vary = {typed_name.strip().replace("-", "_"): typed_values}
    if not isinstance(vary, Mapping) or len(vary) != 1:
        raise checks.refused("vary", vary, f"Name one setting and its values, as in {EXAMPLE}.")
    ((name, values),) = vary.items()
    names = variable_settings(strategies, pattern)
    if name not in names:
        do = ADVICE.get(name, f"Use one of these: {', '.join(names)}.")
        raise UsageError(
            f"{brief(name)} isn't a numeric setting that can be varied here.", do=do, field="vary"
        )
    if isinstance(values, str):
        values = _parse(name, values, pace)
    given = list(values) if isinstance(values, Iterable) else []
    if not given or not all(map(checks.is_number, given)):
        raise UsageError(
            f"{name} needs a list of numbers to vary over.", do=f"For example: {EXAMPLE}", field="vary"
        )
    if len(given) > MAX_VALUES:
        what = f"{name} has {plural(len(given), 'value')}, but a study can have at most {MAX_VALUES}."
        raise UsageError(what, do="Use fewer values.", field="vary")
    numbers = sorted(int(value) if checks.is_whole(value) else round(float(value), 12) for value in given)
    if len(set(numbers)) < len(numbers):
        do = "List each value once. Commas separate the values, so use a decimal point, as in 0.5."
        raise UsageError(f"{name} has the same value twice.", do=do, field="vary")
    is_option = pattern is not None and name in pattern.options
    return Axis(
        name, tuple(numbers), 1.0 if name in IN_SECONDS else pace if is_option and name == "mean" else 0.0
    )


def _parse(name: str, text: str, pace: float) -> list[float]:
    return [
        parse_option(name, part, pace, in_seconds=True)
        if name not in DOTS and name in IN_SECONDS and has_durations(part)
        else option_value(name, part, pace)
        for part in split_values(text, "vary")
    ]


def followers(name: str, strategies: Sequence[Strategy]) -> list[bool]:
    """Return whether each strategy follows this varied setting. The others stay as they are, for reference."""
    has_number = [checks.is_number(getattr(strategy, name, None)) for strategy in strategies]
    offers_it = [
        is_set and name in strategy.controls for is_set, strategy in zip(has_number, strategies, strict=True)
    ]
    has_setting = [hasattr(strategy, name) for strategy in strategies]
    return next((chosen for chosen in (offers_it, has_number) if any(chosen)), has_setting)


def with_value(strategy: Strategy, name: str, value: float) -> Strategy:
    """Return the strategy with this setting changed."""
    settings: dict[str, Any] = {name: value}
    return with_settings(strategy, **settings)


def line_labels(strategies: Sequence[Strategy], name: str, follows: Sequence[bool]) -> tuple[str, ...]:
    """Return a different label for each strategy, with "N" in place of the varied setting's value."""
    labels: list[str] = []
    for strategy, is_varied in zip(strategies, follows, strict=True):
        model = copy.copy(strategy)
        if is_varied:
            # This bypasses the setting's check, which might refuse the placeholder.
            object.__setattr__(model, name, PLACEHOLDER)
        label = model.label.replace(f"{PLACEHOLDER:,}", "N").replace(f"{PLACEHOLDER}", "N")
        labels.append(label)
    return tuple(numbered_twins(labels))
