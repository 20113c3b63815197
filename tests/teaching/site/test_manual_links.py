"""The manual's links work on the website, from any folder."""

import posixpath
from pathlib import PurePosixPath, PureWindowsPath

import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit.teaching.site.manual_links import with_site_links

REPOSITORY = "https://github.com/owner/lab"
PAGE = PurePosixPath("docs/setup/brokers.md")
PATHS = st.lists(st.text("ab_-1", min_size=1, max_size=4), min_size=1, max_size=3).map("/".join)


@pytest.mark.parametrize(
    "text",
    [
        "[a](systems.md) [b](../learning/lessons.md#hints) [c](#ports) ![d](../images/class.png)",
        "[a](../../notebooks/on_call.ipynb) [b](../../api/labkit.rst)",
        "[a](../../SECURITY.md) [b](../reference/measurements.md#workers)",
        "[a](https://www.rabbitmq.com/docs)",
        "`[a](../../compose.yaml)`\n```\n[a](../../compose.yaml)\n```",
    ],
)
def test_code_and_links_that_already_work_are_left_alone(text):
    assert with_site_links(text, PAGE, REPOSITORY) == text


def test_the_readme_is_the_home_page():
    assert with_site_links("[a](../../README.md#limits)", PAGE, "") == "[a](../../index.md#limits)"


@pytest.mark.parametrize(
    ("page", "link", "target"),
    [
        (PAGE, "../../labkit/errors.py", "labkit/errors.py"),
        (PAGE, "../../notebooks/production/", "notebooks/production"),
        (PureWindowsPath(PAGE), "../../tests/README.md#limits", "tests/README.md#limits"),
        (PurePosixPath("SECURITY.md"), "compose.yaml", "compose.yaml"),
    ],
)
def test_a_link_to_any_other_file_leads_to_the_repository_or_becomes_text(page, link, target):
    text = f"[the\n`file`]({link})"
    assert with_site_links(text, page, REPOSITORY) == f"[the\n`file`]({REPOSITORY}/blob/HEAD/{target})"
    assert with_site_links(text, page, "") == "the\n`file`"


@given(folder=PATHS, module=PATHS, prose=st.text("ab .#()\n"), anchor=st.sampled_from(["", "#L3"]))
def test_a_source_file_has_the_same_address_from_any_page(folder, module, prose, anchor):
    page = PurePosixPath("docs", folder, "page.md")
    target = f"labkit/{module}.py"
    link = f"[file]({posixpath.relpath(f'/{target}', f'/{page.parent}')}{anchor})"
    adapted = with_site_links(f"`{link}`{prose}{link}{prose}", page, REPOSITORY)
    assert adapted == f"`{link}`{prose}[file]({REPOSITORY}/blob/HEAD/{target}{anchor}){prose}"
    assert with_site_links(adapted, page, REPOSITORY) == adapted
