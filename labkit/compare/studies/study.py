"""Run a study, and present its result."""

import html
import math
import textwrap
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass, fields, replace
from pathlib import Path
from typing import Any, Literal

lazy from pandas import DataFrame

from labkit.base import checks
from labkit.base.progress import waiting
from labkit.base.words import duration, plural
from labkit.compare.racing.race import RaceHost
from labkit.compare.scenarios import Focus, Scenario
from labkit.compare.strategies.strategy import Strategy
from labkit.compare.studies import checking, files, running
from labkit.compare.studies.design import Design, design_study
from labkit.errors import UsageError
from labkit.experiments.fault_schedule import Fault
from labkit.results.comparisons.comparison import WIDTH
from labkit.results.curves import tables, text
from labkit.results.curves.curves import Curves
from labkit.tasks import Task
lazy from labkit import charts
lazy from labkit.charts import Chart

Reporter = Callable[
    [str, int, int], object
]  # is told what is being done, and how many of how many steps are over


@dataclass(frozen=True, eq=False, repr=False)
class Study(Curves):
    """The result of ``study``. Print it for the finding and a table, or display it in a notebook for the chart.

    ``points[value][strategy]`` has the numbers, by position: each point's ``estimates`` hold the ``mean``, ``low`` and
    ``high`` of every column of ``curves.csv``, and ``wins`` and ``settles`` say what the chart says.
    """

    @classmethod
    def load(cls, folder: str | Path) -> Study:
        """Reopen a study that ``save`` or ``--save`` wrote. Without study.json, it has only the averages.

        Raises:
            SavedRunError: If a file is missing or damaged. The message names it.
        """
        return cls._of(files.read(Path(folder)))

    @classmethod
    def _of(cls, curves: Curves) -> Study:
        return cls(**{field.name: getattr(curves, field.name) for field in fields(curves)})

    def to_dataframe(self, per: Literal["strategy", "seed"] = "strategy") -> DataFrame:
        """Return a pandas DataFrame with one row per value and strategy, and the columns of ``curves.csv``.

        With ``per="seed"``, each seed has a row of its own, without the confidence intervals. The manual's page on
        pandas defines every column.

        Raises:
            UsageError: If you ask for the seeds of a study that was saved without them.
        """
        if checks.one_of("per", per, ("strategy", "seed")) == "strategy":
            return tables.point_frame(self)
        if self.summary and self.seeds > 1:
            do = "Leave out per= for the averages, or run the study again."
            raise UsageError("This study was saved without its individual seeds.", do=do, field="per")
        return tables.seed_frame(self)

    @property
    def headline(self) -> str:
        """Who wins where, without a final period."""
        return text.headline(self)

    @property
    def caveats(self) -> list[str]:
        """Sentences about the best values, the check on the broker, unreliable points, and assumptions."""
        return list(
            filter(None, [*text.hints(self), text.broker_check(self), *text.warnings(self), *self.notes])
        )

    def table(self, width: int = WIDTH) -> str:
        """Return the finding, the deciding measure at each point, and the caveats, as text of this width."""
        finding, *caveats = (
            textwrap.fill(paragraph, width, break_on_hyphens=False)
            for paragraph in (f"{text.source(self)}: {self.headline}.", *self.caveats)
        )
        return "\n\n".join(
            filter(None, [finding, tables.table(self, self.quantity, width), "\n".join(caveats)])
        )

    def chart(self) -> Chart:
        """Draw the curves. This is the same as ``charts.curves``."""
        return charts.curves(self)

    def save(self, directory: str | Path) -> list[Path]:
        """Write ``curves.csv`` and the chart, as PNG and SVG, to a folder. Return the paths of these files.

        The folder also gets ``study.json``, from which ``load`` restores every seed.

        The CSV file has a row for each value and strategy. Each measure of ``comparison.csv`` has a mean and the bounds
        ``_low`` and ``_high``, with times in the workload's own seconds. ``winner`` and ``settles`` are 1 or 0, but
        ``settles`` is empty if some tasks weren't done.
        """
        folder = Path(directory)
        chart = self.chart()
        pictures = {name: charts.to_bytes(chart, name.rpartition(".")[2]) for name in files.CHART_FILES}
        files.write(self, folder, pictures)
        return [folder / name for name in (files.TABLE_FILE, *files.CHART_FILES)]

    def __str__(self) -> str:
        return self.table()

    def __repr__(self) -> str:
        strategies = "1 strategy" if len(self.labels) == 1 else f"{len(self.labels)} strategies"
        values = f", {plural(len(self.axis.values), 'value')} of {self.axis.name}" if self.axis.name else ""
        return f"<Study of the {self.quantity.noun}: {strategies}{values}, {plural(self.seeds, 'seed')}>"

    def _repr_mimebundle_(self, include: Any = None, exclude: Any = None) -> dict[str, str]:
        bundle = self.chart()._repr_mimebundle_()
        caveats = f'<p style="max-width:58em">{html.escape(" ".join(self.caveats))}</p>'
        return {**bundle, "text/html": bundle["text/html"] + caveats, "text/plain": self.table()}


