"""The API reference has what the manual and the notebooks need, and a docstring for all of it."""

import builtins
import inspect
import pkgutil
import re

import pytest

from labkit import Lab, QueueWatch, Run
from labkit.ledger import Ledger
from labkit.loads import Loads
from labkit.results import Comparison
from labkit.teaching.site import public_names
from labkit.teaching.site.home_page import home_page
from labkit.teaching.site.website import build_pages

MODULES = public_names.public_modules()


def has_docstring(value):
    docstring = vars(value).get("__doc__") if inspect.isclass(value) else value.__doc__
    # Dataclasses and named tuples without a docstring get their signature as one.
    return bool(docstring) and not docstring.startswith(f"{value.__name__}(")


@pytest.mark.parametrize("module", MODULES)
def test_every_public_name_method_and_property_is_documented(module):
    undocumented = []
    for name, value in public_names.exports(module).items():
        if public_names.is_constant(value):
            if not public_names.constant_comment(name, value):
                undocumented.append(f"{name} (needs a #: comment)")
            continue
        if not has_docstring(value):
            undocumented.append(name)
        if inspect.isclass(value):
            methods = public_names.methods(value)
            undocumented += [f"{name}.{method}" for method in methods if not has_docstring(methods[method])]
    assert undocumented == []


def test_the_reference_starts_with_the_four_main_classes():
    assert {"Lab", "Run", "Strategy", "Task"} <= public_names.exports(MODULES[0]).keys()


def listed():
    return [value for module in MODULES for value in public_names.exports(module).values()]


def listed_functions():
    classes = filter(inspect.isclass, listed())
    members = [method for cls in classes for method in public_names.methods(cls).values()]
    return [*filter(inspect.isfunction, listed()), *members]


def test_whatever_the_manual_imports_from_a_public_module_is_listed():
    imports = re.findall(r"from (labkit[\w.]*) import (\([^)]*\)|[\w, ]+)", public_names.code_of_the_manual())
    used = {(module, name) for module, names in imports for name in re.findall(r"\w+", names)}
    values = [pkgutil.resolve_name(f"{module}.{name}") for module, name in used if module in MODULES]
    assert len(values) > 20
    assert [value for value in values if not inspect.ismodule(value) and value not in listed()] == []


@pytest.mark.parametrize(
    ("variable", "cls"),
    {
        "lab": Lab,
        "run": Run,
        "ledger": Ledger,
        "loads": Loads,
        "results": Comparison,
        "watch": QueueWatch,
    }.items(),
)
def test_the_methods_that_the_manual_calls_are_listed(variable, cls):
    used = set(re.findall(rf"\b{variable}\.([a-z]\w*)", public_names.code_of_the_manual()))
    members = {name: getattr(cls, name, None) for name in used}
    methods = {name for name, member in members.items() if callable(member) or isinstance(member, property)}
    assert methods
    assert methods - public_names.methods(cls).keys() == set()


def test_the_types_that_are_returned_and_the_errors_that_are_raised_are_listed():
    functions = listed_functions()
    assert {cls for function in functions for cls in public_names.unlisted_results(function)} == set()
    raised = {name for function in functions for name in re.findall(r"(\w+Error):", function.__doc__ or "")}
    assert "UsageError" in raised
    assert raised - {getattr(value, "__name__", "") for value in listed()} - vars(builtins).keys() == set()


def test_what_only_the_lab_uses_is_left_out():
    assert "Race" not in public_names.exports("labkit.compare")
    assert {"counts", "record_gap"} & public_names.methods(Ledger).keys() == {"counts"}
    assert hasattr(Ledger, "record_gap")


def test_the_home_page_is_the_readme_with_buttons_after_its_introduction():
    page = home_page("# Title\n\nIntro.\n\n## More\n")
    assert page.index("Intro.") < page.index("Start the course") < page.index("## More")


@pytest.mark.night
def test_a_broken_link_fails_the_build_until_it_is_fixed(tmp_path):
    source = tmp_path / "source"
    (source / "notebooks").mkdir(parents=True)
    text = "# Home\n[Gone](gone.md)\n```{toctree}\nnotebooks/playground\n```"
    (source / "index.md").write_text(text, encoding="utf-8")
    assert not build_pages(source, tmp_path / "recordings", tmp_path / "site")
    (source / "index.md").write_text(text.replace("[Gone](gone.md)", ""), encoding="utf-8")
    assert build_pages(source, tmp_path / "recordings", tmp_path / "site")
