"""Keep track of an experiment's programs, and of the names that they and its worker threads have."""

from collections.abc import Sequence

from labkit.base import checks
from labkit.base.waiting import becomes_true
from labkit.base.worker_names import worker_names
from labkit.clients.worker import Worker
from labkit.ledger import Ledger
from labkit.ledger.roster import free_names
from labkit.programs.program import Program
from labkit.programs.programs_by_name import ProgramsByName
from labkit.programs.surroundings import Taps
from labkit.programs.work_recorder import WorkRecorder

MAX_PROGRAMS = 50  # at a time: each is a process, and has another one that guards it
DISCONNECT_TIMEOUT = 1.0  # seconds for a tap to notice that a program has exited; a silenced one never does
DISCONNECT_POLL_INTERVAL = 0.005  # seconds


class ProgramRegistry:
    """The programs of one experiment. No two live programs or worker threads get the same name."""

    def __init__(self, taps: Taps, ledger: Ledger, workers: Sequence[Worker], work: WorkRecorder) -> None:
        """``workers`` are the experiment's built-in ones."""
        self._taps = taps
        self._ledger = ledger
        self._workers = workers
        self._work = work
        self.by_name = ProgramsByName({}, workers)  # the dead ones, too
        self.launched: list[Program] = []  # including those that are still starting

    def add(self, started: Sequence[Program]) -> None:
        """Make programs that have started successfully available by name."""
        # A new dictionary, because threads iterate over the old one.
        self.by_name = ProgramsByName(
            self.by_name | {program.name: program for program in started}, self._workers
        )

    def claim_names(self, wanted: Sequence[str]) -> list[str]:
        """Return names for new threads or programs: the wanted ones, with a number if a live worker has the name."""
        exited = [program for program in self.launched if program.exit_code is not None]
        taken = {program.name for program in self.launched if program not in exited}
        taken |= {worker.name for worker in self._workers if worker.is_alive() and not worker.has_ended}
        # A predecessor's last events must be in the record before its name stands for another worker.
        predecessors = [program for program in exited if program.name not in taken]
        if predecessors:
            self.await_disconnection([program for program in predecessors if program.name in wanted])
            self._work.catch_up()
            self._work.abandon(predecessors)
        consumers = {client.name for tap in self._taps for client in tap.open if client.consumers}
        taken |= consumers - {worker.name for worker in self._workers}
        names = free_names(wanted, taken)
        for name in names:
            self._ledger.routing.roster.vacate(name)
        others = {name: program for name, program in self.by_name.items() if name not in names}
        self.by_name = ProgramsByName(others, self._workers)
        return names

    @property
    def used_names(self) -> set[str]:
        """The names of the experiment's programs and worker threads, including those that have ended."""
        return {*self.by_name, *(worker.name for worker in self._workers)}

    def new_names(self, n: int, names: Sequence[str] | None, stem: str) -> Sequence[str]:
        """Return n names that no live program or worker has: like the given ones, or "stem-1", "stem-2", …"""
        checks.whole("count", n, 1, MAX_PROGRAMS)
        others = self.used_names  # metrics are told apart by name
        if names is None:
            numbered = (f"{stem}-{number}" for number in range(1, len(others) + n + 1))
            return [name for name in numbered if name not in others][:n]
        return self.claim_names(worker_names(n, names, others))

    def await_disconnection(self, programs: Sequence[Program]) -> None:
        """Wait briefly until the taps have noticed that these programs are gone."""

        def are_disconnected() -> bool:
            return not any(tap.connections_of(program) for tap in self._taps for program in programs)

        becomes_true(are_disconnected, DISCONNECT_TIMEOUT, poll=DISCONNECT_POLL_INTERVAL)
