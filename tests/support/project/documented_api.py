"""Write down the API that a release's README, manual, notebooks and ``--help`` use.

After a release, renew the snapshot that ``tests/project/test_documented_api.py`` checks:

    .venv/bin/python tests/support/project/documented_api.py CHECKOUT > tests/project/documented_api.txt

The type of a variable in an example is unknown. So a class counts as documented if a documented name leads to it
through annotations, and its attribute counts if the documentation uses an attribute with that name.
"""

import annotationlib
import argparse
import ast
import functools
import inspect
import json
import pkgutil
import re
import sys
import textwrap
from collections import defaultdict
from collections.abc import Iterator
from pathlib import Path
from typing import Any

HEADER = """\
# What the documentation of labkit {} uses. tests/support/project/documented_api.py writes this file.
# In a call, _ is a positional argument, and ... stands for the arguments that are left out.
# Delete a line only if the changelog says what to use instead."""
FOR_CONTRIBUTORS = ("architecture.md", "contributing.md")
FENCE = re.compile(r"^ *```(\w*)\n(.*?)^ *```", re.DOTALL | re.MULTILINE)
MAGIC = re.compile(r"^([ \t]*)(?:\w+ = )?[%!](?![ =]).*", re.MULTILINE)
MISSING = object()


def look_up(path: str) -> Any:
    """Return the object with this dotted name, or MISSING."""
    try:
        return pkgutil.resolve_name(path)
    except ImportError, AttributeError:
        return MISSING


@functools.cache
def class_modules() -> dict[str, list[str]]:
    """Return the modules that define a class, by the name of the class."""
    package = Path(look_up("labkit.__file__")).parent
    modules = defaultdict(list)
    for file in sorted(package.rglob("*.py")):
        module = ".".join(file.relative_to(package.parent).with_suffix("").parts).removesuffix(".__init__")
        for name in re.findall(r"^class ([A-Z]\w*)", file.read_text("utf-8"), re.MULTILINE):
            modules[name].append(module)
    return modules


def is_ours(value: object) -> bool:
    return str(getattr(value, "__module__", "")).startswith("labkit")


def attributes_of(cls: type) -> dict[str, str]:
    """Return the attributes that labkit gives to a class and its instances, each with code that names its type."""
    attributes: dict[str, str] = {}
    for base in filter(is_ours, reversed(cls.__mro__)):
        attributes |= dict.fromkeys(vars(base), "")
        for method in filter(inspect.isfunction, vars(base).values()):
            # Generated methods, such as those of a dataclass, have no source.
            if inspect.unwrap(method).__code__.co_filename.startswith("<"):
                continue
            source = inspect.getsource(method)
            for name, code in re.findall(r"\bself\.(\w+)(?=(?:, self\.\w+)*(?:: | = )(.*))", source):
                attributes[name] = f"{attributes.get(name, '')} {code} {annotations_of(method).get(code, '')}"
        attributes |= annotations_of(base)
    return attributes


def annotations_of(value: Any) -> dict[str, str]:
    return annotationlib.get_annotations(value, format=annotationlib.Format.STRING)


def signature_of(owner: Any, name: str) -> inspect.Signature | None:
    """Return the signature of a module's function or class, or of a method without ``self``; otherwise None."""
    value = getattr(owner, name, None)
    if not callable(value):
        return None
    if inspect.isclass(owner) and inspect.isfunction(inspect.getattr_static(owner, name)):
        value = functools.partial(value, None)
    try:
        return inspect.signature(value, annotation_format=annotationlib.Format.STRING)
    except ValueError:  # it's written in C
        return None


def accepts(signature: inspect.Signature, arguments: list[str]) -> bool:
    """Return True if a call with these arguments is valid. Each one is "_", "keyword=" or "..."."""
    keywords = {argument.removesuffix("="): None for argument in arguments if argument.endswith("=")}
    bind = signature.bind_partial if "..." in arguments else signature.bind
    try:
        bind(*[None] * arguments.count("_"), **keywords)
    except TypeError:
        return False
    return True


