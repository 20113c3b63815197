"""Load scenarios and strategies from a user's Python file, such as a course's ``course.py``."""

import re
import sys
import traceback
from collections.abc import Iterable
from dataclasses import dataclass
from pathlib import Path
from types import ModuleType
from typing import Any

from labkit.base import checks
from labkit.compare.arguments import checked_setup
from labkit.compare.preparation.planning import plan_comparison
from labkit.compare.scenarios import BUILT_IN_SCENARIOS, SCENARIOS, Scenario
from labkit.compare.strategies.strategy import STRATEGIES, Strategy, with_settings
from labkit.errors import UsageError
from labkit.setup.course_folder import current_course

COURSE_FILE = "course.py"
BUILT_IN_STRATEGIES = frozenset([*STRATEGIES, "default"])
BUILT_IN_CLASSES = frozenset(map(type, STRATEGIES.values()))
WORD_BOUNDARY = re.compile(r"(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])|_")


@dataclass(frozen=True)
class CourseContents:
    """The ``scenarios`` and ``strategies`` that a course defines, by name."""

    scenarios: dict[str, Scenario]
    strategies: dict[str, Strategy]


# The latest course in this process, by the path and the contents of its file
_loaded: dict[tuple[Path, bytes], CourseContents] = {}


def load_course(folder: str | Path | None = None) -> CourseContents:
    """Register the scenarios and strategies in a course's ``course.py``, and return them.

    The file runs once, and again after it has changed. A scenario keeps its ``name``. A strategy is named after its
    variable or class, so ``ShortestFirst`` becomes ``"shortest-first"``. Names that start with ``_`` are skipped.

    Args:
        folder: The course. By default, this is the course in use, which doesn't need to have a ``course.py``.

    Raises:
        UsageError: The file fails, uses a built-in name, or defines a scenario that can't run.
    """
    course = current_course() if folder is None else Path(folder)
    if course is None or (folder is None and not (course / COURSE_FILE).exists()):
        return CourseContents({}, {})
    path = course.absolute() / COURSE_FILE
    version = (path, _read(path))
    if version not in _loaded:
        if _loaded:
            _, previous = _loaded.popitem()
            for name in previous.scenarios:
                SCENARIOS.pop(name, None)
                if name in BUILT_IN_SCENARIOS:
                    SCENARIOS[name] = BUILT_IN_SCENARIOS[name]
            for name in previous.strategies:
                STRATEGIES.pop(name, None)
        _loaded[version] = _load(path)
    return _loaded[version]


def course_behind(scenario_name: str, strategies: Iterable[Strategy]) -> Path | None:
    """Return the folder of the loaded course, if it defines this scenario or the class of one of these strategies."""
    for (path, _), contents in _loaded.items():
        classes = {type(strategy) for strategy in contents.strategies.values()} - BUILT_IN_CLASSES
        has_class = any(type(strategy) in classes for strategy in strategies)
        if has_class or SCENARIOS.get(scenario_name) in contents.scenarios.values():
            return path.parent
    return None


def _load(path: Path) -> CourseContents:
    """Run and check the file. If it fails, nothing stays registered."""
    scenarios = dict(SCENARIOS)
    strategies = dict(STRATEGIES)
    try:
        _register(run_file(path, "course_file"), path)
        contents = CourseContents(_added(SCENARIOS, scenarios), _added(STRATEGIES, strategies))
        for name in contents.strategies:
            if name in BUILT_IN_STRATEGIES:
                raise UsageError(
                    f"{path.name} defines a strategy named {name!r}, but a built-in strategy has that name.",
                    do="Rename your strategy.",
                )
        for name, scenario in contents.scenarios.items():
            try:
                plan_comparison(checked_setup(scenario=scenario, simulated=True))
            except Exception as error:
                raise file_error(path, error, f"The scenario {name!r} in {path.name}") from error
    except UsageError:
        _restore(SCENARIOS, scenarios)
        _restore(STRATEGIES, strategies)
        raise
    return contents


