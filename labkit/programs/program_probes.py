"""Keep track of the probes in an experiment's programs, and raise an error once one of them has found a mistake."""

from __future__ import annotations

import re
import shutil
import tempfile
import time
from collections.abc import Callable, Hashable, Mapping, Sequence
from pathlib import Path

from labkit.base.log import ignoring
from labkit.clients.connection_classes import blocking_advice
from labkit.errors import BrokenProgramError, LabError
from labkit.ledger import Ledger
from labkit.ledger.notices import NoticeKind
from labkit.programs.awaited_lines import AwaitedLine
from labkit.programs.diagnosis import Diagnosis, ProbedScript
from labkit.programs.program import Program
from labkit.programs.program_lookup import kept_names
from labkit.programs.rejections import diagnose_rejections
from labkit.programs.suspicions import Suspicions
from labkit.programs.tracebacks import MAX_LINE_LENGTH, without_pika_log
from labkit.programs.work_recorder import WorkRecorder

LEARNERS_PROGRAMS = ("worker.py", "producer.py")
GRACE_TIME = (
    1.0  # seconds that a wait continues after a mistake: the caller may be waiting for that very mistake
)
OUTPUT_LINES = 5
OUTPUT_DELAY = 2.0  # seconds for which a line must look hopeless before the lab says so


def is_learners_program(command: object) -> bool:
    """Return True for the name of a program that learners edit: ``worker.py``, ``producer.py``, or one from ``%%keep``.

    Lessons demonstrate mistakes on purpose in files with other names.
    """
    return isinstance(command, str) and Path(command).name in (*LEARNERS_PROGRAMS, *kept_names)


def with_output(program: Program, diagnosis: Diagnosis) -> Diagnosis:
    """Return the diagnosis with the program's last lines added."""
    lines = without_pika_log(program.output.strip())[-OUTPUT_LINES:]
    output = "\n".join(line[:MAX_LINE_LENGTH] for line in lines)
    evidence = f"{_name(program)}'s last output was:\n{output}"
    if not output:
        evidence = f"{_name(program)} hasn't printed anything."
    return diagnosis._replace(do=f"{diagnosis.do}\n\n{evidence}")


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
        self._diagnosed: dict[Program, ProbedScript] = {}  # those whose mistakes end the experiment
        self._first_noticed: dict[Program, float] = {}  # monotonic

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
            if script.shows_work:
                self.work.follow(program, script)
        self._scripts[program] = script
        if diagnose:
            self._diagnosed[program] = script
        return program

    def __contains__(self, program: Program) -> bool:
        return program in self._scripts

    def has_yet_to_subscribe(self, program: Program) -> bool:
        """Return True if the probe would have seen this program subscribe, and hasn't."""
        script = self._scripts.get(program)
        if script is None or not script.shows_work:
            return False
        script.reports.read()
        return "subscribed" not in script.reports.first

    def has_subscribed(self, program: Program, queue: str) -> bool:
        """Return True if a program is known to have subscribed to this queue, even if it has left since."""
        script = self._scripts.get(program)
        if script is None:
            return False
        script.reports.read()
        return bool(script.reports.first.get("subscribed", {}).get("queue") == queue)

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
            if "subscribed" in reports and script.code.hands_off:
                self._ledger.record_notice(NoticeKind.HANDS_OFF, program.name)

    def error(self, program: Program) -> BrokenProgramError | None:
        """Return the error that describes this program's mistake, or None if none has been found.

        A program that was killed, stopped or frozen on purpose isn't expected to work.
        """
        script = self._diagnosed.get(program)
        if script is None or program.signaled or (diagnosis := script.diagnose()) is None:
            return None
        return broken(program, diagnosis)

    def raise_if_broken(self, grace: float = GRACE_TIME) -> None:
        """Raise BrokenProgramError for the first program with a mistake that was noticed ``grace`` seconds ago."""
        now = time.monotonic()
        for program in list(self._diagnosed):
            if (error := self.error(program)) and now - self._first_noticed.setdefault(program, now) >= grace:
                raise error
        self._check_rejections(grace)
        self._check_caught_errors()

    def check_awaited_line(self, program: Program, text: str, *, publishing: bool) -> bool:
        """Raise BrokenProgramError if the program is never going to print ``text``, and warn if that is likely.

        ``publishing`` says whether more tasks may still be published. Returns True if the program words its output
        differently, and the record shows that it has taken the step that the text stands for.
        """
        script = self._diagnosed.get(program)
        if script is None or program.signaled:
            return False
        line = AwaitedLine(_name(program), text, program.output, script.strings)
        is_worker = "subscribed" in script.reports.first
        diagnosis = None
        if "called" in script.reports.first or (
            not is_worker and (line.output or self._ledger.counts().published)
        ):
            diagnosis = line.diagnose_wording()
        if diagnosis is not None and script.shows_work and line.is_about_work:
            if line.is_in_record(self._ledger):
                return True
            diagnosis = None
        is_about_task = diagnosis is None and is_worker and not publishing
        if is_about_task:
            diagnosis = line.diagnose_task(self._ledger)
        subject = (program, text)
        if self._suspicions.has_lasted(subject, diagnosis is not None, OUTPUT_DELAY) and diagnosis:
            self._suspicions.forget(subject)
            if not (is_about_task and self._has_unseen_messages(script)):
                self._announce(subject, program, diagnosis)
        return False

    def _has_unseen_messages(self, script: ProbedScript) -> bool:
        """Return True if the script's queue may hold messages that were published without the lab's knowledge."""
        with ignoring(LabError):
            ready = self._count_ready(script.reports.first["subscribed"]["queue"])
            return ready > self._ledger.counts().waiting
        return True

    def _check_rejections(self, grace: float) -> None:
        scripts = self._diagnosed.copy()
        for script in scripts.values():
            script.reports.read()
        rejecting = [program for program in scripts if scripts[program].reports.rejections]
        if not rejecting:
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
        # The experiment may be about to replace the workers that it has stopped.
        if diagnosis and were_stopped:
            diagnosis = diagnosis._replace(fatal=False)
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
        diagnosis = with_output(program, diagnosis)
        if diagnosis.fatal:
            raise broken(program, diagnosis)
        self._suspicions.warn(subject, diagnosis)

    def close(self) -> None:
        """Stop following the programs, and delete their reports."""
        self.work.close()
        self._diagnosed = {}
        if self._folder is not None:
            shutil.rmtree(self._folder, ignore_errors=True)
            self._folder = None
