"""Show the producer, the queue and the workers: live, while an experiment runs, or as a playback of a run.

``watch(lab)`` shows what happens in a lab. ``playback(run)`` plays a run, saved or not, and needs no broker.
``export(run, "run.html")`` writes a page that plays the run in any browser, without a kernel.
A comparison is shown as a race, with a lane for each strategy: by ``watch``, by a ``RaceView`` inside another widget,
or by ``race_html`` without a kernel.

Worker threads only append to the ledger. One thread reads the new events (``run_state``), describes each moment as a
scene (``picture``), and hands it to the notebook or the terminal (``display``). The scripts in ``front`` lay the scenes
out and animate them.
"""

from labkit.live.html_player import export, race_films, race_html
from labkit.live.live_view import Watch, watch
from labkit.live.playback import Playback, playback
from labkit.live.race_view import RaceView

__all__ = ["Playback", "RaceView", "Watch", "export", "playback", "race_films", "race_html", "watch"]
