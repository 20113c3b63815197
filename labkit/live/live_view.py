"""Show a lab live: a thread reads the ledger a dozen times a second and draws; the experiment never waits for it."""

import threading
import time
from collections.abc import Iterable
from typing import Any
from weakref import WeakKeyDictionary

from labkit.base import checks
from labkit.compare import Lane, Race, RaceObserver
from labkit.errors import UsageError
from labkit.experiments.workspace import Workspace
from labkit.lab import Lab
from labkit.ledger import Ledger
from labkit.live import display
from labkit.live.faults import Buttons, offered
from labkit.live.following.lab_follower import LabFollower
from labkit.live.races.race_follower import MAX_INTERVAL, Races
from labkit.live.scenes.film import Film
from labkit.live.scenes.histories import all_histories
from labkit.live.scenes.picture import Picture
from labkit.live.scenes.scene import Scene
from labkit.live.scenes.scene_text import scene_text
from labkit.loads import Sample

FPS = 12  # scenes per second; the browser animates what happens in between
TERMINAL_FPS = 6
TARGETS_INTERVAL = 0.3  # seconds between two updates of the buttons' targets

_lock = threading.Lock()
# By lab: its open views, and whether it showed progress bars before the first one, which replaces them
_open: WeakKeyDictionary[Lab, tuple[int, bool]] = WeakKeyDictionary()


class _LabRaces(Races):
    """The races of a lab. ``left_over`` is the ledger of an unfinished experiment that the latest one has outlasted."""

    def __init__(self, lab: Lab, faults: list[str] | None) -> None:
        super().__init__(faults)
        self._lab = lab
        self.left_over = Ledger()

    def race_ends(self, race: Race) -> None:
        ledger = self._lab.ledger
        self.left_over = ledger if ledger.task_ids() else Ledger()
        super().race_ends(race)


class _Turns(RaceObserver):
    """Finds the lane whose turn it is, for a screen that can't show races."""

    needs_turns = True

    def __init__(self) -> None:
        self.workspace: Workspace | None = None

    def lane_begins(self, lane: Lane) -> None:
        self.workspace = lane.workspace

    def race_ends(self, race: Race) -> None:
        self.workspace = None


