"""Keep Python from dropping a press of Ctrl-C or the stop button.

If an interrupt arrives while Python runs a ``__del__`` method or a weak reference's callback, Python prints "Exception
ignored" and carries on. Every import, and every thread that ends, runs such a callback.
"""

import functools
import sys
from types import FrameType


@functools.cache
def keep_interrupts() -> None:
    """From now on, raise an interrupt that Python has dropped again, in the code that was interrupted."""
    report = sys.unraisablehook

    def hook(unraisable: sys.UnraisableHookArgs) -> None:
        caller = sys._getframe().f_back
        # Without a caller, Python is exiting, and the remaining ``atexit`` functions must still run.
        if caller and isinstance(unraisable.exc_value, KeyboardInterrupt):
            _raise_later(unraisable.exc_value, caller)
        else:
            report(unraisable)

    sys.unraisablehook = hook


def _raise_later(interrupt: KeyboardInterrupt, caller: FrameType) -> None:
    """Raise the interrupt once ``caller`` continues. Until then, other finalizers may run, and would drop it too."""
    position = caller.f_lasti

    def profile(frame: FrameType, event: str, _argument: object) -> None:
        # A call into C may be about to release a lock.
        if event != "c_call" and (frame is caller or caller.f_lasti != position):
            raise interrupt  # which also removes this profile function

    sys.setprofile(profile)
