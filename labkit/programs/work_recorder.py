"""Record in the ledger when the callbacks of probed programs begin, return and raise.

A tap says which task each delivery is, and a probe says what the program does with it. The probe writes each report
before the traffic that follows from it, so reading the reports just before recording an answer keeps the two in order.

docs/own-system/tap.md says when a task counts as processed, failed or acknowledged early.
"""

import threading
import time
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from operator import itemgetter

from labkit.ledger import Kind, Ledger
from labkit.ledger.events import RETURNED_AT_ONCE, WORK_CAME_FIRST
from labkit.ledger.notices import NoticeKind
from labkit.ledger.session import Session
from labkit.programs.diagnosis import ProbedScript
from labkit.programs.probe_reports import Report
from labkit.programs.program import Program
from labkit.tap.amqp_events import Delivered

POLL_INTERVAL = 0.01  # seconds
AT_ONCE = 0.005  # seconds, in which a callback hasn't waited for anything
A_WHILE = 0.09  # seconds, which is nearly the time that the lessons give a dot
AFTERTHOUGHT = 0.25  # of the time before an ack
# Seconds for a program that isn't known to be idle to answer after its callback has returned
LATE_ANSWER_TIME = 10.0
NEXT_CALL_TIME = 0.25  # seconds in which pika calls the callback again if it has another message


@dataclass(eq=False)
class _Work:
    """A delivery to a probed program, for as long as the program or the broker can still do something with it."""

    program: Program
    session: Session
    task_id: str
    number: int  # in the ledger
    is_held: bool  # the broker is waiting for an answer
    started: float | None = None
    answer: Report | None = None  # if the callback has acknowledged or rejected it
    has_result: bool = False
    has_returned: bool = False
    was_released: bool = False
    # Acknowledged by a callback that had published something. Only the tap can tell whether that was a retry.
    undecided: Report | None = None


