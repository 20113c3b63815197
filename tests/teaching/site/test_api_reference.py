"""Everything in the API reference has a docstring, and no old name appears there."""

import inspect

import pytest

from labkit.playground import Playground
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
    assert list(public_names.exports(MODULES[0])) == ["Lab", "Run", "Strategy", "Task"]


def test_old_names_are_left_out():
    assert hasattr(Playground, "replay")
    methods = public_names.methods(Playground)
    assert "playback" in methods
    assert "replay" not in methods
    assert "Crew" not in public_names.exports("labkit.playground")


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
