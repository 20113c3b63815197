"""Read from a script's code whether its callbacks do the work themselves, and whether any work follows an ack."""

from __future__ import annotations

import ast
import functools
import re
from collections import Counter
from collections.abc import Iterator, Sequence

Function = ast.FunctionDef | ast.Lambda

ANSWERS = ("basic_ack", "basic_nack", "basic_reject")
_LAST_STEPS = {"basic_ack", "exit", "quit", "SystemExit"}
# Ways of receiving messages that the probe doesn't see
_UNSEEN = re.compile(
    r"\.(basic_get|consume)\(|SelectConnection|pika\.adapters\.(?!thread_safe|blocking|utils)"
)
_HANDS_OFF = re.compile(
    r"put|put_nowait|submit|start|start_new_thread|\w+_async|call_\w+|\w+_threadsafe|Popen|fork|create_task"
    r"|ensure_future|delay|release|notify|notify_all|set_result"
)
_STORES = ("append", "appendleft", "add", "extend", "insert", "update", "setdefault", "set", "heappush")
# Logging, formatting and exiting, which take no time and don't do a task
_TRIVIAL = re.compile(
    r"print|flush|debug|info|warning|error|exception|len|str|repr|int|float|round|decode|format|strip|split"
    r"|getpid|time|monotonic|perf_counter|now|strftime|basic_(ack|nack|reject|cancel)|stop_consuming"
    r"|close|_?exit|quit|kill|abort"
)
# These may belong to a dict or a list, or just as well to an HTTP or database client. Only their duration tells.
_AMBIGUOUS = frozenset({"get", "set", "add", "append", "count"})

# With these, a script can call a function without naming it.
_BY_REFLECTION = {"globals", "locals", "vars", "getattr", "eval", "exec", "modules", "__main__"}


def without_unused_functions(tree: ast.Module) -> ast.Module:
    """Return a script without the top-level functions that nothing refers to, since those never run."""
    uses = Counter(map(_name, ast.walk(tree)))
    if uses.keys() & _BY_REFLECTION:
        return tree
    for statement in tree.body:
        # A decorator may register the function somewhere.
        if not isinstance(statement, ast.FunctionDef | ast.AsyncFunctionDef) or statement.decorator_list:
            continue
        own_uses = sum(_name(node) == statement.name for node in ast.walk(statement))
        if uses[statement.name] == own_uses:
            rest = [other for other in tree.body if other is not statement]
            return without_unused_functions(ast.Module(rest or [ast.Pass()], []))
    return tree


class CallbackCode:
    """The callbacks that a script passes to ``basic_consume``, and the script's functions that they use."""

    def __init__(self, tree: ast.Module) -> None:
        self._tree = tree
        self._functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
        subscriptions = [call for call in _calls(tree) if _name(call.func) == "basic_consume"]
        self._callbacks = [self._resolve(_callback_argument(call)) for call in subscriptions]
        self._inside = self._reachable([function for found in self._callbacks for function in found])
        self._work_after = functools.cache(self._find_work_after)

    @property
    def hands_off(self) -> bool:
        """True if a callback may only pass its message on, to a thread or an inbox."""
        if not all(self._callbacks):
            return True
        calls = [node for node in self._inside if isinstance(node, ast.Call)]
        if any(_HANDS_OFF.fullmatch(_name(call.func)) for call in calls):
            return True
        # A list that other code goes through may be an inbox. One that it only counts or prints isn't.
        stores = {_root(call.func) for call in calls if _name(call.func) in _STORES}
        for node in self._inside:
            if isinstance(node, ast.Global | ast.Nonlocal):
                stores.update(node.names)
            elif isinstance(node, ast.Subscript | ast.Attribute) and isinstance(node.ctx, ast.Store):
                stores.add(_root(node))
        # A callback that collects messages in a global list does their work in a later call.
        shared = {node.id for node in self._outside(ast.Name) if isinstance(node, ast.Name)} & stores
        loops = (node for node in self._inside if isinstance(node, ast.For | ast.comprehension))
        if any(_root(loop.iter) in shared for loop in loops):
            return True
        return any(self._is_drained(loop, stores) for loop in self._outside(ast.While, ast.For))

    @property
    def shows_work(self) -> bool:
        """True if every message goes to a callback, and its task is over when that callback returns."""
        return bool(self._callbacks) and not self.hands_off and not _UNSEEN.search(ast.unparse(self._tree))

    @functools.cached_property
    def answers_elsewhere(self) -> bool:
        """True if code outside the callbacks can acknowledge or reject a message."""
        return any(_name(node) in ANSWERS for node in self._outside(ast.Attribute))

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
        calls = [node for node in self._inside if isinstance(node, ast.Call)]
        prints = [call for call in calls if _name(call.func) == "print" and word in ast.unparse(call)]
        return any(self.is_done_at((call.end_lineno or call.lineno) + 1) for call in prints)

    def _resolve(self, callback: ast.expr | None) -> list[Function]:
        if isinstance(callback, ast.Lambda):
            return [callback]
        if isinstance(callback, ast.Call) and _name(callback.func) == "partial" and callback.args:
            return self._resolve(callback.args[0])
        name = _name(callback.func if isinstance(callback, ast.Call) else callback)
        return [function for function in self._functions if function.name == name]

    def _reachable(self, functions: list[Function]) -> set[ast.AST]:
        nodes: set[ast.AST] = set()
        while functions:
            for node in set(ast.walk(functions.pop())) - nodes:
                nodes.add(node)
                functions += [
                    used for used in self._functions if used.name == _name(node) and used not in nodes
                ]
        return nodes

    def _outside(self, *kinds: type[ast.AST]) -> Iterator[ast.AST]:
        return (node for node in ast.walk(self._tree) if isinstance(node, kinds) and node not in self._inside)

    def _is_drained(self, loop: ast.AST, stores: set[str]) -> bool:
        """Return True if a loop, or a function that it calls, uses one of these variables for more than printing."""
        called = [function for call in _calls(loop) for function in self._resolve(call.func)]
        nodes = {*ast.walk(loop), *self._reachable(called)} - self._inside
        shown = [
            node for node in nodes if isinstance(node, ast.Call) and _name(node.func) in ("print", "len")
        ]
        for call in shown:
            if not any(_name(inner.func).startswith("pop") for inner in _calls(call)):
                nodes -= set(ast.walk(call))
        return any(isinstance(node, ast.Name) and node.id in stores for node in nodes)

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


def _root(node: ast.AST) -> str:
    """Return the variable with which an expression such as ``inbox[key].append`` begins."""
    while isinstance(node, ast.Attribute | ast.Subscript):
        node = node.value
    return _name(node)


def _callback_argument(subscription: ast.Call) -> ast.expr | None:
    named = [keyword.value for keyword in subscription.keywords if keyword.arg == "on_message_callback"]
    return next(iter(named or subscription.args[1:2]), None)
