"""Read the predictions and the exercises' titles from the lessons' original notebooks, without running them."""

import ast
import functools
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from labkit.base.log import ignoring
from labkit.base.package_files import read_text
from labkit.errors import UsageError
from labkit.exercises.shared.recorded_runs import FOLDER
from labkit.exercises.shared.texts import SECTION
from labkit.lesson.lesson_file import LAB_NAME
from labkit.setup.course_folder import notebooks_in, read_notebook, source_of

NUMBER = r"\d[\d.,]{0,20}"
MAGIC = re.compile(r"^([ \t]*)(?:\w+ = )?[%!](?![ =]).*", re.MULTILINE)  # a line that only IPython can parse
IMPORTED = re.compile(r"^[ \t]*(?:from|import) ([\w.]+)", re.MULTILINE)
LAB_PACKAGE = re.compile(r"\b(?:lesson_\d\d[a-z]?|on_call|lecture)\b")  # in labkit.exercises
CHECKED = re.compile(r"\b(\w+)\.check\(")
# By package: the exercises that aren't in a texts.md.
INCIDENTS = {"lesson_08": "Diagnose an incident", "on_call": "On call"}
# What a course may use to compute a question or its options.
BUILTINS = {function.__name__: function for function in (len, list, map, range, sorted, str, tuple, zip)}


@dataclass(frozen=True)
class Form:
    """A prediction. Without ``options`` or ``cells`` it asks for a number. ``question`` is a regular expression."""

    question: str
    options: tuple[str, ...] = ()
    cells: tuple[str, ...] = ()
    states: tuple[str, ...] = ()
    unit: str = ""


@dataclass
class LessonTexts:
    """What a lesson can send to the teacher. ``name`` is the original's file name without the extension."""

    name: str
    lab: str = ""
    forms: list[Form] = field(default_factory=list)
    titles: list[str] = field(default_factory=list)  # of the exercises, as regular expressions
    sources: list[str] = field(default_factory=list)  # the code that words the outcomes

    def has_phrase(self, text: str) -> bool:
        """Return True if the lesson's code has this string, possibly with other numbers."""
        return re.sub(NUMBER, "0", text) in self._phrases

    @functools.cached_property
    def _phrases(self) -> set[str]:
        phrases = set()
        for node in _nodes(self.sources):
            parts = node.values if isinstance(node, ast.JoinedStr) else [node]
            text = "".join(str(part.value) if isinstance(part, ast.Constant) else "0" for part in parts)
            phrases.add(re.sub(NUMBER, "0", text))
        return phrases


def lessons_in(folder: Path) -> list[LessonTexts]:
    """Return the texts of a folder's notebooks as they are now, because a teacher may edit them during a class."""
    lessons = []
    for path in notebooks_in(folder):
        with ignoring(OSError, UsageError):
            lessons.append(_read(path, path.stat().st_mtime_ns))
    return lessons


@functools.lru_cache(maxsize=256)
def _read(path: Path, _modified: int) -> LessonTexts:
    cells = [source_of(cell) for cell in read_notebook(path)["cells"] if cell["cell_type"] == "code"]
    code = "\n".join(cells)
    lab = LAB_NAME.search(code)
    lesson = LessonTexts(path.stem, lab[1] if lab else "")
    for module in IMPORTED.findall(code):
        with ignoring(OSError, ValueError):  # it isn't one of the course's own files
            lesson.sources.append((path.parent / f"{module.replace('.', '/')}.py").read_text("utf-8-sig"))
    lesson.sources += [MAGIC.sub(r"\1pass", cell) for cell in cells]
    _add_own_texts(lesson)
    for package in sorted(set(LAB_PACKAGE.findall(code))):
        _add_texts_of_the_lab(lesson, package, CHECKED.findall(code))
    return lesson


