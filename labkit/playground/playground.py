"""Run a comparison in the background, inject faults along the way, and save, load or replay its results."""

import contextlib
import math
import threading
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

from labkit.base.background_job import BackgroundJob
from labkit.base.waiting import becomes_true
from labkit.base.words import natural, plural
from labkit.brokers import Broker
from labkit.compare import Comparison, Race, RaceObserver, Strategy
from labkit.compare.prediction import predicted
from labkit.compare.strategies.layout import BrokerFeatures
from labkit.errors import CancelledError, LabError, UsageError
from labkit.experiments.fault_schedule import ScheduledFault
from labkit.experiments.workspace import Workspace
from labkit.faults import JOIN
from labkit.lab import Lab
from labkit.live import Playback, Watch
from labkit.playground import saved_comparison
from labkit.playground.saved_comparison import SavedComparison
from labkit.playground.session import RaceSession
from labkit.playground.settings import Settings
from labkit.results.ranking.focus import requested_focus
from labkit.results.ranking.goal import Focus

END_TIMEOUT = 120.0  # seconds; the broker may have to restart first
STOPPED = "Stopped."
FAILURE = "The comparison failed unexpectedly: {error}."


class Playground:
    """A comparison of strategies that you can run in the background, inject faults into, save and replay.

    ``run()`` waits for the comparison to finish. ``start()`` returns immediately, so that you can call ``act()`` and
    ``stop()`` during the race. Unless you set ``observers``, the race is drawn in the current notebook or terminal.

    Args:
        settings: What to compare. Defaults to ``Settings()``.
        screen: A custom screen to draw on. It shows one strategy at a time.
        broker: The broker to use. Defaults to the lab's broker.

    Attributes:
        settings: The settings for the next run.
        observers: The ``RaceObserver`` objects to notify as the race progresses.
        on_change: A function that is called, from any thread, whenever the state changes.
        running: True while a comparison is running.
        message: A sentence that describes the current state.
        results: The latest comparison, or None. It's incomplete if the run was stopped.
        last_settings: The settings of the latest comparison, or None if it was loaded without them.
        race: The latest ``Race``, or None if the comparison was loaded from a file.
        injected_faults: The faults that were injected manually during the latest comparison.
        problem: The error that ended the latest comparison early, or None.
    """

    def __init__(
        self, settings: Settings | None = None, *, screen: Any = None, broker: Broker | None = None
    ) -> None:
        self.settings = settings or Settings()
        self.screen = screen
        self.observers: list[RaceObserver] = []
        self.on_change: Callable[[], object] = lambda: None
        self.running = False
        self.message = ""
        self.broker_features: BrokerFeatures | None = None  # known from the first run on
        self.results: Comparison | None = None
        self.last_settings: Settings | None = None
        self.race: Race | None = None
        self.injected_faults: tuple[ScheduledFault, ...] = ()
        self.problem: LabError | None = None
        self._broker = broker
        self._session: RaceSession | None = None
        self._view: Watch | None = None
        self._results_lock = threading.Lock()
        self._job: BackgroundJob[None] | None = None

    # --- running -----------------------------------------------------------------------------

    def run(self, settings: Settings | None = None) -> Comparison:
        """Run the comparison and wait for it to finish. Ctrl-C stops all of its strategies.

        Args:
            settings: New settings, which replace the current ones.

        Returns:
            The results of all strategies.

        Raises:
            UsageError: If the settings are invalid, or if a comparison is already running.
            LabError: If the comparison fails.
        """
        self.start(settings)
        try:
            becomes_true(lambda: not self.running, math.inf)
        except KeyboardInterrupt:
            self.stop()
            raise
        if self.problem is not None:
            raise self.problem
        return self.results or Comparison(())

    def start(self, settings: Settings | None = None) -> None:
        """Start the comparison in the background, optionally with new ``settings``, and return immediately.

        Raises:
            UsageError: If the settings are invalid, or if a comparison is already running.
        """
        self._require_idle()
        self.settings = settings or self.settings
        self.settings.validate()
        self.results = None
        self.race = None
        self.injected_faults = ()
        self.problem = None
        self.last_settings = self.settings
        self._job = BackgroundJob("playground", self._finish, FAILURE, advice="Run it again.")
        self.running = True
        self._say("Simulating…" if self.settings.simulated else "Preparing RabbitMQ…")
        self._job.start(self._run, self.last_settings, self._job)

    def stop(self, timeout: float = END_TIMEOUT) -> None:
        """Stop the comparison, and wait up to ``timeout`` seconds for it to shut down.

        Strategies that have already finished stay in ``results``.
        """
        if self._job is not None:
            self._job.cancel(timeout=timeout)

    def _require_idle(self) -> None:
        if self.running:
            raise UsageError("A comparison is already running.", do="Stop it first.")

    def _run(self, settings: Settings, job: BackgroundJob[None]) -> None:
        if settings.simulated:
            results = predicted(settings.plan())
            # The model can't be interrupted, so Stop only discards its results.
            job.raise_if_cancelled()
            self.results = results
        else:
            pace = settings.seconds_per_dot
            with Lab(
                "playground", broker=self._broker, seconds_per_dot=pace, progress=False, on_progress=self._say
            ) as lab:
                job.on_cancel(lab.cancel)
                self._compare(lab, settings)
        self.message = self.results.text if self.results else ""

    def _finish(self, job: BackgroundJob[None]) -> None:
        self._session = None
        self._view = None
        if isinstance(job.error, CancelledError):
            self.message = STOPPED
        elif job.error is not None:
            self.problem = job.error
            self.message = str(job.error)
        self.running = False
        self.on_change()

    def _compare(self, lab: Lab, settings: Settings) -> None:
        session = RaceSession(lab, settings, self._follow_session)
        self._session = session
        self.broker_features = BrokerFeatures(lab.version, lab.has_hash_exchange)
        settings.plan(self.broker_features)  # refuses what this RabbitMQ lacks
        with contextlib.ExitStack() as cleanup:
            if self.screen is not None or not self.observers:
                faults: list[str] | None = [] if settings._worker_kinds() == {"threads"} else None
                view = cleanup.enter_context(Watch(lab, screen=self.screen, follow=True, faults=faults))
                view.buttons.injected = self._note_button
                self._view = view
            session.run(self.observers)

    def _follow_session(self) -> None:
        session = self._session
        if session is None or session.race is None or session.turn is None:
            return
        self.race = session.race
        # Two lanes can finish at the same moment.
        with self._results_lock:
            self.results = session.results
        lanes = len(session.race.lanes)
        if session.race.in_turn:
            turn = f"{session.turn.strategy.label} ({session.turn.number} of {lanes})"
            if self._view is not None and self.screen is not None:
                self._view.title = turn  # such a view shows one run at a time, and doesn't know its strategy
            self._say(f"Running {turn}.")
        else:
            self._say(f"Running {plural(lanes, 'strategy', 'strategies')}.")

    def _say(self, text: str) -> None:
        self.message = text
        self.on_change()

    # --- faults ------------------------------------------------------------------------------

    def _lanes(self) -> list[Workspace]:
        session = self._session
        return session.running_lanes() if session else []

    @property
    def workers(self) -> list[str]:
        """The names of the workers, including any that joined later. Available even before the run starts."""
        settings = self.last_settings if self.running and self.last_settings else self.settings
        joined = [
            fault.worker or ""
            for lane in self._lanes()
            for fault in lane.experiment.faults
            if fault.what == JOIN
        ]
        return sorted({*settings.workers, *joined}, key=natural)

    def paused(self, worker: str) -> bool:
        """Return True if the worker with this name is paused."""
        for lane in self._lanes():
            if worker in lane.programs and lane.programs[worker].state == "frozen":
                return True
            if any(thread.name == worker and thread.paused for thread in lane.active):
                return True
        return False

    @property
    def is_processing(self) -> bool:
        """True while tasks are being processed, which is when faults can be injected."""
        session = self._session
        return session is not None and session.seconds_since_start() is not None

    def act(self, what: str, worker: str | None = None, *, repeat: bool = False) -> None:
        """Inject a fault into all running strategies immediately.

        Args:
            what: The kind of fault, such as ``"crash"``. See ``Fault`` for the choices.
            worker: The name of the affected worker, if the fault needs one.
            repeat: When the strategies run one after another, the fault normally affects only the current one. If True,
                the remaining strategies get the same fault at the same point in their runs. This works only while the
                first strategy is running.

        Raises:
            UsageError: If no comparison is running, or if the worker isn't running.
        """
        if (session := self._session) is None:
            raise UsageError("Nothing is running.", do="Press Run first.")
        self.injected_faults += (session.inject(what, worker, repeat=repeat),)
        self.on_change()

    def _note_button(self, what: str, worker: str) -> None:
        """Record a fault that one of the picture's own buttons has injected."""
        session = self._session
        if session is not None and session.turn is not None:
            after = round(session.seconds_since_start() or 0.0, 1)
            self.injected_faults += (ScheduledFault(what, worker or None, after, session.turn.number),)
            self.on_change()

    # --- the goal of the results -------------------------------------------------------------

    def _goal(self) -> tuple[str, float | None]:
        """Return the focus and the deadline of the latest comparison, as ``Settings`` has them."""
        if self.last_settings is not None:
            return self.last_settings.focus, self.last_settings.deadline
        if self.results is None:
            return "", None
        return requested_focus(self.results.results), self.results.deadline

    def _rerank(self, results: Comparison, focus: str, deadline: float | None) -> None:
        """Rank the finished ``results`` as a race with this focus and this deadline would have."""
        if self.last_settings is not None:
            self.last_settings = replace(self.last_settings, focus=focus, deadline=deadline)
            scenario = self.last_settings.source.scenario
            if scenario is not None and not focus:
                focus = scenario.focus
        self.results = results.with_goal(cast("Focus", focus) or None, deadline)
        self.message = self.results.text

    # --- save and load -----------------------------------------------------------------------

    def code(self) -> str:
        """Return a Python program that repeats the comparison, including any faults injected manually."""
        return self.settings.code(self.injected_faults if self.last_settings in (None, self.settings) else ())

    def save(self, directory: str | Path | None = None) -> Path:
        """Save the runs, the table, the charts, the settings and the program.

        Args:
            directory: The folder to write to. By default, a new folder is created in ``runs``.

        Returns:
            The path of the folder.

        Raises:
            UsageError: If there are no results yet.
        """
        if self.results is None:
            raise UsageError("There are no results to save yet.", do="Run a comparison first.")
        return SavedComparison(self.results, self.last_settings, self.injected_faults).write(directory)

    def load(self, path: str | Path) -> Comparison:
        """Load a folder written by ``save``, or a single saved run, and return its comparison.

        Raises:
            SavedRunError: If ``path`` contains neither.
            UsageError: If a comparison is running.
        """
        self._require_idle()
        results, self.last_settings, self.injected_faults = saved_comparison.read(Path(path))
        strategies = tuple(Strategy.from_settings(result.settings) for result in results)
        self.results = results
        focus, deadline = self._goal()
        self.settings = self.last_settings or replace(
            self.settings, strategies=strategies, focus=focus, deadline=deadline
        )
        self.race = None
        self.problem = None
        self._say(f"Loaded {Path(path).name}: {results.text}")
        return results

    def playback(self, number: int = 1, *, speed: float = 1.0) -> Playback:
        """Return a replay of one strategy's run.

        Args:
            number: The strategy's position in the comparison, starting at 1.
            speed: The playback speed, where 1 is real time.

        Raises:
            UsageError: If there is no such run.
        """
        if self.results is None or not 1 <= number <= len(self.results):
            raise UsageError("There is no such run to replay.", do="Run or load a comparison first.")
        return Playback(self.results[number - 1].run, speed=speed, screen=self.screen)
