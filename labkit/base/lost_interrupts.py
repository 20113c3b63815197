"""Make the first press of Ctrl-C or the stop button count, wherever it lands.

If an interrupt arrives while Python runs a ``__del__`` method or a weak reference's callback, Python prints "Exception
ignored" and carries on. Every import, and every thread that ends, runs such a callback.
"""

import functools
import sys
from types import FrameType

# Where a signal can raise an exception, too. Just before a call into C, it could skip the release of a lock.
SAFE_EVENTS = ("call", "c_return")


@functools.cache
def keep_interrupts() -> None:
    """From now on, raise an interrupt that Python has dropped again, in the code that was interrupted."""
    report = sys.unraisablehook

    def hook(unraisable: sys.UnraisableHookArgs) -> None:
        interrupt = unraisable.exc_value
        here = sys._getframe()
        # Without a caller, Python is exiting, and the remaining ``atexit`` functions must still run.
        if not isinstance(interrupt, KeyboardInterrupt) or here.f_back is None:
            report(unraisable)
            return

        def raise_again(frame: FrameType, event: str, _argument: object) -> None:
            if event in SAFE_EVENTS and frame is not here:
                raise interrupt  # which also removes this profile function

        # A new signal would be handled, and dropped, inside this hook.
        sys.setprofile(raise_again)

    sys.unraisablehook = hook