def _add_own_texts(lesson: LessonTexts) -> None:
    """Add the predictions and the exercises that the lesson's code defines."""
    variables: dict[str, ast.expr] = {}
    strings = []
    has_hidden_title = False
    for node in _nodes(lesson.sources):
        match node:
            case ast.Assign([ast.Name(name)], value) | ast.AnnAssign(ast.Name(name), _, ast.expr() as value):
                variables[name] = value
            case ast.Constant(str(text)):
                strings.append(re.escape(text))
            case ast.ClassDef(_, bases) if any(_is_named(base, "Exercise") for base in bases):
                has_hidden_title = True
            case ast.Call(function) if _is_named(function, "predict"):
                with ignoring(Exception):  # it depends on what the lesson does when it runs
                    lesson.forms.append(_form(_arguments(node, "question"), variables))
            case ast.Call(function) if _is_named(function, "Exercise"):
                try:
                    lesson.titles.append(_pattern(_arguments(node, "title")["title"], variables))
                except Exception:
                    has_hidden_title = True
    # A title that reaches Exercise through a function or a subclass is still one of the lesson's strings.
    if has_hidden_title:
        lesson.titles += strings


def _add_texts_of_the_lab(lesson: LessonTexts, package: str, checked: list[str]) -> None:
    """Add what the lesson uses from a package in ``labkit.exercises``. ``checked`` are its exercises' variables."""
    if package in INCIDENTS:
        lesson.titles.append(re.escape(INCIDENTS[package]))
    with ignoring(OSError):
        sections = SECTION.findall(read_text(FOLDER / package / "texts.md"))
        lesson.titles += [re.escape(title) for name, title in sections if title and name in checked]
    own_files = (f"{package}/__init__.py", f"{package}/answers.py", "shared/total_times.py")
    for name in own_files:
        with ignoring(OSError):
            lesson.sources.append(read_text(FOLDER / name))


def _nodes(sources: list[str]) -> Iterator[ast.AST]:
    """Yield the syntax nodes of the sources, statement by statement."""
    for source in sources:
        with ignoring(SyntaxError, ValueError):
            for statement in ast.parse(source).body:
                yield from ast.walk(statement)


def _is_named(node: ast.expr, name: str) -> bool:
    return name in (getattr(node, "id", ""), getattr(node, "attr", ""))


def _arguments(call: ast.Call, first: str) -> dict[str, ast.expr]:
    """Return a call's keyword arguments, and its first argument under the name ``first``."""
    arguments = {keyword.arg or "": keyword.value for keyword in call.keywords}
    if call.args:
        arguments[first] = call.args[0]
    return arguments


def _form(arguments: Mapping[str, ast.expr], variables: Mapping[str, ast.expr]) -> Form:
    """Return the form that ``predict`` shows for these arguments."""
    question = _pattern(arguments["question"], variables)
    names = arguments.keys() & {"options", "number", "grid", "unit"}
    values = {name: _value(arguments[name], variables) for name in names}
    options = tuple(map(str, values.get("options") or ()))
    if values.get("grid"):
        rows, columns = values["grid"]
        cells = tuple(f"{row}, {column}" for row in rows for column in columns)
        return Form(question, cells=cells, states=options or ("kept", "lost"))
    if values.get("number"):
        return Form(question, unit=values.get("unit", ""))
    return Form(question, options)


def _pattern(node: ast.expr, variables: Mapping[str, ast.expr]) -> str:
    """Return a regular expression for a string. An f-string's fields that are only known later must be numbers."""
    if isinstance(node, ast.Name) and isinstance(variables.get(node.id), ast.JoinedStr):
        node = variables[node.id]
    if not isinstance(node, ast.JoinedStr):
        return re.escape(str(_value(node, variables)))
    pattern = ""
    for part in node.values:
        try:
            pattern += re.escape(_value(ast.JoinedStr([part]), variables))
        except Exception:
            pattern += NUMBER
    return pattern


def _value(node: ast.expr, variables: Mapping[str, ast.expr]) -> Any:
    """Evaluate an expression of the teacher's. It has no modules and no lab, so anything that needs them raises."""
    values = {}
    for name in variables.keys() & {part.id for part in ast.walk(node) if isinstance(part, ast.Name)}:
        others = {other: value for other, value in variables.items() if other != name}
        with ignoring(Exception):  # a comprehension may have its own variable with this name
            values[name] = _value(variables[name], others)
    expression = ast.fix_missing_locations(ast.Expression(node))
    return eval(compile(expression, "<lesson>", "eval"), {"__builtins__": BUILTINS, **values})
