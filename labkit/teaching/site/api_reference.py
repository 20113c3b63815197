"""Write the sources of the API reference, one page per public module, for Sphinx's autodoc to fill in.

This module is also a Sphinx extension that tidies up the signatures.
"""

import ast
import inspect
import re
from pathlib import Path

from sphinx.application import Sphinx

from labkit.teaching.site import public_names

FOLDER = "api"
MAX_VALUE_LENGTH = 60  # characters; a longer constant or default is listed without its value
MAX_UNLISTED_METHODS = 6  # a class with more gets a list of links to them
# A default that isn't valid Python, such as <factory> or <function <lambda>>.
UNPRINTABLE_DEFAULT = re.compile(r"<(?:[^<>]|<[^<>]*>)*>")
ENUM_DEFAULT = re.compile(r"<(\w+\.\w+): [^<>]*>")


def write_reference(source: Path) -> None:
    """Add the reference to the Sphinx sources in ``source``, and link to it from the manual's table of modules."""
    modules = public_names.public_modules()
    (source / FOLDER).mkdir()
    for module in modules:
        (source / FOLDER / f"{module}.rst").write_text(module_page(module, modules), encoding="utf-8")
    overview = source / public_names.OVERVIEW
    link = rf"| [`\g<module>`](../../{FOLDER}/\g<module>.rst)"
    text = public_names.MODULE_CELL.sub(link, overview.read_text(encoding="utf-8"))
    navigation = ["```{toctree}", ":hidden:", *(f"../../{FOLDER}/{module}" for module in modules), "```"]
    overview.write_text("\n".join([text, *navigation]), encoding="utf-8")


def module_page(module: str, modules: list[str]) -> str:
    """Return the reStructuredText for a module. A name that belongs to another of the ``modules`` links there."""
    exports = public_names.exports(module)
    rows = []
    entries = []
    for name in sorted(exports, key=lambda name: _rank(exports[name])):
        value = exports[name]
        home = public_names.home_module(name, value, modules)
        if not public_names.is_constant(value):
            rows.append(f"   ~{home}.{name}")
        if home == module:
            entries.append(_entry(name, value))
    summary = "\n".join([".. autosummary::", "   :nosignatures:", "", *rows])
    title = f"{module}\n{'=' * len(module)}"
    # The summary needs full names, so no module may be current there.
    parts = [title, f".. automodule:: {module}", ".. currentmodule:: None", summary]
    return "\n\n".join([*parts, f".. currentmodule:: {module}", *entries]) + "\n"


def _rank(value: object) -> int:
    """Order a page's entries: classes, then functions, then constants."""
    if public_names.is_constant(value):
        return 2
    return 0 if inspect.isclass(value) else 1


def _entry(name: str, value: object) -> str:
    if public_names.is_constant(value):
        return _constant_entry(name, value)
    if inspect.isclass(value):
        return _class_entry(name, value)
    return f".. autofunction:: {name}"


def _class_entry(name: str, cls: type) -> str:
    is_error = issubclass(cls, BaseException)
    lines = [f".. autoexception:: {name}" if is_error else f".. autoclass:: {name}"]
    methods = public_names.methods(cls)
    members = [*public_names.attributes(cls), *methods]
    if is_error:
        lines.append("   :show-inheritance:")
        # Every error would repeat the members of LabError.
        members = [member for member in members if member in vars(cls)]
    if members:
        lines += [f"   :members: {', '.join(dict.fromkeys(members))}", "   :undoc-members:"]
    constructor = vars(cls).get("__init__")
    if constructor is not None and constructor.__doc__:
        lines.append("   :class-doc-from: both")
    if len(methods) > MAX_UNLISTED_METHODS:
        links = ", ".join(f":py:obj:`{method}`" for method in sorted(methods))
        lines += ["", f"   **Methods and properties:** {links}"]
    return "\n".join(lines)


def _constant_entry(name: str, value: object) -> str:
    lines = [f".. py:data:: {name}"]
    if len(repr(value)) <= MAX_VALUE_LENGTH:
        lines.append(f"   :value: {value!r}")
    return "\n".join([*lines, "", *(f"   {line}" for line in public_names.constant_comment(name, value))])


def _tidy_signature(
    app: Sphinx,
    kind: str,
    name: str,
    value: object,
    options: object,
    signature: str | None,
    returns: str | None,
) -> tuple[str | None, str | None]:
    """Shorten a signature's defaults and make it valid Python, which Sphinx needs to wrap it and link its types."""
    if not signature:
        return signature, returns
    valid = UNPRINTABLE_DEFAULT.sub("...", ENUM_DEFAULT.sub(r"\1", signature))
    (function,) = ast.parse(f"def function{valid}: ...").body
    assert isinstance(function, ast.FunctionDef)
    parameters = function.args
    parameters.defaults = [_shortened(default) for default in parameters.defaults]
    parameters.kw_defaults = [default and _shortened(default) for default in parameters.kw_defaults]
    return f"({ast.unparse(parameters)})", returns


def _shortened(default: ast.expr) -> ast.expr:
    return default if len(ast.unparse(default)) <= MAX_VALUE_LENGTH else ast.Constant(...)


def setup(app: Sphinx) -> None:
    """Register the extension. Sphinx calls this function."""
    app.connect("autodoc-process-signature", _tidy_signature)
