"""Keep track of the probes in an experiment's programs, and warn about the mistakes that they find."""

import re
import shutil
import tempfile
import time
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.base.words import listed
from labkit.clients.connection_classes import blocking_advice
from labkit.errors import BrokenProgramError, LabError
from labkit.ledger import Kind, Ledger
from labkit.ledger.notices import NoticeKind
from labkit.programs.awaited_lines import AwaitedLine
from labkit.programs.diagnosis import Diagnosis, ProbedScript, crashed
from labkit.programs.program import Program
from labkit.programs.program_lookup import kept_names
from labkit.programs.program_notes import program_notes
from labkit.programs.rejections import diagnose_rejections
from labkit.programs.suspicions import Suspicions
from labkit.programs.tracebacks import MAX_LINE_LENGTH, last_traceback, without_pika_log
from labkit.programs.work_recorder import POLL_INTERVAL, WorkRecorder

LEARNERS_PROGRAMS = ("worker.py", "producer.py")
REJECTION_DELAY = 1.0  # seconds for which the workers must have rejected everything before the lab says so
IDLE_DELAY = 0.5  # seconds until a probe has taken back its report that a program is idle
SILENT_TIME = (
    10.0  # seconds without output or traffic, after which a worker that never looks idle counts as finished
)
OUTPUT_LINES = 5
OUTPUT_DELAY = 2.0  # seconds for which a line must look hopeless before the lab says so
REPORT_TIMEOUT = 2.0  # seconds for a worker to get from its last print() to its ack, on a busy computer


def is_learners_program(command: object) -> bool:
    """Return True for the name of a program that learners edit: ``worker.py``, ``producer.py``, or one from ``%%keep``.

    Lessons demonstrate mistakes on purpose in files with other names.
    """
    return isinstance(command, str | Path) and Path(command).name in (*LEARNERS_PROGRAMS, *kept_names)


def with_output(program: Program, diagnosis: Diagnosis) -> Diagnosis:
    """Return the diagnosis with the program's last lines added."""
    lines = without_pika_log(program.output.strip())[-OUTPUT_LINES:]
    output = "\n".join(line[:MAX_LINE_LENGTH] for line in lines)
    evidence = f"{_name(program)}'s last output was:\n{output}"
    if program.exit_code and (traceback := last_traceback(program.output)):
        evidence = traceback.text
    elif not output:
        evidence = f"{_name(program)} hasn't printed anything."
    return diagnosis._replace(do=f"{diagnosis.do}\n\n{evidence}".lstrip())


def _name(program: Program) -> str:
    """Return a program's name without the number that the lab gives the first unnamed copy of a script."""
    return re.sub(r"\.py-1$", ".py", program.name)


def broken(program: Program, diagnosis: Diagnosis) -> BrokenProgramError:
    """Return the error that reports a program's mistake."""
    return BrokenProgramError(
        diagnosis.what, do=diagnosis.do, name=program.name, exit_code=program.exit_code, output=program.output
    )


