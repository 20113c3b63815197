"""The Curves tab: run a study of the page's current setup in the background, and hold its chart."""

import threading
from collections.abc import Callable
from dataclasses import replace

from labkit import charts
from labkit.base.background_job import BackgroundJob
from labkit.base.log import ignoring
from labkit.base.words import duration
from labkit.brokers import Broker
from labkit.compare import Study
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.studies import running, study
from labkit.compare.studies.design import Design, design_study
from labkit.compare.studies.quantities import MEASURES, measured_classes
from labkit.compare.studies.varied import GENERAL, variable_settings
from labkit.errors import CancelledError, UsageError
from labkit.lab import Lab
from labkit.playground.banner import Banner
from labkit.playground.chart_gallery import MEDIA_TYPES, Download, Drawing
from labkit.playground.form import Form
from labkit.playground.limits import MAX_RUN_SECONDS
from labkit.playground.settings import Settings
from labkit.results.curves import tables
from labkit.results.ranking.focus import LONG, SHORT, class_name
from labkit.tasks import WORKLOADS
from labkit.tasks.patterns import Pattern

QUESTION = "When does each strategy win, and is the difference luck?"
INVITATION = "Choose a setting to vary, and press Draw. Everything else comes from the other tabs."
NO_DEADLINE = (
    "Curves can't use a deadline, so they ignore yours and may name a different winner than Results."
)
EXAMPLES = {
    "utilization": "30%, 50%, 70%, 80%, 90%",
    "workers": "2, 3, 4, 6, 8",
    "latency": "0, 5ms, 10ms, 25ms, 50ms",
    "prefetch": "1, 2, 3, 5, 10",
    "refresh": "0, 0.1, 0.3, 1, 3",
    "spread": "0.25, 0.5, 1, 1.5, 2",
    "choices": "1, 2, 3, 4",
}
DEFAULT_EXAMPLE = "1, 2, 4, 8"


