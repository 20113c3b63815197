"""Run a comparison in a thread of its own, inject faults meanwhile, and save, load or play its results."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from labkit.compare import Comparison, Result, Strategy, compare, measure, save
from labkit.earlier_names import earlier_names
from labkit.errors import CancelledError, LabError, SavedRunError, UsageError
from labkit.lab import Lab
from labkit.live import Playback, Watch
from labkit.playground.scheduled_fault import TO_THE_BROKER, ScheduledFault, act, happen
from labkit.playground.settings import MAX_RUN_SECONDS, Settings
from labkit.playground.worker_pool import WorkerPool
from labkit.results.run import Run
from labkit.setup import paths

SETTINGS_FILE = "settings.json"
WAIT_INTERVAL = 0.05  # seconds
END_TIMEOUT = 120.0  # seconds; perhaps the broker has to restart first


@earlier_names(replay="playback")
class Playground:
    """Compares strategies, and injects faults meanwhile.

    ``run()`` returns the comparison of these ``settings``. ``start()`` runs it in a thread of its own, so that you can
    call ``act(…)`` and ``stop()``. ``screen`` is the view for the live picture (default: this notebook or terminal),
    ``broker`` default: the lab's.
    """

    def __init__(self, settings: Settings | None = None, *, screen=None, broker=None) -> None:
        self.settings = settings or Settings()
        self.results: Comparison | None = None  # of the last run; partial if it was stopped
        self.happened: tuple[ScheduledFault, ...] = ()  # faults that were injected by hand in the last run
        self.message = ""  # a sentence about the present state
        self.problem: LabError | None = None  # why the last run ended early
        self.on_change: Callable[[], object] = lambda: None  # called from any thread
        self.running = False
        self.screen, self._broker = screen, broker
        self._ran: Settings | None = None  # the settings of the results
        self._lab: Lab | None = None
        self._number = 0  # of the strategy that runs, from 1
        self._stopping = threading.Event()
        self._thread: threading.Thread | None = None
        self._broker_fault: happen | None = None  # injected by hand

    # --- running -----------------------------------------------------------------------------

    def run(self, settings: Settings | None = None) -> Comparison:
        """Run the comparison and return it. Raises UsageError for wrong settings, and the lab's other errors.

        An interrupt ends the whole comparison.
        """
        self.start(settings)
        try:
            # Not with join(): in Python 3.11 it considers the thread ended after an interrupt.
            while self.running:
                time.sleep(WAIT_INTERVAL)
        except KeyboardInterrupt:
            self.stop()
            raise
        if self.problem is not None:
            raise self.problem
        return self.results or Comparison(())

    def start(self, settings: Settings | None = None) -> None:
        """Start the comparison and return at once. Raises UsageError for wrong settings, or while another one runs."""
        self._require_end()
        self.settings = settings or self.settings
        self.settings.validate()
        self._ran, self.running, self._number = self.settings, True, 0
        self.results, self.happened, self.problem = None, (), None
        self._stopping.clear()
        self._thread = threading.Thread(target=self._run, name="playground", daemon=True)
        self._thread.start()

    def _require_end(self) -> None:
        if self.running:
            raise UsageError("A comparison is running.", do="Stop it first.")

    def _run(self) -> None:
        try:
            self._say("Getting the broker ready …")
            self._lab = Lab(
                "playground", broker=self._broker, seconds_per_dot=self.settings.seconds_per_dot, progress=False,
                say=self._say,
            )  # fmt: skip
            self._compare(self._lab, self.settings)
            self._say(self.results.text if self.results else "")
        except CancelledError:
            self._say("Stopped.")
        except Exception as error:
            self.problem = error if isinstance(error, LabError) else None
            if self.problem is None:  # a bug of the lab: show it, instead of a page that does not move
                self.problem = LabError(f"The playground failed: {error!r}.", do="Run it again.")
                self.problem.__cause__ = error
            self._say(str(self.problem))
        finally:
            try:
                lab, self._lab = self._lab, None
                self._wait_for_the_broker()
                if lab is not None:
                    lab.close()
            finally:
                self.running = False
                self.on_change()

    def _compare(self, lab: Lab, settings: Settings) -> None:
        """Run one strategy after the other, and keep each result at once."""
        workload, many, results = settings.tasks(), len(settings.strategies), Comparison(())
        crew = WorkerPool(lab, settings.crew, settings.command, ready=lambda: self.on_change())
        with contextlib.ExitStack() as stack:
            if settings.crew != "threads":
                stack.enter_context(lab.tap())
            # The panel has its own buttons for threads.
            faults: list[str] | None = [] if settings.crew == "threads" else None
            view = stack.enter_context(Watch(lab, screen=self.screen, follow=True, faults=faults))
            view.buttons.injected = self._note
            for fault in settings.happenings:
                stack.enter_context(happen(lab, **vars(fault)))
            for number, strategy in enumerate(settings.strategies, 1):
                self._wait_for_the_broker()
                if self._stopping.is_set():
                    raise CancelledError("Stopped.")
                self._number = number
                view.title = strategy.label + (f"  ({number} of {many})" if many > 1 else "")
                self._say(f"Running {view.title}")
                limit = 2 * MAX_RUN_SECONDS
                more = compare(
                    crew, [strategy], workload, speeds=settings.speeds, timeout=limit, say=lambda text: None
                )
                if not more[0].published:  # a cell was interrupted, which ends the experiments of every lab
                    raise CancelledError("Stopped.")
                self.results = results = Comparison(results.results + more.results)

    def _wait_for_the_broker(self) -> None:
        if self._broker_fault is not None:
            self._broker_fault.__exit__()

    def stop(self, timeout: float = END_TIMEOUT) -> None:
        """End the comparison, and return when it has ended. Finished runs stay in ``results``."""
        self._stopping.set()
        if (lab := self._lab) is not None:
            lab.cancel()
        if self._thread is not None and self._thread is not threading.current_thread():
            self._thread.join(timeout)

    def _say(self, text: str) -> None:
        self.message = text
        self.on_change()

    # --- faults ------------------------------------------------------------------------------

    @property
    def workers(self) -> list[str]:
        """Return the names of the workers, also before they run."""
        return self.settings.workers

    def paused(self, worker: str) -> bool:
        """Return True if ``act("pause", …)`` has paused this worker."""
        if (lab := self._lab) is None:
            return False
        if (program := lab.programs.get(worker)) is not None:
            return program.state == "frozen"
        return any(one.name == worker and one.paused for one in lab.active)

    @property
    def at_work(self) -> bool:
        """Return True if there are workers into which faults can be injected."""
        return (lab := self._lab) is not None and bool(lab.active or lab.programs)

    def act(self, what: str, worker: str | None = None) -> None:
        """Inject a fault now (see ``happen``); one of the broker as soon as there is a task.

        Raises UsageError if no comparison or worker of this name is running.
        """
        if (lab := self._lab) is None or not self.at_work:
            raise UsageError("Nothing is running.", do="Press Run first.")
        if what not in TO_THE_BROKER:
            act(lab, what, worker)
        elif self._broker_fault is not None and self._broker_fault.is_alive():
            raise UsageError("The broker is already being restarted.")
        else:
            self._broker_fault = happen(lab, what, after=0, which=1)
            self._broker_fault.start()
        self._note(what, worker)

    def _note(self, what: str, worker: str | None = None) -> None:
        """Record a fault that was injected by hand."""
        if (lab := self._lab) is not None:
            now = lab.ledger.now()
            first = lab.ledger.first_task_time()
            after = round(0.0 if first is None else now - first, 1)
            self.happened += (ScheduledFault(what, worker, after, self._number),)
            self.on_change()

    # --- save and load -----------------------------------------------------------------------

    def code(self) -> str:
        """Return a program for these settings, with the faults that were injected by hand in the last run."""
        return self.settings.code(self.happened if self._ran in (None, self.settings) else ())

    def save(self, directory: str | Path | None = None) -> Path:
        """Write runs, table, chart and settings into the directory (default: a new one in ``runs``); return it."""
        if self.results is None:
            raise UsageError("There are no results to save yet.", do="Run a comparison first.")
        directory = Path(directory or run_folders()[0] / time.strftime("%Y-%m-%d %H.%M.%S"))
        for earlier in directory.glob("[1-9]-*.jsonl"):  # of a comparison that was saved here
            earlier.unlink()
        save(self.results, directory)
        settings = (self._ran or self.settings).to_dict() | {"happened": [vars(one) for one in self.happened]}
        (directory / SETTINGS_FILE).write_text(json.dumps(settings, indent=1), encoding="utf-8")
        (directory / "program.py").write_text(self.code(), encoding="utf-8")
        return directory

    def load(self, path: str | Path) -> Comparison:
        """Load a directory of ``save``, or a single saved run. Raises SavedRunError for anything else."""
        self._require_end()
        path = Path(path)
        files = sorted(path.glob("*.jsonl")) if path.is_dir() else [path]
        if not files:
            raise SavedRunError(f"{path} has no saved runs.", do="Choose a folder that the playground saved.")
        runs, settings, happened = [Run.load(file) for file in files], None, tuple[ScheduledFault, ...]()
        if (file := path / SETTINGS_FILE).exists():
            try:
                saved = json.loads(file.read_text(encoding="utf-8"))
                happened = tuple(ScheduledFault(**one) for one in saved.pop("happened", ()))
                settings = Settings.from_dict(saved)
            except (OSError, ValueError, TypeError, AttributeError) as error:
                raise SavedRunError(
                    f"{file} cannot be read: {error}.", do="Choose another folder."
                ) from error
        self.results = Comparison(tuple(_measured(run, settings) for run in runs))
        strategies = tuple(Strategy(**result.settings) for result in self.results)
        self.settings = self._ran = settings or replace(self.settings, strategies=strategies)
        self.happened, self.problem = happened, None
        self._say(f"Loaded {path.name}: {self.results.text}")
        return self.results

    def playback(self, number: int = 1, *, speed: float = 1.0) -> Playback:
        """Play the run with this number, from 1, in place of the live picture."""
        if self.results is None or not 1 <= number <= len(self.results):
            raise UsageError("There is no such run to play back.", do="Run or load a comparison first.")
        return Playback(self.results[number - 1].run, speed=speed, screen=self.screen)


def run_folders() -> list[Path]:
    """Return the folders with saved comparisons; new ones are saved in the first.

    ``labkit playground`` runs the lab's own notebook, which shares them with the learner's copy.
    """
    beside = [paths.work_folder() / paths.COPIES, paths.FILES / "notebooks"]
    return [folder / "runs" for folder in beside] if Path.cwd() in beside else [Path("runs")]


def _measured(run: Run, settings: Settings | None) -> Result:
    """Return the result of a saved run; values that are missing in it are taken from the settings."""
    strategy = Strategy(**run.about.get("strategy", {"name": run.name}))
    workload = [task for task in map(run.ledger.task, run.ledger.task_ids()) if task is not None]
    speeds = settings.speeds if settings else [one["speed"] for one in run.about.get("workers", ())] or [1.0]
    pace = settings.seconds_per_dot if settings else run.about.get("seconds_per_dot", 0.0)
    if settings and settings.crew == "command":
        pace = 0.0  # the lab does not know how long a command takes for a task
    return measure(run, strategy, workload, strategy.team(speeds), pace)
