"""The hands-on widget: buttons at the top, and below them the picture next to the scrolling load chart.

The panel is either on, with a ``Workbench`` on the broker and a thread that draws it, or off, with neither. It turns on
when a browser first shows it and at every click, and off when no browser shows it anymore.
"""

import atexit
import json
import threading
import time
from collections.abc import Callable, Mapping
from typing import Any

import anywidget
import ipywidgets
import traitlets

from labkit.base.background_job import BackgroundJob
from labkit.base.notebook import heard_at_once
from labkit.brokers import Broker
from labkit.errors import LabError
from labkit.ledger.recent_ledger import RecentLedger
from labkit.live import front_end
from labkit.live.endless_picture import Detail, EndlessPicture, EndlessView
from labkit.live.live_loads import LiveLoads
from labkit.live.live_view import FPS
from labkit.live.races.race_follower import MAX_INTERVAL
from labkit.live.scenes.film import Film
from labkit.live.scenes.scene import Scene
from labkit.live.state.observations import DeclaredQueue
from labkit.live.state.run_state import RunState
from labkit.loads import Loads
from labkit.panels import hands_on_controls as controls
from labkit.panels import hands_on_news as news
from labkit.panels.hands_on_setup import LONG, QUEUE, SECONDS_PER_DOT, SHORT, SWITCHES, Edition, switch_value
from labkit.panels.runner import STOP_TIMEOUT
from labkit.panels.workbench import Workbench

# Seconds without a sign of life after which a browser counts as gone. A hidden tab's timers fire only once a minute.
VIEW_TIMEOUT = 150.0
FAILURE = "The picture stopped updating because of an error ({error})."


class _Toolbar(anywidget.AnyWidget):
    _esm = front_end.script("hands_on.js")
    _css = front_end.read("hands_on.css")
    state = traitlets.Unicode("{}").tag(sync=True)


