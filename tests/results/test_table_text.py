"""Tables keep their cells as they are, in a terminal and in a notebook."""

import pytest
from support.results.markup import cells_of, parse, text_of

from labkit.results.table_text import html_table, text_table

pytestmark = pytest.mark.quick


def test_a_text_table_aligns_its_columns_and_does_not_reformat_numbers():
    table = text_table([("007", "1.50"), (None, 12)], ["queue", "wait"], align=["left", "right"])
    assert table.splitlines() == [
        "queue      wait",
        "-------  ------",
        "007        1.50",
        "None         12",
    ]


def test_a_text_table_without_rows_still_has_its_headings():
    assert text_table([], ["queue", "wait"], align=["left", "right"]).split()[:2] == ["queue", "wait"]


def test_a_text_table_can_have_another_style():
    assert text_table([("a", "b")], style="tsv") == "a\tb"


def test_the_headings_of_an_html_table_are_text_and_its_cells_are_html():
    page = parse(html_table([("<b>Ada</b>", "1"), ("Ben", "2")], ["<worker>", "done"]))
    assert cells_of(page) == [["<worker>", "done"], ["Ada", "1"], ["Ben", "2"]]
    assert text_of(page) == "<worker>doneAda1Ben2"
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
