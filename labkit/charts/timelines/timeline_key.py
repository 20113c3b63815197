"""Build the key of a timeline, with an entry for each kind of bar and mark that needs one."""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from matplotlib.artist import Artist
from matplotlib.lines import Line2D
from matplotlib.patches import Patch

from labkit.charts.drawing.chart import BROKER_DOWN, Style
from labkit.charts.drawing.colours import ALARM
from labkit.charts.drawing.trouble_text import crash_label, pause_word
from labkit.charts.timelines.team_marks import KILL_LABEL
from labkit.charts.timelines.timeline_styles import CROSS, PAUSED, STYLES
from labkit.results.run_facts.run_history import RunHistory


def bar_entries(histories: Sequence[RunHistory], styles: Iterable[Style]) -> list[Style]:
    """Return the entries for bars of these styles, states last. States that look the same share an entry."""
    used = dict.fromkeys(styles)
    if any(history.blind_spots for history in histories):
        used[STYLES["unknown"]] = None
    labels: dict[Style, list[str]] = {}
    for style in STYLES.values():
        if style in used:
            labels.setdefault(replace(style, label=""), []).append(style.label)
    states = [replace(look, label=" / ".join(names)) for look, names in labels.items()]
    return [style for style in used if style not in STYLES.values()] + states


def cross_entries(histories: Sequence[RunHistory]) -> list[Artist]:
    """Return the entry for the mark of a crash, if there is any."""
    labels = {crash_label(history, name, at) for history in histories for name, at in history.crashes}
    if any(history.scaler_kills for history in histories):
        labels.add(KILL_LABEL)
    return [Line2D([], [], label=" / ".join(sorted(labels)), markersize=13, **CROSS)] if labels else []


def unlabeled_entries(histories: Sequence[RunHistory]) -> list[Artist]:
    """Return the entries for pauses and closures, for a chart whose rows have no notes that explain them."""
    entries: list[Artist] = []
    if words := {pause_word(history, name) for history in histories for name, *_ in history.paused}:
        entries.append(Patch(label=" / ".join(sorted(words)), **PAUSED))
    if any(history.closures for history in histories):
        entries.append(Style("closed by the broker", ALARM, thin=True).in_key())
    return entries


def outage_entries(histories: Sequence[RunHistory]) -> list[Artist]:
    """Return the entry for an outage, if there is any."""
    if any(history.downtimes for history in histories):
        return [Patch(label="broker down", **BROKER_DOWN)]
    return []