def command_lines(command: str) -> list[str]:
    """Return a line for each argument in a command's help, and one for each of its choices."""
    parser = argparse.ArgumentParser(add_help=False)
    look_up("labkit.commands.cli.declare_command")(command, parser)
    positional = [action for action in parser._actions if not action.option_strings]
    lines = []
    for action in parser._actions:
        if action.help == argparse.SUPPRESS:
            continue
        for name in action.option_strings or [f"argument {positional.index(action) + 1}"]:
            lines.append(name if action.nargs == 0 else f"{name} VALUE{action.nargs or ''}")
            lines += [f"{name} {choice}" for choice in action.choices or ()]
    return lines


def code_in(path: Path) -> Iterator[str]:
    """Yield the code cells, Python blocks and code spans of a page or a notebook."""
    prose = path.read_text("utf-8")
    if path.suffix == ".ipynb":
        cells = json.loads(prose)["cells"]
        prose = "\n".join("".join(cell["source"]) for cell in cells if cell["cell_type"] == "markdown")
        for cell in cells:
            if cell["cell_type"] == "code":
                yield MAGIC.sub(r"\1pass", "".join(cell["source"]))
    for language, code in FENCE.findall(prose):
        if language == "python":
            yield textwrap.dedent(code)
    for span in re.findall(r"`([^`]+)`", FENCE.sub("", prose)):
        yield re.sub(r"=(?=[,)]|$)", "=0", span.replace("…", "...")).lstrip(".")


def arguments_of(call: ast.Call, *, is_complete: bool) -> list[str]:
    """Return a call's arguments as the snapshot writes them."""
    arguments = ["_" for argument in call.args if not re.match(r"\*|\.\.\.", ast.unparse(argument))]
    arguments += sorted(f"{keyword.arg}=" for keyword in call.keywords if keyword.arg)
    if not is_complete or len(arguments) < len(call.args) + len(call.keywords):
        arguments.append("...")
    return arguments


class Usage:
    """What the documentation uses.

    Attributes:
        calls: The arguments of every call, by the dotted name of anything in labkit, or by an attribute's name.
        pages: The names and keywords that each page has as a code span.
    """

    def __init__(self) -> None:
        self.calls: dict[str, list[list[str]]] = defaultdict(list)
        self.pages: list[set[str]] = []

    def read(self, path: Path) -> None:
        """Add what a page or a notebook uses."""
        imported = {"labkit": "labkit"}
        if path.suffix == ".md":
            imported |= {name: f"labkit.{name}" for name in look_up("labkit.__all__")}
        self.pages.append(set())
        for code in code_in(path):
            try:
                tree = ast.parse(code)
            except SyntaxError:  # a span with a command or other text
                continue
            for node in ast.walk(tree):
                if isinstance(node, ast.ImportFrom):
                    for alias in node.names:
                        imported[alias.asname or alias.name] = f"{node.module}.{alias.name}"
                        self.calls.setdefault(f"{node.module}.{alias.name}", [])
                elif isinstance(node, ast.Import):
                    imported |= {alias.asname or alias.name: alias.name for alias in node.names}
            self._add(tree, imported, is_span="\n" not in code)

    def _add(self, tree: ast.Module, imported: dict[str, str], *, is_span: bool) -> None:
        calls = {node.func: node for node in ast.walk(tree) if isinstance(node, ast.Call)}
        for node in ast.walk(tree):
            if not isinstance(node, ast.Name | ast.Attribute):
                continue
            first, dot, rest = ast.unparse(node).partition(".")
            name = node.id if isinstance(node, ast.Name) else node.attr
            keys = []
            if first in imported and re.fullmatch(r"[\w.]*", rest):
                keys.append(imported[first] + dot + rest)
            elif is_span or dot:
                keys.append(name)
            if is_span:
                self.pages[-1].add(name)
            for key in keys:
                arguments = self.calls[key]
                if node in calls:
                    arguments.append(arguments_of(calls[node], is_complete=not is_span))

    def lines(self, owner: Any, name: str, key: str) -> list[str]:
        """Return the lines about one name: its shortest call, its longest, and all its keywords."""
        signature = signature_of(owner, name)
        if signature is None:
            return [name]
        calls = [call for call in self.calls[key] if accepts(signature, call)]
        keywords = {argument for call in calls for argument in call if argument.endswith("=")}
        for page in self.pages:
            if name in page:
                keywords |= {f"{word}=" for word in page & signature.parameters.keys()}
        keywords = {keyword for keyword in keywords if accepts(signature, [keyword, "..."])}
        shortest = min((call for call in calls if "..." not in call), key=len, default=None)
        shapes = [] if shortest is None else [shortest]
        positional = max((call.count("_") for call in calls), default=0)
        if positional > (shortest or []).count("_"):
            shapes.append(["_"] * positional + ["..."])
        if keywords - set(shortest or ()):
            shapes.append([*sorted(keywords), "..."])
        return [f"{name}({', '.join(shape)})" for shape in shapes] or [name]


