"""Parse ``--strategy``: a ready-made strategy or one from a Python file, with optional settings."""

from __future__ import annotations

import re
import sys
import traceback
from collections.abc import Iterable
from dataclasses import replace
from pathlib import Path
from types import ModuleType

from labkit import checks
from labkit.compare import Strategy
from labkit.errors import UsageError
from labkit.log import ignoring
from labkit.words import some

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
            modules[path] = _run_file(path, f"strategy_file_{len(modules) + 1}")
        strategy = _find_strategy(modules[path], path, (match["name"] or "").strip())
        strategies.append(_with_settings(strategy, match["settings"] or ""))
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


def _run_file(path: Path, module_name: str) -> ModuleType:
    """Run the file as a module, which may import its neighbors."""
    try:
        source = path.read_bytes()
    except OSError as error:
        raise UsageError(
            f"{path} can't be read: {error.strerror}.", do="Check the path in --strategy FILE.py:CLASS."
        ) from error
    module = ModuleType(module_name)
    module.__file__ = str(path)
    # Dataclasses look their module up by its name.
    sys.modules[module_name] = module
    # At the end, so that a neighbor called random.py or queue.py can't replace a module that the lab imports later.
    if str(path.parent) not in sys.path:
        sys.path.append(str(path.parent))
    try:
        exec(compile(source, path, "exec", dont_inherit=True), vars(module))
    except (Exception, SystemExit) as error:
        raise _failed(path, error) from error
    finally:
        # A study's other processes can't import the module. Without this entry, they are sent the class itself.
        del sys.modules[module_name]
    return module


def _failed(path: Path, error: BaseException) -> UsageError:
    """Return the error for an exception in the user's file, with the line that raised it."""
    frames = traceback.extract_tb(error.__traceback__)
    lines = [frame.lineno for frame in frames if frame.filename == str(path)]
    reason = checks.error_text(error)
    if isinstance(error, SyntaxError) and error.filename == str(path):
        lines = [error.lineno]
        reason = error.msg
    place = f" on line {lines[-1]}" if lines else ""
    return UsageError(
        f"{path.name} failed{place} with {type(error).__name__}: {reason}",
        do="Fix the file, and run the command again.",
    )


def _find_strategy(module: ModuleType, path: Path, name: str) -> Strategy:
    """Return the strategy with this class or variable name; without a name, the only one that the file defines."""
    members = vars(module)
    defined = [
        member_name
        for member_name, member in members.items()
        if isinstance(member, Strategy)
        or (_is_strategy_class(member) and member.__module__ == module.__name__)
    ]
    if not name and len(defined) == 1:
        name = defined[0]
    member = members.get(name)
    if isinstance(member, Strategy):
        return member
    if _is_strategy_class(member):
        try:
            strategy: Strategy = members[name]()
        except Exception as error:
            raise _failed(path, error) from error
        return strategy
    if not defined:
        raise UsageError(
            f"{path.name} doesn't define a strategy.",
            do="Define a subclass of labkit.compare.Strategy in the file. See docs/strategies.md for an example.",
        )
    what = (
        f"{path.name} has no strategy named {name!r}." if name else f"{path.name} defines several strategies."
    )
    raise UsageError(what, do=f"It defines {some(defined)}. For example, use {path.name}:{defined[0]}.")


def _is_strategy_class(member: object) -> bool:
    return isinstance(member, type) and issubclass(member, Strategy)


def _with_settings(strategy: Strategy, settings: str) -> Strategy:
    """Return the strategy with settings such as "prefetch=1,ack=automatic", and its other settings unchanged."""
    if not settings.strip():
        return strategy
    parsed = type(strategy).parse(f"default,{settings}")
    names = [setting.partition("=")[0].strip() for setting in settings.split(",")]
    return replace(strategy, **{name: getattr(parsed, name) for name in names})
