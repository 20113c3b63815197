"""Describe labkit's public API: exported names, the attributes of classes, and the parameters of everything callable.

``python public_api.py CHECKOUT`` prints the API of that checkout as JSON, in two parts:

- ``exports``: every name in the ``__all__`` of any module, by "module:name".
- ``classes``: every class that users can reach through the exports or through what notebooks import, found by following
  the annotations of attributes and return values.

Each entry is ``{"parameters": …, "attributes": {name: parameters}}``, with null as the parameters of a plain value.
"""

import ast
import functools
import importlib
import inspect
import json
import sys
import typing
from pathlib import Path

IMPORTED_BY_NOTEBOOKS = (
    "lab:Lab lab.survival:Survival results.failover:Failover judge:judge playground:Playground playground:Settings"
    " playground:Happening playground:Crew compare:Strategy strategy:Strategy bench.costs:working ledger:Kind"
    " live:playback live:watch live:replay exercises.on_call:start alerts:Watcher lesson:look lesson:predict"
    " errors:LabError exercises.lesson_01:share exercises.lesson_08:watch exercises.lesson_11:shop"
    " exercises.lesson_08:incident"
)


def look_up(path):
    """Return the object at "module:name". Raises ImportError or AttributeError if there is none."""
    module, _, name = path.partition(":")
    return getattr(importlib.import_module(f"labkit.{module}".rstrip(".")), name)


def is_ours(cls):
    return inspect.isclass(cls) and cls.__module__.startswith("labkit")


def parameters(function, *, is_method=False):
    """Return how a function or class can be called, or None if it isn't labkit's own code."""
    if is_ours(function):
        return parameters(function.__init__, is_method=True)
    if not inspect.isfunction(inspect.unwrap(function)):
        return None
    declared = list(inspect.signature(function).parameters.values())[1 if is_method else 0 :]
    named = [
        parameter
        for parameter in declared
        if parameter.kind not in (parameter.VAR_POSITIONAL, parameter.VAR_KEYWORD)
        and not parameter.name.startswith("_")
    ]
    return {
        "positional": [parameter.name for parameter in named if parameter.kind != parameter.KEYWORD_ONLY],
        "keywords": [parameter.name for parameter in named if parameter.kind != parameter.POSITIONAL_ONLY],
        "required": [parameter.name for parameter in named if parameter.default is parameter.empty],
        "renamed": getattr(function, "earlier_arguments", {}),
        "restored": getattr(function, "removed_arguments", ()),
    }


@functools.cache
def assigned_attributes(module):
    """Return the names that each class of a module assigns to ``self``, by the name of the class."""
    source = inspect.getsource(sys.modules[module])
    if "self." not in source:
        return {}
    tree = ast.parse(source)
    return {
        definition.name: {
            node.attr
            for node in ast.walk(definition)
            if isinstance(node, ast.Attribute)
            and isinstance(node.ctx, ast.Store)
            and getattr(node.value, "id", "") == "self"
        }
        for definition in ast.walk(tree)
        if isinstance(definition, ast.ClassDef)
    }


def attribute_names(cls):
    """Return the public attributes that labkit itself gives to a class and its instances."""
    names = set()
    for base in filter(is_ours, cls.__mro__):
        names.update(vars(base), inspect.get_annotations(base))
        names.update(assigned_attributes(base.__module__).get(base.__name__, ()))
    return sorted(name for name in names if not name.startswith("_"))


def method_parameters(cls, name):
    """Return how a method can be called, or None if the attribute isn't a method."""
    value = inspect.getattr_static(cls, name, None)
    if type(value).__name__ == "_Alias" and isinstance(value._target, str):
        return method_parameters(cls, value._target)
    function = getattr(value, "__func__", value)
    return parameters(function, is_method=not isinstance(value, staticmethod))


def describe(value):
    """Return the parameters and attributes of a class, a function, or any other object."""
    cls = value if inspect.isclass(value) else type(value)
    attributes = {name: method_parameters(cls, name) for name in attribute_names(cls)}
    return {"parameters": parameters(value), "attributes": attributes}


def hints(annotated):
    try:
        return typing.get_type_hints(annotated)
    except NameError, TypeError:  # a name that is imported for type checkers only
        return {}


def classes_in(hint):
    """Return the classes of labkit that an annotation mentions."""
    inner = [cls for argument in typing.get_args(hint) for cls in classes_in(argument)]
    outer = typing.get_origin(hint) or hint
    return [*inner, outer] if is_ours(outer) else inner


def reachable_classes(values):
    """Return labkit's classes among these values, and those of everything that they return or hold."""
    pending = list(values)
    reached = set()
    while pending:
        value = pending.pop()
        function = value.fget if isinstance(value, property) else getattr(value, "__func__", value)
        cls = value if inspect.isclass(value) else type(value)
        if inspect.isfunction(function):
            pending += classes_in(hints(function).get("return"))
        elif is_ours(cls) and cls not in reached and not cls.__name__.startswith("_"):
            reached.add(cls)
            pending += [inspect.getattr_static(cls, name, None) for name in attribute_names(cls)]
            pending += [held for hint in hints(cls).values() for held in classes_in(hint)]
    return reached


def exported_paths(package):
    """Yield "module:name" for every name in the ``__all__`` of any module of the package."""
    for file in sorted(package.rglob("*.py")):
        if "\n__all__" in file.read_text(encoding="utf-8"):
            parts = [part for part in file.relative_to(package).with_suffix("").parts if part != "__init__"]
            for name in importlib.import_module(".".join(["labkit", *parts])).__all__:
                yield f"{'.'.join(parts)}:{name}"


def read(checkout):
    """Return the API of the checkout that labkit is imported from."""
    package = Path(checkout).resolve() / "labkit"
    assert Path(look_up(":__file__")).resolve().parent == package
    exports = {path: look_up(path) for path in exported_paths(package)}
    imported = []
    for path in IMPORTED_BY_NOTEBOOKS.split():
        try:
            imported.append(look_up(path))
        except AttributeError:  # this release didn't have the name
            continue
        except ModuleNotFoundError as error:
            if not error.name.startswith("labkit"):
                raise
    classes = reachable_classes([*exports.values(), *imported])
    return {
        "exports": {path: describe(value) for path, value in exports.items()},
        "classes": {
            f"{cls.__module__.removeprefix('labkit.')}.{cls.__name__}": describe(cls) for cls in classes
        },
    }


if __name__ == "__main__":
    sys.path.insert(0, sys.argv[1])
    sys.modules["rfc3987_syntax"] = None  # saves two seconds, as in labkit.setup.fast_jupyter
    print(json.dumps(read(sys.argv[1])))
