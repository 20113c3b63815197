"""Declare a setting of a worker or a strategy: its default, its check, its texts, and where it takes effect.

The options of ``labkit worker``, the playground's form, the checks before a run, the scaling of timers, the comments in
the pika code and the manual's tables all follow from these declarations. This module needs only the standard library.
"""

import functools
from collections.abc import Callable, Mapping
from dataclasses import field
from enum import Enum
from typing import Any, NamedTuple

from labkit.base import checks


class Treatment(Enum):
    """What happens to a setting. The values are the words in the reference."""

    YES = "Yes"
    SCALED = "Scaled"
    TAPPED = "Checked"  # it's up to the command, and the tap sees what the command does
    WARNED = "Warning"
    REFUSED = "Refused"
    COMMENT = "Comment"  # the code only names it


YES, SCALED, TAPPED, WARNED, REFUSED, COMMENT = Treatment


class Support(NamedTuple):
    """What each way of running does with a setting or a queue argument. Worker threads apply all of them.

    Attributes:
        noun: What messages call the setting, if its name doesn't say enough.
        min_seconds: The shortest time that a speed-up may scale it to.
        queue_type: The only type of queue that RabbitMQ allows to have this argument.
        since: The first version of RabbitMQ that doesn't ignore this argument.
    """

    processes: Treatment = YES
    command: Treatment = YES
    model: Treatment = YES
    speed_up: Treatment = YES
    code: Treatment = YES
    noun: str = ""
    min_seconds: float = 0.0
    queue_type: str = ""
    since: tuple[int, ...] = ()


EVERYWHERE = Support()
#: Call this with any other columns of a setting that worker processes and commands can't have.
threads_only = functools.partial(Support, processes=REFUSED, command=REFUSED, code=COMMENT)


class Control(NamedTuple):
    """How the playground's form shows a setting. The texts default to its name, its explanation and its default.

    Attributes:
        always: Whether the form offers it for every strategy, and not only for those that have it in ``controls``.
    """

    always: bool = False
    label: str = ""
    hint: str | None = None
    placeholder: str = ""


def setting(
    default: Any,
    explanation: str,
    support: Support,
    *,
    support_of: Mapping[str, Support] = frozendict(),
    check: Callable[[str, Any], Any] | None = None,
    choices: tuple[str, ...] = (),
    parse: Callable[[str], Any] = str,
    example: str = "",
    label: Callable[[Any], str] | None = None,
    control: Control = Control(),  # noqa: B008 (it's immutable)
    adjustable: bool = False,
    **more: Any,
) -> Any:
    """Return a field of ``TeamSettings`` or of a subclass, with these arguments as its metadata.

    Args:
        default: The default value, or ``MISSING`` if ``more`` has a ``default_factory``.
        explanation: What it means, as a phrase for ``--help``, the form and the manual.
        support: Where it takes effect.
        support_of: Where some of its ``choices`` take effect, if that differs.
        check: A function of the name and a value, which returns the value or raises UsageError. If the default is
            None, that value is always valid.
        choices: The only valid values, instead of a ``check``.
        parse: A function that reads a value from a string.
        example: One such string.
        label: A function that describes a value in a strategy's label, for a field of ``TeamSettings``.
        control: How the playground's form shows it.
        adjustable: Whether a running worker can change it, because the worker looks it up whenever it needs it.
        **more: Arguments for ``dataclasses.field``.
    """
    metadata = dict(locals())
    if choices:
        metadata["check"] = functools.partial(checks.one_of, known=choices)
        metadata["example"] = example or choices[1]
    return field(default=default, metadata=metadata, **more)


def yes_or_no(text: str) -> bool:
    """Return the boolean that a word such as "yes" or "off" means; KeyError for any other."""
    return {"on": True, "yes": True, "true": True, "off": False, "no": False, "false": False}[text.lower()]


def boolean(default: bool, explanation: str, support: Support, **more: Any) -> Any:
    """Return the field of a setting that is on or off."""
    example = "no" if default else "yes"
    return setting(
        default, explanation, support, check=checks.boolean, parse=yes_or_no, example=example, **more
    )


def declared(owner: type, name: str) -> Mapping[str, Any]:
    """Return a setting's metadata, even if a user's subclass redefines the field. It's empty for a user's own field."""
    for base in owner.__mro__:
        own = getattr(base, "__dataclass_fields__", {}).get(name)
        if own is not None and "support" in own.metadata:
            return own.metadata  # type: ignore[no-any-return]
    return {}
