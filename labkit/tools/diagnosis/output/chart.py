"""Draw the load chart of watched queues, with a title that describes what is drawn."""

from collections import Counter
from collections.abc import Sequence

from labkit.base.words import called, plural
from labkit.charts.drawing.chart import Chart
from labkit.charts.worker_loads import loads_chart
from labkit.loads.series import LoadSeries
from labkit.tools.diagnosis.measuring.readings import one_line
from labkit.tools.diagnosis.output import summary
from labkit.tools.diagnosis.output.joint_loads import joint_loads
from labkit.tools.diagnosis.queue_watch import QueueWatch, clients_of


def watch_chart(watch: QueueWatch) -> Chart:
    """Return the load chart of one queue. Its title is the verdict, unless the chart shows more than that queue."""
    if _includes_other_queues(watch):
        headline = "The workers' loads include other queues on the same channel"
    else:
        # A verdict that isn't a finding goes on to give advice, which is too much for a title.
        headline = ". ".join(summary.verdict_text(watch).split(". ")[:2]).removesuffix(".")
    name = called(one_line(watch.queue), summary.MAX_NAME_LENGTH)
    return loads_chart.titled_loads(watch.loads, f"{name}: {headline}")


def joint_chart(watches: Sequence[QueueWatch]) -> Chart:
    """Return one load chart for queues that were sampled together. No single queue's finding can be its title."""
    if len(watches) == 1:
        return watch_chart(watches[0])
    loads = joint_loads(watches)
    title = _highest_row(LoadSeries(loads))
    return loads_chart.titled_loads(loads, title) if title else loads_chart.loads(loads)


def _highest_row(series: LoadSeries) -> str:
    """Return a title about the worker or the queue with the most messages, or "" if none had any."""
    titles: dict[int, str] = {}
    for name, curve in (series.shared | series.unconsumed).items():
        queue = called(name, summary.MAX_NAME_LENGTH)
        titles[curve.peak] = f"{queue} had up to {plural(curve.peak, 'ready message')}"
    counts = Counter(name for queue in series.queues for name in queue.consumers)
    for name in series.workers:
        peak = series.load_of(name).peak
        titles[peak] = f"{called(name, summary.MAX_NAME_LENGTH)}'s load reached {plural(peak, 'message')}"
        if counts[name] > 1:
            titles[peak] += f" across its {counts[name]:,} queues"
    highest = max(titles, default=0)
    return titles[highest] if highest else ""


def _includes_other_queues(watch: QueueWatch) -> bool:
    """Return True if other queues' messages take the workers' loads above anything that this queue has had."""
    if not any(is_shared for _, is_shared in clients_of(watch).values()):
        return False
    samples = watch.loads.samples
    own_peak = max((sum(sample.api_depth) for sample in samples if sample.api_depth), default=0)
    return any(sample.unacknowledged > own_peak for sample in samples)
