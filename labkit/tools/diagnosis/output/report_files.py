"""Write a watch as JSON, as a page and as charts.

docs/own-system/loads.md describes the fields and the files.
"""

import base64
import importlib.util
import json
from dataclasses import asdict

from labkit.base.markup import fragment, render
from labkit.tools.diagnosis.measuring.balance import MessageBalance
from labkit.tools.diagnosis.output import rendering, summary
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.sampler import QueueSampler
from labkit.tools.diagnosis.symptoms.findings import QueueFinding

REPORT_FILE = "report.html"
CHART_FILES = ("worker-load.png", "worker-load.svg")
MAX_CHARTS = 5  # of single queues in the page
NO_CHARTS = (
    "There is no chart, because the small package doesn't include matplotlib. To get one, install"
    ' "labkit[plan] @ git+URL#subdirectory=labkit".'
)
PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>{{ title }}</title><style>
body { font: 16px/1.45 system-ui, sans-serif; color: #222; background: #fff; max-width: 60em; margin: 1.5em auto;
  padding: 0 1em; overflow-wrap: anywhere }
h1 { font-size: 1.5em; margin-bottom: 0 } h2 { font-size: 1.2em; margin-top: 1.5em } img { max-width: 100% }
table { border-collapse: collapse; margin: 1em 0 } th, td { padding: .15em .7em; border-bottom: 1px solid #ddd }
</style></head><body><main><h1>{{ title }}</h1>
{{ pictures[:1] | join }}{{ report | safe }}{{ pictures[1:] | join }}</main></body></html>
"""
PICTURE = """<p><img src="{{ source }}" alt="{{ chart.title }}. {{ chart.sentence }}"></p>
<details><summary>Chart description</summary>{{ chart.sentence }}</details>"""


def can_draw() -> bool:
    """Return True if matplotlib is installed, which it isn't in the small package."""
    return importlib.util.find_spec("matplotlib") is not None


def as_json(sampler: QueueSampler) -> str:
    """Return everything that the watch has found, with the queues that need attention first."""
    report = {
        "url": sampler.api.url,
        "rabbitmq": sampler.reader.access.overview.rabbitmq_version,
        "started": sampler.started.isoformat(timespec="seconds"),
        "seconds": round(sampler.seconds, 1),
        "samples": sampler.samples,
        "notes": summary.notes(sampler),
        "queues": [_queue_fields(watch) for watch in summary.by_urgency(sampler)],
    }
    return json.dumps(report, indent=2)


def report_contents(sampler: QueueSampler) -> dict[str, bytes]:
    """Return the page, and the chart of all queues, by their file names."""
    watches = summary.by_urgency(sampler)
    urgent = [watch for watch in watches if watch.verdict.health in summary.NEEDS_ATTENTION]
    contents: dict[str, bytes] = {}
    pictures = []
    if watches and can_draw():
        from labkit.charts.drawing.chart import to_bytes
        from labkit.tools.diagnosis.output.chart import joint_chart, watch_chart

        charts = [joint_chart(watches)]
        if len(watches) > 1:
            charts += map(watch_chart, (urgent or watches)[:MAX_CHARTS])
        contents = {name: to_bytes(charts[0], name.rpartition(".")[2]) for name in CHART_FILES}
        for chart in charts:
            source = f"data:image/png;base64,{base64.b64encode(chart.png()).decode()}"
            pictures.append(fragment(PICTURE, source=source, chart=chart))
    title = f"Queue {summary.label(sampler.watch, sampler)}" if sampler.reader.is_single else "Queue report"
    started = f"{sampler.started:%Y-%m-%d %H:%M:%S} UTC, RabbitMQ {sampler.reader.access.overview.rabbitmq_version}."
    blocks = [*summary.blocks(sampler), f"{started} {summary.introduction(sampler)}"]
    if not can_draw():
        blocks.append(NO_CHARTS)
    page = render(PAGE, title=title, pictures=pictures, report=rendering.markup(blocks))
    contents[REPORT_FILE] = page.encode("utf-8", "replace")
    return contents


def _queue_fields(watch: QueueWatch) -> dict[str, object]:
    counts = ("unacknowledged", "delivered", "acknowledged", "redelivered")
    uneven = watch.uneven_load
    return {
        "vhost": watch.vhost,
        "queue": watch.queue,
        "state": watch.verdict.health,
        "verdict": watch.verdict.sentence,
        "balance": watch.balance and _balance_fields(watch.balance),
        "uneven_load": uneven
        and {
            "share": round(uneven.share, 3),
            "seconds": round(uneven.seconds, 1),
            "idle_load": uneven.idle_load,
        },
        "findings": list(map(_finding_fields, watch.findings)),
        "workers": [
            {"name": name, "connected": not load.stale}
            | {count: None if load.late else getattr(load, count) for count in counts}
            for name, load in watch.workers.items()
        ],
        "gaps": [[round(start, 1), round(end, 1)] for start, end in watch.gaps],
    }


def _balance_fields(balance: MessageBalance) -> dict[str, object]:
    counts = "start published arrived_otherwise acknowledged automatic ready held delivered redelivered"
    return {
        "seconds": round(balance.seconds, 1),
        **{name: getattr(balance, name) for name in counts.split()},
        "left_otherwise": balance.left_otherwise.value,
        "margin": balance.left_otherwise.margin,
        "workers_acknowledged": balance.workers_acknowledged,
        "workers_held": balance.workers_held,
    }


def _finding_fields(finding: QueueFinding) -> dict[str, object]:
    fields = asdict(finding) | {"lesson": finding.lesson}
    del fields["size"], fields["covers"]
    return fields
