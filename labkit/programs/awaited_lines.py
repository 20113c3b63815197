"""Explain why a program hasn't printed the text that ``Program.wait_for`` is waiting for.

Only the progress lines of the course's own programs have a known meaning, so only a wait for one of those is given up.
Any other text may still come, and gets at most a warning.
"""

import re
from dataclasses import dataclass

from labkit.ledger import Kind, Ledger, Outcome
from labkit.programs.diagnosis import Diagnosis

_WORKER_LINE = re.compile(r"(?P<verb>started|sent)( (?P<quote>b')?(?P<task>(task|email) \d+)[ .']*)?")
_PRODUCER_LINE = re.compile(r"published email (?P<count>\d+)")
_TASK = re.compile(r"(task|email) \d+")
_WORD = re.compile(r"[A-Za-z]{2,}")
_FIX = "Make the program's print() call and the text in wait_for() match."


@dataclass(frozen=True)
class AwaitedLine:
    """A wait for the program ``name`` to print ``text``.

    Attributes:
        output: What the program has printed so far.
        strings: The string literals in its code, or None if it may also print from other modules.
    """

    name: str
    text: str
    output: str
    strings: str | None

    @property
    def is_about_work(self) -> bool:
        """True if the text is one of the lines with which the course's workers start and finish a task."""
        return bool(_WORKER_LINE.fullmatch(self.text))

    @property
    def is_about_publishing(self) -> bool:
        """True if the text is the line with which the course's producer counts its messages."""
        return bool(_PRODUCER_LINE.fullmatch(self.text))

    def is_in_record(self, ledger: Ledger) -> bool:
        """Return True if the task has been published, started or finished, whichever the line would say."""
        if published := _PRODUCER_LINE.fullmatch(self.text):
            return ledger.counts().published >= int(published["count"])
        line = _WORKER_LINE.fullmatch(self.text)
        if line is None:
            return False
        events = ledger.events({Kind.STARTED if line["verb"] == "started" else Kind.FINISHED})
        tasks = (ledger.task(event.task_id or "") for event in events if event.worker == self.name)
        return any(task is not None and task.body.startswith((line["task"] or "").encode()) for task in tasks)

    def diagnose_wording(self) -> Diagnosis | None:
        """Return a diagnosis if a program that is already at work words its output differently."""
        if self._is_reworded():
            what = f"The lab can't recognize {self.name}'s output: this experiment waits for {self.text!r}."
            return Diagnosis(what, _FIX)
        # A worker's line also has the words of a message that may not have arrived yet.
        if not _WORKER_LINE.fullmatch(self.text) and any(map(self._lacks, _WORD.findall(self.text))):
            return self._still_waiting("The lab can't find that text in the program's code.")
        return None

    def diagnose_task(self, ledger: Ledger) -> Diagnosis | None:
        """Return a diagnosis if a worker has no task to print the line about, given that nobody is publishing."""
        counts = ledger.counts()
        if not counts.published:
            return None
        is_over = counts.waiting + counts.in_flight + counts.handed_over == 0
        line = _WORKER_LINE.fullmatch(self.text)
        if line and line["task"] and (reason := self._why_unavailable(line["task"], ledger)):
            what = f"This experiment waits for {self.name} to print {self.text!r}, but {reason}."
            return Diagnosis(what, "")
        if is_over and line and all(worker.probed for worker in ledger.worker_records().values()):
            return Diagnosis(f"{self.name} hasn't printed {self.text!r}, and there are no tasks left.", "")
        if is_over:
            return self._still_waiting("There are no tasks left to process.")
        return None

    def _still_waiting(self, observation: str) -> Diagnosis:
        what = f"The lab is still waiting for {self.name} to print {self.text!r}."
        return Diagnosis(what, f"{observation} If the line isn't coming, interrupt the run.", fatal=False)

    def _lacks(self, word: str) -> bool:
        return self.strings is not None and word not in self.strings and word not in self.output

    def _is_reworded(self) -> bool:
        # The last line may be incomplete.
        lines = self.output.split("\n")[:-1]
        if _PRODUCER_LINE.fullmatch(self.text):
            progress = [line for line in lines if "published" in line]
            return self._lacks("published") or (len(progress) > 1 and not _PRODUCER_LINE.search(self.output))
        awaited = _WORKER_LINE.fullmatch(self.text)
        if awaited is None:
            return False
        verb = awaited["verb"]
        if self._lacks(verb):
            return True
        if not awaited["task"]:
            return False
        progress = [line for line in lines if verb in line]
        # A single line without a task may be a greeting, such as "worker started".
        is_about_tasks = len(progress) > 1 or any(map(_TASK.search, progress))
        expected = f"{verb} b['\"]" if awaited["quote"] else f"{verb} {_TASK.pattern}"
        return is_about_tasks and not re.search(expected, self.output)

    def _why_unavailable(self, label: str, ledger: Ledger) -> str:
        """Return why the worker can't get the task whose body starts with ``label``; "" if it still might."""
        matches = set()
        for task_id in ledger.task_ids():
            task = ledger.task(task_id)
            if task is None:
                return ""
            if task.body.startswith(label.encode()):
                matches.add(task_id)
        if not matches:
            return f"the lab hasn't seen a message that starts with {label!r}"
        workers = ledger.worker_records()
        if self.name not in workers or matches & set(ledger.delivered_to(self.name)):
            return ""
        done = set(ledger.task_ids(Outcome.DONE))
        for name, worker in workers.items():
            # Only an unacknowledged message can be redelivered.
            if matches <= set(ledger.delivered_to(name)) and (worker.auto_ack or matches <= done):
                return f"RabbitMQ delivered {label} to {name}"
        return ""
