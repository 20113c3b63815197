"""Restore the methods that ``Ledger`` had in earlier releases."""

from __future__ import annotations

from typing import Any

from labkit.compat.aliases import adds_to
from labkit.ledger.ledger import Ledger


@adds_to(Ledger)
class _OldMethods:
    def hold(self: Any) -> Any:
        """Enter ``locked()``; ``let_go`` leaves it."""
        return self.locked().__enter__()

    def let_go(self: Any) -> None:
        """Leave ``locked()``."""
        self.locked().__exit__()

    def note(self: Any, number: int) -> Any:
        """Return the note of the event with this number."""
        return list(self.events())[number].note
