"""On call: run a system in which one line of a program is wrong, and check it when the learner has fixed that line."""

from __future__ import annotations

import html
import random
import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from labkit import checks
from labkit.clients.program import Program
from labkit.errors import ProgramError, WaitTimeoutError
from labkit.exercises.exercise import Exercise, Graded, NotAttempted, Wrong, expect
from labkit.exercises.outages import watching_for_outage
from labkit.lab import Lab
from labkit.ledger import Kind
from labkit.lesson import card
from labkit.lesson.management_page import page
from labkit.notebook import show
from labkit.words import listed, plural, seconds

FOLDER = Path("on_call")  # with the programs, beside the notebook
BUG_TIMEOUT = 60.0  # seconds until the effect of the bug must show
ENOUGH = 50  # mails by which a fixed system is checked: ten seconds
ANSWER_TIMEOUT = 6.0  # seconds after the last mail in which all must be acknowledged or rejected
MAX_MAIL_SECONDS = 2.0  # from publishing to the answer; a mail with an attachment takes 0.5

WORKER = '''"""python worker.py NAME QUEUE: sends mails. Two of these run."""
import os
import sys
import time

import pika

name, queue = sys.argv[1:]
parameters = pika.URLParameters(os.environ["AMQP_URL"])
parameters.client_properties = {"connection_name": name}


def do(body):
    if b"nobody" in body:
        raise ValueError("this mail has no address")
    time.sleep(body.count(b".") / 10)


def work(channel, method, properties, body):
    try:
        do(body)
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
PRODUCER = '''"""python producer.py QUEUE: the shop's mails, five a second. Every second one has an attachment."""
import os
import sys
import time
from queue import SimpleQueue

import pika

queue, number = sys.argv[1], 1
parameters = pika.URLParameters(os.environ["AMQP_URL"])
parameters.client_properties = {"connection_name": "shop"}
channel, answers = pika.Connection(parameters).channel(), SimpleQueue()
channel.confirm_delivery(lambda frame: answers.put(frame.method.NAME))
channel.add_on_return_callback(lambda *_: answers.put("no such queue"))
while True:
    mail = f"mail {number} to {'nobody' if number % 9 == 0 else 'ada'} ."
    if number % 2 == 0:
        mail += "...."
    about = pika.BasicProperties(delivery_mode=2, message_id=str(number))
    channel.basic_publish("", queue, mail, about, mandatory=True)
    answer = answers.get(timeout=30)  # seconds
    if answer != "Basic.Ack":
        sys.exit(answer)
    print("published", mail)
    number += 1
    time.sleep(0.2)  # seconds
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
    "round and round": InjectedBug(
        call="“Mails come later and later, and then none at all.”",
        file="worker.py",
        right="requeue=False",
        wrong="requeue=True",
        shows=lambda incident: incident.seen(Kind.REQUEUED) > 20,
        hint="Which mails do the workers print again and again? How do they answer the broker?",
        why="Mails that cannot be sent were requeued, redelivered at once, and kept both workers busy (lesson 06)."
        " The alert for it is RedeliveryLoop.",
    ),
    "no answer": InjectedBug(
        call="“No mail goes out. After a restart it works, for some seconds.”",
        file="worker.py",
        right="        channel.basic_reject(method.delivery_tag, requeue=False)\n",
        wrong="",
        shows=lambda incident: incident.lab.ledger.counts().waiting > 10,
        hint="Each worker holds one mail, and does nothing. What did it print last?",
        why="For a mail without an address the worker sent no answer, neither ack nor reject. With prefetch_count=1 the"
        " broker then sends it no other mail (lesson 03). The alert for it is NothingAcknowledged.",
    ),
    "the pill": InjectedBug(
        call="“No mail goes out. I have started the workers three times, and each time they ended again.”",
        file="worker.py",
        right="        return\n",
        wrong="",
        shows=lambda incident: all(worker.exit_code is not None for worker in incident.workers),
        hint="There are no consumers. What did the workers print last? How often did they answer the broker?",
        why="After a mail without an address the worker went on, and sent a second answer for it. RabbitMQ closes the"
        " channel then, and the worker ended (lesson 03b). The alert for it is NobodyConsumes.",
    ),
    "another name": InjectedBug(
        call="“Nobody gets a mail. There is no error anywhere, and the queue is empty.”",
        file="producer.py",
        right='channel.basic_publish("", queue, mail, about, mandatory=True)',
        wrong='channel.basic_publish("", queue + "s", mail, about)',
        shows=lambda incident: len(incident.published()) > 10,
        hint="The shop prints that it publishes, but no mail is delivered. Where do its mails go?",
        why="The mails went to a queue that does not exist. Without mandatory=True that is not an error, not even with"
        " confirms (lesson 07). The alert for it is Unroutable.",
    ),
    "one has it all": InjectedBug(
        call="“Some mails arrive at once, others take minutes. Two workers should be enough!”",
        file="worker.py",
        right="channel.basic_qos(prefetch_count=1)\n",
        wrong="",
        shows=lambda incident: incident.lab.ledger.counts().in_flight > 8,
        hint="Compare how many mails the two workers hold. Why does the other one not help?",
        why="Without a prefetch count the broker sends the mails to the workers in turn, and all mails with attachments"
        " went to the same worker (lesson 05).",
    ),
}


