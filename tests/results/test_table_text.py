"""Tables keep their cells as they are, in a terminal and in a notebook."""

import pytest
from support.results.markup import cells_of, parse, text_of

from labkit.base.markup import fragment
from labkit.results.table_text import html_table, text_table

pytestmark = pytest.mark.quick


def test_a_text_table_aligns_its_columns_and_does_not_reformat_numbers():
    table = text_table([("007", "1.50"), (None, 12)], ["queue", "wait"], left=1)
    assert table.splitlines() == [
        "queue      wait",
        "-------  ------",
        "007        1.50",
        "None         12",
    ]


def test_a_text_table_without_rows_still_has_its_headings():
    assert text_table([], ["queue", "wait"], left=1).split()[:2] == ["queue", "wait"]


def test_a_text_table_leaves_users_text_alone_in_a_narrow_terminal_with_colors(monkeypatch):
    monkeypatch.setenv("COLUMNS", "20")
    monkeypatch.setenv("FORCE_COLOR", "1")
    cells = ["[bold]a[/]", ":smile:", "https://example.com/1", "word " * 100 + "end"]
    assert text_table([cells]) == "  ".join(cells)
    assert text_table([["a"]], ["b"]) == "b\n---\na"


def test_headings_and_cells_of_a_text_table_may_have_several_lines():
    table = text_table([("fair\ndispatch", "1 s")], ["name", "total\ntime"], left=1)
    assert table.splitlines() == [
        "name        total",
        "             time",
        "--------  -------",
        "fair          1 s",
        "dispatch",
    ]


def test_an_html_table_escapes_everything_but_fragments():
    bold = fragment("<b>{{ name }}</b>", name="<i>Ada")
    page = parse(html_table([(bold, "1"), ("<i>{{ Ben }}", "2")], ["<worker>", "done"]))
    assert cells_of(page) == [["<worker>", "done"], ["<i>Ada", "1"], ["<i>{{ Ben }}", "2"]]
    assert page.findtext("table/tbody/tr/td/b") == "<i>Ada"
    assert len(page.findall("table/thead/tr/th")) == 2
    assert len(page.findall("table/tbody/tr/td")) == 4


def test_an_html_table_has_no_headings_or_styles_unless_it_is_given_some():
    page = parse(html_table([("Ada", "1")]))
    assert page.find("table/thead") is None
    assert text_of(page) == "Ada1"
    assert not page.find("table").get("style")
    assert [cell.attrib for cell in page.iter("td")] == [{}, {}]


def test_the_last_column_style_applies_to_all_further_columns():
    page = parse(html_table([("a", "b", "c")], css="margin:0", cell_css=["color:red", "color:blue"]))
    assert page.find("table").get("style") == "margin:0"
    assert [cell.get("style") for cell in page.iter("td")] == ["color:red", "color:blue", "color:blue"]