class HandsOnPanel:
    """The controls, the picture and the chart; ``widget`` is what a notebook displays.

    Args:
        name: The name of the lab that it opens.
        broker: The broker to use, or None to find one.
        edition: Which controls it has.
        broker_in_use: Returns True while a restart would break something else in this kernel.
        shows_questions: Whether to list the edition's questions below the picture.

    Attributes:
        workbench: The latest ``Workbench``, or None if the panel was never on.
        scene: What the picture currently shows, as plain data.
        on_start: Called whenever the panel turns on.
        seconds_per_dot: The speed of the workers, from the next time the panel turns on.
    """

    def __init__(
        self,
        name: str,
        broker: Broker | None,
        edition: Edition,
        broker_in_use: Callable[[], bool] = bool,
        *,
        shows_questions: bool = False,
    ) -> None:
        self.workbench: Workbench | None = None
        self.scene: Scene = {}
        self.on_start: Callable[[], object] = lambda: None
        self.seconds_per_dot = SECONDS_PER_DOT
        self.view = EndlessView(news.CONNECTING)
        self.chart = LiveLoads()
        self.toolbar = _Toolbar()
        self.widget = ipywidgets.Box([self.toolbar, self.view.widget, self.chart.widget])
        self.widget.add_class("lkh")
        if not edition.advanced:
            self.widget.add_class("lkh-small")
        self._name = name
        self._broker = broker
        self._edition = edition
        self._questions = edition.questions if shows_questions else ()
        self._broker_in_use = broker_in_use
        self._views: dict[str, float] = {}  # when each browser view was last heard from (monotonic)
        self._starts_when_seen = True
        self._is_closed = False
        self._drawer: BackgroundJob[None] | None = None
        self._changed = threading.Event()
        self._lock = threading.RLock()
        self.view.press = self.click
        heard_at_once(self.toolbar)
        self.toolbar.on_msg(lambda _, message, __: self.receive(message))
        self.widget.observe(lambda _: self.close(), "comm")
        self._show_toolbar(None)

    # --- what the browser and the notebook do ------------------------------------------------

    def receive(self, message: Mapping[str, Any]) -> None:
        """Handle a message from the toolbar: a click, or news that its ``view`` is "here" or "gone"."""
        action = message["action"]
        with self._lock:
            if action == "gone":
                self._views.pop(message["view"], None)
                if not self._views:
                    self.turn_off()
                    self._starts_when_seen = True
                return
            self._views[message["view"]] = time.monotonic()
            if action != "here":
                self.click(action, message["value"])
            elif self._starts_when_seen:
                self._turn_on()

    def click(self, action: str, value: str = "") -> None:
        """Carry out a click on the button with this action and value, and turn the panel on if it's off."""
        previous = self.workbench
        workbench = self._turn_on()
        # Turning the panel on starts the first workers anyway.
        if workbench is None or (workbench is not previous and action == "add"):
            return
        if action == "restart" and self._broker_in_use():
            workbench.click("refuse", news.BROKER_IN_USE)
        elif any(switch.name == action for switch in SWITCHES):
            workbench.click(action, switch_value(action, value))
        else:
            workbench.click(action, value)

    def _turn_on(self) -> Workbench | None:
        with self._lock:
            if self._is_closed:
                return None
            self._starts_when_seen = False
            previous = self.workbench
            if previous is not None and not previous.closing:
                return previous
            setup = self._edition.setup if previous is None else previous.setup
            workbench = Workbench(self._name, self._broker, self._edition, setup, self._changed.set)
            workbench.seconds_per_dot = self.seconds_per_dot
            self.workbench = workbench
            drawer = BackgroundJob[None](
                "hands-on picture", lambda job: self._show_off(workbench, job.error), FAILURE
            )
            drawer.start(self._run, workbench, self._drawer)
            self._drawer = drawer
        self.on_start()
        return workbench

    def turn_off(self, timeout: float = 0) -> None:
        """Stop the workers and delete the queue, waiting up to ``timeout`` seconds. The next click starts over."""
        with self._lock:
            self._starts_when_seen = False
            drawer = self._drawer
            if self.workbench is not None:
                self.workbench.job.cancel()
            elif not self._is_closed:
                self._show_off(None)
        if drawer is not None:
            drawer.wait(timeout)

    def close(self, timeout: float = 0) -> None:
        """Turn the panel off for good, and remove it from the page. It is safe to call this again."""
        with self._lock:
            was_closed = self._is_closed
            self._is_closed = True
        self.turn_off(timeout)
        if not was_closed:
            self.view.close()
            self.chart.close()
            for widget in (self.toolbar.layout, self.toolbar, self.widget.layout, self.widget):
                widget.close()

    # --- the thread that draws ---------------------------------------------------------------

    def _run(self, workbench: Workbench, previous: BackgroundJob[None] | None) -> None:
        # Two workbenches would need two virtual hosts, which a learner on a shared broker may not have.
        if previous is not None:
            previous.wait()
        workbench.job.start(workbench.run)
        atexit.register(workbench.job.cancel, timeout=STOP_TIMEOUT)
        try:
            self._follow(workbench)
        finally:
            workbench.job.cancel(timeout=STOP_TIMEOUT)
            atexit.unregister(workbench.job.cancel)

    def _follow(self, workbench: Workbench) -> None:
        """Draw whatever changes until the workbench closes."""
        ledger = None
        shown: object = None
        drawn = 0.0
        latest_sample = None
        self.chart.update(Loads())
        while not workbench.closing:
            self._changed.clear()
            if ledger is not workbench.ledger:
                ledger = workbench.ledger
                film = Film()
                state = self._new_state(ledger)
                shown = None
            elif ledger.trim():
                state = self._new_state(ledger)
            statuses = workbench.crew.statuses() if workbench.crew else {}
            buttons = self._worker_buttons(workbench, statuses)
            current = (workbench.news, statuses, buttons)
            is_overdue = self.scene.get("running") and time.monotonic() - drawn > MAX_INTERVAL
            if state.read() or current != shown or is_overdue:
                self._draw(film, state, ledger, *current)
                shown = current
                drawn = time.monotonic()
            self._show_toolbar(workbench)
            sampler = workbench.sampler
            if sampler is not None and sampler.samples and sampler.samples[-1] is not latest_sample:
                latest_sample = sampler.samples[-1]
                self.chart.update(sampler.so_far())
            self._forget_silent_views()
            self._changed.wait(1 / FPS)

    def _new_state(self, ledger: RecentLedger) -> RunState:
        state = RunState(ledger)
        state.lowest_cost = SHORT
        state.highest_cost = LONG
        state.observations.seconds_per_dot = self.seconds_per_dot
        state.observations.queues[QUEUE if self.workbench is None else self.workbench.queue] = DeclaredQueue()
        self.view.ledger = ledger
        return state

    def _worker_buttons(self, workbench: Workbench, statuses: Mapping[str, str]) -> dict[str, Any]:
        running = workbench.crew.wanted if workbench.crew else ()
        clicks, reason = workbench.refusal
        return controls.worker_buttons(self._edition, running, statuses, f"{clicks}. {reason}")

    def _draw(
        self,
        film: Film,
        state: RunState,
        ledger: RecentLedger,
        title: str,
        statuses: Mapping[str, str],
        buttons: dict[str, Any],
    ) -> None:
        detail = Detail(settings=self._edition.advanced, durability=self._edition.advanced)
        picture = EndlessPicture(state, ledger, title=title, statuses=statuses, detail=detail)
        self.scene = film.stamp(picture.scene(faults=buttons))
        self.view.draw(self.scene, str)

    def _show_toolbar(self, workbench: Workbench | None) -> None:
        edition = self._edition
        is_on = workbench is not None and not workbench.closing
        running = workbench.crew.wanted if is_on and workbench and workbench.crew else ()
        rows = controls.toolbar(
            edition,
            edition.setup if workbench is None else workbench.setup,
            has_room=len(running) < len(edition.names),
            can_restart=workbench is None or workbench.can_restart,
        )
        state = {"rows": rows, "on": is_on, "questions": self._questions}
        self.toolbar.state = json.dumps(state)

    def _show_off(self, workbench: Workbench | None, drawing_error: LabError | None = None) -> None:
        """Replace the picture, whose workers and tasks no longer exist, with an empty one."""
        problem = None if workbench is None else workbench.job.error or drawing_error
        title = f"{problem} Click any button to try again." if problem else news.ASLEEP
        ledger = RecentLedger()
        self._draw(Film(), self._new_state(ledger), ledger, title, {}, {})
        self._show_toolbar(workbench)
        sampler = None if workbench is None else workbench.sampler
        self.chart.update(Loads() if sampler is None else sampler.so_far(), final=True)

    def _forget_silent_views(self) -> None:
        with self._lock:
            had_views = bool(self._views)
            oldest = time.monotonic() - VIEW_TIMEOUT
            self._views = {view: heard for view, heard in self._views.items() if heard > oldest}
            if had_views and not self._views:
                self.turn_off()
