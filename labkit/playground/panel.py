"""The page of the playground: the form on the left, the live view on the right, and the results below it."""

from __future__ import annotations

import html
import threading
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any

import ipywidgets

from labkit import charts
from labkit.errors import LabError
from labkit.live import Playback, display
from labkit.notebook import show_widget
from labkit.playground.form import SettingsForm, box, choice
from labkit.playground.playground import Playground, run_folders
from labkit.playground.presets import CARDS, Preset

STYLE = Path(__file__).with_name("panel.css")
STATIC_TEXT = "The playground: run this cell to choose tasks, workers and strategies."  # without a kernel
ERROR_SECONDS = 6.0  # that an error is shown
PAUSE, GO_ON = "❚❚ Pause", "▶ Go on"
NO_CHARTS = "<p>The charts appear when the comparison is done.</p>"
RESULTS = ("Timeline", "Loads", "Comparison", "Table", "Code")


class Panel:
    """The controls of a playground, for a notebook or a page of their own."""

    def __init__(self, playground: Playground) -> None:
        self.playground = playground
        playground.screen = self._view = display.EmbeddedView("Choose the settings, then press Run.")
        self._playback: Playback | None = None
        self._drawn: object = None  # the results that were drawn last
        self._lock = threading.RLock()
        self._make()
        playground.on_change = self.update
        self.update()

    # --- what is on the page -----------------------------------------------------------------

    def _make(self) -> None:
        self.run = _button("▶ Run", self._run, "success")
        self.stop = _button("■ Stop", self._stop, "danger")
        # On a narrow page the settings are hidden during a run, to make room for the picture.
        self.fold = ipywidgets.ToggleButton(value=True, description="Settings", layout={"width": "auto"})
        self.fold.add_class("lkp-fold")
        self.fold.observe(lambda change: self._fold(change["new"]), "value")
        self.message = ipywidgets.HTML()
        self.message.add_class("lkp-message")
        self.worker = choice(self.playground.workers, self.playground.workers[0], "7.4em", "which worker")
        self.worker.observe(lambda _: self.update(), "value")
        words = {"crash": "✕ Crash", "pause": PAUSE, "slow down": "½ Slower"}
        broker = {"restart broker": "↻ Restart broker", "kill broker": "✕ Kill broker"}
        self.acts = {what: _button(text, partial(self._act, what)) for what, text in (words | broker).items()}
        self.save, self.load = _button("Save", self._save), _button("Load", self._load)
        self.saved, self.which = (
            choice([], None, "11em", "what was saved"),
            choice([], None, "13em", "which run"),
        )
        self.play = _button("▶ Play back", self._play_back)
        self.controls = SettingsForm(self.playground.settings, lambda: None)
        self.presets = [_button(card.name, partial(self._select, card)) for card in CARDS]
        acts = list(self.acts.values())
        left = box(
            box(ipywidgets.Label("Try this"), *self.presets, row=True),
            self.controls.widget,
            box(self.run, self.stop, self.fold, row=True),
            self.message,
            box(
                ipywidgets.HTML("<h3>While it runs</h3>"),
                box(self.worker, *acts[:3], row=True),
                box(*acts[3:], row=True),
                look="lkp-together",  # in one column
            ),
            ipywidgets.HTML("<h3>Afterwards</h3>"),
            box(self.which, self.play, row=True),
            box(self.save, self.saved, self.load, row=True),
            look="lkp-left",
        )
        self.pages = {name: ipywidgets.HTML(NO_CHARTS) for name in RESULTS}
        self.results = ipywidgets.Tab(list(self.pages.values()), titles=RESULTS)
        self.results.add_class("lkp-results")
        right = box(box(self._view.widget, look="lkp-view"), self.results, look="lkp-right")
        style = ipywidgets.HTML(
            f"<style>{STYLE.read_text(encoding='utf-8')}</style>", layout={"display": "none"}
        )
        self.widget = box(style, box(left, right, row=True, look="lkp"), look="lkp-room")
        self._list_saved()
        self.controls.changed = self.update

    def show(self) -> Playground:
        """Show the page in this notebook, and return its playground."""
        show_widget(self.widget, STATIC_TEXT, f"<p>{STATIC_TEXT}</p>")
        return self.playground

    # --- what the buttons do -----------------------------------------------------------------

    def _select(self, card: Preset) -> None:
        """Select the settings of a preset, and show what to look for."""
        self.controls.put(card.settings)
        self.fold.value = True
        self._say(card.look_for)

    def _fold(self, unfolded: bool) -> None:
        (self.controls.widget.remove_class if unfolded else self.controls.widget.add_class)("lkp-folded")

    def _run(self) -> None:
        self._end_playback()
        self.fold.value = False
        self._do(lambda: self.playground.start(self.controls.settings))
        self.update()

    def _stop(self) -> None:
        self.stop.disabled = True
        threading.Thread(target=self.playground.stop, name="stop", daemon=True).start()

    def _do(self, action: Callable[[], object]) -> None:
        """Do what a button is for, and show the error if it fails."""
        try:
            action()
        except LabError as error:
            self._say(str(error), bad=True)
            timer = threading.Timer(ERROR_SECONDS, self.update)  # an error is not true for long
            timer.daemon = True
            timer.start()

    def _act(self, what: str) -> None:
        worker = None if "broker" in what else self.worker.value
        if what == "pause" and self.playground.paused(self.worker.value):
            what = "resume"
        self._do(lambda: self.playground.act(what, worker))

    def _save(self) -> None:
        def save() -> None:
            directory = self.playground.save()
            self._list_saved(directory)
            self._say(f"Saved in {directory}.")

        self._do(save)

    def _load(self) -> None:
        def load() -> None:
            self.playground.load(self.saved.value)
            self.controls.put(self.playground.settings)
            self._play_back()

        if self.saved.value:
            self._do(load)

    def _list_saved(self, chosen: Path | None = None) -> None:
        found = (one for folder in run_folders() for one in folder.glob("*") if one.is_dir())
        folders = sorted(found, key=lambda one: one.name, reverse=True)
        self.saved.options = [(one.name, one) for one in folders]
        self.saved.value = chosen if chosen in folders else next(iter(folders), None)

    def _play_back(self) -> None:
        def play() -> None:
            self._end_playback()
            self._playback = self.playground.playback(self.which.value)

        self._do(play)

    def _end_playback(self) -> None:
        playback, self._playback = self._playback, None
        if playback is not None:
            playback.stop()

    # --- what it shows -----------------------------------------------------------------------

    def update(self) -> None:
        """Show the present state. Works in any thread."""
        with self._lock:
            playground, running, results = self.playground, self.playground.running, self.playground.results
            settings, over = self.controls.settings, not running and results is not None
            self.controls.freeze(running)
            self.run.disabled, self.stop.disabled = running or settings is None, not running
            for what, button in self.acts.items():
                impossible = what == "slow down" and playground.settings.crew != "threads"
                button.disabled = impossible or not playground.at_work
            self.acts["pause"].description = GO_ON if playground.paused(self.worker.value) else PAUSE
            self.save.disabled = self.play.disabled = not over
            for button in (self.load, *self.presets):
                button.disabled = running
            _offer(self.worker, [(name, name) for name in playground.workers])
            _offer(self.which, [(result.name, number) for number, result in enumerate(results or (), 1)])
            if playground.problem is not None:
                self._say(str(playground.problem), bad=True)
            elif running or playground.message:
                self._say(playground.message)
            elif settings is not None:
                self._say(f"About {max(settings.estimate()):.0f} s a strategy.")
            program = playground if running or settings in (None, playground.settings) else settings
            self._put("Code", f"<pre><code>{html.escape((program or playground).code())}</code></pre>")
            complete = results is not None and len(results) == len(playground.settings.strategies)
            if results is None:
                self._drawn = None
                for page in RESULTS[:-1]:
                    self._put(page, NO_CHARTS)
            elif (over or complete) and results is not self._drawn:
                self._drawn = results
                threading.Thread(target=self._draw, args=[results], name="charts", daemon=True).start()

    def _draw(self, results: Any) -> None:
        """Draw the charts, the visible one first; stop when there are newer results."""
        pages: dict[str, Callable[[], Any]] = {
            "Timeline": lambda: charts.timeline(results.runs),
            "Loads": lambda: charts.loads(results.runs),
            "Comparison": lambda: charts.comparison(results),
            "Table": lambda: results,
        }
        seen = RESULTS[self.results.selected_index or 0]
        for name in sorted(pages, key=lambda name: name != seen):
            try:
                made = pages[name]()
                markup = made._repr_html_() if made is results else made._repr_mimebundle_()["text/html"]
            except Exception as error:  # one chart that fails must not stop the others
                markup = f"This could not be drawn: {html.escape(str(error))}"
            with self._lock:
                if results is not self._drawn:
                    return
                self._put(name, markup)

    def _put(self, page: str, markup: str) -> None:
        if self.pages[page].value != markup:
            self.pages[page].value = markup

    def _say(self, text: str, *, bad: bool = False) -> None:
        style = ' class="lkp-bad"' if bad else ""
        self.message.value = f'<div role="status"{style}>{html.escape(text)}</div>'


def _offer(control: ipywidgets.Dropdown, options: list[tuple[str, Any]]) -> None:
    """Change the options of a list, and keep what is chosen if it is still there."""
    if list(control.options) != options:
        values = [value for _, value in options]
        value = control.value if control.value in values else next(iter(values), None)
        control.options = options
        control.value = value


def _button(text: str, action: Callable[[], object], style: str = "") -> ipywidgets.Button:
    button = ipywidgets.Button(description=text, button_style=style)
    button.on_click(lambda _: action())
    return button
