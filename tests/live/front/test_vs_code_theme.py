"""In a dark theme, VS Code shows widgets on white and all other outputs on its own background."""

import pytest
from support.results.made_up_runs import done, ledger_of

from labkit import charts, tasks
from labkit.ledger import Kind
from labkit.live.html_player import player_html, scenes_of
from labkit.results.one_run.run import Run

# The Jupyter extension defines the variables of JupyterLab's light theme for the whole page.
PAGE = """<body class="vscode-dark" data-vscode-theme-kind="vscode-dark" style="--jp-content-font-color1: rgb(0, 0, 0);
--vscode-editor-foreground: rgb(204, 204, 204)"><div class="{container}">{outputs}</div></body>"""


@pytest.mark.parametrize(
    ("container", "text_color", "chart"),
    [("output", "rgb(204, 204, 204)", "dark"), ("cell-output-ipywidget-background", "rgb(0, 0, 0)", "light")],
)
def test_the_picture_and_charts_suit_their_background(page, container, text_color, chart):
    run = Run(
        "one task",
        ledger_of(tasks.equal(1), (Kind.CONNECTED, None, "Ada"), *done("Ada", 1, Kind.ACKNOWLEDGED)),
    )
    outputs = player_html(scenes_of(run)) + charts.timeline(run)._repr_mimebundle_()["text/html"]
    page.set_content(PAGE.format(container=container, outputs=outputs))
    assert page.locator(".lk-live").evaluate("picture => getComputedStyle(picture).color") == text_color
    assert page.locator(".lk-chart img:visible").get_attribute("class") == f"lk-{chart}"
