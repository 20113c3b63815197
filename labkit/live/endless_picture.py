"""Show an experiment that never ends in the usual picture, without keeping a film of it."""

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

from labkit.base.words import natural, plural, prefetch_limit
from labkit.ledger import Outcome
from labkit.ledger import task_states as states
from labkit.ledger.recent_ledger import RecentLedger
from labkit.live.display import EmbeddedView
from labkit.live.scenes.film import SceneStore
from labkit.live.scenes.histories import history
from labkit.live.scenes.picture import BINS, Picture
from labkit.live.scenes.scene import Bin, Scene, Token, WorkerRow
from labkit.live.state.run_state import RunState
from labkit.results.explanation.ending import DONE, WITH_WORKERS, Place

# The latest tasks that each worker shows, in a tray of two rows or of one. More would lose their labels.
LARGE_TRAY = 8
SMALL_TRAY = 4
BIN_TOKENS = 12
PLACES = (states.WAITING, states.IN_FLIGHT, states.DONE, states.LOST, states.UNKNOWN)
OUTCOMES = list(Outcome)


class Detail(NamedTuple):
    """What the picture mentions, which depends on what its audience has learned."""

    settings: bool  # each worker's prefetch count or acknowledgement mode
    durability: bool  # whether a message is transient


class EndlessPicture(Picture):
    """The picture of a ``RecentLedger`` whose tasks are labeled 1, 2, 3… Its totals include the forgotten tasks.

    ``statuses`` replaces the ledger's word for what a worker is doing, by name.
    """

    def __init__(
        self,
        state: RunState,
        ledger: RecentLedger,
        *,
        title: str,
        statuses: Mapping[str, str],
        detail: Detail,
    ) -> None:
        super().__init__(state, now=ledger.now(), title=title)
        self._ledger = ledger
        self._statuses = statuses
        self._detail = detail
        self._shows_durability = detail.durability

    def scene(
        self, speed: float = 1.0, *, ended: bool = False, faults: dict[str, Any] | None = None
    ) -> Scene:
        """Return the picture as plain data, with the state of the workers' buttons."""
        scene = super().scene(speed, ended=ended, faults=faults)
        del scene["totals"]  # they leave out the forgotten tasks
        published = self._tally.total + self._ledger.forgotten.total()
        totals = self._totals(published)
        # Tasks that wait for a worker don't move, so the browser has nothing to animate.
        running = self._tally.count(states.IN_FLIGHT) > 0
        say = f"{self.title} {totals}".strip()
        return {**scene, "published": published, "caption": totals, "say": say, "running": running}

    def _count(self, place: int) -> int:
        return self._tally.count(place) + self._ledger.forgotten[OUTCOMES[place]]

    def _totals(self, published: int) -> str:
        if not published:
            return ""
        parts = []
        for place in PLACES:
            count = self._count(place)
            words = Place.of(OUTCOMES[place]).value
            if place == states.IN_FLIGHT and count > 1:
                words = WITH_WORKERS
            if count:
                parts.append(f"{count:,} {words}")
        totals = f"{plural(published, 'task')} so far: {', '.join(parts)}."
        if twice := len(self._tally.done_twice()) + self._ledger.forgotten_done_twice:
            totals += f" {plural(twice, 'task was', 'tasks were')} {DONE} more than once."
        return totals

    def _token(self, task: int, look: str) -> Token:
        token = super()._token(task, look)
        if not token.label.isdecimal():  # someone else published it
            return token._replace(task=-1 - task)
        # The browser follows a task by its number, which must not change when the ledger is trimmed.
        return token._replace(task=int(token.label) - 1)

    def _tray_size(self) -> int:
        return LARGE_TRAY if len(self.state.workers) <= 2 else SMALL_TRAY

    def _queue_note(self, name: str) -> str:
        return ""

    def _bins(self, *, has_workers: bool) -> list[Bin]:
        bins = []
        for place in (states.LOST, states.UNKNOWN):
            if count := self._count(place):
                kind, title = BINS[place]
                tokens = self._tokens(list(self._tally.tasks(place))[-BIN_TOKENS:], kind)
                bins.append(Bin(kind=kind, title=title, count=count, tokens=tokens, beside=None))
        return bins

    def _workers(self) -> list[WorkerRow]:
        rows = sorted(super()._workers(), key=lambda row: natural(row["name"]))
        for row in rows:
            row["status"] = self._statuses.get(row["name"], row["status"])
            row["finished"] += self._ledger.forgotten_finishes[row["name"]]
            if not self._detail.settings:
                row["setting"] = ""
            elif row["setting"] == prefetch_limit(None):
                row["setting"] = "no limit"  # the card also needs room for its buttons
        return rows


class _LatestScene(SceneStore):
    def add(self, scene: Scene) -> str:
        """Keep only this scene, and return its JSON."""
        self._scenes = []
        return super().add(scene)


class EndlessView(EmbeddedView):
    """The widget for an ``EndlessPicture``. It fills its parent, and has no playback controls."""

    def __init__(self, caption: str) -> None:
        super().__init__(caption, _LatestScene())
        self.widget.options = json.dumps({"height": "100%", "endless": True})

    def _history(self, task: int | str, lane: int) -> str:
        ledger = self.ledger
        # The ledger must not be trimmed in the meantime.
        with ledger.locked():
            if isinstance(task, int):
                return history(ledger, str(task + 1) if task >= 0 else -1 - task)
            return history(ledger, task)

    def close(self) -> None:
        """Remove the picture from the page."""
        self.widget.layout.close()
        self.widget.close()
