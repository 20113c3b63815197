"""Render rows as a table: as text for a terminal, or as HTML for a notebook."""

import html
from collections.abc import Iterable, Sequence


def text_table(
    rows: Iterable[Sequence[object]],
    heads: Sequence[str] = (),
    *,
    style: str = "simple",
    align: Sequence[str] | None = None,
) -> str:
    """Return the rows as text; ``style`` is one of tabulate's, ``align`` has "left" or "right" for each column."""
    from tabulate import tabulate

    cells = [[str(cell) for cell in row] for row in rows]
    return tabulate(cells, heads, style, colalign=align if cells else None, disable_numparse=True)


def html_table(
    rows: Iterable[Sequence[str]],
    heads: Sequence[str] = (),
    *,
    css: str = "",
    cell_css: Sequence[str] = ("",),
) -> str:
    """Return the rows as HTML. The cells are HTML as well, the heads are text.

    ``cell_css`` has the style of each column; the last one is for all further columns.
    """

    def line(tag: str, cells: Sequence[str]) -> str:
        markup = ""
        for column, cell in enumerate(cells):
            style = cell_css[min(column, len(cell_css) - 1)]
            opening = f'<{tag} style="{style}">' if style else f"<{tag}>"
            markup += f"{opening}{cell}</{tag}>"
        return markup

    head = f"<thead><tr>{line('th', [html.escape(text) for text in heads])}</tr></thead>" if heads else ""
    body = "".join(f'<tr style="background:transparent">{line("td", row)}</tr>' for row in rows)
    return f'<table style="{css}">{head}<tbody>{body}</tbody></table>'
