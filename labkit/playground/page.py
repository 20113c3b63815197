"""The playground's page: react to what the user does, and keep the browser up to date.

The page fits a 1280 by 720 projector. Settings that can't work disable Run, but those that depend on the broker are
checked only when Run is first pressed. Switching from a scenario to another workload removes the scenario's faults and
keeps its workers and latency. On the standalone page, the settings survive a reload. Changing the goal or the deadline
re-ranks the finished comparison.
"""

import html
import json
import threading
import time
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from dataclasses import replace
from functools import partial
from pathlib import Path

from labkit import live
from labkit.base.log import ignoring, logger
from labkit.base.notebook import show_widget
from labkit.compare import Comparison, Strategy
from labkit.errors import LabError, UsageError
from labkit.panels.hands_on_panel import HandsOnPanel
from labkit.panels.hands_on_setup import EVERYTHING
from labkit.playground import banner, fault_menu, markup
from labkit.playground.chart_gallery import ChartGallery
from labkit.playground.curves_tab import CurvesTab
from labkit.playground.form import Form
from labkit.playground.goal import TypedGoal
from labkit.playground.markup import CURVES, HANDS_ON, RACE, TABLE
from labkit.playground.playground import Playground
from labkit.playground.saved_comparison import saved_folders
from labkit.playground.settings import Settings
from labkit.playground.widget import Message, PageWidget
from labkit.playground.workload import FILE, Workload

NEEDS_LAB = (
    "The playground needs a running kernel. Run this cell, or start the playground with python3 -m labkit"
    " playground."
)
INVITATION = "Press Run to race the strategies, or open a saved comparison."
REFRESH_INTERVAL = 0.2  # seconds; during a run, the fault buttons follow the workers

_charts_lock = threading.Lock()  # matplotlib can only draw in one thread at a time


