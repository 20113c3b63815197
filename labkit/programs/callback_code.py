"""Read from a script's code whether a running callback has any work left after a line, such as its ack."""

import ast
import functools
import re
from collections.abc import Sequence

ANSWERS = ("basic_ack", "basic_nack", "basic_reject")
_LAST_STEPS = {"basic_ack", "exit", "quit", "SystemExit"}
# Logging, formatting and exiting, which take no time and don't do a task
_TRIVIAL = re.compile(
    r"print|flush|debug|info|warning|error|exception|len|str|repr|int|float|round|decode|format|strip|split"
    r"|getpid|time|monotonic|perf_counter|now|strftime|basic_(ack|nack|reject|cancel)|stop_consuming"
    r"|close|_?exit|quit|kill|abort"
)
# These may belong to a dict or a list, or just as well to an HTTP or database client. Only their duration tells.
_AMBIGUOUS = frozenset({"get", "set", "add", "append", "count"})


class CallbackCode:
    """The functions of a script. A program can be killed right after a line, so only its code shows what was left."""

    def __init__(self, tree: ast.Module) -> None:
        self._tree = tree
        self._functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
        self._work_after = functools.cache(self._find_work_after)

    def work_follows(self, lines: Sequence[int]) -> bool:
        """Return True if a callback has more to do after an ack. ``lines`` are its stack then, innermost first."""
        return any(self._work_after(line, line == lines[-1], frozenset()) for line in lines)

    def may_end_with_bookkeeping(self, lines: Sequence[int]) -> bool:
        """Return True if the calls after an ack may all be bookkeeping. ``lines`` are as in ``work_follows``."""
        return not any(self._work_after(line, line == lines[-1], _AMBIGUOUS) for line in lines)

    def work_precedes(self, lines: Sequence[int]) -> bool:
        """Return True if a callback may have done something before an ack. ``lines`` are as in ``work_follows``."""
        places = [
            (function, line) for line in lines for function in self._functions if _covers(function, line)
        ]
        return any(call.lineno < line for function, line in places for call in _calls(function))

    def is_done_at(self, line: int) -> bool:
        """Return True if a callback has done something before this line, and from there on only acks or exits."""
        calls = [call for function in self._functions if _covers(function, line) for call in _calls(function)]
        remaining = {_name(call.func) for call in calls if (call.end_lineno or call.lineno) >= line}
        return remaining <= _LAST_STEPS and self.work_precedes([line])

    def is_done_after_printing(self, word: str) -> bool:
        """Return True if a callback prints this word, and only acks or exits after that."""
        calls = _calls(self._tree)
        prints = [call for call in calls if _name(call.func) == "print" and word in ast.unparse(call)]
        return any(self.is_done_at((call.end_lineno or call.lineno) + 1) for call in prints)

    def _find_work_after(self, line: int, is_callback: bool, ignored: frozenset[str]) -> bool:
        around = [function for function in self._functions if _covers(function, line)]
        if not around:
            return False
        function = max(around, key=lambda function: function.lineno)
        later = [node for statement in _following(function.body, line)[0] for node in ast.walk(statement)]
        names = [_name(node.func) for node in later if isinstance(node, ast.Call)]
        # If the ack comes before everything else, then even a print() stands for the work.
        is_first = is_callback and not any(call.lineno < line for call in _calls(function))
        if is_first and set(names) - set(ANSWERS):
            return True
        has_statement = any(isinstance(node, ast.While | ast.For | ast.Raise | ast.Assert) for node in later)
        return has_statement or not all(map(_TRIVIAL.fullmatch, set(names) - ignored))


def _following(block: Sequence[ast.stmt], line: int) -> tuple[list[ast.stmt], bool]:
    """Return the statements of a block that can run after this line, and whether they end with a ``return``."""
    position = next((index for index, statement in enumerate(block) if _covers(statement, line)), None)
    if position is None:
        return [], False
    statement = block[position]
    later: list[ast.stmt] = []
    returns = isinstance(statement, ast.Return)
    parts = [statement, *getattr(statement, "handlers", ()), *getattr(statement, "cases", ())]
    for inner in (getattr(part, name, []) for part in parts for name in ("body", "orelse", "finalbody")):
        found, found_return = _following(inner, line)
        later += found
        returns |= found_return
    if isinstance(statement, ast.Try):
        if not returns and any(_covers(step, line) for step in statement.body):
            later += statement.orelse
        if statement.finalbody and statement.finalbody[0].lineno > line:
            later += statement.finalbody
    for step in () if returns else block[position + 1 :]:
        later.append(step)
        if isinstance(step, ast.Return):
            return later, True
    return later, returns


def _covers(node: ast.stmt, line: int) -> bool:
    return node.lineno <= line <= (node.end_lineno or node.lineno)


def _calls(tree: ast.AST) -> list[ast.Call]:
    return [node for node in ast.walk(tree) if isinstance(node, ast.Call)]


def _name(node: ast.AST | None) -> str:
    """Return the last part of a name such as ``channel.basic_ack``, or "" for any other expression."""
    return node.id if isinstance(node, ast.Name) else node.attr if isinstance(node, ast.Attribute) else ""
