"""Start the program that is judged, as a process with a tap of its own: all connections there are the program's."""

import re
import time
from collections.abc import Mapping

import pika

from labkit.base.words import called, plain
from labkit.brokers.guest_password import login_advice
from labkit.brokers.ownership import Ownership
from labkit.management.api_objects import Queue
from labkit.programs import program_environment
from labkit.programs.program import Program
from labkit.tap import amqp_events
from labkit.tap.trial import WireLog, start_tap
from labkit.tools.judge.judged_program.frameworks import is_helper_queue
from labkit.tools.judge.judged_program.program_arguments import WorkerCommand
from labkit.tools.judge.running.task_log import TaskLog

# Variables of the environment that have the queue's name.
QUEUE_VARIABLES = ("QUEUE", "QUEUE_NAME", "AMQP_QUEUE", "RABBITMQ_QUEUE")
FETCH_INTERVAL = 5.0  # seconds in which a program that fetches its tasks does so again
MAX_QUOTED = 240  # characters of its output
SENDER = "sender"  # the name of a program that publishes tasks; all others are workers
QUOTATION = re.compile(r"'s last output was \"| printed nothing\.")  # finds a sentence about its output
# Colors, cursor movements and hyperlinks
_ESCAPE_SEQUENCE = re.compile(r"\x1b(\[[0-?]*[ -/]*[@-~]|\][^\x07\x1b]*(\x07|\x1b\\)|\([0-~])")
_MARKER = re.compile(r"[~^]+")
_STACK_FRAME = re.compile(
    r"at .*(:\d+\)?|\((Native Method|Unknown Source)\))|from \S+:\d+:in .*|\.{3} \d+ more"
    r"|Emitted 'error' event on .*"
)
_QUEUE = re.compile(r"queue '(.+?)' in vhost")
_ERROR = re.compile(
    r"(?i)error|exception|fatal|panic|traceback|refused|denied|cannot|could not|failed|\wtimeout[(:]"
)


class TappedProgram(Program):
    """The program that ``command`` starts, called ``name``; ``log`` records what it does with its tasks.

    ``heartbeat`` (seconds) is what RabbitMQ proposes to it; with ``heartbeat_in_url`` its address asks for that, too.
    ``variables`` are added to its environment. The tap keeps it away from the queues that aren't in ``ownership``.
    """

    def __init__(
        self,
        name: str,
        command: WorkerCommand,
        *,
        parameters: pika.ConnectionParameters,
        ownership: Ownership,
        log: TaskLog,
        heartbeat: int | None = None,
        heartbeat_in_url: bool = False,
        variables: Mapping[str, str] | None = None,
    ) -> None:
        self.worker = command
        self._log = log
        self.wire = WireLog()  # what the program and RabbitMQ say to each other
        self.stopped_by_judge = False
        self.tap = start_tap(parameters, log.listener(self.wire), heartbeat=heartbeat, ownership=ownership)
        if heartbeat_in_url:
            self.tap.parameters.heartbeat = heartbeat
        try:
            url = program_environment.url_with_password(self.tap.parameters)
            environment = program_environment.environment(url, self.tap.parameters)
            environment |= dict.fromkeys(QUEUE_VARIABLES, log.queue)
            words, own_variables = command.filled_in(name=name, queue=log.queue, url=url)
            super().__init__(name, words, {**environment, **own_variables, **(variables or {})})
        except BaseException:
            self.tap.close()
            raise

    @property
    def consumes(self) -> bool:
        """Return True if it has subscribed to the trial's queue, or fetches from it."""
        return self._subscription is not None or self.fetches

    @property
    def fetches(self) -> bool:
        """Return True if it asks for each task (basic.get) instead of subscribing."""
        return self.wire.fetches(self._log.queue)

    @property
    def away(self) -> bool:
        """Return True while it has no consumer, and does not fetch either: it may wait before it connects again."""
        silent = time.perf_counter() - self.wire.last_event > FETCH_INTERVAL
        return not self.wire.subscribed and (silent or not self.fetches)

    @property
    def prefetch(self) -> int:
        """Return the prefetch count of its newest consumer; 0 is no limit."""
        return self._subscription.prefetch if self._subscription else 0

    @property
    def _subscription(self) -> amqp_events.Subscribed | None:
        subscribed = self.wire.all(amqp_events.Subscribed)
        return next((each for each in reversed(subscribed) if each.queue == self._log.queue), None)

    @property
    def declaration(self) -> Queue | None:
        """Return how it has declared the trial's queue; None if it has not."""
        declared = self.wire.all(amqp_events.QueueDeclared)
        return next((each.settings for each in reversed(declared) if each.queue == self._log.queue), None)

    @property
    def other_queue(self) -> str:
        """Return another queue than the trial's from which it consumes and others may, too; "" if there is none."""
        declared = self.wire.all(amqp_events.QueueDeclared)
        private = {each.queue for each in declared if each.settings.private}
        others = sorted(self.wire.queues - private - {self._log.queue})
        return next((queue for queue in others if not is_helper_queue(queue)), "")

    @property
    def refusal(self) -> tuple[int, str] | None:
        """Return a reply code of RabbitMQ that names a queue, and that queue: it does not exist, or is another one."""
        for closed in self.wire.all(amqp_events.ChannelClosed):
            if found := _QUEUE.search(closed.text):
                return closed.code, found[1]
        return None

    @property
    def ended(self) -> bool:
        if self.exit_code is None:
            return False
        self.wire.ended = self.wire.ended or time.perf_counter()
        return True

    @property
    def last_output(self) -> str:
        """Return a sentence with the last error that it printed, or else its last line."""
        last = last_message(self.output)
        subject = "The sender" if self.name == SENDER else "The worker"
        if not last:
            return f"{subject} printed nothing."
        return f'{subject}\'s last output was "{plain(called(last, MAX_QUOTED))}".'

    def advice_on_connecting(self) -> str:
        """Return what to change if it does not consume from its queue."""
        if advice := login_advice(self.output):
            return advice
        if self.ended:
            return (
                "Run the worker by hand and read its output. Use --arguments to change the arguments that the judge"
                " passes."
            )
        if queues := sorted(queue for queue in self.wire.queues if not is_helper_queue(queue)):
            return f"The worker consumes from {', '.join(queues)}. Make it read the queue name from its arguments."
        if self.wire.heartbeat is not None:
            return "The worker is connected, but it isn't consuming from any queue. Make sure that it subscribes."
        return (
            "The worker never connected to the judge's address. Make it read the address from the AMQP_URL environment"
            " variable, or pass {url} in --arguments."
        )

    def kill(self) -> None:
        self.stopped_by_judge, self.wire.ended = True, time.perf_counter()
        super().kill()

    def close(self, timeout: float = 0.0) -> None:
        """End the process, then its tap. Harmless when repeated."""
        try:
            super().close(timeout)
        finally:
            self.tap.close()


def last_message(output: str) -> str:
    """Return the last line about an error, or else the last line that says something.

    The lines of a stack trace below an error in Java, Node or Ruby are left out, and so are color codes.
    """
    lines: list[str] = []
    for line in filter(None, map(str.strip, _ESCAPE_SEQUENCE.sub("", output).splitlines())):
        if _MARKER.fullmatch(line):  # it marks a place in the source line above it
            del lines[-1:]
        elif not _STACK_FRAME.fullmatch(line):
            lines.append(line)
    return next(iter([*list(filter(_ERROR.search, lines))[-1:], *lines[-1:]]), "")
