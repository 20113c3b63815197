"""Ask Windows to end waits on ticks of 1 ms. By default a tick is 15.6 ms, longer than many of the lab's tasks."""

import contextlib
import ctypes
import sys
from collections.abc import Iterator

from labkit.base.log import logger

TICK = 1  # milliseconds, the shortest that Windows offers

# From processthreadsapi.h.
_CURRENT_PROCESS = -1
_PROCESS_POWER_THROTTLING = 4
_THROTTLING_VERSION = 1
_IGNORE_TIMER_RESOLUTION = 0x4


@contextlib.contextmanager
def short_ticks() -> Iterator[None]:
    """Within the block, let the waits of this process end within a millisecond of their timeout.

    Only Windows has to be asked. Short ticks drain the battery, so they end with the last block that needs them.
    https://learn.microsoft.com/en-us/windows/win32/api/timeapi/nf-timeapi-timebeginperiod
    """
    if sys.platform == "win32":
        # Windows 11 ignores the request while a process's window is hidden, as a terminal behind the browser is.
        # The three numbers are a version, the policies to control, and which of those to turn on.
        throttling = (ctypes.c_uint32 * 3)(_THROTTLING_VERSION, _IGNORE_TIMER_RESOLUTION, 0)
        if not ctypes.windll.kernel32.SetProcessInformation(
            ctypes.c_void_p(_CURRENT_PROCESS),
            _PROCESS_POWER_THROTTLING,
            throttling,
            ctypes.sizeof(throttling),
        ):
            logger.debug("Could not turn off timer throttling; Windows 10 doesn't have it")
        ctypes.windll.winmm.timeBeginPeriod(TICK)
        try:
            yield
        finally:
            ctypes.windll.winmm.timeEndPeriod(TICK)
    else:
        yield