def classes_behind(owner: Any, name: str) -> Iterator[type]:
    """Yield the classes of labkit that an attribute is, holds or returns."""
    value = inspect.getattr_static(owner, name, None) if inspect.isclass(owner) else getattr(owner, name)
    for wrapped in ("fget", "func", "__func__"):
        value = getattr(value, wrapped, value)
    code = attributes_of(owner)[name] if inspect.isclass(owner) else ""
    if inspect.isfunction(value):
        code = annotations_of(value).get("return", "")
    elif is_ours(cls := value if inspect.isclass(value) else type(value)):
        yield cls
    module = inspect.getmodule(value if inspect.isfunction(value) else owner)
    for word in set(re.findall(r"\w+", code)) & class_modules().keys():
        # A name that's imported only for type checkers isn't in the module.
        cls = getattr(module, word, None) or look_up(f"{class_modules()[word][0]}.{word}")
        if inspect.isclass(cls) and is_ours(cls):
            yield cls


def snapshot(checkout: Path) -> str:
    """Return the snapshot of the checkout that labkit is imported from."""
    usage = Usage()
    for pattern in ("README.md", "docs/**/*.md", "notebooks/*.ipynb", "labkit/teaching/course/**/*.ipynb"):
        for path in sorted(checkout.glob(pattern)):
            if path.name not in FOR_CONTRIBUTORS:
                usage.read(path)
    sections: dict[str, list[str]] = defaultdict(list)
    classes: list[type] = []
    for key in sorted(key for key in usage.calls if key.startswith("labkit.")):
        module, _, name = key.rpartition(".")
        if look_up(key) is MISSING:
            print(f"Skipped {key}, which doesn't exist.", file=sys.stderr)
        elif inspect.ismodule(owner := look_up(module)):
            sections[f"module {module}"] += usage.lines(owner, name, key)
            classes += classes_behind(owner, name)
        else:
            usage.calls[name] += usage.calls[key]
    done = set()
    while classes:
        cls = classes.pop()
        if cls in done or cls.__name__ not in class_modules():
            continue
        done.add(cls)
        for name in sorted(attributes_of(cls).keys() & usage.calls.keys()):
            if not name.startswith("_"):
                sections[f"class {cls.__module__}.{cls.__name__}"] += usage.lines(cls, name, name)
                classes += classes_behind(cls, name)
    for command in look_up("labkit.commands.cli.COMMANDS"):
        sections[f"command {command}"] = command_lines(command)
    parts = ["\n".join([f"[{heading}]", *lines]) for heading, lines in sorted(sections.items())]
    return "\n\n".join([HEADER.format(look_up("labkit.__version__")), *parts])


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    print(snapshot(Path(sys.argv[1])))