class Watch:
    """The live picture of a lab. Create one with ``watch``, which describes the other arguments.

    Args:
        screen: A custom object to draw on, in place of the notebook or the terminal. It can't show races, so the lab
            runs the strategies of a comparison one after another.
        follow: If True, the picture moves on to each new experiment until you stop it, as it does in a ``with``
            block.

    Attributes:
        title: The title above the picture. You can change it at any time.
        scene: The latest frame, as plain data.
        frames: The number of frames drawn so far.
        seconds: The CPU time spent on drawing, in seconds.
        problem: The exception that stopped the picture, or None.
    """

    scene: Scene  # the last picture as plain data

    def __init__(
        self,
        lab: Lab,
        *,
        title: str = "",
        fps: float = FPS,
        faults: Iterable[str] | None = None,
        screen: Any = None,
        follow: bool = False,
    ) -> None:
        if not isinstance(lab, Lab):
            what = f"Expected a Lab, got {lab!r}."
            raise UsageError(what, do="Pass your lab, as in live.watch(lab).")
        if not 0 < fps <= 60:
            raise checks.refused("fps", fps, "Use 1 to 60 frames per second.")
        self.title = title
        self.frames = 0  # scenes that were drawn
        self.seconds = 0.0  # of processor time that drawing took
        self.problem: Exception | None = None  # why it stopped drawing, if it did
        self._lab, self._follow = lab, follow
        chosen = offered(lab, faults)
        self.buttons = Buttons(chosen, lab=lab)
        self._races = _LabRaces(lab, chosen)
        self._turns = _Turns()
        self._observer = self._races if screen is None else self._turns
        self._screen = screen or display.choose_view()
        self._fps = min(fps, TERMINAL_FPS) if isinstance(self._screen, display.TerminalView) else fps
        self._screen.press = self._press
        self._targets_updated = 0.0
        self._film = Film()
        self._begin(self._current_workspace())
        self._follower.read()
        # What the lab had before this view. If that is all an experiment has, it isn't worth replaying.
        self._inherited: object = self._activity()
        self._draw()
        self._stopping = threading.Event()
        self._thread = threading.Thread(target=self._run, name="live view", daemon=True)
        with _lock:
            views, bars = _open.get(lab, (0, lab.progress))
            _open[lab], lab.progress = (views + 1, bars), False
            lab.race_observers.append(self._observer)
        self._thread.start()

    def _current_workspace(self) -> Workspace:
        return self._turns.workspace or self._lab.workspace

    def _begin(self, workspace: Workspace) -> None:
        """Start showing the current experiment of the lab or one of its lanes."""
        self._shown = workspace
        self._follower = LabFollower(workspace)
        self._ledger = self._screen.ledger = self._follower.ledger
        self._state = self._follower.state
        self._sample: Sample | None = None  # the broker's latest metrics
        self._ended = False
        self._named = self.title

    # --- the thread --------------------------------------------------------------------------

    def _run(self) -> None:
        try:
            due = time.monotonic()
            while not self._stopping.wait(max(0.0, due - time.monotonic())):
                due = max(due + 1 / self._fps, time.monotonic())
                before = time.thread_time()
                self._update()
                self.seconds += time.thread_time() - before
        except Exception as error:  # a mistake in the picture must not end the run
            self.problem = error
        finally:
            self._end()

    def _update(self) -> None:
        if self._races.pending:
            self._update_race()
            return
        if self._current_workspace().ledger is not self._ledger and not self._next_experiment():
            return
        if self._ended:
            return
        if samples := self._shown.samples:
            self._sample = samples[-1]
        if time.monotonic() - self._targets_updated > TARGETS_INTERVAL:
            self.buttons.refresh()
            self._targets_updated = time.monotonic()
        changed = (
            self._follower.read() or self.buttons.state != self.scene["faults"] or self.title != self._named
        )
        overdue = self.scene["running"] and time.monotonic() - self._drawn > MAX_INTERVAL
        if changed or overdue:
            self._named = self.title
            self._draw()

    def _update_race(self, *, last: bool = False) -> None:
        """Draw the next scene of a race, after the result of the experiment before it."""
        if not self._ended:
            self._follower.read()
            if self._ledger.task_ids() and self._activity() != self._inherited:
                self._draw_result()
            else:
                self._film = Film()
                self._ended = True
        self._races.draw_next(self._film, self._draw_race, last=last)
        if not self._races.pending:
            self._ledger = self._races.left_over
            if not self._follow:
                self._stopping.set()

    def _draw_race(self, scene: Scene) -> None:
        self._screen.lane_ledgers = self._races.ledgers
        self._show({**scene, "title": self.title or scene["title"]})

    def _next_experiment(self) -> bool:
        """Show the result of the experiment that has ended; return True once the next one is shown instead."""
        workspace = self._current_workspace()
        if not self._ended:
            self._follower.read()
            if self._activity() == self._inherited and (self._follow or not self._state.event_count):
                self._film = Film()
                self._inherited = (0, 0, 0)
                self._begin(workspace)
                return True
            self._draw_result()
        if not self._follow:
            self._stopping.set()
            return False
        if workspace.ledger.first_task_time() is None and not workspace.ledger.task_ids():
            return False
        self._inherited = None
        self._begin(workspace)
        self._follower.read()
        self._draw()
        return True

    def _activity(self) -> tuple[int, int, int]:
        """Return how many tasks were published and done, and how often the broker was restarted."""
        return (
            len(self._state.state),
            sum(worker.done for worker in self._state.workers),
            self._state.restarts,
        )

    def _draw_result(self) -> None:
        self._follower.read_result()
        self._ended = True
        self._draw()

    def _draw(self) -> None:
        picture = Picture(
            self._state,
            now=self._follower.mark_time(),
            pace=self._follower.task_pace,
            title=self._named,
            sample=self._sample,
            final=self._ended,
        )
        scene = picture.scene(faults={} if self._ended else self.buttons.state)
        scene["output"] = self._follower.output.printed(final=self._ended)
        scene["morePrograms"] = self._follower.output.hidden_programs
        if self._ended:
            scene["histories"] = all_histories(self._state)
        self._show(self._film.stamp(scene))

    def _show(self, scene: Scene) -> None:
        self.scene = scene
        self._drawn = time.monotonic()
        self._screen.draw(self.scene, self.text)
        self.frames += 1

    def _press(self, fault: str, name: str) -> None:
        if "lanes" in self.scene:
            self._races.press(fault, name)
            return
        self.buttons.press(fault, name)
        self._targets_updated = 0.0  # so that the next picture shows the effect

    def _end(self) -> None:
        with _lock:
            views, bars = _open.pop(self._lab)
            if views > 1:
                _open[self._lab] = views - 1, bars
            else:
                self._lab.progress = bars
            self._lab.race_observers.remove(self._observer)
        try:
            if self.problem is not None:  # so that nobody takes it for the current state
                caption = f"The picture stopped updating because of an error: {self.problem!r}"
                self.scene = {**self.scene, "caption": caption, "final": True, "running": False, "faults": {}}
                self._screen.draw(self.scene, self.text)
            else:
                while self._races.pending:
                    self._update_race(last=True)
                if self._follow and self._current_workspace().ledger is not self._ledger:
                    self._next_experiment()  # it may have begun since the last scene
                if not self._ended:
                    self._draw_result()
            self._screen.end(self.scene, self.text)
        except Exception as error:
            self.problem = error

    # --- for users ---------------------------------------------------------------------------

    def text(self) -> str:
        """Return the picture as text."""
        return scene_text(self.scene)

    def stop(self, timeout: float = 10) -> None:
        """Draw the final frame and stop updating, waiting up to ``timeout`` seconds. It is safe to call this again."""
        self._stopping.set()
        if self._thread is not threading.current_thread():
            self._thread.join(timeout)

    def __enter__(self) -> Watch:
        self._follow = True  # show one experiment after the other until the block ends
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _ipython_display_(self) -> None:
        """Show nothing: a cell that ends with it would show it twice."""


def watch(lab: Lab, *, title: str = "", fps: float = FPS, faults: Iterable[str] | None = None) -> Watch:
    """Start an animated picture of the lab's experiment, and return immediately.

    The picture runs until the experiment ends or you call ``stop()``. It then shows the result, and you can replay it.
    A comparison is shown as a race, with one lane per strategy. Used as a context manager, the picture shows every
    experiment in the block::

        with live.watch(lab):
            run = lab.run(tasks.equal(20), queue)

    Args:
        lab: The lab to watch.
        title: A title to show above the picture.
        fps: The number of frames per second that Python sends, up to 60. The browser animates between them.
        faults: The fault buttons to offer, such as ``["crash", "pause"]``. By default, a lesson offers the ones it
            has introduced, and any other lab offers all of them.

    Raises:
        UsageError: If ``lab`` isn't a ``Lab``, ``fps`` is out of range or a fault is unknown.
    """
    return Watch(lab, title=title, fps=fps, faults=faults)
