"""Put scenes on one time line, which the browser can pause, scrub and replay."""

import json
import math
import secrets
from collections.abc import Sequence

from labkit.live.scenes.scene import Scene

LEAD_IN = 0.3  # seconds of film before the first task
LINGER = 1.7  # seconds of film after the last change, in which the tasks reach their places
MAX_SILENCE = 3.0  # seconds without a new scene after which the browser stops a running clock
MAX_SCENES = 900  # that are kept; a longer film is thinned out
SCENES_PER_SECOND = 12  # at most, in a recording; the browser animates what happens in between


def ticks(times: Sequence[float], max_scenes: int = MAX_SCENES) -> list[float]:
    """Return the moments at which to record scenes: the next point on a regular grid after each of these times."""
    per_second: float = SCENES_PER_SECOND
    while len(points := {math.ceil(at * per_second) for at in times}) >= max_scenes:
        per_second /= 2
    return sorted(point / per_second for point in points)


class Film:
    """The time line of one or more experiments. It runs in real time, but skips the stretches with nothing to do."""

    def __init__(self) -> None:
        self._id = secrets.token_hex(4)
        self._take = 0  # the number of the experiment
        self._last: Scene | None = None
        self._take_began = 0.0  # in seconds of film
        self._changed = 0.0  # when the totals last changed, in seconds of film

    def stamp(self, scene: Scene) -> Scene:
        """Return the next scene with its place in the film: it begins at ``t`` and lasts at most ``until``."""
        last = self._last
        if last is None:
            t = 0.0
        elif last["final"]:
            self._take += 1
            t = self._take_began = last["until"]
        elif not last["published"] and not last["running"]:
            t = last["until"] if scene["published"] or scene["running"] else last["t"]
        else:
            t = last["t"] + max(0.0, scene["at"] - last["at"])
            if scene["final"] and _progress(scene) == _progress(last):
                t = min(t, self._changed + LINGER)
            elif not last["running"]:
                t = min(t, last["until"])
        if last is None or last["final"] or _progress(scene) != _progress(last):
            self._changed = t
        if scene["running"]:
            until = t + MAX_SILENCE
        elif scene["published"]:
            until = max(t + LEAD_IN if scene["final"] else t, self._changed + LINGER)
        else:
            until = t + LEAD_IN
        return self._place(scene, t, until)

    def replace_take(self, scene: Scene, seconds: float) -> Scene:
        """Return a final scene that holds a recording of the whole current experiment, and takes its place."""
        self.stamp(scene)
        return self._place(scene, self._take_began, self._take_began + seconds)

    def _place(self, scene: Scene, t: float, until: float) -> Scene:
        self._last = {
            **scene,
            "film": self._id,
            "take": self._take,
            "t": round(t, 3),
            "until": round(until, 3),
        }
        return self._last


def _progress(scene: Scene) -> object:
    """Return something that changes whenever a task moves."""
    return scene["say"], [worker["acks"] + worker["nacks"] for worker in scene.get("workers", ())]


class SceneStore:
    """The scenes of the latest film, as JSON."""

    def __init__(self) -> None:
        self._scenes: list[tuple[float, bool, str]] = []  # when it begins, whether it is final, the scene

    def add(self, scene: Scene) -> str:
        """Keep a stamped scene in place of those that begin at the same time or later, and return its JSON."""
        text = json.dumps(scene, separators=(",", ":"))
        scenes = self._scenes
        while scenes and scenes[-1][0] >= scene["t"]:
            scenes.pop()
        if len(scenes) >= MAX_SCENES:
            scenes[:] = [kept for number, kept in enumerate(scenes) if number % 2 == 0 or kept[1]]
        scenes.append((scene["t"], scene["final"], text))
        return text

    def to_json(self) -> str:
        """Return all scenes as a JSON array."""
        return f"[{','.join(text for _, _, text in list(self._scenes))}]"