class CurvesTab:
    """The tab's controls and its latest study. It calls ``changed`` from any thread.

    Attributes:
        banner: The question, the progress, the finding or the problem.
    """

    def __init__(
        self, form: Form, broker: Broker | None, changed: Callable[[], object], drawing_lock: threading.Lock
    ) -> None:
        self.banner = Banner(QUESTION, INVITATION)
        self.running = False
        self.study: Study | None = None
        self.drawing: Drawing | None = None
        self._typed = {"measure": "", "measured_class": "", "seeds": "", "check": "yes"}
        self._form = form
        self._broker = broker
        self._changed = changed
        self._drawing_lock = drawing_lock
        self._studied: Settings | None = None
        self._classes: tuple[Settings, list[str]] | None = None
        self._job: BackgroundJob[None] | None = None

    @property
    def texts(self) -> dict[str, str]:
        """The value of each control, by its name. Until the user picks a setting to vary, it follows the setup."""
        vary = self._typed.get("vary", self._usual_setting())
        texts = {"vary": vary, "values": EXAMPLES.get(vary, DEFAULT_EXAMPLE) if vary else "", **self._typed}
        if texts["measured_class"] and texts["measured_class"] not in dict(self.classes()):
            texts["measured_class"] = ""
        return texts

    def set(self, name: str, value: str | bool) -> None:
        """Take the new value of a control."""
        if name == "values":
            self._typed["vary"] = self.texts["vary"]
        elif name == "vary":
            self._typed.pop("values", None)
        self._typed[name] = value if isinstance(value, str) else "yes" * value

    def _usual_setting(self) -> str:
        """Return a setting that can be varied in the current setup, and that makes a difference there."""
        plan = self._form.plan
        if plan is None:
            return "workers"
        is_steady = len(plan.tasks) > 1 and all(task.delay for task in plan.tasks[1:])
        if is_steady and not (plan.faults or plan.latency):
            return "utilization"
        is_uneven = any(len({*entry.speeds}) > 1 for entry in plan.entries)
        return "latency" if plan.latency or is_uneven else "workers"

    def measures(self) -> list[tuple[str, str]]:
        """Return the name and the text of each measure that the curves can show."""
        return [("", "auto"), *((name, name) for name in MEASURES)]

    def classes(self) -> list[tuple[str, str]]:
        """Return the name and the text of each class of tasks that a measure can be limited to."""
        labels: list[str] = []
        with ignoring(UsageError):
            settings = replace(self._form.typed_settings(), simulated=True)
            # A large file takes a while, and the page asks at every update.
            if self._classes is None or self._classes[0] != settings:
                tasks = self._form.plan.tasks if self._form.plan else settings.tasks()
                by_duration = [SHORT, LONG] if len({task.cost for task in tasks}) > 1 else []
                self._classes = settings, measured_classes(tasks) or by_duration
            labels = self._classes[1]
        return [("", "all tasks"), *((label, class_name(label)) for label in labels)]

    def choices(self) -> list[tuple[str, str]]:
        """Return the name and the text of each setting that can be varied."""
        recipe = WORKLOADS.get(self._form.workload)
        picks = self._form.picks.picked
        strategies = [pick.latest() for pick in picks if not isinstance(pick.original, Autoscale)]
        names = variable_settings(strategies, Pattern(recipe.name, recipe.example) if recipe else None)
        names = list(dict.fromkeys(filter(None, [*GENERAL, *names, self.texts["vary"]])))
        return [
            *((name, "latency, one way" if name == "latency" else name) for name in names),
            ("", "only the seed"),
        ]

    @property
    def is_outdated(self) -> bool:
        """True if the chart is about other settings than those on the other tabs."""
        with ignoring(UsageError):
            return self.study is not None and self._studied != self._settings()
        return self.study is not None

    @property
    def warnings(self) -> list[str]:
        """A sentence about each setting on the other tabs that the curves ignore."""
        return [NO_DEADLINE] if self._form.goal.deadline.strip() else []

    def _settings(self) -> Settings:
        return replace(self._form.typed_settings(), deadline=None)

    def start(self) -> None:
        """Start the study, and return immediately. Raise UsageError if a control is invalid."""
        self._studied = self._settings()
        self.running = True
        self.study = None
        self.drawing = None
        self.banner = Banner(QUESTION, "Checking the settings…")
        self._job = BackgroundJob("curves", self._finish, "The study failed unexpectedly: {error}")
        self._job.start(self._run, self._studied, self.texts, self._job)

    def stop(self) -> None:
        """Stop the study, if one is running, without waiting for it."""
        if self._job is not None:
            self._job.cancel()

    def download(self, extension: str) -> Download:
        """Return the chart as a "png" or "svg" file, or the numbers as "csv"."""
        if self.study is None:
            raise UsageError("There are no curves to download yet.", do="Press Draw.")
        if extension == "csv":
            return Download("curves.csv", "text/csv", tables.as_csv(self.study).encode())
        return Download(
            f"curves.{extension}", MEDIA_TYPES[extension], charts.to_bytes(self.study.chart(), extension)
        )

    def _run(self, settings: Settings, texts: dict[str, str], job: BackgroundJob[None]) -> None:
        result = self._study(settings, texts, job)
        with self._drawing_lock:
            markup = charts.curves(result, compact=True)._repr_mimebundle_()["text/html"]
        self.drawing = Drawing(markup, result.headline)
        self.study = result
        self.banner = Banner(result.headline, result.description)

    def _finish(self, job: BackgroundJob[None]) -> None:
        if isinstance(job.error, CancelledError):
            self.banner = Banner(QUESTION, "Stopped.")
        elif job.error is not None:
            self.banner = Banner(QUESTION, note=str(job.error), is_problem=True)
        self.running = False
        self._changed()

    def _study(self, settings: Settings, texts: dict[str, str], job: BackgroundJob[None]) -> Study:
        design = _design(settings, texts)
        notice = ""
        if design.obstacle is not None:
            seconds = running.racing_seconds(design)
            notice = study.racing_notice(design, seconds)
            if seconds > MAX_RUN_SECONDS:
                do = f"The limit is {duration(MAX_RUN_SECONDS)}, so use fewer values, seeds or tasks."
                raise UsageError(notice, do=do)

        def report(doing: str, done: int, total: int) -> None:
            job.raise_if_cancelled()
            self.banner = Banner(QUESTION, f"{doing}… {done:,} of {total:,}", notice)
            if done % max(1, total // 20) == 0:
                self._changed()

        if not texts["check"] and design.obstacle is None:
            return study.run(design, None, report)
        with Lab("playground", broker=self._broker, progress=False, on_progress=lambda _: None) as lab:
            job.on_cancel(lab.cancel)
            return study.run(design, lab, report)


def _design(settings: Settings, texts: dict[str, str]) -> Design:
    if settings.worker_kind != "threads":
        raise UsageError(
            "Curves can be drawn only for worker threads.", do="Change that under Workload & faults."
        )
    if settings._has_scaler():
        raise UsageError(
            "Curves can't be drawn for autoscale, because they need a fixed number of workers.",
            do="Uncheck it under Setup. To race several of its settings, press Duplicate under Strategy settings.",
        )
    # A file's speed-up only serves a race.
    settings = replace(settings, simulated=True)
    settings._check_controls()
    seeds = texts["seeds"].strip()
    if seeds and not seeds.isdecimal():
        raise UsageError("The number of seeds must be a whole number.", do="Use 10, or leave it empty.")
    return design_study(
        settings.strategies,
        settings._compare_tasks(),
        in_turn=True if settings.in_turn else None,
        vary=f"{texts['vary']}={texts['values']}" if texts["vary"] else None,
        seeds=int(seeds) if seeds else None,
        measure=f"{texts['measure']}:{texts['measured_class']}" if texts["measure"] else None,
        **{**settings.arguments(), "faults": [fault.plain() for fault in settings.faults]},
    )
