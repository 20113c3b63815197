"""Hold back a finding about a program until it has lasted for a while, and show a warning only once."""

import html
import time
from collections.abc import Hashable

from labkit.base import notebook
from labkit.programs.diagnosis import Diagnosis

# Seconds between two checks that count. During a longer stall, the threads that collect evidence didn't run either.
MAX_STEP = 0.25
_WARNING_CSS = (
    "border-left:.45em solid #E69F00; background:#E69F0022; border-radius:.3em; padding:.6em 1em; margin:.3em 0;"
    " max-width:60em; white-space:pre-wrap"
)


class Suspicions:
    """Findings that may still turn out to be wrong, because a program's output and its traffic arrive separately."""

    def __init__(self) -> None:
        # By subject: when it was last checked, and for how many seconds it has been suspected
        self._ages: dict[Hashable, tuple[float, float]] = {}
        self._warned: set[Hashable] = set()

    def has_lasted(self, subject: Hashable, suspected: bool, seconds: float) -> bool:
        """Return True if every check of this subject during the last ``seconds`` has suspected it."""
        if not suspected:
            self.forget(subject)
            return False
        now = time.monotonic()
        last_check, age = self._ages.get(subject, (now, 0.0))
        age += min(now - last_check, MAX_STEP)
        self._ages[subject] = (now, age)
        return age >= seconds

    def forget(self, subject: Hashable) -> None:
        """Start counting from zero the next time that this subject is suspected."""
        self._ages.pop(subject, None)

    def warn(self, subject: Hashable, diagnosis: Diagnosis) -> None:
        """Show a diagnosis without stopping the experiment, unless there already was a warning about this subject."""
        if subject in self._warned:
            return
        self._warned.add(subject)
        show_warning(diagnosis.what, diagnosis.do)


def show_warning(what: str, do: str) -> None:
    """Show what is wrong, and the evidence or the advice, while the experiment goes on."""
    markup = f"<b>{html.escape(what)}</b>\n{html.escape(do)}"
    notebook.show(f"{what}\n{do}", f'<div role="status" style="{_WARNING_CSS}">{markup}</div>')
