"""An animated picture of the producer, the queues and the workers.

``watch(lab)`` shows an experiment while it runs. ``playback(run)`` replays a finished or saved run without a broker,
and ``export(run, "run.html")`` writes a page that replays it in any browser.

All three show a comparison as a race, with one lane per strategy. To embed a race, use ``RaceView`` in a widget or
``race_html`` in a page.
"""

# Worker threads only append to the ledger. One thread reads the new events (state/), describes each moment as a scene
# (scenes/), and hands it to the notebook or the terminal (display). The scripts in front/ lay the scenes out and
# animate them.

from labkit.live.html_player import export, race_html
from labkit.live.html_player import race_films as race_films
from labkit.live.live_view import Watch, watch
from labkit.live.playback import Playback, playback
from labkit.live.race_view import RaceView as RaceView

__all__ = ["Playback", "Watch", "export", "playback", "race_html", "watch"]
