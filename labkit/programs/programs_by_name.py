"""The dictionary that ``Lab.programs`` returns."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.base.words import some
from labkit.clients.worker import Worker
from labkit.errors import UsageError
from labkit.programs.program import Program


class UnknownNameError(UsageError, KeyError):
    """No program or worker has this name."""


class ProgramsByName(dict[str, Program]):
    """An experiment's programs. A lookup also finds its built-in ``workers``, and says which names there are.

    Until it has either, a lookup finds the programs of the experiment that has just ``finished``.
    """

    def __init__(
        self,
        programs: Mapping[str, Program],
        workers: Sequence[Worker],
        finished: Mapping[str, Program] | None = None,
    ) -> None:
        super().__init__(programs)
        self._workers = workers
        self._finished = finished or {}

    def __missing__(self, name: str) -> Any:
        others = {worker.name: worker for worker in self._workers} or self._finished
        if name in others:
            return others[name]
        advice = "Start it first. When an experiment finishes, the next one begins without any workers."
        if known := [repr(known) for known in (*self, *others)]:
            advice = f"It has {some(known)}."
        raise UnknownNameError(f"This experiment has no program or worker named {name!r}.", do=advice)