def _register(module: ModuleType, path: Path) -> None:
    """Register what the file defines at its top level, unless the file has already done so."""
    scenarios: dict[str, Scenario] = {}
    try:
        for variable, member in vars(module).items():
            if variable.startswith("_") or not isinstance(member, Scenario):
                continue
            if scenarios.setdefault(member.name, member) is not member:
                raise UsageError(f"Two scenarios are named {member.name!r}.", do="Rename one of them.")
            if SCENARIOS.get(member.name) is not member:
                member.register(member.name)
        for variable, member in strategies_in(module).items():
            name = WORD_BOUNDARY.sub("-", variable).lower()
            if not variable.startswith("_"):
                _as_instance(member).register(name)
    except Exception as error:
        raise file_error(path, error) from error


def _as_instance(member: Strategy | type[Strategy]) -> Strategy:
    """Return a strategy. Like the built-in ones, a class gets its usual prefetch count unless it sets its own."""
    if isinstance(member, Strategy):
        return member
    strategy = member()
    return with_settings(strategy, prefetch=strategy.prefetch or member.usual_prefetch)


def _added(registry: dict[str, Any], before: dict[str, Any]) -> dict[str, Any]:
    return {name: member for name, member in registry.items() if before.get(name) is not member}


def _restore(registry: dict[str, Any], before: dict[str, Any]) -> None:
    registry.clear()
    registry.update(before)


def strategies_in(module: ModuleType) -> dict[str, Any]:
    """Return a module's strategies and the strategy classes that it defines, by the names of their variables."""
    return {
        name: member
        for name, member in vars(module).items()
        if isinstance(member, Strategy)
        or (is_strategy_class(member) and member.__module__ == module.__name__)
    }


def is_strategy_class(member: object) -> bool:
    """Return True for ``Strategy`` and its subclasses."""
    return isinstance(member, type) and issubclass(member, Strategy)


def _read(path: Path) -> bytes:
    try:
        return path.read_bytes()
    except OSError as error:
        raise UsageError(f"{path} can't be read: {error.strerror}.", do="Check the path.") from error


def run_file(path: Path, module_name: str) -> ModuleType:
    """Run the file as a module, which may import its neighbors. Raises UsageError if it fails."""
    source = _read(path)
    module = ModuleType(module_name)
    module.__file__ = str(path)
    # Dataclasses look their module up by its name.
    sys.modules[module_name] = module
    # At the end, so that a neighbor called random.py or queue.py can't replace a module that the lab imports later.
    if str(path.parent) not in sys.path:
        sys.path.append(str(path.parent))
    # Importing a neighbor would leave a __pycache__ in the user's folder.
    dont_write_bytecode = sys.dont_write_bytecode
    sys.dont_write_bytecode = True
    try:
        exec(compile(source, path, "exec"), vars(module))
    except (Exception, SystemExit) as error:
        raise file_error(path, error) from error
    finally:
        sys.dont_write_bytecode = dont_write_bytecode
        # A study's other processes can't import the module. Without this entry, they are sent the class itself.
        del sys.modules[module_name]
    return module


def file_error(path: Path, error: BaseException, subject: str = "") -> UsageError:
    """Return the error for an exception in the user's file, or in a ``subject`` in it, with the line that raised it."""
    cause = error.__cause__ or error
    frames = [*traceback.walk_tb(error.__traceback__), *traceback.walk_tb(cause.__traceback__)]
    lines: list[int | None] = [line for frame, line in frames if frame.f_code.co_filename == str(path)]
    reason = checks.error_text(error)
    if isinstance(error, SyntaxError) and error.filename == str(path):
        lines = [error.lineno]
        reason = error.msg
    place = f" on line {lines[-1]}" if lines else ""
    failure = f"{subject or path.name} failed{place}"
    advice = "Fix the file, and run the command again."
    if isinstance(error, UsageError):
        return UsageError(f"{failure}: {error.what}", do=error.do or advice)
    return UsageError(f"{failure} with {type(error).__name__}: {reason}", do=advice)
