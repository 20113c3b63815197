"""``failover``: show which node led a queue, and how long the queue had no leader."""

from collections import Counter

from labkit.base.words import duration, listed, plural
from labkit.charts.drawing.chart import BROKER_DOWN, Chart, Panel, Style
from labkit.charts.drawing.colours import DONE, NEUTRAL, SERIES, ink_on
from labkit.charts.drawing.look import own_style
from labkit.charts.drawing.text_metrics import width_of
from labkit.ledger import Counts, Kind
from labkit.results.failover import Failover
from labkit.results.one_run.run import Run
from labkit.results.phrases import factor_text

INTERVAL = 0.1  # seconds that a bar counts
HEIGHTS = (0.6, 1.5, 1.5)  # inches of the leaders, the confirmed messages and the done tasks


@own_style()
def failover(run: Run) -> Chart:
    """Draw a queue's leader, its publisher confirms and its finished tasks over time, with the failover shaded.

    Args:
        run: A run on a cluster, with publisher confirms.

    Raises:
        UsageError: If fewer than two messages were confirmed.
    """
    found = Failover.of(run)
    confirmed = [event.time for event in run.ledger.events({Kind.CONFIRMED})]
    done = [event.time for event in run.ledger.events({Kind.FINISHED})]
    zero = confirmed[0]
    end = max(*confirmed, *done) - zero + INTERVAL
    chart = Chart(_title(found, run.counts), _sentence(found, run.counts))
    if (speed_up := run.facts.conditions.speed_up) != 1:
        # An election takes as long as it always does, so a converted time would be meaningless.
        chart.caveat(f"The workload ran at {factor_text(speed_up)} speed, but this chart shows real time.")
    panels = chart.panels(3, height_ratios=HEIGHTS)
    for panel in panels:
        panel.set(xlim=(0, end), ylim=(1, 0))
        if not _kept_its_leader(found):
            panel.axvspan(found.began - zero, found.ended - zero, **BROKER_DOWN)
        panel.set_xticks([]) if panel is not panels[-1] else panel.foot("Seconds since the first confirm")
    for panel, times, colour in zip(panels[1:], (confirmed, done), (NEUTRAL, DONE), strict=True):
        bars = Counter(int((at - zero) / INTERVAL) for at in times)
        panel.set_ylim(0, max(bars.values(), default=1) * 1.05)
        places = [(at + 0.5) * INTERVAL for at in bars]
        panel.bar(places, list(bars.values()), width=INTERVAL * 0.85, **Style("", colour).patch_style())
    for panel, name in zip(panels, ("Leader", "Confirmed", "Done"), strict=True):
        panel.name_rows([sum(panel.get_ylim()) / 2], [name])
    if not _kept_its_leader(found):
        middle = (found.began + found.ended) / 2 - zero
        panels[0].write(middle, 0, duration(found.gap), up=0.15, ha="center", weight="bold")
    chart.arrange(sum(HEIGHTS))
    _draw_leaders(panels[0], found, zero, end)
    return chart


def _kept_its_leader(failover: Failover) -> bool:
    return len(failover.terms) == 1


def _title(failover: Failover, counts: Counts) -> str:
    losses = (
        f"{plural(counts.lost, 'message was', 'messages were')} lost" if counts.lost else "nothing was lost"
    )
    if _kept_its_leader(failover):
        return f"Node {failover.terms[0].node} stayed the leader, and {losses}"
    conjunction = "and" if counts.lost else "but"
    return f"Confirms stopped for {duration(failover.gap)}, {conjunction} {losses}"


def _sentence(failover: Failover, counts: Counts) -> str:
    leaders = ", then ".join(f"node {term.node}" for term in failover.terms)
    outcomes = [
        f"{plural(count, 'was', 'were') if count else 'none were'} {outcome}"
        for count, outcome in (
            (counts.done, "processed"),
            (counts.lost, "lost"),
            (counts.done_twice, "processed twice"),
        )
    ]
    return (
        f"The leader {f'was {leaders}' if leaders else 'is unknown'}."
        f" No message was confirmed for {duration(failover.gap)}."
        f" Of {plural(counts.published, 'message')}, {listed(outcomes)}."
    )


def _draw_leaders(panel: Panel, found: Failover, zero: float, end: float) -> None:
    """Draw a bar for each leader, with the name of its node."""
    nodes = sorted({term.node for term in found.terms})
    for number, term in enumerate(found.terms):
        start, stop = max(0.0, term.since - zero) if number else 0.0, end
        if number + 1 < len(found.terms):
            following = found.terms[number + 1].since
            stop = (found.began if following == found.ended else following) - zero
        colour = SERIES[nodes.index(term.node) % len(SERIES)]
        panel.barh(0.5, stop - start, 0.9, start, **Style(term.node, colour).patch_style())
        room = (stop - start) / end * panel.inches[0] - 0.2
        labels = (f"node {term.node}", term.node)
        label = next((words for words in labels if width_of(words, bold=True) < room), "")
        panel.write((start + stop) / 2, 0.5, label, ha="center", weight="bold", color=ink_on(colour))
