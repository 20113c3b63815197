"""Show races in a widget that is part of another one, such as the playground."""

import json
import threading
from collections.abc import Iterable
from typing import Any

from labkit.compare import Race
from labkit.live.display import EmbeddedView
from labkit.live.faults import chosen_faults
from labkit.live.html_player import valid_height
from labkit.live.live_view import FPS
from labkit.live.races.race_film import Runs, as_runs, race_scene, recorded_race
from labkit.live.races.race_follower import Races
from labkit.live.scenes.film import Film
from labkit.live.scenes.scene import Scene
from labkit.live.scenes.scene_text import scene_text

DEFAULT_HEIGHT = 400  # CSS pixels


class RaceView(Races):
    """A widget that shows a race while it runs and can replay it afterward.

    Use it to embed a race in your own widgets::

        view = live.RaceView()
        display(view.widget)
        lab.compare(scenario="flood", observers=[view])

    Args:
        height: The height in CSS pixels, at least 150, or None to fill the parent.
        caption: The text to show until the first race starts.
        faults: The fault buttons to offer, such as ``["crash", "join"]``. By default, all of them are offered.
        heading: If False, the workload's title and description are hidden.

    Attributes:
        widget: The widget to display.
        scene: The latest frame, as plain data.
        problem: The exception that stopped the picture, or None.

    Raises:
        UsageError: If a fault is unknown or the height is invalid.
    """

    scene: Scene  # the last picture as plain data

    def __init__(
        self,
        height: int | None = DEFAULT_HEIGHT,
        *,
        caption: str = "",
        faults: Iterable[str] | None = None,
        heading: bool = True,
    ) -> None:
        super().__init__(None if faults is None else chosen_faults(faults))
        self._heading = heading
        self._view = EmbeddedView()
        self._view.press = self.press
        self.widget: Any = self._view.widget
        self.widget.layout.width = "100%"  # the picture has no width of its own that a flex box could go by
        self.height = height
        self.problem: Exception | None = None  # why it stopped drawing, if it did
        self._race_over = threading.Event()
        self._thread: threading.Thread | None = None
        self.clear(caption)

    @property
    def height(self) -> int | None:
        """The height of the widget in CSS pixels, or None if it fills its parent."""
        return self._height

    @height.setter
    def height(self, height: int | None) -> None:
        self._height = valid_height(height)
        self.widget.layout.height = "100%" if height is None else None
        self.widget.options = json.dumps({"height": self._height or "100%", "heading": self._heading})

    def race_begins(self, race: Race) -> None:
        """Start showing a race. ``Lab.compare`` calls this."""
        super().race_begins(race)
        self.problem = None
        self._race_over.clear()
        self._thread = threading.Thread(target=self._follow, name="race view", daemon=True)
        self._thread.start()

    def race_ends(self, race: Race) -> None:
        """Show the race's result. ``Lab.compare`` calls this."""
        super().race_ends(race)
        self._race_over.set()
        if self._thread is not None:
            self._thread.join()

    def _follow(self) -> None:
        film = Film()
        try:
            while self.pending:
                self.draw_next(film, self._draw_race)
                self._race_over.wait(1 / FPS)
        except Exception as error:  # a mistake in the picture must not end the race
            self.problem = error
            self._pending.clear()
            self.clear(f"The picture stopped updating because of an error: {error!r}")

    def _draw_race(self, scene: Scene) -> None:
        self._view.lane_ledgers = self.ledgers
        self._draw(scene)

    def _draw(self, scene: Scene) -> None:
        self.scene = scene
        self._view.draw(scene, self.text)

    def show(self, runs: Runs) -> None:
        """Show finished runs as a race that is ready to be replayed.

        Args:
            runs: A comparison, a list of runs or a list of saved run files.

        Raises:
            SavedRunError: If a file isn't a saved run.
            UsageError: If there are no runs, or if a run has no events.
        """
        loaded = as_runs(runs)
        self._view.lane_ledgers = [run.ledger for run in loaded]
        self._draw(Film().replace_take(*recorded_race(loaded)))

    def clear(self, caption: str = "") -> None:
        """Remove the race, and show only ``caption``."""
        self._draw(Film().stamp(race_scene([], "", caption)))

    def text(self) -> str:
        """Return the picture as text."""
        return scene_text(self.scene)

    def close(self) -> None:
        """Remove the widget."""
        self.widget.close()
