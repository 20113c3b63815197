"""Worker processes, and any other programs, for as long as an experiment lasts."""

from collections.abc import Sequence
from pathlib import Path

import pika

from labkit.clients.worker import Worker
from labkit.clients.worker_settings import WorkerSettings
from labkit.errors import BrokenProgramError
from labkit.ledger import Ledger
from labkit.ledger.notices import NoticeKind
from labkit.ledger.task_identity import is_generated
from labkit.programs.program import Program, end
from labkit.programs.program_actions import ProgramActions
from labkit.programs.program_probes import ProgramProbes
from labkit.programs.program_registry import MAX_PROGRAMS as MAX_PROGRAMS
from labkit.programs.program_registry import ProgramRegistry
from labkit.programs.program_starter import ProgramStarter
from labkit.programs.programs_by_name import ProgramsByName
from labkit.programs.surroundings import BrokerSession, Taps
from labkit.tap.amqp_events import MOST_KEPT
lazy from labkit.tap import TcpProxy

CONSUMERS_TIMEOUT = 30.0  # seconds until the broker must show their consumers
_STATE_PHRASES = {
    "running": "is running",
    "frozen": "is frozen",
    "killed": "was killed",
    "ended": "has exited",
}


class Programs:
    """The programs of one experiment. They connect through the lab's latest tap, or else directly to the broker."""

    def __init__(self, session: BrokerSession, taps: Taps, ledger: Ledger, workers: Sequence[Worker]) -> None:
        """``workers`` are the experiment's built-in ones."""
        self._session = session
        self._taps = taps
        self._ledger = ledger
        self._actions = ProgramActions(taps, ledger)
        self.probes = ProgramProbes(ledger, lambda queue: session.depth(queue)[0])
        self._registry = ProgramRegistry(taps, ledger, workers, self.probes.work)
        self._relays: list[TcpProxy] = []

    @property
    def by_name(self) -> ProgramsByName:
        """The programs that have started, including those that have ended."""
        return self._registry.by_name

    @property
    def launched(self) -> list[Program]:
        """All programs, including those that are still starting."""
        return self._registry.launched

    @property
    def used_names(self) -> set[str]:
        """The names of the experiment's programs and worker threads, including those that have ended."""
        return self._registry.used_names

    def claim_names(self, wanted: Sequence[str]) -> list[str]:
        """Return names for new threads or programs; see ``ProgramRegistry.claim_names``."""
        return self._registry.claim_names(wanted)

    # --- starting ----------------------------------------------------------------------------

    def start_workers(
        self,
        n: int,
        queue: str,
        settings: WorkerSettings,
        *,
        names: Sequence[str] | None = None,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
    ) -> list[Program]:
        """Start ``labkit worker`` n times; see ``Lab.processes``."""
        return self._starter().start_workers(
            n, queue, names=names, timeout=timeout, parameters=parameters, settings=settings
        )

    def start(
        self,
        command: str | Path | Sequence[object],
        n: int | None = None,
        *,
        arguments: Sequence[object] = (),
        names: Sequence[str] | None = None,
        consumers: str | None = None,
        diagnose: bool | None = None,
        use_tap: bool = True,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
    ) -> list[Program]:
        """Start any command n times; see ``Lab.program``."""
        return self._starter().start(
            command,
            n,
            arguments=arguments,
            names=names,
            consumers=consumers,
            diagnose=diagnose,
            use_tap=use_tap,
            timeout=timeout,
            parameters=parameters,
        )

    def _starter(self) -> ProgramStarter:
        return ProgramStarter(
            self._session,
            self._taps,
            self._ledger,
            registry=self._registry,
            probes=self.probes,
            relays=self._relays,
            on_launch=self._follow,
        )

    def _follow(self, program: Program) -> None:
        self.launched.append(program)
        program.on_wait = self._stop_if_broken
        program.on_printed = self.probes.await_finished_task
        self._actions.follow(program)

    def _may_publish(self) -> bool:
        """Return True unless every producer that the lab knows of has finished."""
        if self._ledger.pending_ids() or any(
            not client.consumers for tap in self._taps for client in tap.open
        ):
            return True
        running = (program for program in self.launched if program.exit_code is None)
        return not all(any(tap.consuming(program) for tap in self._taps) for program in running)

    def _stop_if_broken(self, program: Program, text: str) -> bool:
        """Return True if the wait for ``text`` is over. Kill all programs before raising BrokenProgramError."""
        try:
            return self.probes.check_awaited_line(program, text, publishing=self._may_publish())
        except BrokenProgramError:
            self._ledger.record_cleanup()
            end(list(self.by_name.values()))
            raise

    def holds_work(self) -> bool:
        """Return True if a client whose work the lab can't see holds a task, unless it's known to be idle."""
        records = self._ledger.worker_records().values()
        held = {record.name: len(record.held) for record in records if record.foreign and record.held}
        for program, unanswered in self.probes.stalled_programs().items() if held else ():
            names = {client.name for tap in self._taps for client in tap.connections_of(program)}
            # If the tap has passed on more deliveries than that, the probe's report is out of date.
            if sum(held.get(name, 0) for name in names) <= unanswered:
                held = {name: count for name, count in held.items() if name not in names}
        return bool(held)

    # --- the end -----------------------------------------------------------------------------

    def record_ending(self) -> None:
        """Record what is known about the programs now that the run is over, before the lab stops them."""
        self.probes.work.abandon(self.launched)
        self.probes.record_notices()
        for program in self.launched:
            self._actions.record_state(program, is_worker=self.probes.is_worker(program))
        task_ids = self._ledger.task_ids() if self.launched else []
        if len(task_ids) > 1 and all(map(is_generated, task_ids)):
            bodies = {task.body if (task := self._ledger.task(task_id)) else None for task_id in task_ids}
            if len(bodies) == 1 and 0 < len(bodies.pop() or b"") < MOST_KEPT:
                self._ledger.record_notice(NoticeKind.SAME_BODY, "")

    def notes(self) -> list[str]:
        """Return sentences about the programs for the run's explanation. Call this once, when the run is over."""
        exited = [program for program in self.launched if program.exit_code == 0]
        self._registry.await_disconnection(exited)
        return self.probes.notes()

    def state(self) -> str:
        """Return a sentence that says what each program does; "" if there is none."""
        states = ", ".join(
            f"{name} {_STATE_PHRASES[program.state]}" for name, program in self.by_name.items()
        )
        return f" Programs: {states}." if states else ""

    def close(self, timeout: float) -> None:
        """Ask all programs to end, and kill (SIGKILL) those that still run after ``timeout`` seconds."""
        end(list(self.launched), timeout)
        self.probes.close()
        # A tap carries its open connections, and the tasks that they hold, into the next experiment.
        self._registry.await_disconnection(self.launched)
        for relay in self._relays:
            relay.close()