class WorkRecorder:
    """Follows the deliveries to one experiment's programs. The ledger's lock protects all of its state."""

    def __init__(self, ledger: Ledger) -> None:
        self._ledger = ledger
        self.publishes: Counter[int | None] = Counter()
        self.results: Counter[str] = Counter()
        self._scripts: dict[Program, ProbedScript] = {}
        self._consumers: dict[tuple[str, str], Program] = {}  # by worker and consumer tag
        # How to make the tap record a program's connections without the probe
        self._fallbacks: defaultdict[Program, list[Callable[[], object]]] = defaultdict(list)
        self._work: dict[int, _Work] = {}  # by number
        # The work that the callbacks have yet to return from, by consumer tag and delivery tag
        self._expected: dict[Program, dict[tuple[str, int], deque[_Work]]] = {}
        self._slow_scripts: set[str] = set()  # those with a callback that has taken a while
        self._last_number = 0
        self._last_report = 0.0
        self._stopped = threading.Event()
        self._thread = threading.Thread(target=self._poll, name="reader of probes", daemon=True)

    def follow(self, program: Program, script: ProbedScript) -> None:
        """Record this program's work from now on."""
        with self._ledger.locked():
            self._scripts[program] = script
            self._expected[program] = {}
        if self._thread.ident is None:
            self._thread.start()

    def close(self) -> None:
        """Stop recording."""
        self._stopped.set()
        if self._thread.ident is not None:
            self._thread.join()

    # --- called by a tap: see ``WorkWatcher`` ------------------------------------------------

    def watches(self, worker: str, consumer: str, pid: int | None, fall_back: Callable[[], object]) -> bool:
        with self._ledger.locked():
            # Copies of a script may choose the same tag.
            own = [program for program in self._scripts if program.has_process(pid)]
            for program in own or sorted(self._scripts, key=lambda program: program.name != worker):
                reports = self._scripts[program].reports
                reports.read()
                if consumer in reports.consumers and "handed off" not in reports.first:
                    reports.consumers.remove(consumer)
                    self._consumers[worker, consumer] = program
                    self._fallbacks[program].append(fall_back)
                    return True
            return (worker, consumer) in self._consumers

    def delivered(self, session: Session, task_id: str, event: Delivered) -> int:
        # The numbers don't start over, because a program can still work on the messages of an earlier connection.
        self._last_number += 1
        if (program := self._consumers.get((session.worker, event.tag))) is not None:
            work = _Work(program, session, task_id, self._last_number, is_held=not event.automatic)
            self._work[work.number] = work
            self._expected[program].setdefault((event.tag, event.delivery_tag), deque()).append(work)
        return self._last_number

    def released(self, number: int, *, retried: bool, moment: float | None) -> None:
        with self._ledger.locked():
            if (work := self._work.get(number)) is None:
                return
            if not work.has_result:
                self.catch_up(moment)
            if work.undecided is not None:
                self._record_result(work, work.undecided, moment, failed=retried)
            work.is_held = False
            work.was_released = True
            self._forget_if_over(work)

    def forget(self, session: Session) -> tuple[int, list[tuple[str, int]]]:
        automatic = []
        for work in [work for work in self._work.values() if work.session is session]:
            del self._work[work.number]
            if work.was_released and work.answer is not None and not work.has_result:
                # Without the probe, an acknowledged task counts as done.
                self._record(Kind.FINISHED, work, WORK_CAME_FIRST, time.perf_counter(), None)
            elif not (work.is_held or work.was_released or work.has_result):
                automatic.append((work.task_id, work.number))
        for expected in self._expected.values():
            for key in [key for key in expected if expected[key][0].session is session]:
                del expected[key]
        self._consumers = {
            key: program for key, program in self._consumers.items() if key[0] != session.worker
        }
        return self._last_number, automatic

    def departure(self, worker: str, pid: int | None) -> tuple[Kind, str | None]:
        with self._ledger.locked():
            own = [program for program in self._scripts if program.pid == pid]
            own = own or [program for program in self._scripts if program.name == worker]
            own = own or [program for (name, _), program in self._consumers.items() if name == worker]
            reports = self._scripts[own[-1]].reports.first if own else {}
        if "aborted" in reports and not own[-1].signaled:
            return Kind.DISCONNECTED, "pika dropped it after an exception in a callback"
        if "exiting" in reports:
            return Kind.STOPPED, "it exited without closing its connection"
        return Kind.CRASHED, None

    def dropped(self, session: Session, moment: float | None) -> None:
        with self._ledger.locked():
            now = moment or time.perf_counter()
            for work in self._work.values():
                if work.session is not session or work.answer is None or work.has_result:
                    continue
                code = self._scripts[work.program].code
                if code.may_end_with_bookkeeping(work.answer["lines"]) and self._came_first(work, now):
                    work.has_result = True
                    self._record(Kind.FINISHED, work, WORK_CAME_FIRST, now, moment)

    def catch_up(self, moment: float | None = None) -> None:
        with self._ledger.locked():
            reports = []
            for program, script in self._scripts.items():
                script.reports.read()
                while script.reports.work:
                    report = script.reports.work.popleft()
                    reports.append((report["time"], program, report))
            for _, program, report in sorted(reports, key=itemgetter(0)):
                self._record_report(program, report, moment)
            for program in list(self._fallbacks):
                if "handed off" in self._scripts[program].reports.first:
                    for fall_back in self._fallbacks.pop(program):
                        fall_back()

    # --- the reports -------------------------------------------------------------------------

    def _poll(self) -> None:
        while not self._stopped.wait(POLL_INTERVAL):
            # First, so that everything that these programs did is in the reports.
            exited = [program for program in self._scripts.copy() if program.exit_code is not None]
            with self._ledger.locked():
                self.catch_up()
                self.abandon(exited)

    def _record_report(self, program: Program, report: Report, moment: float | None) -> None:
        expected = self._expected[program]
        key = (report["consumer"], report["tag"])
        if key not in expected:  # it didn't come through a tap, or its queue holds no tasks
            return
        work = expected[key][0]
        self._last_report = time.monotonic()
        if not work.has_result and self._scripts[program].code.is_done_at(report.get("last_line", 0)):
            # Neither an exit nor an ack that fails undoes the work before it.
            if report.get("error") and not report["outage"]:
                self._ledger.record_notice(NoticeKind.LATE_EXCEPTION, work.session.worker, report["error"])
            report = {**report, "kind": "ended", "error": ""}
        if report["kind"] == "started":
            work.started = report["time"]
            self._record(Kind.STARTED, work, None, report["time"], moment)
        elif report["kind"] == "answered" and work.answer is None:
            self._record_answer(work, report, moment)
        elif report["kind"] == "ended":
            if not work.has_result and work.undecided is None:
                self._record_result(work, report, moment)
            elif report["error"] and not report["outage"]:
                self._ledger.record_notice(NoticeKind.LATE_EXCEPTION, work.session.worker, report["error"])
            work.has_returned = True
            expected[key].popleft()
            if not expected[key]:
                del expected[key]
            self._forget_if_over(work)

    def _record_answer(self, work: _Work, report: Report, moment: float | None) -> None:
        """Record the result now if the answer is the callback's last step, as it is in a correct worker."""
        work.answer = report
        if report["error"] or not report["is_ack"]:
            self._record_result(work, report, moment, failed=True)
        elif not self._scripts[work.program].code.work_follows(report["lines"]):
            if report["published"] and work.is_held:
                work.undecided = report
            else:
                self._record_result(work, report, moment)

    def _record_result(
        self, work: _Work, report: Report, moment: float | None, *, failed: bool = False
    ) -> None:
        work.has_result = True
        work.undecided = None
        work_came_first = report["kind"] == "ended" and self._came_first(work, report["time"])
        # An ack that raises, because the connection is gone, doesn't undo the work before it.
        if failed or (report["error"] and not (work_came_first and report["outage"])):
            self._record(Kind.FAILED, work, report["error"] or None, report["time"], moment)
            return
        note = WORK_CAME_FIRST if work_came_first else None
        if self._seems_skipped(work, report["time"]) and not report.get("published"):
            note = RETURNED_AT_ONCE
        self._record(Kind.FINISHED, work, note, report["time"], moment)

    def _came_first(self, work: _Work, end: float) -> bool:
        """Return True if the code after a callback's ack turned out to be an afterthought, such as writing a log."""
        if work.answer is None:
            return False
        before: float = work.answer["time"] - (work.started or end)
        # Only work that is too quick to time has to be found in the code.
        if before < A_WHILE and not self._scripts[work.program].code.work_precedes(work.answer["lines"]):
            return False
        after: float = end - work.answer["time"]
        return after < max(A_WHILE, AFTERTHOUGHT * before)

    def _seems_skipped(self, work: _Work, end: float) -> bool:
        """Return True if a callback took no time for a task with a cost, although it has taken a while before."""
        seconds = end - (work.started or end)
        script = self._scripts[work.program].name
        if seconds > A_WHILE:
            self._slow_scripts.add(script)
        if seconds >= AT_ONCE or script not in self._slow_scripts:
            return False
        task = self._ledger.task(work.task_id)
        return task is not None and task.cost > 0

    def _record(self, kind: Kind, work: _Work, note: str | None, when: float, latest: float | None) -> None:
        if self._ledger.cleanup is None:
            when = min(when, latest or time.perf_counter())
            self._ledger.record_past(kind, work.task_id, work.session.worker, note, work.number, when)

    def _forget_if_over(self, work: _Work) -> None:
        if work.has_returned and not work.is_held:
            self._work.pop(work.number, None)

    # --- the end of the work -----------------------------------------------------------------

    def abandon(self, programs: Iterable[Program]) -> None:
        """Record that these programs will never finish the messages of connections that have ended."""
        with self._ledger.locked():
            for program in programs:
                expected = self._expected.get(program, {})
                for key in [key for key in expected if not expected[key][-1].session.mode]:
                    for work in expected.pop(key):
                        self._work.pop(work.number, None)
                        if not work.has_result:
                            self._record(Kind.ABANDONED, work, None, time.perf_counter(), None)

    def is_in_callback(self) -> bool:
        """Return True if a program is working on a task."""
        with self._ledger.locked():
            return any(work.started is not None and not work.has_returned for work in self._work.values())

    def is_busy(self) -> bool:
        """Return True if a program is working on a task, has one yet to start, or has an answer on its way."""
        with self._ledger.locked():
            self.catch_up()
            silence = time.monotonic() - self._last_report
            return any(self._is_pending(work, silence) for work in self._work.values())

    def _is_pending(self, work: _Work, silence: float) -> bool:
        is_idle = bool(self._scripts[work.program].reports.unanswered)
        if work.has_returned:
            return work.answer is not None or (not is_idle and silence < LATE_ANSWER_TIME)
        between_calls = silence < NEXT_CALL_TIME
        # Once the broker has taken a message back, pika may or may not still pass it to the callback.
        return (
            work.started is not None or between_calls or (bool(work.session.mode) and not work.was_released)
        )
