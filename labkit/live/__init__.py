"""Show the queue and the workers: live, while an experiment runs, or as a playback of a run.

``watch(lab)`` shows what happens in a lab. ``playback(run)`` plays a run, saved or not, and needs no broker.
``export(run, "run.html")`` writes a page that plays the run in any browser, without a kernel.

Worker threads only append to the ledger. One thread reads the new events there (``run_state``), makes the picture of
them (``picture``) and hands it to the notebook or the terminal (``display``).
"""

from labkit.live.html_player import export
from labkit.live.live_view import Watch, watch
from labkit.live.playback import Playback, playback

__all__ = ["Playback", "Watch", "playback", "export", "watch"]

replay = playback  # as notebooks of the first release call it
Replay = Playback
