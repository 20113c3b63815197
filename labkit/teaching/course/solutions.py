"""Check an exercise's solution in a lesson's kernel, as if a learner had pasted it into the exercise's cell."""

import ast
from pathlib import Path
from typing import Any

from labkit.base.checks import error_text
from labkit.base.log import ignoring
from labkit.errors import UsageError
from labkit.exercises import Exercise, Mark
from labkit.exercises.lesson_08.incidents import Incident
from labkit.exercises.shared.solution_files import solution_files
from labkit.lesson.cell_names import names_in


def solution_checks(source: str) -> list[str]:
    """Return the code that checks the solution of each exercise in a cell, such as ``share.check(share)``."""
    statements = []
    with ignoring(SyntaxError, ValueError):  # it is a program, or running the cell will report the error
        statements = ast.parse(source).body
    checks = []
    for statement in statements:
        for node in ast.walk(statement) if isinstance(statement, ast.Expr | ast.Assign) else ():
            match node:
                case ast.Call(ast.Attribute(exercise, "check"), [answer]):
                    arguments = f"{ast.unparse(exercise)}, {ast.unparse(answer)!r}, globals()"
                    checks.append(f"from {__name__} import check_solution; check_solution({arguments})")
    return checks


def check_solution(exercise: object, argument: str, variables: dict[str, Any]) -> None:
    """Raise UsageError unless the checker accepts the solution. ``argument`` is the code that the cell passes."""
    if not isinstance(exercise, Exercise) or not _has_complete_solution(exercise):
        return
    subject = f"The solution of “{exercise.title}”"
    try:
        answer = _solved(exercise, argument, dict(variables))
    except Exception as error:
        raise UsageError(f"{subject} doesn't run: {type(error).__name__}: {error_text(error)}") from error
    result = exercise.check(answer)
    if result.mark is not Mark.RIGHT:
        raise UsageError(f"{subject} fails its own checker: {result.message}")


def _has_complete_solution(exercise: Exercise) -> bool:
    """Return False if the answer is drawn at random, or the solution shows only the lines of a file that change."""
    is_excerpt = exercise.takes_file and "…" in exercise.solution_code
    return not (is_excerpt or isinstance(exercise, Incident))


def _solved(exercise: Exercise, argument: str, variables: dict[str, Any]) -> object:
    """Return the answer that the solution defines. The notebook's own function may have been renamed."""
    if sources := solution_files(exercise.solution_code):
        names: list[str] = eval(argument, variables)
        for file, source in zip(names, sources.values(), strict=True):
            Path(file).write_text(source, encoding="utf-8")
        return names
    if exercise.takes_file:
        name: str = eval(argument, variables)
        Path(name).write_text(exercise.solution_code, encoding="utf-8")
        return name
    exec(exercise.solution_code, variables)
    defined = names_in(exercise.solution_code).assigns
    if names_in(argument).inputs & defined:
        return eval(argument, variables)
    if len(defined) != 1:
        raise NameError(f"name {argument!r} is not defined")
    return variables[next(iter(defined))]
