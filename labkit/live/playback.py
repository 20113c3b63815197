"""Play a finished run: faster or slower, paused, or one event at a time."""

import threading
import time
from collections.abc import Callable, Iterable
from pathlib import Path
from typing import Any, overload

lazy import ipywidgets

from labkit.base import checks
from labkit.base.notebook import show
from labkit.errors import UsageError
from labkit.live import display
from labkit.live.html_player import player_html, scenes_of
from labkit.live.live_view import FPS, TERMINAL_FPS
from labkit.live.races.race_film import Runs, recorded_race
from labkit.live.scenes.film import Film
from labkit.live.scenes.played_run import PlayedRun
from labkit.live.scenes.scene import Scene
from labkit.live.scenes.scene_text import scene_text
from labkit.results.comparisons.comparison import Result
from labkit.results.one_run.run import Run

SLOWEST, FASTEST = 0.5, 10.0


class Playback(PlayedRun):
    """The replay of a finished run. Create one with ``playback``.

    In a notebook, the browser plays the run. These methods control the player, but using the player's own buttons
    doesn't update this object. All times are in seconds since recording began.

    Attributes:
        began: The time of the run's first event.
        length: The time at which the replay ends.
        position: The time that is currently shown.
        clock_start: The time that the picture's clock shows as 0 s.
        playing: False if the replay is paused or has ended.
        scene: The latest frame, as plain data.
    """

    scene: Scene  # the last picture as plain data

    def __init__(self, run: Run, *, speed: float = 1.0, screen: Any = None) -> None:
        super().__init__(run)
        self._browser: display.EmbeddedView | None = None
        self.speed = speed
        self._lock = threading.RLock()
        self._stopping, self._wake = threading.Event(), threading.Event()
        self.playing = True  # unless it is paused or has ended
        self.on_draw: Callable[[], object] = lambda: None
        self._screen = screen or display.choose_view()
        self._screen.ledger = run.ledger
        self.frames = 0
        self.problem: Exception | None = None
        if isinstance(self._screen, display.EmbeddedView):
            scenes = scenes_of(run)
            self._result = scenes[-1]
            self._browser = self._screen
            self._browser.load(scenes, lambda: scene_text(self._result))
        self._draw()
        self._cue()
        self._thread = threading.Thread(target=self._play, name="playback", daemon=True)
        self._thread.start()

    # --- for users ---------------------------------------------------------------------------

    @property
    def speed(self) -> float:
        """The playback speed, from 0.5 to 10 times real time. Setting any other value raises ``UsageError``."""
        return self._speed

    @speed.setter
    def speed(self, speed: float) -> None:
        if not isinstance(speed, (int, float)) or not SLOWEST <= speed <= FASTEST:
            raise checks.refused("speed", speed, f"Use a number from {SLOWEST:g} to {FASTEST:g}.")
        self._speed = float(speed)
        self._cue()

    def play(self) -> None:
        """Resume playing, or start over if the replay has ended."""
        with self._lock:
            if self.position >= self.length:
                self.seek(self.began)
            self.playing = True
        self._cue()
        self._wake.set()

    def pause(self) -> None:
        """Pause at the current position."""
        self.playing = False
        self._draw()
        self._cue()

    def step(self) -> None:
        """Advance to the next event and pause there."""
        with self._lock:
            self.playing = False
            self.seek_next()
        self._draw()
        self._cue()

    def go_to(self, seconds: float) -> None:
        """Jump to a position, given in seconds since recording began."""
        with self._lock:
            self.seek(seconds)
        self._draw()
        self._cue()

    def stop(self, timeout: float = 10) -> None:
        """Stop playing, waiting up to ``timeout`` seconds. The picture stays, and it is safe to call this again."""
        self._stopping.set()
        self._wake.set()
        if self._thread is not threading.current_thread():
            self._thread.join(timeout)

    def wait(self, timeout: float | None = None) -> bool:
        """Wait for the replay to reach its end, and return whether it did.

        Args:
            timeout: The maximum time to wait, in seconds. By default, there is no limit.
        """
        deadline = None if timeout is None else time.monotonic() + timeout
        while self.position < self.length and self._thread.is_alive():
            if deadline is not None and time.monotonic() > deadline:
                return False
            time.sleep(0.02)
        return self.position >= self.length

    def text(self) -> str:
        """Return the picture as text."""
        return scene_text(self.scene)

    def buttons(self) -> Any:
        """Return an empty widget. The picture has its own controls, so there is no need to call this."""
        return ipywidgets.HBox()

    # --- the thread --------------------------------------------------------------------------

    def _play(self) -> None:
        in_terminal = isinstance(self._screen, display.TerminalView)
        last = time.monotonic()
        try:
            while not self._stopping.is_set():
                if not self.playing:
                    if in_terminal and self.position >= self.length:
                        break
                    self._wake.wait()
                    self._wake.clear()
                    last = time.monotonic()
                    continue
                self._stopping.wait(1 / (TERMINAL_FPS if in_terminal else FPS))
                now = time.monotonic()
                with self._lock:
                    if self.playing:
                        self.seek(self.position + (now - last) * self._speed)
                        self.playing = self.position < self.length
                last = now
                self._draw()
        except Exception as error:
            self.problem = error
        finally:
            last_scene = self.scene if self._browser is None else self._result
            self._screen.end(last_scene, lambda: scene_text(last_scene))

    def _cue(self) -> None:
        if self._browser is not None:
            self._browser.cue(self.position, playing=self.playing, speed=self._speed)

    def _draw(self) -> None:
        with self._lock:
            self.scene = self.picture().scene()
            if self._browser is None:
                self._screen.draw(self.scene, self.text)
            self.frames += 1
        self.on_draw()

    def _ipython_display_(self) -> None:
        """Show nothing: a cell that ends with it would show it twice."""


@overload
def playback(run: Run | str | Path, *, speed: float = 1.0) -> Playback: ...
@overload
def playback(run: Iterable[Run | Result | Path] | list[str]) -> None: ...
def playback(run: Run | str | Path | Runs, *, speed: float = 1.0) -> Playback | None:
    """Start replaying a finished run, and return immediately. No broker is needed.

    In a notebook, the picture has controls to pause, step and scrub. In a terminal, it is printed as text.

    Args:
        run: A run, or the path of a saved run. A comparison or a list of runs is shown as a race.
        speed: The playback speed, from 0.5 to 10 times real time. It doesn't apply to a race.

    Returns:
        An object that controls the replay, or None for a race, which you control in the picture itself.

    Raises:
        SavedRunError: If a file isn't a saved run.
        UsageError: If the speed is invalid or a run has no events.
    """
    if isinstance(run, Iterable) and not isinstance(run, str | bytes):
        if speed != 1:
            raise UsageError(
                "The speed argument doesn't apply to a race.",
                do="Leave it out, and use the speed menu below the picture.",
            )
        scene = Film().replace_take(*recorded_race(run))
        show(scene_text(scene), player_html([scene]))
        return None
    return Playback(run if isinstance(run, Run) else Run.load(run), speed=speed)
