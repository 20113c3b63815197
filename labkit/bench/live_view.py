"""Measure how much the live view slows a run down, and how many scenes per second it sends."""

import time
from functools import partial
from statistics import median

from labkit import tasks
from labkit.bench.results import Measure, Section, Timing, speed_ratio
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.live import Watch

TASKS = 6000
WORKERS = 4
EVENTS_PER_TASK = 5  # published, delivered, started, finished, acknowledged
RUN_TIMEOUT = 120  # seconds
MIN_RATIO = 0.98  # of the throughput without the live view
MAX_CPU_PERCENT = 2


class _HiddenScreen:
    """A screen that receives frames as often as a notebook does, and shows none."""

    def draw(self, scene: object, text: object) -> None:
        """Discard the frame."""

    end = draw


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Process the same tasks with and without the live view."""
    count = int(TASKS * scale)
    frame_rates: list[float] = []
    cpu_shares: list[float] = []

    def watched() -> Timing:
        began = time.perf_counter()
        with Watch(lab, screen=_HiddenScreen()) as view:
            timing = _run(lab, count)
        seconds = time.perf_counter() - began
        if view.problem is not None:
            raise view.problem
        frame_rates.append(view.frames / seconds)
        cpu_shares.append(100 * view.seconds / seconds)
        return timing

    name = f"live view on, {WORKERS} workers"
    unwatched = partial(_run, lab, count)
    ratio = speed_ratio(name, watched, unwatched, other="live view off", rounds=rounds, goal=MIN_RATIO)
    frames = Measure("live view, scenes per second", median(frame_rates), "scenes/s")
    cpu = Measure("live view, processor time of drawing", median(cpu_shares), "% of a core", MAX_CPU_PERCENT)
    return Section([ratio, frames, cpu])


def _run(lab: Lab, count: int) -> Timing:
    """Time ``count`` empty tasks from the first publish to the last acknowledgement."""
    queue = lab.queue("live")
    lab.workers(WORKERS, queue, prefetch=10, loads=False)
    ledger = lab.ledger
    events = len(ledger) + EVENTS_PER_TASK * count
    cpu_before = time.process_time()
    lab.publish(queue, tasks.equal(count, 0), wait=False, confirms=False)
    # Unlike finish(), this doesn't compete with the workers for the interpreter.
    lab.wait(lambda: len(ledger) >= events, "all tasks to be done", RUN_TIMEOUT)
    cpu = time.process_time() - cpu_before
    lab.finish()
    times = [event.time for event in ledger.events([Kind.PUBLISHED, Kind.ACKNOWLEDGED])]
    return Timing(count / (max(times) - min(times)), cpu / count * 1e6)
