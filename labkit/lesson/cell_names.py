"""Find the global variables that a cell reads and assigns."""

from __future__ import annotations

import symtable
from dataclasses import dataclass
from functools import lru_cache


@dataclass(frozen=True)
class CellNames:
    """The names that a cell needs from other cells (``inputs``), those it ``assigns``, and those it ``imports``."""

    inputs: frozenset[str] = frozenset()
    assigns: frozenset[str] = frozenset()
    imports: frozenset[str] = frozenset()


@lru_cache(maxsize=512)
def names_in(source: str) -> CellNames:
    """Return the names in a cell; there are none if it isn't plain Python, as with a cell magic or a syntax error."""
    try:
        module = symtable.symtable(source, "cell", "exec")
    except (SyntaxError, ValueError):
        return CellNames()
    assigns = {symbol.get_name() for symbol in module.get_symbols() if symbol.is_assigned()}
    imports = {symbol.get_name() for symbol in module.get_symbols() if symbol.is_imported()}
    inputs = _globals_read(module) - assigns - imports
    return CellNames(frozenset(inputs), frozenset(assigns), frozenset(imports))


def _globals_read(scope: symtable.SymbolTable) -> set[str]:
    names = {
        symbol.get_name() for symbol in scope.get_symbols() if symbol.is_global() and symbol.is_referenced()
    }
    for inner_scope in scope.get_children():
        names |= _globals_read(inner_scope)
    return names
