"""Write a run as HTML that plays in a browser, without a kernel or a network; without scripts it shows text."""

import base64
import gzip
import html
import json
import secrets
from collections.abc import Iterable, Sequence
from pathlib import Path

from labkit.base import checks
from labkit.base.file_owners import FileKind
from labkit.base.user_files import save_files
from labkit.live import front_end
from labkit.live.races.race_film import Runs, as_runs, lane_film, recorded_race
from labkit.live.scenes.film import Film, SceneStore, ticks
from labkit.live.scenes.histories import all_histories
from labkit.live.scenes.played_run import PlayedRun
from labkit.live.scenes.scene import Scene
from labkit.live.scenes.scene_text import still
from labkit.results.one_run.run import Run

MIN_HEIGHT = 150  # CSS pixels
PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark"><title>{title}</title>
<style>body {{ margin: 1em auto; padding: 0 8px; max-width: 1180px; font-family: system-ui, sans-serif }}</style>
</head><body class="lk-large">{player}</body></html>
"""
SAVED_REPLAY = FileKind("replay", rb'(?s)\A<!DOCTYPE html>.{0,2000}</head><body class="lk-large">')


def _pack(text: str) -> str:
    return base64.b64encode(gzip.compress(text.encode(), compresslevel=6)).decode()


def reel_html(store: SceneStore, last: Scene, height: int | None = None) -> str:
    """Return HTML that rests on the ``last`` scene of the store and can replay it; a race may have a ``height``."""
    packed = _pack(store.to_json())
    sized = "" if height is None else f' data-height="{height}"'
    name = f"film-{secrets.token_hex(4)}"
    return (
        f'<div class="lk-film" data-film="{name}"{sized}><style>{front_end.style()}</style>{still(last)}</div>'
        f'<script type="module">{front_end.script("page.js")}\nplayFilm("{name}", "{packed}");</script>'
    )


def player_html(scenes: Sequence[Scene]) -> str:
    """Return HTML that plays the scenes of ``scenes_of``."""
    store = SceneStore()
    for scene in scenes:
        store.add(scene)
    return reel_html(store, scenes[-1])


def race_html(runs: Runs, height: int | None = None) -> str:
    """Return HTML that replays several runs side by side on one clock, without a kernel or a network.

    Args:
        runs: A comparison, a list of runs or a list of saved run files.
        height: The height in CSS pixels, at least 150. By default, it depends on the width and the number of runs.

    Raises:
        SavedRunError: If a file isn't a saved run.
        UsageError: If there are no runs, a run has no events or the height is invalid.
    """
    height = valid_height(height)
    scene = Film().replace_take(*recorded_race(runs))
    store = SceneStore()
    store.add(scene)
    return reel_html(store, scene, height)


def race_films(runs: Runs) -> list[str]:
    """Return a compressed recording of each run, which a web page can pass to the JavaScript function ``playRace``.

    Include the results of ``labkit.live.front_end.script("page.js")`` and ``labkit.live.front_end.style()`` in the
    page, then call ``await playRace(element, films, { start: "paused" })``. ``front/page.js`` describes its options,
    result and events.

    Args:
        runs: A comparison, a list of runs or a list of saved run files.

    Raises:
        SavedRunError: If a file isn't a saved run.
        UsageError: If there are no runs, or if a run has no events.
    """
    return [_pack(json.dumps(lane_film(run), separators=(",", ":"))) for run in as_runs(runs)]


def valid_height(height: int | None) -> int | None:
    """Return the height of a race's picture in CSS pixels. Raises UsageError if it is too small or no number."""
    return None if height is None else checks.whole("height", height, MIN_HEIGHT)


def scenes_of(run: Run) -> list[Scene]:
    """Return the run as a film, with a scene for each moment with events. Raises UsageError if it has no events."""
    played = PlayedRun(run)
    film = Film()
    scenes = []
    for moment in ticks([*played.times, *played.observed_times()]):
        if moment < played.length:
            played.seek(moment)
            scenes.append(film.stamp(played.picture().scene()))
    played.seek(played.length)
    last = played.picture()
    return [*scenes, film.stamp({**last.scene(), "histories": all_histories(last.state)})]


def export(run: Run | str | Path | Runs, path: str | Path) -> Path:
    """Write an HTML file that replays a run without a kernel, a broker or a network.

    Args:
        run: A run, or the path of a saved run. A comparison or a list of runs is shown as a race.
        path: The file to write.

    Returns:
        The path of the file.

    Raises:
        SavedRunError: If a file isn't a saved run.
        UsageError: If a run has no events.
        SetupError: If the file can't be written, or would replace anything but an earlier replay.
    """
    if isinstance(run, Iterable) and not isinstance(run, str | bytes):
        page = PAGE.format(title="A comparison of dispatch strategies", player=race_html(run))
    else:
        run = run if isinstance(run, Run) else Run.load(run)
        page = PAGE.format(title=html.escape(run.name or "A run"), player=player_html(scenes_of(run)))
    return save_files(path, SAVED_REPLAY, page)