class ProgramProbes:
    """The probed programs of one experiment."""

    def __init__(self, ledger: Ledger, count_ready: Callable[[str], int]) -> None:
        """``count_ready`` asks the broker how many messages are ready in a queue."""
        self._count_ready = count_ready
        self._ledger = ledger
        self._suspicions = Suspicions()
        self._folder: Path | None = None  # where the probes write their reports
        self._count = 0
        self.work = WorkRecorder(ledger)
        self._scripts: dict[Program, ProbedScript] = {}
        self._diagnosed: dict[Program, ProbedScript] = {}  # those whose mistakes are pointed out
        self._progress: object = None
        self._silent: set[Program] = set()  # at the last look, for SILENT_TIME or more
        self._states: dict[Program, tuple[object, float]] = {}  # with the time of the last change

    def start(
        self,
        name: str,
        command: Sequence[str],
        environment: Mapping[str, str],
        queue: str | None,
        *,
        diagnose: bool,
        tapped: bool,
    ) -> Program:
        """Start a Python script, ``[python, script, …]``, with a probe inside. It should consume from ``queue``."""
        if self._folder is None:
            self._folder = Path(tempfile.mkdtemp(prefix="labkit-probes-"))
        self._count += 1
        script = ProbedScript(Path(command[1]), self._folder / f"{self._count}.jsonl", queue, tapped=tapped)
        # The tap must not see the program subscribe before the recorder knows of it.
        with self._ledger.locked():
            program = Program(name, command, script.environment(environment))
            script.reports.secrets = program.secrets
            if tapped:
                self.work.follow(program, script)
        self._scripts[program] = script
        if diagnose:
            self._diagnosed[program] = script
        return program

    def sees(self, program: Program) -> bool:
        """Return True if a probe has seen this program at work, which it doesn't if the program uses another client."""
        return program in self._scripts and self._scripts[program].has_begun

    def subscriptions(self, program: Program, queue: str) -> int:
        """Return how often a program is known to have subscribed to this queue, even if it has left since."""
        script = self._scripts.get(program)
        if script is None:
            return 0
        script.reports.read()
        return script.reports.queues[queue] if "receiving" in script.reports.first else 0

    def has_begun(self, program: Program) -> bool:
        """Return True if a diagnosed program has got to work, so that its run is worth finishing."""
        return program in self._diagnosed and self._diagnosed[program].has_begun

    def is_worker(self, program: Program) -> bool:
        """Return True if a probed program has subscribed or polled, or was started to consume from a queue."""
        script = self._scripts.get(program)
        return script is not None and bool(script.queue or script.reports.queues or script.polls)

    def may_be_working(self, *, tasks_remain: bool) -> bool:
        """Return True if a diagnosed worker may be about to reconnect, or be doing a task that needs no more acks.

        It has finished once all of its threads are waiting, or once it has been silent for a long time.
        """
        workers = [program for program in self._diagnosed.copy() if self.is_worker(program)]
        self._silent.clear()
        # Every program's clock has to run, so this doesn't stop at the first.
        busy = [program for program in workers if self._may_be_working(program, tasks_remain)]
        return bool(busy)

    def _may_be_working(self, program: Program, tasks_remain: bool) -> bool:
        script = self._scripts[program]
        if program.state != "running" or not script.has_begun:
            return False
        reports = script.reports
        # Some main loops never look idle, and a correct worker shouldn't have to wait for the silence.
        can_look_idle = reports.was_idle or "subscribed" not in reports.first
        has_auto_ack = any(record.automatic for record in self._ledger.worker_records().values())
        if not (tasks_remain or (not script.shows_work and (has_auto_ack or can_look_idle))):
            return False
        seconds = self._seconds_unchanged(program, (len(self._ledger), program.output, reports.idle))
        will_poll = script.polls and self._ledger.counts().waiting > 0
        if reports.idle and not will_poll:
            return seconds < IDLE_DELAY
        # Stopping this one would lose its tasks, so only the limit for a stalled run ends the wait.
        if has_auto_ack and can_look_idle and not script.shows_work:
            return True
        if seconds >= SILENT_TIME:
            self._silent.add(program)
        return seconds < SILENT_TIME

    def _seconds_unchanged(self, program: Program, state: object) -> float:
        if program not in self._states or self._states[program][0] != state:
            self._states[program] = (state, time.monotonic())
        return time.monotonic() - self._states[program][1]

    def stalled_programs(self) -> dict[Program, int]:
        """Return the programs that only wait for messages, with the number of deliveries that they haven't answered."""
        stalled = {}
        for program, script in self._scripts.copy().items():
            script.reports.read()
            if script.reports.unanswered and program.state == "running":
                stalled[program] = script.reports.unanswered
        return stalled

    def notes(self) -> list[str]:
        """Return what an explanation of the run should say about the programs, in addition to the notices."""
        scripts = {_name(program): (program, script) for program, script in self._scripts.copy().items()}
        notes = list(program_notes(scripts, self.work, self._ledger))
        if silent := sorted(map(_name, self._silent)):
            notes.append(f"The lab stopped waiting for {listed(silent)} after {SILENT_TIME:g} s of silence")
        return notes

    def polls(self, program: Program) -> bool:
        """Return True if a program is known to fetch its messages instead of subscribing."""
        return program in self._scripts and self._scripts[program].polls

    def position(self, program: Program) -> str:
        """Return the lines that a program is running, each on a new line; "" if that isn't known."""
        script = self._scripts.get(program)
        return "" if script is None or program.exit_code is not None else script.position()

    def record_notices(self) -> None:
        """Record what the probes have seen that an explanation of the run should mention."""
        for program, script in self._scripts.copy().items():
            script.reports.read()
            reports = script.reports.first
            if report := reports.get("second answer"):
                methods = f"{report['first']} {report['second']}"
                self._ledger.record_notice(NoticeKind.SECOND_ANSWER, program.name, methods)
            if report := reports.get("late prefetch"):
                self._ledger.record_notice(NoticeKind.LATE_PREFETCH, program.name, str(report["count"]))
            if report := reports.get("prefetch elsewhere"):
                self._ledger.record_notice(NoticeKind.PREFETCH_ELSEWHERE, program.name, str(report["count"]))
            if self.polls(program):
                self._ledger.record_notice(NoticeKind.POLLS, program.name)
            if "handed off" in reports and script.is_tapped:
                self._ledger.record_notice(NoticeKind.HANDS_OFF, program.name)

    def error(self, program: Program) -> BrokenProgramError | None:
        """Return the error that describes this program's mistake, or None if none has been found.

        A program that was killed, stopped or frozen on purpose isn't expected to work.
        """
        script = self._diagnosed.get(program)
        if script is None or program.signaled or (diagnosis := script.diagnose()) is None:
            return None
        return broken(program, diagnosis)

    @property
    def diagnoses_any(self) -> bool:
        """True if the experiment has a program whose mistakes are pointed out."""
        return bool(self._diagnosed)

    def first_error(self) -> BrokenProgramError | None:
        """Return the error for the first program with a mistake, or None if there is none."""
        return next(filter(None, map(self.error, list(self._diagnosed))), None)

    def warn_about_mistakes(self, grace: float = REJECTION_DELAY) -> None:
        """Show each mistake once, however many copies of a program make it, and let the experiment go on."""
        for program, script in self._diagnosed.copy().items():
            if (error := self.error(program)) and script.has_begun:
                self._suspicions.warn(error.what, Diagnosis(error.what, error.do))
            if not program.signaled:
                for remark in (*script.remarks(), *self._unplanned_outage(script)):
                    self._suspicions.warn(remark.what, remark)
        self._check_rejections(grace)
        self._check_caught_errors()

    def _unplanned_outage(self, script: ProbedScript) -> Iterator[Diagnosis]:
        """Yield the traceback if one of pika's errors has crashed a script. Lessons cause those on purpose, too."""
        report = script.reports.first.get("outage")
        if report is None or self._ledger.actions or self._ledger.downtimes():
            return
        if traceback := last_traceback(report["traceback"]):
            who = script.name if report["is_main"] else f"A thread of {script.name}"
            yield crashed(who, traceback)

    def raise_if_stuck(self) -> None:
        """Raise BrokenProgramError if a program has a mistake, and the experiment has stopped making progress."""
        self.warn_about_mistakes()
        if (error := self.first_error()) and self._is_stuck():
            raise error

    def _is_stuck(self) -> bool:
        """Return True if no task has been started for the first time, or worked on, for ``OUTPUT_DELAY`` seconds."""
        counts = self._ledger.counts()
        started = {event.task_id for event in self._ledger.events({Kind.STARTED})}
        progress = (counts.done, len(started))
        is_idle = progress == self._progress and not (
            self.work.is_in_callback() or self._ledger.pending_ids()
        )
        self._progress = progress
        return self._suspicions.has_lasted("stuck", is_idle, OUTPUT_DELAY)

    def await_finished_task(self, program: Program, text: str) -> None:
        """If a worker has printed "sent" as its last step before the ack, wait until the record shows that too.

        The caller may be about to kill the worker, and a task that was killed in between would count as unfinished.
        """
        script = self._scripts.get(program)
        if script is None or not script.shows_work or not script.code.is_done_after_printing("sent"):
            return
        line = AwaitedLine(_name(program), text, program.output, script.strings)

        def is_settled() -> bool:
            return line.is_in_record(self._ledger) or program.exit_code is not None

        if line.is_about_work and text.startswith("sent"):
            becomes_true(is_settled, REPORT_TIMEOUT, poll=POLL_INTERVAL)

    def check_awaited_line(self, program: Program, text: str, *, publishing: bool) -> bool:
        """Return True if the experiment should go on although the program hasn't printed ``text``.

        That's the case if the record shows the step that one of the course's lines stands for, or, after a warning,
        if that line isn't coming. ``publishing`` says whether more tasks may still be published.
        """
        script = self._diagnosed.get(program)
        if script is None or program.signaled:
            return False
        has_exited = program.exit_code is not None
        line = AwaitedLine(_name(program), text, program.output, script.strings)
        if text in line.output:
            return True
        self.warn_about_mistakes()
        if not (line.is_about_work or line.is_about_publishing):
            self.raise_if_stuck()
        elif has_exited:
            return self._give_up(program, Diagnosis(f"{line.name} exited without printing {text!r}.", ""))
        elif self.error(program) and self._is_stuck():
            return self._give_up(program, Diagnosis(f"{line.name} hasn't printed {text!r}.", ""))
        is_worker = bool(script.reports.queues)
        has_tasks = self._ledger.counts().published > 0
        diagnosis = None
        has_callback = "subscribed" in script.reports.first
        if "called" in script.reports.first or (not has_callback and (line.output or has_tasks)):
            diagnosis = line.diagnose_wording()
        is_recorded = (script.shows_work and line.is_about_work) or (has_tasks and line.is_about_publishing)
        if diagnosis is not None and is_recorded:
            if line.is_in_record(self._ledger):
                return True
            diagnosis = None
        is_about_task = diagnosis is None and is_worker and not publishing
        if is_about_task:
            diagnosis = line.diagnose_task(self._ledger)
        subject = (program, text)
        if self._suspicions.has_lasted(subject, diagnosis is not None, OUTPUT_DELAY) and diagnosis:
            self._suspicions.forget(subject)
            if is_about_task and self._has_unseen_messages(script):
                return False
            if diagnosis.fatal:
                return self._give_up(program, diagnosis)
            self._announce(subject, program, diagnosis)
        return False

    def _give_up(self, program: Program, diagnosis: Diagnosis) -> bool:
        """Say why the lab has stopped waiting for a program's line, and return True."""
        closures = [closure for closure in self._ledger.closures() if closure.name == _name(program)]
        reason = f"Earlier, {closures[-1].sentence}." if closures else ""
        parts = [reason, "The experiment continues without that line.", diagnosis.do]
        diagnosis = diagnosis._replace(do=" ".join(filter(None, parts)))
        script = self._scripts[program]
        is_traceback_shown = "crash" in script.reports.first or any(self._unplanned_outage(script))
        self._suspicions.warn(
            diagnosis.what, diagnosis if is_traceback_shown else with_output(program, diagnosis)
        )
        return True

    def _has_unseen_messages(self, script: ProbedScript) -> bool:
        """Return True if the script's queue may hold messages that were published without the lab's knowledge."""
        with ignoring(LabError):
            ready = self._count_ready(script.reports.first["consuming"]["queue"])
            return ready > self._ledger.counts().waiting
        return True

    def _check_rejections(self, grace: float) -> None:
        scripts = self._diagnosed.copy()
        for script in scripts.values():
            script.reports.read()
        rejecting = [program for program in scripts if scripts[program].reports.rejections]
        if not rejecting or self.first_error():
            return
        name = scripts[rejecting[0]].name
        counts = self._ledger.counts()
        were_stopped = all(program.signaled for program in rejecting)
        tasks_remain = (
            counts.waiting or counts.in_flight or self._ledger.pending_ids() or not counts.published
        )
        diagnosis = None
        if not counts.done:
            copies = [script.reports for script in scripts.values() if script.name == name]
            diagnosis = diagnose_rejections(
                name, copies, tasks_remain=bool(tasks_remain) and not were_stopped
            )
        if self._suspicions.has_lasted("rejections", diagnosis is not None, grace) and diagnosis:
            self._announce("rejections", rejecting[0], diagnosis)

    def _check_caught_errors(self) -> None:
        """Warn about BlockingConnection's methods in a program that prints its errors and carries on."""
        for program, script in self._diagnosed.copy().items():
            advice = blocking_advice(program.output)
            if advice and script.diagnose() is None and not script.reports.rejections:
                what = f"{script.name} contains code for a different connection class."
                self._announce(script.name, program, Diagnosis(what, advice, fatal=False))

    def _announce(self, subject: Hashable, program: Program, diagnosis: Diagnosis) -> None:
        self._suspicions.warn(subject, with_output(program, diagnosis))

    def close(self) -> None:
        """Stop following the programs, and delete their reports."""
        self.work.close()
        self._diagnosed = {}
        if self._folder is not None:
            shutil.rmtree(self._folder, ignore_errors=True)
            self._folder = None
