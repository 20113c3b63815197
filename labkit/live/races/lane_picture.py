"""Describe one moment of a strategy's run for its lane in a race: the same picture, with less detail."""

import math
from collections.abc import Iterable, Sequence

from labkit.base.words import duration, plural
from labkit.ledger import WorkerRecord
from labkit.ledger import task_states as states
from labkit.live.races.findings import LaneFinding, finding
from labkit.live.scenes.consumer_labels import prefetch_by_queue, priority_label
from labkit.live.scenes.picture import Pace, Picture
from labkit.live.scenes.scene import LaneQueue, LaneWorker, Scene, Token
from labkit.live.state.dispatch import Workload
from labkit.live.state.run_state import RunState
from labkit.live.state.task_locations import WorkerTasks
from labkit.live.state.worker_log import WorkerLog
from labkit.loads import Load
from labkit.results.explanation.tally import REJECTED, RETRYING, tally_of
from labkit.results.one_run.run import Run
from labkit.results.run_facts.conditions import Conditions
from labkit.results.run_facts.cost import end_of_run

MAX_LANE_WORKERS = 16
MAX_STRIPES = 240  # in a strip; a longer line of tasks is sampled
MAX_BUFFER_TOKENS = 6
LATEST_FINISHED = 6  # tasks that are still drawn one by one, so that they can travel to their worker's tray
LATE_START = 0.25  # seconds after the first worker from which another one counts as having joined
SETBACKS = {
    "lost": (states.LOST, REJECTED, states.UNROUTABLE),
    "dead-lettered": (states.DEAD_LETTERED,),
    "stranded": (states.WAITING, states.IN_FLIGHT, RETRYING),
    "unaccounted for": (states.UNKNOWN,),
}


