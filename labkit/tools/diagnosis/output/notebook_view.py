"""Watch the workers of your own system from a notebook: the live load chart, with the table and the findings."""

from pathlib import Path

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook, show
from labkit.errors import UsageError
from labkit.live.live_loads import LiveLoads
from labkit.tools.diagnosis.api_readers.address import management_api
from labkit.tools.diagnosis.output import rendering, summary
from labkit.tools.diagnosis.output.chart import watch_chart
from labkit.tools.diagnosis.output.watch_folder import WatchFolder
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.sampler import QueueSampler

FAST_WINDOW = 30.0  # seconds that the live chart shows
SLOW_WINDOW = 90.0  # seconds, with RabbitMQ's five-second statistics
TEXT_WIDTH = 100  # characters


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
        save: A folder in which to save the report (HTML), the chart (PNG and SVG) and the samples (CSV).
        longest_task: How many seconds your longest task takes, so that a stuck worker can be told from a slow one.

    Returns:
        The watch, with its ``verdict``, ``balance`` and ``findings``, and its ``loads`` for ``charts.loads``.

    Raises:
        UsageError: An argument is invalid, or the files can't be saved in the folder.
        AccessRefusedError: The password is wrong, or the user lacks the ``monitoring`` tag.
        VirtualHostError: The virtual host doesn't exist.
        QueueMissingError: The queue doesn't exist.
        ManagementError: The API can't be reached, its statistics are disabled, or no sample succeeded.
    """
    checks.text("queue", queue)
    if vhost is not None:
        checks.text("vhost", vhost)
    for name, value in (("seconds", seconds), ("longest_task", longest_task)):
        if value is not None:
            checks.seconds(name, value)
    folder = None if save is None else WatchFolder(Path(save))
    with management_api(None if url is None else str(url), vhost) as api:
        csv_path = folder.growing_file if folder else None
        sampler = QueueSampler(api, queue, longest_task=longest_task, csv_path=csv_path)
        if not sampler.reader.is_single:
            raise UsageError(
                f"There is no queue named {queue!r}, and watch_queue doesn't accept a pattern.",
                do="Name one queue, or run `python3 -m labkit loads` to watch several.",
                field="queue",
            )
        if in_notebook():
            _follow_in_notebook(sampler, seconds)
        else:
            with ignoring(KeyboardInterrupt):
                for _ in sampler.follow(seconds):
                    pass
            show(_text(sampler), "")
    if folder:
        folder.save(sampler)
    sampler.require_a_sample()
    return sampler.watch


def _follow_in_notebook(sampler: QueueSampler, seconds: float | None) -> None:
    from IPython.display import display

    window = SLOW_WINDOW if sampler.has_slow_statistics else FAST_WINDOW
    live = LiveLoads(window, title=f"Load per worker on {sampler.watch.queue}")
    chart_place = display(live.widget, display_id=True)
    report_place = display({"text/plain": ""}, raw=True, display_id=True)
    try:
        with ignoring(KeyboardInterrupt):
            for _ in sampler.follow(seconds):
                live.update(sampler.watch.latest_loads(2 * window))
                report_place.update({"text/html": _markup(sampler), "text/plain": _text(sampler)}, raw=True)
    finally:
        # A still chart also works in a saved notebook, where no kernel is running.
        chart_place.update(watch_chart(sampler.watch))
        live.close()


def _text(sampler: QueueSampler) -> str:
    return "\n".join(
        rendering.text_lines([summary.introduction(sampler), *summary.blocks(sampler)], TEXT_WIDTH)
    )


def _markup(sampler: QueueSampler) -> str:
    return rendering.markup([*summary.blocks(sampler), summary.introduction(sampler)])
