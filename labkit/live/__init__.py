"""An animated picture of the producer, the queues and the workers.

``watch(lab)`` shows an experiment while it runs. ``playback(run)`` replays a finished or saved run without a broker,
and ``export(run, "run.html")`` writes a page that replays it in any browser.

All three show a comparison as a race, with one lane per strategy. To embed a race, use ``RaceView`` in a widget or
``race_html`` in a page.

To select a task with the keyboard, press Tab until you reach the tasks, then use the arrow keys and Enter. The less
common symbols are:

- "+12" or a striped bar: more tasks than fit. A second queue at the bottom is the dead-letter queue.
- "2 of 4 busy": the slots of a pool. A very large pool has a single bar.
- "prefetch 1/10" or "priority 5/0": a worker's settings for each queue, from the top down.
- "polls", "standby" and "joined": the worker uses ``basic_get``, isn't the single active consumer, or started late.
- "highest priority first": waiting tasks are sorted, and the next one is on the right.

The picture has these limits:

- Moving tasks trail the run by up to 1.7 seconds. The picture of a single run counts a task as done once it has
  arrived, and its replay skips idle periods.
- A message has no outline in its queue if it's delivered and acknowledged between two frames, or if its worker appears
  only in the broker's metrics.
- A replay has task histories for runs of up to 250 tasks, or 48 in a race.
- A race shows 16 workers per lane and colors six classes or keys. After a speed-up, its times are in the workload's
  units, except in task histories. Strategies that run one after another have no fault buttons.
- A program's progress on a task is an estimate. If the lab starts a program that isn't a pika script, make it print
  ``started`` and ``sent``, each followed by the message body, to see which tasks are done or lost. Otherwise, they are
  only "acknowledged", or "handed over" with auto-ack. A saved run doesn't keep that output.
- With ``lab.tap(concurrency=N)``, the N oldest unacknowledged tasks are shown as running. That's wrong for a program
  that acknowledges before the work, as Celery does by default.
- Transient messages are dashed only if there are several queues or the broker has restarted. After a restart, messages
  are marked as lost only if the queue's depth shows which ones are gone. A saved run doesn't keep those depths.
- The picture ends before the lab stops its workers, so their unacknowledged messages are still shown in flight.
  ``run.counts`` and ``run.ledger`` include that cleanup, so they count such messages as waiting.
"""

# Worker threads only append to the ledger. One thread reads the new events (run_state), describes each moment as a
# scene (picture), and hands it to the notebook or the terminal (display). The scripts in front/ lay the scenes out and
# animate them.

from labkit.live.html_player import export, race_films, race_html
from labkit.live.live_view import Watch, watch
from labkit.live.playback import Playback, playback
from labkit.live.race_view import RaceView

__all__ = ["Playback", "RaceView", "Watch", "export", "playback", "race_films", "race_html", "watch"]
