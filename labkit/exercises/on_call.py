"""On call: run a system in which one line of a program is wrong, and check it when the learner has fixed that line."""

import html
import random
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from labkit.base import checks
from labkit.base.machine_load import TOO_BUSY, LoadWatch
from labkit.base.notebook import show
from labkit.base.words import duration, listed, plural
from labkit.errors import ProgramError, WaitTimeoutError
from labkit.exercises.shared.exercise import Exercise, Graded, NotAttempted, TooBusy, Wrong, expect
from labkit.exercises.shared.outages import watching_for_outage
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.lesson import card
from labkit.lesson.management_page import page
from labkit.lesson.program_file import NO_LESSON, ProgramFile
from labkit.programs.program import Program

FOLDER = Path("on_call")  # with the programs, beside the notebook
BUG_TIMEOUT = 60.0  # seconds until the effect of the bug must show
ENOUGH = 50  # emails by which a fixed system is checked: ten seconds
ANSWER_TIMEOUT = 6.0  # seconds after the last email in which all must be acknowledged or rejected
MAX_EMAIL_SECONDS = 2.0  # from publishing to the answer; an email with an attachment takes 0.6

WORKER = '''"""python worker.py NAME QUEUE: send emails. Two copies of this program run at once."""
import os
import sys
import time

import pika

name, queue = sys.argv[1:]
parameters = pika.URLParameters(os.environ["AMQP_URL"])
parameters.client_properties = {"connection_name": name}


def send_email(body):
    if b"nobody" in body:
        raise ValueError("this email has no recipient")
    time.sleep(body.count(b".") / 10)


def work(channel, method, properties, body):
    try:
        send_email(body)
    except ValueError as error:
        print("rejected", body, repr(error))
        channel.basic_reject(method.delivery_tag, requeue=False)
        return
    print("sent", body)
    channel.basic_ack(method.delivery_tag)


channel = pika.Connection(parameters).channel()
channel.basic_qos(prefetch_count=1)
channel.basic_consume(queue, work)
while channel.is_open:
    time.sleep(1)
'''
PRODUCER = '''"""python producer.py QUEUE: publish five emails per second, every other one with an attachment."""
import os
import sys
import time
from queue import SimpleQueue

import pika

queue = sys.argv[1]
number = 1
parameters = pika.URLParameters(os.environ["AMQP_URL"])
parameters.client_properties = {"connection_name": "shop"}
channel = pika.Connection(parameters).channel()
answers = SimpleQueue()
channel.confirm_delivery(lambda frame: answers.put(frame.method.NAME))
channel.add_on_return_callback(lambda *_: answers.put("no such queue"))
started = time.monotonic()
while True:
    email = f"email {number} to {'nobody' if number % 9 == 0 else 'ada'} ."
    if number % 2 == 0:
        email += "....."
    properties = pika.BasicProperties(delivery_mode=2, message_id=str(number))
    channel.basic_publish("", queue, email, properties, mandatory=True)
    answer = answers.get(timeout=30)  # seconds
    if answer != "Basic.Ack":
        sys.exit(answer)
    print("published", email)
    time.sleep(max(0, started + number / 5 - time.monotonic()))
    number += 1
'''
PROGRAMS = {"worker.py": WORKER, "producer.py": PRODUCER}


@dataclass(frozen=True)
class InjectedBug:
    """A wrong line in one of the programs."""

    call: str  # the words of the caller
    file: str
    right: str
    wrong: str
    shows: Callable[[OnCallIncident], object]  # returns True once its effect can be seen
    hint: str
    why: str

    def broken(self) -> dict[str, str]:
        """Return the source of all programs, with this bug, by file name."""
        assert PROGRAMS[self.file].count(self.right) == 1
        return {**PROGRAMS, self.file: PROGRAMS[self.file].replace(self.right, self.wrong)}


