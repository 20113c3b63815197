"""Keep the attributes that ``Playback.picture()`` had in earlier releases; new code reads the scene instead."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from labkit.compat.aliases import adds_to
from labkit.live.scenes.picture import Picture
from labkit.live.scenes.scene import Bin, QueueRow, Scene, WorkerRow
from labkit.live.scenes.scene_text import scene_text, still
from labkit.live.state.run_state import RunState


@adds_to(Picture)
class _SceneViews:
    """Views of a picture's scene."""

    state: RunState
    scene: Callable[[], Scene]

    @property
    def counts(self) -> list[int]:
        """How many tasks have each outcome, in the order of Outcome."""
        return self.state.counts()

    @property
    def queue(self) -> QueueRow:
        """The first queue."""
        queues: list[QueueRow] = self.scene()["queues"]
        return queues[0]

    @property
    def workers(self) -> list[WorkerRow]:
        """The workers."""
        return list(self.scene()["workers"])

    @property
    def ends(self) -> list[Bin]:
        """The tasks that were lost, rejected or dead-lettered."""
        return list(self.scene()["bins"])

    def say(self) -> str:
        """Return a sentence that says where the tasks are."""
        return str(self.scene()["say"])

    def sums(self) -> Iterator[str]:
        """Yield that sentence."""
        yield self.say()

    def html(self) -> str:
        """Return the picture as HTML that needs no script."""
        return still(self.scene())

    def text(self, width: int = 80) -> str:
        """Return the picture as text, cut off after ``width`` characters."""
        return "\n".join(line[:width] for line in scene_text(self.scene()).splitlines())