class Page:
    """The controls of a ``playground``, which also offer the user's ``own_strategies``."""

    def __init__(self, playground: Playground, own_strategies: Iterable[Strategy] = ()) -> None:
        self.playground = playground
        self.form = Form(playground.settings, own_strategies)
        self.race = live.RaceView(height=None, caption=INVITATION, faults=[], heading=False)
        self.widget = PageWidget(self.race.widget, self.receive)
        self.gallery: ChartGallery | None = None
        self.curves = CurvesTab(self.form, playground._broker, self.update, _charts_lock)
        self.hands_on: HandsOnPanel | None = None  # only while its tab is open
        self.goal = self.form.goal  # of the results, which keep it when a new scenario resets the form
        self.tab = "setup"
        self.result_tab = RACE
        self.target = "worker-1"  # of the fault buttons
        self.notice = ""  # about the latest click
        self.notice_is_problem = False
        self._followed = playground.settings  # the playground's settings when the form last agreed with them
        self._ran: Settings | None = None  # the form's version of the settings behind the results
        self._run_in_progress: Settings | None = None
        self._stopping = False
        self._saved = saved_folders()
        self._lock = threading.RLock()
        self._background = ThreadPoolExecutor(1, thread_name_prefix="charts")
        self.form.review(playground.broker_features)
        playground.observers = [self.race]
        playground.on_change = self.update
        self.update()

    def show(self) -> None:
        """Display the page in this notebook."""
        show_widget(self.widget.frame, NEEDS_LAB, f"<p><em>{html.escape(NEEDS_LAB)}</em></p>")

    # --- what the user does ------------------------------------------------------------------

    def receive(self, message: Message, buffers: Sequence[bytes] = ()) -> None:
        """Carry out a message from the browser, which has an "action", and perhaps a "name" and a "value"."""
        with self._lock:
            self.widget.acknowledge(message)
            self._notify("")
            self._attempt(partial(self._carry_out, message, buffers))

    def _attempt(self, action: Callable[[], object]) -> None:
        """Do something for the user, and show the outcome, which may be an error."""
        try:
            action()
        except (LabError, OSError) as error:
            self._notify(str(error), is_problem=True)
        except Exception as error:  # nobody would see a traceback
            logger.debug("An action in the playground failed", exc_info=True)
            self._notify(f"Something went wrong: {error!r}", is_problem=True)
        self.update()

    def _notify(self, text: str, *, is_problem: bool = False) -> None:
        self.notice = text
        self.notice_is_problem = is_problem

    def _carry_out(self, message: Message, buffers: Sequence[bytes]) -> None:
        value = message.get("value", "")
        match message["action"]:
            case "tab":
                self.tab = value
                self._saved = saved_folders()
            case "result-tab":
                self.result_tab = value
            case "set" if message["name"] == "target":
                self.target = value
            case "set" if message["name"] in self.curves.texts:
                self.curves.set(message["name"], value)
            case "set" if message["name"] in ("focus", "deadline"):
                if self.tab == "results":
                    self.form.goal = self.goal
                self._edit(message, buffers)
                self.goal = self.form.goal
            case "run" if self.curves.running:
                pass  # a race would disturb the study's own
            case "run" if self.tab == CURVES and not self.playground.running:
                self.curves.start()
            case "stop" if self.curves.running:
                self.curves.stop()
            case "download" if self.tab == CURVES:
                self._in_background(lambda: self.widget.download(self.curves.download(value), message))
            case "run" if self.tab != HANDS_ON:
                self._run()
            case "stop" if self.playground.running:
                self._stop()
            case "leave":
                # Nobody can watch a race or the hands-on panel anymore, and they would slow down the next page's.
                self.tab = "setup"
                self.curves.stop()
                if self.playground.running:
                    self._stop()
            case "fault":
                self._inject(value)
            case "download":
                if self.gallery is not None and self.result_tab in self.gallery.titles:
                    self._in_background(partial(self._download, self.gallery, self.result_tab, message))
            case "save":
                self._notify("Saving…")
                self._in_background(self._save)
            case "open":
                self._open(value)
            case "restore":
                self._restore(value)
            case _:
                self._edit(message, buffers)

    def _edit(self, message: Message, buffers: Sequence[bytes]) -> None:
        value = message.get("value", "")
        match message["action"]:
            case "set":
                self._notify(self.form.set(message["name"], value))
            case "duplicate":
                self.form.picks.duplicate()
            case "remove":
                self.form.picks.remove()
            case "add-fault":
                self.form.add_fault()
            case "remove-fault":
                self.form.remove_fault(int(value))
            case "upload" if buffers:
                self._notify(self.form.upload(value, bytes(buffers[0])))
            case "upload":
                raise UsageError(
                    f"{value} is too large to upload.", do="Compress it as .gz or .zip, or use fewer rows."
                )
        self.form.review(self.playground.broker_features)
        if self.form.settings is not None:
            self._followed = self.form.settings
            self.playground.settings = self.form.settings

    def _run(self) -> None:
        if self.form.settings is None:
            self.tab = "setup" if self.tab == "results" else self.tab  # where the problem is shown
        elif not self.playground.running:
            self._followed = self.form.settings
            self.playground.start(self.form.settings)

    def _stop(self) -> None:
        self._stopping = True
        self._notify("Stopping…")
        self.playground.stop(timeout=0)

    def _inject(self, what: str) -> None:
        self.playground.act(what, self.target, repeat=True)
        self._notify(f"Fault injected: {self.playground.injected_faults[-1]}.")

    def _open(self, name: str) -> None:
        for folder in self._saved:
            if folder.name == name:
                self.playground.load(folder)
                self._notify(f"Opened {name}.")
                return

    def _restore(self, memento: str) -> None:
        """Continue with the settings from before a reload, which gives a page of its own a new kernel."""
        before = json.loads(memento)
        self.playground.settings = Settings.from_dict(before["settings"])
        if before["running"]:
            self._notify(
                "Reloading the page stopped the race, but kept your settings. Press Run to start again."
            )

    def _in_background(self, action: Callable[[], object]) -> None:
        """Do something that draws charts, while the page keeps responding."""

        def draw() -> None:
            with _charts_lock:
                action()

        # A run can end after the executor has shut down, as it does when Python exits. Nobody sees the page then.
        with ignoring(RuntimeError):
            self._background.submit(self._attempt, draw)

    def _download(self, gallery: ChartGallery, title: str, request: Message) -> None:
        self.widget.download(gallery.download(title, request["value"]), request)

    def _save(self) -> None:
        folder = self.playground.save()
        self._saved = saved_folders()
        self._notify(f"Saved to {folder.resolve()}")

    # --- following the playground, which code can drive too ----------------------------------

    def update(self) -> None:
        """Show the current state. Safe to call from any thread."""
        with self._lock:
            playground = self.playground
            if playground.settings is not self._followed:
                self._followed = playground.settings
                self.form.put(playground.settings)
                self.form.review(playground.broker_features)
            if playground.running and playground.last_settings is not self._run_in_progress:
                self._run_begins()
            elif not playground.running:
                self._run_ends()
                self._follow_goal()
            self._open_or_close_hands_on()
            self._display()

    def _open_or_close_hands_on(self) -> None:
        playground = self.playground
        if self.tab == HANDS_ON and self.hands_on is None:
            self.hands_on = HandsOnPanel(
                "playground-hands-on",
                playground._broker,
                EVERYTHING,
                lambda: playground.running or self.curves.running,
            )
            self.widget.set_panel(self.hands_on.widget)
        elif self.tab != HANDS_ON and self.hands_on is not None:
            self.widget.set_panel(None)
            self.hands_on.close()
            self.hands_on = None

    def _run_begins(self) -> None:
        self._run_in_progress = self.playground.last_settings
        self._ran = self.form.settings
        self.goal = self.form.goal
        self._stopping = False
        self.gallery = None
        self.tab = "results"
        self.result_tab = RACE
        self.race.clear()
        threading.Thread(target=self._refresh_during_run, name="page refresh", daemon=True).start()

    def _refresh_during_run(self) -> None:
        while self.playground.running:
            self.update()
            time.sleep(REFRESH_INTERVAL)

    def _run_ends(self) -> None:
        was_running = self._run_in_progress is not None
        results = self.playground.results
        if was_running:
            self._run_in_progress = None
            self._notify("")
            self.form.review(self.playground.broker_features)
        if results is None or (self.gallery is not None and self.gallery.results is results):
            return
        if not was_running:  # they were loaded, or were there before this page
            self._ran = (
                self.form.settings if self.playground.last_settings == self.playground.settings else None
            )
            self.goal = TypedGoal.of(*self.playground._goal())
            self.tab = "results"
            self.result_tab = RACE
            self._in_background(self._load_replay)
        self._draw_charts(results)

    def _follow_goal(self) -> None:
        """Re-rank the finished comparison if its goal has been changed, which may have happened during the race."""
        playground = self.playground
        if playground.results is None or self.goal.problem:
            return
        focus = self.goal.focus
        deadline = self.goal.seconds()
        if (focus, deadline) == playground._goal():
            return
        playground._rerank(playground.results, focus, deadline)
        if self._ran is not None:
            self._ran = replace(self._ran, focus=focus, deadline=deadline)
        self._draw_charts(playground.results)

    def _draw_charts(self, results: Comparison) -> None:
        self.gallery = ChartGallery(results)
        # The chart that the user is looking at comes first.
        for title in sorted(self.gallery.titles, key=lambda title: title != self.result_tab):
            self._in_background(partial(self._draw, self.gallery, title))

    def _load_replay(self) -> None:
        results = self.playground.results
        if results is not None and not results.simulated and not self.playground.running:
            self.race.show(results)

    def _draw(self, gallery: ChartGallery, title: str) -> None:
        if gallery is not self.gallery:
            return
        gallery.draw(title)
        with self._lock:
            if gallery is self.gallery and title == gallery.titles[0] and self.result_tab == RACE:
                self.result_tab = title

    # --- what is shown -----------------------------------------------------------------------

    @property
    def is_outdated(self) -> bool:
        """True if the Results tab shows a comparison that the current settings wouldn't reproduce."""
        has_content = self.playground.results is not None or self.playground.last_settings is not None
        return has_content and (self._ran is None or self._ran != self.form.settings)

    @property
    def shows_simulation(self) -> bool:
        """True if the Results tab has a simulation, which may still be in progress. It has no race to watch."""
        playground = self.playground
        if playground.results is not None:
            return playground.results.simulated
        return playground.last_settings is not None and playground.last_settings.simulated

    def _display(self) -> None:
        playground = self.playground
        gallery = self.gallery
        result_tabs = [RACE, *gallery.titles, TABLE] if gallery else [RACE]
        if gallery and gallery.results.simulated:
            result_tabs.remove(RACE)
        if self.result_tab not in result_tabs:
            self.result_tab = result_tabs[0]
        workers = playground.workers
        if self.target not in workers and workers:
            self.target = workers[0]
        drawing = gallery.drawn.get(self.result_tab) if gallery else None
        if self.tab == CURVES:
            drawing = self.curves.drawing
        raced = playground.last_settings or playground.settings
        buttons, more_faults = fault_menu.buttons(
            raced._worker_kinds(), is_paused=playground.paused(self.target), has_scaler=raced._has_scaler()
        )
        page = markup.render(
            page=self,
            form=self.form,
            playground=playground,
            banner=self._banner(),
            folder=Path.cwd(),
            stopping=self._stopping,
            result_tabs=result_tabs,
            drawing=drawing,
            workers=workers,
            buttons=buttons,
            more_faults=more_faults,
            can_inject=self._can_inject(),
            saved=[folder.name for folder in self._saved],
            file_contents=self._file_contents(),
            code=self._code() if self.tab == "python" else "",
        )
        self.widget.display(page, drawing.markup if drawing else "", self._memento())

    def _banner(self) -> banner.Banner:
        if self.tab == CURVES:
            return self.curves.banner._replace(warnings=self.curves.warnings)
        if self.tab != "results":
            return banner.for_settings(self.form)
        verdict = banner.for_results(self.playground)
        if self.gallery is not None and self.goal.problem:
            return verdict._replace(note=self.goal.problem, is_problem=True)
        return verdict

    def _can_inject(self) -> bool:
        """Return True while a fault can still hit every strategy."""
        race = self.playground.race
        if race is None or not self.playground.is_processing:
            return False
        return not race.in_turn or race.lanes[0].running

    def _file_contents(self) -> list[str]:
        """Return what was read from which columns of the uploaded file, and then each caveat about that."""
        if self.form.workload == FILE and self.tab == "workload":
            with ignoring(UsageError):  # the banner says why the file can't be read
                workload = Workload(FILE, {}, "", self.form.file).recorded()
                return [f"{workload.understood}.", *(caveat.text("upload") for caveat in workload.caveats)]
        return []

    def _memento(self) -> str:
        """Return the settings as JSON, for the browser to send back after a reload; "" if they can't be saved."""
        with ignoring(TypeError, ValueError):  # a user's own strategy can have any kind of setting
            return json.dumps(
                {"settings": self.playground.settings.to_dict(), "running": self.playground.running}
            )
        return ""

    def _code(self) -> str:
        if self.form.settings is None:
            return ""
        return self.form.settings.code(() if self.is_outdated else self.playground.injected_faults)