CAUSES = {
    "requeue loop": InjectedBug(
        call="“Emails kept arriving later and later, and now they've stopped altogether.”",
        file="worker.py",
        right="requeue=False",
        wrong="requeue=True",
        shows=lambda incident: incident.seen(Kind.REQUEUED) > 20,
        hint="Which emails keep showing up in the workers' logs? What do the workers tell RabbitMQ to do with them?",
        why="Emails that could never be sent were requeued and immediately redelivered, which kept both workers busy"
        " (lesson 06). The RedeliveryLoop alert would have caught this.",
    ),
    "missing reject": InjectedBug(
        call="“No emails are going out. Restarting the workers helps, but only for a few seconds.”",
        file="worker.py",
        right="        channel.basic_reject(method.delivery_tag, requeue=False)\n",
        wrong="",
        shows=lambda incident: incident.lab.ledger.counts().waiting > 10,
        hint="Each worker is holding one email and sitting idle. What was the last thing each worker printed?",
        why="When an email had no recipient, the worker neither acknowledged nor rejected it. With prefetch_count=1,"
        " RabbitMQ then stopped delivering to that worker (lesson 03). The NothingAcknowledged alert would have"
        " caught this.",
    ),
    "double ack": InjectedBug(
        call="“No emails are going out. I've restarted the workers three times, and they keep exiting.”",
        file="worker.py",
        right="        return\n",
        wrong="",
        shows=lambda incident: all(worker.exit_code is not None for worker in incident.workers),
        hint="The queue has no consumers. What did the workers print last? How many times did they ack or reject"
        " the last email?",
        why="After rejecting an email with no recipient, the worker went on to acknowledge it as well. RabbitMQ"
        " responded by closing the channel, and the worker exited (lesson 03b). The NobodyConsumes alert would have"
        " caught this.",
    ),
    "wrong queue name": InjectedBug(
        call="“Nobody is getting any emails. There are no errors anywhere, and the queue is empty.”",
        file="producer.py",
        right='channel.basic_publish("", queue, email, properties, mandatory=True)',
        wrong='channel.basic_publish("", queue + "s", email, properties)',
        shows=lambda incident: len(incident.published()) > 10,
        hint="The shop says it's publishing, but nothing is being delivered. Where are its emails going?",
        why="The emails were published to a queue that doesn't exist. Without mandatory=True, that isn't an error,"
        " even with confirms (lesson 07). The Unroutable alert would have caught this.",
    ),
    "no prefetch limit": InjectedBug(
        call="“Some emails arrive right away, but others take minutes. Two workers should be enough!”",
        file="worker.py",
        right="channel.basic_qos(prefetch_count=1)\n",
        wrong="",
        shows=lambda incident: incident.lab.ledger.counts().in_flight > 8,
        hint="Compare how many emails each worker is holding. Why isn't the idle worker helping out?",
        why="Without a prefetch limit, RabbitMQ delivered the emails round-robin, so every email with an attachment"
        " went to the same worker (lesson 05).",
    ),
}


def _write_programs(cause: InjectedBug) -> None:
    """Write the programs with this bug, and back up the learner's fix for the previous one."""
    for name, text in cause.broken().items():
        file = ProgramFile(str(FOLDER / name))
        # Release 0.10 didn't record what it wrote.
        if any(file.contains(bug.broken()[name]) for bug in CAUSES.values()):
            file.adopt()
        # Saying which file it was gives nothing away, because the edit was for the previous incident.
        if backup := file.write(NO_LESSON, text):
            print(f"Your previous version of {name} is now in {backup}.")


