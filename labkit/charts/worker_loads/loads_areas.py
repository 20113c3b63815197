"""Show a small team's loads as areas: a row for each queue and worker, in which a message is always equally high."""

import itertools
from collections.abc import Sequence
from dataclasses import replace

from matplotlib.axes import Axes

from labkit.charts.drawing.chart import PAD, Style
from labkit.charts.drawing.look import Look
from labkit.charts.drawing.text_metrics import names_in, width_of
from labkit.charts.timelines.team_marks import RUNNING, STARTING
from labkit.charts.worker_loads.loads_content import NAME_WIDTH, Content
from labkit.charts.worker_loads.loads_marks import BRIEF, NO_DATA, READY, REALLY_HELD, RUN_ENDED, TASKS_FAIL
from labkit.charts.worker_loads.loads_panel import INTERRUPTED, OWN, TEXT_GAP, UNACKED, LoadPanel
from labkit.charts.worker_loads.loads_scale import MIN_ROW, RowNeed, common_scale, readable_height
from labkit.charts.worker_loads.loads_text import row_totals
from labkit.loads.rows import Row

MAX_RUNS = 4
MAX_WORKERS = 6
MAX_WORKER_ROWS = (
    12  # in all panels together; a scaler's team, which is rarely complete, may have twice as many
)
MAX_FLATTENING = 60  # how many times as high as one run's loads all the rows together may be
TEAM_NAME = "workers\nrunning"
TEAM_LINES = 2.8  # of text: the height of the row that counts workers
TEAM_HEADROOM = 2.7  # lines that such a chart keeps for the loads, which that row would otherwise flatten


def suits_areas(content: Content) -> bool:
    """Return True if there are few runs and workers, and one scale flattens no run's loads."""
    runs = len(content.runs)
    workers = len(content.workers)
    max_rows = 2 * MAX_WORKER_ROWS if content.teams else MAX_WORKER_ROWS
    if runs > MAX_RUNS or workers > MAX_WORKERS or runs * workers > max_rows:
        return False
    stacked = sum(_tops(content))
    return all(stacked <= MAX_FLATTENING * run.peak for run in content.runs if run.peak)


class Areas:
    """The ``Form`` with areas."""

    unit = "messages"
    scale_name = ""
    explains_unseen = False

    def __init__(self, content: Content, look: Look, *, compact: bool = False) -> None:
        self._content = content
        self._look = look
        self._rows = content.rows(0)
        self._names = _names(self._rows)
        tops = _tops(content)
        self._needs = [
            RowNeed(top, name.count("\n") + 1) for top, name in zip(tops, self._names, strict=True)
        ]
        self.scale: list[Style] = []
        self.legend = _styles(content)
        self.min_height = look.line * sum(max(MIN_ROW, need.name_lines) for need in self._needs)
        self.ample_height = 0.0 if compact else readable_height(self._needs, look.line)
        if content.teams:
            self._names.insert(0, TEAM_NAME)
            self.min_height += look.line * (TEAM_LINES + TEAM_HEADROOM)
            self.ample_height += look.line * TEAM_LINES
        self.usual_height = self.min_height
        self._team_peak = max((team.peak for team in content.teams), default=0)
        self._numbers_width = width_of(f"{max(self._team_peak, *tops):,}", look.size) + 3 * TEXT_GAP
        name_lines = "\n".join(self._names).splitlines()
        self.names_width = self._numbers_width + max(width_of(line, look.size) for line in name_lines)
        # The text beside a compact chart states the result, and a scaler's workers run for different lengths of time.
        self._totals: dict[str, list[str]] = {}
        if len(content.runs) == 1 and not compact and not content.teams:
            self._totals = row_totals(content.runs[0].run, content.runs[0].series)
        self.totals_width = 0.0

    def lay_out(self, height: float, width: float) -> None:
        """Fit the rows into this height. The width includes any totals."""
        line = self._look.line
        if self._content.teams:
            self._scale = common_scale(self._needs, max(height - TEAM_LINES * line, line), line)
            self._scale = self._scale.with_team(TEAM_LINES * line, self._team_peak, line)
        else:
            self._scale = common_scale(self._needs, height, line)
        bands = {row.name: band for row, band in zip(self._rows, self._scale.bands, strict=True) if row.held}
        totals = {name: lines for name, lines in self._totals.items() if name in bands}
        widths = (width_of(text, self._look.size) + PAD for lines in totals.values() for text in lines)
        self.totals_width = max(widths, default=0.0)
        is_too_high = any(len(lines) * 1.05 * line > bands[name].height for name, lines in totals.items())
        if is_too_high or self.totals_width > width / 2:
            self._totals = {}
            self.totals_width = 0.0

    def draw(self, axes: Axes, index: int, width: float, *, has_y_axis: bool) -> None:
        """Draw the run with this index, so that the time axis is ``width`` long."""
        axes.set_ylim(0, self._scale.height / self._scale.unit)
        panel = LoadPanel(axes, self._content, index, self._scale, width, self._look)
        panel.draw()
        panel.write_totals(self._totals)
        if has_y_axis:
            panel.label_y_axis(self._names, self._numbers_width)


def _tops(content: Content) -> list[int]:
    """Return the highest number that each row has in any run."""
    queues = [max(row.total.peak for row in rows) for rows in zip(*content.queue_rows, strict=True)]
    workers = [
        max(max(run.row(name).total.peak, run.held_peak(name) if run.outlined else 0) for run in content.runs)
        for name in content.workers
    ]
    return queues + workers


def _styles(content: Content) -> list[Style]:
    """Return the styles that the legend has to explain."""
    indexed_rows = [(index, row) for index in range(len(content.runs)) for row in content.rows(index)]
    rows = [row for _, row in indexed_rows]
    has_outlines = any(run.outlined for run in content.runs)
    unacked = replace(UNACKED, label="unacknowledged (API)") if has_outlines else UNACKED
    is_used = {
        unacked: any(row.held for row in rows),
        REALLY_HELD: has_outlines,
        OWN: any(curve.peak for row in rows if row.held for curve in row.ready),
        READY: any(row.total.peak for row in rows if not row.held),
        BRIEF: any(content.brief(index, row) for index, row in indexed_rows),
        NO_DATA: any(content.gaps(index, row) for index, row in indexed_rows),
        RUNNING: bool(content.teams),
        STARTING: any(team.sizes != team.connected for team in content.teams),
        INTERRUPTED: any(team.interruptions for team in content.teams),
        TASKS_FAIL: any(map(content.failing, range(len(content.runs)))),
        RUN_ENDED: any(content.ends),
    }
    return [style for style in is_used if is_used[style]]


def _names(rows: Sequence[Row]) -> list[str]:
    names = []
    for _, alike in itertools.groupby(rows, lambda row: row.kind):
        group = list(alike)
        for row, name in zip(group, names_in([row.name for row in group], NAME_WIDTH), strict=True):
            if row.role:
                names.append(f"{name}\n({row.role})")
            elif row.kind == "queue":
                names.append("\n".join(row.name.rsplit(" ", 1)))
            else:
                names.append(name)
    return names
