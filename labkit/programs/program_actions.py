"""Record what the lab does to the programs of an experiment, and how they exit, which their traffic doesn't show."""

from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action
from labkit.ledger.notices import NORMAL_EXIT, NoticeKind
from labkit.programs.probe_reports import MAX_ERROR_LENGTH
from labkit.programs.program import Program
from labkit.programs.surroundings import Taps
from labkit.programs.tracebacks import last_traceback

SIGNAL_ACTIONS = {"SIGKILL": Action.KILL, "SIGTERM": Action.STOP, "SIGINT": Action.STOP}


class ProgramActions:
    """Records in a ledger when the lab restarts, kills, stops or freezes a worker's process."""

    def __init__(self, taps: Taps, ledger: Ledger) -> None:
        self._taps = taps
        self._ledger = ledger
        self._started: set[str] = set()
        self._ended_by_lab: set[Program] = set()
        # A frozen program may lose its connections, and with them its names in the ledger.
        self._frozen: dict[str, list[str]] = {}

    def follow(self, program: Program) -> None:
        """Record what happens to a program that has just been started."""
        if program.name in self._started:
            self._ledger.record_action(Action.RESTART, program.name)
        self._started.add(program.name)
        program.on_signal = self._record_signal
        program.on_freeze = self._record_freeze

    def record_state(self, program: Program, *, is_worker: bool) -> None:
        """Record it if a program has failed, a worker has exited by itself, or a producer is still publishing.

        Call this when the run ends.
        """
        if program in self._ended_by_lab:
            return
        if status := program.exit_code:
            traceback = last_traceback(program.output)
            detail = f"exit status {status}" if traceback is None else traceback.last_line[:MAX_ERROR_LENGTH]
            self._ledger.record_notice(NoticeKind.EXITED, program.name, detail)
        elif status == 0 and (is_worker or program.name in self._ledger.workers):
            self._ledger.record_notice(NoticeKind.EXITED, program.name, NORMAL_EXIT)
        elif status is None:
            connections = [connection for tap in self._taps for connection in tap.connections_of(program)]
            receives = any(connection.consumers or connection.delivered for connection in connections)
            if not receives and any(connection.published for connection in connections):
                self._ledger.record_notice(NoticeKind.STILL_PUBLISHING, program.name)

    def _worker_names(self, program: Program) -> list[str]:
        return [client.name for tap in self._taps for client in tap.consuming(program)]

    def _record_signal(self, program: Program, signal_name: str) -> None:
        if signal_name in SIGNAL_ACTIONS and program.exit_code is None:
            self._ended_by_lab.add(program)
            names = [program.name]
            # Asking the taps delays the signal, so it is done only for a worker that goes by another name.
            if program.name not in self._ledger.workers:
                names = self._worker_names(program)
            for name in dict.fromkeys(names):
                self._ledger.record_action(SIGNAL_ACTIONS[signal_name], name)

    def _record_freeze(self, program: Program, state: str) -> None:
        if state == "frozen":
            self._frozen[program.name] = self._worker_names(program)
        for name in self._frozen.get(program.name, ()):
            self._ledger.record(Kind.PAUSED if state == "frozen" else Kind.RESUMED, worker=name)