class LanePicture(Picture):
    """The lane of a strategy at ``now``, in seconds of the ledger; ``stopped`` if the race was canceled.

    ``run`` is the finished run, unless the lane is live.
    """

    max_tokens = 14
    max_workers = MAX_LANE_WORKERS

    def __init__(
        self,
        state: RunState,
        workload: Workload,
        *,
        now: float,
        title: str,
        pace: Pace = lambda delivery: None,
        final: bool = False,
        stopped: bool = False,
        run: Run | None = None,
    ) -> None:
        super().__init__(state, now=now, pace=pace, title=title, final=final)
        self._workload = workload
        self._stopped = stopped
        self._run = run
        # A lane that was stopped may still be recording, in which case the picture is behind its run.
        if final and run is not None and len(run.facts.ledger) == state.event_count:
            self._tally = tally_of(run.facts, self._where.sightings)
        self._total = max(workload.total, len(state.state))
        self._done = self._tally.count(states.DONE, states.HANDED_OVER)
        self._over = final or (len(state.state) == self._total and state.all_finished)

    def lane(self) -> Scene:
        """Return the lane as plain data.

        ``phase`` is "running", "done", "trouble" or "stopped", or "flawed" if every task is done, but some of them
        twice or out of order.
        """
        state = self.state
        workers = self._workers()
        start = state.race_start
        last_done = max((worker.last_done or 0.0 for worker in state.workers), default=0.0)
        end = last_done if self._over else self.now
        clock = 0.0 if start is None else max(0.0, end - start)
        if self._final and self._run is not None:
            facts = self._run.facts
            # A scaler can keep a run going for long after the last task that finished.
            clock = facts.times.total if facts.scaling is None else facts.once(end_of_run)
        outcome = self._finding()
        flaws = [outcome.text] if outcome.is_flaw else []
        if twice := len(self._tally.done_twice()):
            flaws.insert(0, f"{twice:,} done twice")
        if skipped := self._where.only_skipped():
            flaws.insert(0, f"{skipped:,} apparently skipped")
        phase, status = self._progress_report(duration(clock * self._dispatch.speed_up), flaws)
        remarks = [outcome.text] if outcome.text and not outcome.is_flaw else []
        say = "; ".join([f"{self.title}: {status}", *remarks])
        if hidden := max(0, len(workers) - self.max_workers):
            remarks.append(f"{plural(hidden, 'worker')} not shown")
        return {
            "title": self.title,
            "phase": phase,
            "status": status,
            "finding": "; ".join(remarks),
            "say": f"{say}.",
            "now": round(clock, 4),
            "speedUp": self._dispatch.speed_up,
            "running": start is not None and not self._over,
            "final": self._final,
            "down": state.broker_down,
            "published": len(state.state) - self._tally.count(states.UNPUBLISHED),
            "done": self._done,
            "total": self._total,
            "minCost": self._workload.min_cost,
            "maxCost": self._workload.max_cost,
            "numbered": self._workload.numbered,
            "queues": self._queues(),
            "bins": self._bins(has_workers=True),
            "workers": workers[: self.max_workers],
        }

    def _finding(self) -> LaneFinding:
        """Return how the run did, as soon as its last task is done."""
        if not (self._over and self._done == self._total and self._workload.has_groups):
            return LaneFinding()
        if self._run is not None:
            return finding(self._run)
        # A live lane gets its run only after the broker's statistics have settled, which takes seconds.
        about = Conditions(focus=self._workload.focus, speed_up=self._dispatch.speed_up).to_about()
        return finding(Run(self.title, self.state.ledger, about=about))

    def _progress_report(self, time: str, flaws: Sequence[str]) -> tuple[str, str]:
        """Return the lane's phase, and the words for its header."""
        if self._final and not self.state.state:
            return "stopped", "Didn't run"
        done = self._done
        setbacks = [
            f"{count:,} {words}"
            for words, places in SETBACKS.items()
            if (count := self._tally.count(*places)) and (self._over or words != "stranded")
        ]
        setbacks += flaws
        progress = f"{done:,} of {self._total:,} done"
        if not self._over:
            return "running", ", ".join([progress, *setbacks])
        if self._stopped and done < self._total:
            return "stopped", f"Stopped with {progress}"
        if done == self._total:
            return "flawed" if flaws else "done", ", ".join([f"Done in {time}", *setbacks])
        return "trouble", ", ".join([f"Ended at {time}" if done else "Ended", *(setbacks or [progress])])

    def _token(self, task: int, look: str) -> Token:
        token = super()._token(task, look)
        # Only the last digits of a long number fit.
        label = token.label[-2:] if token.label.isdecimal() and len(token.label) > 3 else token.label
        return token._replace(label=label, group=self._workload.group(self.state.ledger.task_id(task)))

    def _strip(self, tasks: Sequence[int]) -> str:
        """Return a letter for each task: "a" without a group, "b" for the first group, and so on."""
        task_id = self.state.ledger.task_id
        sample = tasks[:: math.ceil(len(tasks) / MAX_STRIPES) or 1]
        return "".join(chr(ord("a") + self._workload.group(task_id(task))) for task in sample)

    def _queue(self, name: str, count: int, tasks: Iterable[int], unacked: set[int]) -> LaneQueue:
        waiting = list(tasks)
        return {**super()._queue(name, count, waiting, unacked), "strip": self._strip(waiting)}

    def _tray_size(self) -> int:
        return self._total if self._workload.numbered else LATEST_FINISHED

    def _worker(
        self, worker: WorkerRecord, log: WorkerLog, tasks: WorkerTasks, load: Load | None
    ) -> LaneWorker:
        row = super()._worker(worker, log, tasks._replace(buffer=tasks.buffer[:MAX_BUFFER_TOKENS]), load)
        row["waiting"] = len(tasks.buffer)
        if self._over and row["status"] == "stopped":
            row["status"] = ""
        return {
            **row,
            "bufferStrip": self._strip([delivery.task for delivery in tasks.buffer]),
            "trayStrip": self._strip(log.finished_tasks),
            "note": self._note(worker),
        }

    def _newcomer(self, name: str) -> LaneWorker:
        return {**super()._newcomer(name), "bufferStrip": "", "trayStrip": "", "note": ""}

    def _note(self, worker: WorkerRecord) -> str:
        """Return what sets a worker apart, in a word or two."""
        subscription = self._routing.subscriptions.get(worker.name)
        first_connections = self.state.first_connections
        notes = []
        if subscription and subscription.prefetches and not worker.auto_ack:
            notes.append(prefetch_by_queue(subscription, self._queues_of(subscription)))
        if subscription and (priority := priority_label(subscription, self._queues_of(subscription))):
            notes.append(priority)
        is_late = first_connections.get(worker.name, 0.0) > self._start_of_work() + LATE_START
        if is_late and self.state.scaling is None:
            notes.append("joined")
        speeds = self._dispatch.speeds
        if worker.name in speeds and speeds[worker.name] != _usual(speeds.values()):
            notes.append(f"{speeds[worker.name]:.2g}× speed")
        if subscription and subscription.polls:
            notes.append("polls")
        if worker.auto_ack:
            notes.append("auto-ack")
        return ", ".join(notes)

    def _start_of_work(self) -> float:
        start = self.state.race_start
        return math.inf if start is None else start


def _usual(speeds: Iterable[float]) -> float:
    """Return the speed that needs no mention: that of all workers, or else the normal one."""
    distinct = set(speeds)
    return next(iter(distinct)) if len(distinct) == 1 else 1.0
