"""Read a strategy's settings from text, such as "prefetch=1,command=python worker.py {prefetch}"."""

from collections.abc import Collection, Iterable
from dataclasses import fields
from typing import Any

from labkit.base import checks
from labkit.clients.worker_settings import TeamSettings
from labkit.errors import UsageError


def split(text: str, names: Collection[str]) -> list[str]:
    """Split the text at its commas. Within a command, a comma counts only before a setting with one of these names."""
    parts: list[str] = []
    for part in text.split(","):
        name, equals, _ = part.partition("=")
        is_in_command = bool(parts) and parts[-1].partition("=")[0].strip() == "command"
        if is_in_command and not (equals and name.strip() in names):
            parts[-1] += f",{part}"
        else:
            parts.append(part)
    return [part.strip() for part in parts]


def parse(strategy: TeamSettings, parts: Iterable[str]) -> dict[str, Any]:
    """Return the value in each "name=value". UsageError if the strategy has no such setting."""
    return dict(_parse_setting(strategy, part) for part in parts)


def _parse_setting(strategy: TeamSettings, text: str) -> tuple[str, Any]:
    known = {field.name: field.metadata for field in fields(strategy) if "parse" in field.metadata}
    name, _, value = (piece.strip() for piece in text.partition("="))
    if "=" not in text and name not in known:
        raise UsageError(
            f"This strategy has no setting {name!r}.",
            do=f"Write each setting as name=value, as in prefetch=1,ack=manual."
            f" The settings are {', '.join(known)}.",
        )
    checks.setting_names("This strategy", [name], known)
    if not value:
        do = f"Add a value, as in {name}={known[name]['example']}."
        raise UsageError(f"The setting {name!r} has no value.", do=do)
    try:
        return name, known[name]["parse"](value)
    except ValueError, KeyError:
        return name, value  # the setting's own check refuses it