class OnCallIncident(Exercise):
    """One call: ``logs()`` prints the programs' output; ``check()`` runs the programs as they are now."""

    lab: Lab

    def __init__(self, lab: Lab, cause: InjectedBug) -> None:
        super().__init__(
            "On call",
            self._judge,
            hints=[
                "Open the queue's page in the management UI. Which count is growing: Ready, Unacked, or neither?"
                " How many consumers are there?",
                cause.hint,
                f"One line of {cause.file} is wrong or missing.",
            ],
            solution=f"# {cause.file}\n{cause.right.strip()}",
            why=cause.why,
        )
        self.lab, self.cause = lab, cause
        lab.begin()
        failed = lab.queue("failed")
        dead = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": failed}
        self.queue = lab.queue("emails", arguments=dead)
        if not lab.taps:
            lab.tap()
        _write_programs(cause)
        self.workers: list[Program] = []
        self._begin()
        self._began = time.monotonic()
        self._wait_for_the_effect()

    def _wait_for_the_effect(self) -> None:
        with LoadWatch() as load:
            try:
                self.lab.wait(lambda: self.cause.shows(self), "the bug to take effect", BUG_TIMEOUT)
            except WaitTimeoutError:
                if not load.busy:
                    raise
                print(f"The programs are running, but {TOO_BUSY} whether the bug has taken effect.")

    def _begin(self) -> None:
        queue = self.queue
        self.workers = self.lab.program(
            FOLDER / "worker.py", 2, names=["Ada", "Ben"], arguments=["{name}", queue], consumers=queue
        )
        (self.shop,) = self.lab.program(FOLDER / "producer.py", names=["shop"], arguments=[queue])

    def seen(self, kind: Kind) -> int:
        """Return how many events of this kind the ledger has."""
        return sum(1 for _ in self.lab.ledger.events([kind]))

    def logs(self, lines: int = 6) -> None:
        """Print the last lines of each program."""
        for program in (*self.workers, self.shop):
            print(f"{program.name} ({program.state}):\n{program.last_lines(lines)}\n")

    def check(self, answer: object = FOLDER) -> Graded:
        """Run the programs as they are now for ten seconds, and say if the system works."""
        return super().check(answer)

    def _judge(self, folder: Path) -> str:
        for name in PROGRAMS:
            expect(
                (folder / name).is_file(),
                f"{folder / name} is missing. Start a new incident to restore the file.",
            )
        if all(
            (folder / name).read_text("utf-8", "replace") == text
            for name, text in self.cause.broken().items()
        ):
            raise NotAttempted(
                f"You haven't changed either program in the {folder} folder yet. Fix the bug, then run this cell again."
            )
        down = time.monotonic() - self._began
        print("Your programs are running. This takes ten seconds.")
        self.lab.begin()
        self.lab.wait(lambda: self.lab.depth(self.queue)[1] == 0, "the old workers to exit")
        with self.lab.channel() as channel:
            channel.queue_purge(self.queue)
        with watching_for_outage(self.lab.broker.parameters("check of an exercise")), LoadWatch() as load:
            try:
                self._begin()
                self.lab.wait(lambda: len(self.published()) >= ENOUGH, f"{ENOUGH} emails", ENOUGH)
            except (ProgramError, WaitTimeoutError) as error:
                raise Wrong(f"{error.what}\n{error.do}") from error
            verdict = self._check_system(load)
        return f"{verdict}\n{self.cause.why}\nThe incident lasted {duration(down)}."

    def _check_system(self, load: LoadWatch) -> str:
        """Return a sentence about a system that works; raise Wrong for one that does not."""
        ledger, emails = self.lab.ledger, set(self.published()[:ENOUGH])
        if unacknowledged := sum(worker.automatic for worker in ledger.worker_records().values()):
            raise Wrong(
                f"Your workers received {plural(unacknowledged, 'email')} with automatic acknowledgement. What would"
                " happen if a worker crashed?"
            )
        try:
            self.lab.wait(
                lambda: emails <= self._answered().keys(), "every email to be handled", ANSWER_TIMEOUT
            )
        except WaitTimeoutError:
            left = len(emails - self._answered().keys())
            raise (TooBusy if load.busy else Wrong)(
                f"Your workers still haven't acknowledged or rejected {left} of the {len(emails)} emails."
            ) from None
        began = {event.task_id: event.time for event in ledger.events([Kind.PUBLISHED])}
        answered = self._answered()
        slowest = max(answered[email] - began[email] for email in emails)
        if slowest > MAX_EMAIL_SECONDS:
            raise (TooBusy if load.busy else Wrong)(
                f"Every email was handled, but the slowest one took {duration(slowest)}. That's too long."
            )
        return f"All {len(emails)} emails were handled, and none took longer than {duration(slowest)}."

    def published(self) -> list[str]:
        """Return the ids of the emails that the shop printed as published, oldest first."""
        return re.findall(r"^published email (\d+)", self.shop.output, re.M)

    def _answered(self) -> dict[str, float]:
        """Return when each email was acknowledged or rejected, by its id."""
        answers = self.lab.ledger.events([Kind.ACKNOWLEDGED, Kind.REJECTED, Kind.DEAD_LETTERED])
        return {event.task_id: event.time for event in answers if event.task_id}


def start(lab: Lab, cause: str = "") -> OnCallIncident:
    """Write the programs into the folder on_call, start them, and return when the effect of the bug shows.

    ``cause`` is one of ``CAUSES`` (default: at random); UsageError for another one.
    """
    if cause and cause not in CAUSES:
        choices = listed([repr(name) for name in CAUSES], "or")
        raise checks.refused("cause", cause, f"Leave it out for a random incident, or use {choices}.")
    incident = OnCallIncident(lab, CAUSES[cause or random.choice(list(CAUSES))])
    title, address = page(lab, "queues", incident.queue)
    link = f'<a href="{html.escape(address)}" target="_blank">Management UI → {html.escape(title)}</a>'
    text = f"{incident.cause.call}\nManagement UI → {title}: {address}"
    show(text, card("question", html.escape(incident.cause.call), link * bool(address)))
    return incident
