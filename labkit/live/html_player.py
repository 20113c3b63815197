"""Write a run as HTML that plays in a browser, without a kernel or a network; without scripts it shows text."""

from __future__ import annotations

import base64
import gzip
import html
import math
import secrets
from collections.abc import Sequence
from pathlib import Path

from labkit.errors import SetupError
from labkit.live import front_end
from labkit.live.film import MAX_SCENES, Film, Reel
from labkit.live.histories import all_histories
from labkit.live.played_run import PlayedRun
from labkit.live.scene import Scene
from labkit.live.scene_text import still
from labkit.results.run import Run

SCENES_PER_SECOND = 12  # at most; the browser animates what happens in between
PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<meta name="color-scheme" content="light dark"><title>{title}</title>
<style>body {{ margin: 1em auto; padding: 0 8px; max-width: 1180px; font-family: system-ui, sans-serif }}</style>
</head><body class="lk-large">{player}</body></html>
"""


def reel_html(reel: Reel, last: Scene) -> str:
    """Return HTML that rests on the ``last`` scene of the reel and can replay it."""
    packed = base64.b64encode(gzip.compress(reel.to_json().encode(), compresslevel=6)).decode()
    name = f"film-{secrets.token_hex(4)}"
    return (
        f'<div class="lk-film" data-film="{name}"><style>{front_end.style()}</style>{still(last)}</div>'
        f'<script type="module">{front_end.script("page.js")}\nplayFilm("{name}", "{packed}");</script>'
    )


def player_html(scenes: Sequence[Scene]) -> str:
    """Return HTML that plays the scenes of ``scenes_of``."""
    reel = Reel()
    for scene in scenes:
        reel.add(scene)
    return reel_html(reel, scenes[-1])


def scenes_of(run: Run) -> list[Scene]:
    """Return the run as a film, with a scene for each moment with events. Raises UsageError if it has no events."""
    played = PlayedRun(run)
    times = [*played.times, *played.observed_times()]
    per_second: float = SCENES_PER_SECOND
    while len(ticks := {math.ceil(at * per_second) for at in times}) >= MAX_SCENES:
        per_second /= 2
    film = Film()
    scenes = []
    for moment in sorted(tick / per_second for tick in ticks):
        if moment < played.length:
            played.seek(moment)
            scenes.append(film.stamp(played.picture().scene()))
    played.seek(played.length)
    last = played.picture()
    return [*scenes, film.stamp({**last.scene(), "histories": all_histories(last.state)})]


def export(run: Run | str | Path, path: str | Path) -> Path:
    """Write a run, or a saved one by its file's name, to an HTML file that plays it; return the path.

    The file needs no kernel, no broker and no network. Raises SavedRunError for a file that is not a run, UsageError
    for a run without events, and SetupError if the file cannot be written.
    """
    run = run if isinstance(run, Run) else Run.load(run)
    page = PAGE.format(title=html.escape(run.name or "A run"), player=player_html(scenes_of(run)))
    path = Path(path)
    try:
        path.write_text(page, encoding="utf-8")
    except OSError as error:
        raise SetupError(f"{path} cannot be written: {error}.", do="Choose another place.") from error
    return path