@checks.known_settings()
def study(
    strategies: Iterable[Strategy | str] | None = None,
    workload: Iterable[Task | float] | str | None = None,
    workers: int | Sequence[float] | None = None,
    *,
    vary: Mapping[str, Iterable[float]] | str | None = None,
    seeds: int | None = None,
    lab: RaceHost | None = None,
    scenario: Scenario | str | None = None,
    speeds: Sequence[float] | None = None,
    seconds_per_dot: float | None = None,
    latency: float | None = None,
    faults: Iterable[Fault] | None = None,
    fail_once: float | None = None,
    fail_always: float | None = None,
    focus: Focus | None = None,
    title: str | None = None,
    measure: str | None = None,
    overhead: float | None = None,
    on_progress: Callable[[str], object] = print,
) -> Study:
    """Find out when each strategy wins, and whether the difference is luck.

    Strategies are ranked by the average wait, or by the total time if all tasks arrive at once. With faults, failing
    tasks or workers of different speeds, the average time to finish decides. ``measure`` or ``focus`` overrides that.

    Varying ``utilization`` stretches the arrival times to suit the first strategy's workers. Varying ``workers`` keeps
    the utilization of ``poisson`` the same. Unless there are faults, ``poisson`` also gets a warm-up, which counts
    toward totals such as ``done`` but not toward waits or times to finish. Seeds count up from the workload's own.

    A study can have 12 strategies, 200 values, 1,000 seeds and about 300 million ``poisson`` tasks in all, or a tenth
    as many of another workload. It uses all cores; to use a cluster, call it inside ``joblib.parallel_config("dask")``.

    Args:
        strategies: The strategies to compare. The arguments that aren't listed here are as for ``Lab.compare``.
        workload: The tasks, or a string such as ``"poisson:mean=50ms"``. A built-in workload is generated again for
            each value and seed. The default is 5,000 ``poisson`` tasks.
        vary: One setting and its values, such as ``{"utilization": [0.5, 0.7, 0.9]}``. The setting can be
            ``utilization``, ``workers``, ``latency``, or a numeric setting of the strategies or the workload.
        seeds: How many times to run each point. The default is 10 if the model simulates anything random, or else 1.
        lab: A ``Lab`` whose broker checks the model for about 30 s. If the model can't simulate the setup, such as one
            with faults, every point is raced there instead.
        title: The chart's title, in place of the finding.
        measure: What the curves show: ``wait`` or ``finish``, with ``-mean``, ``-median``, ``-p95``, ``-p99`` or
            ``-max``, and optionally a class of tasks, as in ``"wait-p99"`` or ``"finish-mean:long"``.
        overhead: The seconds that the model adds to each delivery, as for ``simulate``. Use 0 for a textbook queue.
        on_progress: Called beforehand with any warnings about settings, and a time estimate if every point is raced.

    Raises:
        UsageError: A setting is invalid, a strategy uses autoscaling, the study is too large, or it needs a ``lab``.

    Example:
        >>> from labkit.compare import study
        >>> curves = study(["round-robin", "prefetch"], workers=4, vary={"utilization": [0.5, 0.8]})
        >>> [point.wins for point in curves.points[-1]]
        [False, True]
    """
    arguments = {name: value for name, value in locals().items() if name not in ("lab", "on_progress")}
    design = design_study(**arguments)
    if design.obstacle is not None:
        if lab is None:
            raise UsageError(
                design.obstacle.what, do="To race every point on the broker instead, pass lab=Lab()."
            )
        on_progress(racing_notice(design, running.racing_seconds(design)))
    elif design.warnings:
        on_progress(" ".join(design.warnings))
    return replace(run_with_progress(design, lab), title=checks.encodable(str(title or "")))


def racing_notice(design: Design, seconds: float) -> str:
    """Return why every point has to be raced, and how long that will take."""
    races = plural(len(design.axis.values) * design.seeds, "race")
    longer = ", or longer if the faults slow the workers down" if design.base.faults else ""
    reason = design.obstacle.what if design.obstacle else ""
    reason = " ".join([*design.warnings, reason])
    return f"{reason} Racing every point instead will take about {duration(math.ceil(seconds))} ({races}){longer}."


def run_with_progress(design: Design, lab: RaceHost | None) -> Study:
    """Run the study, and show how far it is in the terminal or the notebook."""
    with waiting("Simulating") as wait:

        def report(doing: str, done: int, total: int) -> None:
            wait.doing = doing
            wait(done, total)

        return run(design, lab, report)


def run(design: Design, lab: RaceHost | None, report: Reporter) -> Study:
    """Run the study. ``report`` may raise to cancel."""
    if design.obstacle is not None and lab is not None:
        curves = running.race_points(design, lab, lambda *steps: report("Racing every point", *steps))
    else:
        curves = running.simulate_points(design, lambda *steps: report("Simulating", *steps))
    if curves.simulated and lab is not None:
        doing = "Checking the model on the broker for about 30 s"
        curves = checking.checked(design, curves, lab, lambda *steps: report(doing, *steps))
    return Study._of(curves)
