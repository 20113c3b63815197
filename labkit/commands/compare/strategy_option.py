"""Parse ``--strategy``: a ready-made strategy or one from a Python file, with optional settings."""

import re
from collections.abc import Iterable
from pathlib import Path
from types import ModuleType

from labkit.base.log import ignoring
from labkit.base.words import some
from labkit.compare import Strategy
from labkit.compare.course_file import file_error, is_strategy_class, run_file, strategies_in
from labkit.compare.strategies.strategy import with_typed_settings
from labkit.errors import UsageError

FROM_FILE = re.compile(r"(?P<path>.+?\.py)(?::(?P<name>[^,]*))?(?:,(?P<settings>.*))?", re.DOTALL)


def parse_strategies(texts: Iterable[str]) -> list[Strategy]:
    """Return the strategies for values such as "priority-queue,prefetch=5" and "my_file.py:VipLane,prefetch=1".

    Each file is run once. Raise UsageError for an unknown name, an invalid setting, or a file that fails.
    """
    modules: dict[Path, ModuleType] = {}
    strategies = []
    for text in texts:
        match = _match_file(text)
        if match is None:
            strategies.append(Strategy.parse(text))
            continue
        path = _absolute(match["path"])
        if path not in modules:
            modules[path] = run_file(path, f"strategy_file_{len(modules) + 1}")
        strategy = _find_strategy(modules[path], path, (match["name"] or "").strip())
        strategies.append(with_typed_settings(strategy, match["settings"] or ""))
    return strategies


def with_absolute_path(text: str) -> str | None:
    """Return the value with its file's absolute path, or None if it doesn't name a file."""
    match = _match_file(text)
    return None if match is None else f"{_absolute(match['path'])}{match.string[match.end('path') :]}"


def _match_file(text: str) -> re.Match[str] | None:
    match = FROM_FILE.fullmatch(text.strip())
    # In "prefetch=1,name=worker.py", the file name is only the value of a setting.
    if match is None or re.match(r"(?:[\w-]+,)?\s*\w+\s*=", match["path"]):
        return None
    return match


def _absolute(name: str) -> Path:
    path = Path(name)
    # Shells don't expand the tilde in --strategy=~/mine.py. An unknown user's raises RuntimeError.
    with ignoring(RuntimeError):
        path = path.expanduser()
    return path.absolute()


def _find_strategy(module: ModuleType, path: Path, name: str) -> Strategy:
    """Return the strategy with this class or variable name; without a name, the only one that the file defines."""
    members = vars(module)
    defined = list(strategies_in(module))
    if not name and len(defined) == 1:
        name = defined[0]
    member = members.get(name)
    if isinstance(member, Strategy):
        return member
    if is_strategy_class(member):
        try:
            strategy: Strategy = members[name]()
        except Exception as error:
            raise file_error(path, error) from error
        return strategy
    if not defined:
        raise UsageError(
            f"{path.name} doesn't define a strategy.",
            do="Define a subclass of labkit.compare.Strategy in the file, as in docs/comparing/strategies.md.",
        )
    what = (
        f"{path.name} has no strategy named {name!r}." if name else f"{path.name} defines several strategies."
    )
    raise UsageError(what, do=f"It defines {some(defined)}. For example, use {path.name}:{defined[0]}.")
