"""Find the global variables that a cell reads and assigns."""

import ast
import re
import symtable
from dataclasses import dataclass
from functools import lru_cache

# RabbitMQ's version, and the address and login of its API. They're the same in every experiment.
BROKER_FACT = re.compile(r"\blab\.version|\bapi_access\(lab\.broker\)")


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
    except SyntaxError, ValueError:
        return CellNames()
    assigns = {symbol.get_name() for symbol in module.get_symbols() if symbol.is_assigned()}
    imports = {symbol.get_name() for symbol in module.get_symbols() if symbol.is_imported()}
    inputs = _globals_read(module) - assigns - imports
    return CellNames(frozenset(inputs), frozenset(assigns), frozenset(imports))


@lru_cache(maxsize=512)
def acts_on_lab(source: str) -> bool:
    """Return False if a cell needs the lab only for facts about the broker, or in functions that it merely defines."""
    try:
        statements = ast.parse(BROKER_FACT.sub("fact", source)).body
    except SyntaxError, ValueError:
        return False
    ways_to_lab = {"lab"}
    for statement in statements:
        names = {node.id for node in ast.walk(statement) if isinstance(node, ast.Name)}
        if names & ways_to_lab:
            if not isinstance(statement, ast.FunctionDef):
                return True
            ways_to_lab.add(statement.name)
    return False


def _globals_read(scope: symtable.SymbolTable) -> set[str]:
    names = {
        symbol.get_name() for symbol in scope.get_symbols() if symbol.is_global() and symbol.is_referenced()
    }
    for inner_scope in scope.get_children():
        names |= _globals_read(inner_scope)
    return names
