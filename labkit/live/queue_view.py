"""Watch the workers of your own system from a notebook: the live load chart, with the table and the findings."""

from __future__ import annotations

import html
from pathlib import Path

from labkit import checks
from labkit.charts.watch_chart import save_chart, watch_chart
from labkit.live.live_loads import LiveLoads
from labkit.loads.watching import summary
from labkit.loads.watching.address import management_api
from labkit.loads.watching.findings import Finding
from labkit.loads.watching.queue_watch import QueueSampler, QueueWatch
from labkit.loads.watching.sample_file import SAMPLE_FILE
from labkit.log import ignoring
from labkit.notebook import in_notebook, show
from labkit.results.table_text import html_table
from labkit.words import plain

FAST_WINDOW = 30.0  # seconds that the live chart shows
SLOW_WINDOW = 90.0  # seconds, with RabbitMQ's five-second statistics
TEXT_WIDTH = 100  # characters
WARNING_COLOR = "#d55e00"
UNSURE_COLOR = "#888"


def watch_queue(
    queue: str,
    *,
    url: str | None = None,
    vhost: str | None = None,
    seconds: float | None = None,
    save: str | Path | None = None,
    longest_task: float | None = None,
) -> QueueWatch:
    """Show the load of a queue's workers as a live chart, and say what's wrong with them, if anything.

    This is ``labkit loads`` for a notebook. It works with any broker and any client, because it only sends GET
    requests to the management API. When the time is up or you interrupt the cell, a still chart replaces the live one.
    Outside a notebook, it prints the report at the end.

    Args:
        queue: The name of the queue.
        url: The management API, such as ``"https://user:password@host:15671"``. The default is
            ``LABKIT_MANAGEMENT_URL``, which keeps the password out of the notebook, or else the lab's own broker.
        vhost: The queue's virtual host. The default is ``"/"``.
        seconds: How long to watch. By default, it watches until you interrupt it.
        save: A folder in which to save the chart (PNG and SVG) and the samples (CSV).
        longest_task: How many seconds your longest task takes, so that a stuck worker can be told from a slow one.

    Returns:
        The watch, with its ``findings``, and its ``loads`` for ``charts.loads``.

    Raises:
        UsageError: An argument is invalid.
        AccessRefusedError: The password is wrong, or the user lacks the ``monitoring`` tag.
        VirtualHostError: The virtual host doesn't exist.
        QueueMissingError: The queue doesn't exist.
        ManagementError: The API can't be reached, or its statistics are disabled.
    """
    checks.text("queue", queue)
    if vhost is not None:
        checks.text("vhost", vhost)
    for name, value in (("seconds", seconds), ("longest_task", longest_task)):
        if value is not None:
            checks.seconds(name, value)
    folder = None if save is None else Path(save)
    with management_api(None if url is None else str(url), vhost) as api:
        csv_path = folder / SAMPLE_FILE if folder else None
        sampler = QueueSampler(api, queue, longest_task=longest_task, csv_path=csv_path)
        if in_notebook():
            _follow_in_notebook(sampler, seconds)
        else:
            with ignoring(KeyboardInterrupt):
                for _ in sampler.follow(seconds):
                    pass
            show(_text(sampler), "")
    if folder:
        save_chart(watch_chart(sampler.watch.loads), folder)
    return sampler.watch


def _follow_in_notebook(sampler: QueueSampler, seconds: float | None) -> None:
    from IPython.display import display

    window = SLOW_WINDOW if sampler.has_slow_statistics else FAST_WINDOW
    live = LiveLoads(window, title=f"Load per worker on {sampler.watch.queue}")
    chart_place = display(live.widget, display_id=True)
    report_place = display({"text/plain": ""}, raw=True, display_id=True)
    try:
        with ignoring(KeyboardInterrupt):
            for watch in sampler.follow(seconds):
                live.update(watch.latest_loads(2 * window))
                report_place.update({"text/html": _markup(sampler), "text/plain": _text(sampler)}, raw=True)
    finally:
        # A still chart also works in a saved notebook, where no kernel is running.
        chart_place.update(watch_chart(sampler.watch.loads))
        live.close()


def _text(sampler: QueueSampler) -> str:
    state = summary.summarize(sampler)
    table = summary.table_lines(state.rows, TEXT_WIDTH)
    findings = summary.finding_lines(state.findings, TEXT_WIDTH)
    parts = [summary.introduction(sampler), state.status, *table, *state.notes, *findings, state.verdict]
    return plain("\n".join(parts).rstrip())


def _markup(sampler: QueueSampler) -> str:
    state = summary.summarize(sampler)
    parts = [f"<p><b>{html.escape(state.status)}</b> {html.escape(state.verdict)}</p>"]
    parts += map(_finding_markup, state.findings)
    if state.rows:
        cells = [[html.escape(cell) for cell in row] for row in state.rows]
        styles = ("text-align:left", "text-align:right")
        parts.append(html_table(cells, summary.HEADS, css="margin-left:0; font-size:14px", cell_css=styles))
    for note in [*state.notes, summary.introduction(sampler)]:
        parts.append(f'<p style="opacity:.8">{html.escape(note)}</p>')
    # JupyterLab would typeset the text between two dollar signs as a formula.
    return f'<div class="mathjax_ignore tex2jax_ignore" style="max-width:60em">{"".join(parts)}</div>'


def _finding_markup(finding: Finding) -> str:
    label = "Warning" if finding.warning else "Can't tell"
    color = WARNING_COLOR if finding.warning else UNSURE_COLOR
    lines = [
        f"<b>{label}: {html.escape(summary.title(finding))}</b>",
        html.escape(finding.evidence),
        f"<i>{'Fix' if finding.warning else 'If so'}:</i> {html.escape(finding.fix)}",
        f"<i>Lesson:</i> {summary.lesson(finding)}",
    ]
    return f'<p style="border-left:4px solid {color}; padding-left:.8em">{"<br>".join(lines)}</p>'
