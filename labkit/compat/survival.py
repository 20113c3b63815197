"""Restore the steps of ``Survival`` between which the first release's notebooks restart or kill the broker."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Any

from labkit.compat.aliases import adds_to
from labkit.lab.survival import MESSAGES, UNCONFIRMED, Survival
from labkit.results.one_run.survival_result import Cell, SurvivalMatrix, SurvivalResult


@adds_to(Survival)
class _Steps:
    _confirmed: Mapping[Cell, int] = {}
    _unconfirmed = None

    def fill(self: Any) -> None:
        """Publish messages of every kind, each confirmed before the next."""
        self._confirmed = self._fill(self.cells)

    def publish_unconfirmed(self: Any, pause: float = 0, timeout: float = 60) -> None:
        """Publish messages of every kind to other queues, without confirms; return ``pause`` seconds after the last.

        Without a pause it continues until its connection breaks. WaitTimeoutError after ``timeout`` seconds.
        """
        cells = [(queue, message + UNCONFIRMED) for queue, message in self.cells]
        self._unconfirmed = self._publish_to(cells, until_cut=not pause, timeout=timeout)
        time.sleep(pause)

    def count(self: Any, name: str) -> tuple[SurvivalMatrix, SurvivalMatrix]:
        """Fetch what is left, and return the results for the confirmed and for the unconfirmed messages."""

        def results(sent: Mapping[Cell, int]) -> dict[Cell, SurvivalResult]:
            refused = [(queue, message) for queue in self.refused for message in MESSAGES if sent]
            found = {cell: self._count_left(cell, None) for cell in refused}
            for (queue, message), n in sent.items():
                found[queue, message.removesuffix(UNCONFIRMED)] = self._count_left((queue, message), n)
            return found

        confirmed, publisher = self._confirmed, self._unconfirmed
        self._confirmed, self._unconfirmed = {}, None
        if publisher is not None:
            publisher.stop()
        unconfirmed = {} if publisher is None else publisher.sent
        return SurvivalMatrix(name, results(confirmed)), SurvivalMatrix(name, results(unconfirmed))