class OnCallIncident(Exercise):
    """One call: ``logs()`` prints the programs' output; ``check()`` runs the programs as they are now."""

    lab: Lab

    def __init__(self, lab: Lab, cause: InjectedBug) -> None:
        super().__init__(
            "On call",
            self._judge,
            hints=[
                "On the queue's page: does Ready grow, does Unacked grow, or neither? How many consumers are there?",
                cause.hint,
                f"One line of {cause.file} is wrong or missing.",
            ],
            solution=f"# {cause.file}\n{cause.right.strip()}",
            why=cause.why,
        )
        self.lab, self.cause = lab, cause
        lab.begin()
        refused = lab.queue("refused")
        dead = {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": refused}
        self.queue = lab.queue("mails", arguments=dead)
        if not lab.taps:
            lab.tap()
        FOLDER.mkdir(exist_ok=True)
        for name, text in cause.broken().items():
            (FOLDER / name).write_text(text, encoding="utf-8")
        self.workers: list[Program] = []
        self._begin()
        self._began = time.monotonic()
        lab.wait(lambda: cause.shows(self), "the effect of the bug", BUG_TIMEOUT)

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
                (folder / name).is_file(), f"{folder / name} is missing. Start a new incident to get it back."
            )
        if all(
            (folder / name).read_text("utf-8", "replace") == text
            for name, text in self.cause.broken().items()
        ):
            raise NotAttempted(
                f"Both programs in the folder {folder} are as they were. Fix one of them, and check again."
            )
        down = time.monotonic() - self._began
        print("Your programs are running. This takes ten seconds.")
        self.lab.begin()
        self.lab.wait(lambda: self.lab.depth(self.queue)[1] == 0, "the end of the old workers")
        with self.lab.channel() as channel:
            channel.queue_purge(self.queue)
        with watching_for_outage(self.lab.broker.parameters("check of an exercise")):
            try:
                self._begin()
                self.lab.wait(lambda: len(self.published()) >= ENOUGH, f"{ENOUGH} mails", ENOUGH)
            except (ProgramError, WaitTimeoutError) as error:
                raise Wrong(f"{error.what}\n{error.do}") from error
            verdict = self._check_system()
        return f"{verdict}\n{self.cause.why}\nThe shop could not send its mails for {seconds(down)}."

    def _check_system(self) -> str:
        """Return a sentence about a system that works; raise Wrong for one that does not."""
        ledger, mails = self.lab.ledger, set(self.published()[:ENOUGH])
        if unacknowledged := ledger.counts().handed_over:
            raise Wrong(
                f"{plural(unacknowledged, 'mail')} went to workers that acknowledge nothing. What if one of them"
                " crashes?"
            )
        try:
            self.lab.wait(lambda: mails <= self._answered().keys(), "all answers", ANSWER_TIMEOUT)
        except WaitTimeoutError:
            left = len(mails - self._answered().keys())
            raise Wrong(f"Of {len(mails)} mails {left} are not acknowledged or rejected yet.") from None
        began = {event.task_id: event.time for event in ledger.events([Kind.PUBLISHED])}
        answered = self._answered()
        slowest = max(answered[mail] - began[mail] for mail in mails)
        expect(
            slowest <= MAX_MAIL_SECONDS, f"Every mail was answered, but one of them after {seconds(slowest)}."
        )
        return f"{len(mails)} mails, and each was answered within {seconds(slowest)}."

    def published(self) -> list[str]:
        """Return the ids of the mails that the shop printed as published, oldest first."""
        return re.findall(r"^published mail (\d+)", self.shop.output, re.M)

    def _answered(self) -> dict[str, float]:
        """Return when each mail was acknowledged or rejected, by its id."""
        answers = self.lab.ledger.events([Kind.ACKNOWLEDGED, Kind.REJECTED, Kind.DEAD_LETTERED])
        return {event.task_id: event.time for event in answers if event.task_id}


def start(lab: Lab, cause: str = "") -> OnCallIncident:
    """Write the programs into the folder on_call, start them, and return when the effect of the bug shows.

    ``cause`` is one of ``CAUSES`` (default: at random); UsageError for another one.
    """
    if cause and cause not in CAUSES:
        raise checks.refused("cause", cause, f"Leave it out, or choose from {listed(list(CAUSES), 'or')}.")
    incident = OnCallIncident(lab, CAUSES[cause or random.choice(list(CAUSES))])
    title, address = page(lab, "queues", incident.queue)
    link = f'<a href="{html.escape(address)}" target="_blank">Management page → {html.escape(title)}</a>'
    text = f"{incident.cause.call}\nManagement page → {title}: {address}"
    show(text, card("question", html.escape(incident.cause.call), link * bool(address)))
    return incident
