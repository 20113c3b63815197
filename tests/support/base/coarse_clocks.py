"""Give this process the clocks of Windows before Python 3.13, where only ``time.perf_counter`` is precise."""

import time
from types import SimpleNamespace

TICK = 1 / 64  # seconds


def install(monkeypatch, tick=TICK):
    """Make ``time.monotonic`` and ``time.time`` advance in steps of ``tick`` seconds, starting now."""
    get_clock_info = time.get_clock_info

    def coarse(clock):
        start = clock()
        return lambda: start + (clock() - start) // tick * tick

    def clock_info(name):
        info = vars(get_clock_info(name))
        if name in ("monotonic", "time"):
            info["resolution"] = tick
        return SimpleNamespace(**info)

    monkeypatch.setattr(time, "monotonic", coarse(time.monotonic))
    monkeypatch.setattr(time, "time", coarse(time.time))
    monkeypatch.setattr(time, "get_clock_info", clock_info)
