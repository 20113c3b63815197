"""Wait until new programs are at work, and explain why if they never get there."""

from collections.abc import Mapping, Sequence

from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.base.words import plural
from labkit.brokers.guest_password import GUEST_ADVICE, login_advice
from labkit.errors import LabError, ProgramError, QueueMissingError, WaitTimeoutError
from labkit.programs import program_environment
from labkit.programs.diagnosis import diagnose_output, failed_to_connect
from labkit.programs.program import Program
from labkit.programs.program_lookup import script_of, source_of
from labkit.programs.program_probes import ProgramProbes
from labkit.programs.surroundings import BrokerSession, Taps
from labkit.programs.suspicions import Suspicions

EARLY_EXIT_TIME = 1.0  # seconds in which a program that cannot work has ended
POLL_INTERVAL = 0.1  # seconds between two questions to the broker
DEFAULT_PORT = 5672
LOOPBACK_HOSTS = ("localhost", "127.0.0.1", "::1")


class StartupWatch:
    """Watches the start of programs that were given the same ``environment``."""

    def __init__(
        self,
        session: BrokerSession,
        taps: Taps,
        probes: ProgramProbes,
        launched: Sequence[Program],
        environment: Mapping[str, str],
    ) -> None:
        """``launched`` are all the programs of the experiment."""
        self._session = session
        self._taps = taps
        self._probes = probes
        self._launched = launched
        self._environment = environment

    def raise_if_failing(self, started: list[Program]) -> None:
        """Raise ProgramError if one fails before it gets to work. A producer may end early without an error."""

        def all_ended() -> bool:
            statuses = [one.exit_code for one in started]
            for one, status in zip(started, statuses, strict=True):
                if status and not self._probes.has_begun(one):
                    raise self._early_exit(one, None)
            return None not in statuses

        becomes_true(all_ended, EARLY_EXIT_TIME, poll=POLL_INTERVAL / 2)

    def await_consumers(self, started: list[Program], queue: str, before: int, timeout: float) -> None:
        """Return when the broker shows a consumer more for each of them than ``before``."""
        consumers = before
        suspicions = Suspicions()

        def all_consume() -> bool:
            nonlocal before, consumers
            consumers = self.count_consumers(queue)
            # The count alone can mislead, because one of them may have subscribed twice.
            repeats = sum(max(0, self._probes.subscriptions(copy, queue) - 1) for copy in started)
            if consumers - repeats >= before + len(started):
                return True
            # The count stays the same if another worker crashes just as this one subscribes.
            if all(self._seen_subscribing(copy, queue) for copy in started):
                return True
            before = min(before, consumers)  # one that was killed just now was still counted
            self._session.raise_if_cancelled()
            self._session.ownership.raise_refusal()
            have_subscribed = [self._is_past_subscribing(copy, queue) for copy in started]
            return suspicions.has_lasted(queue, all(have_subscribed), EARLY_EXIT_TIME)

        with self._session.reuse_connections():
            in_time = becomes_true(all_consume, timeout, poll=POLL_INTERVAL)
        if not in_time:
            output = "\n".join(f"{one.name}'s last output was:\n{one.last_lines()}" for one in started[:3])
            hint = self._wrong_queue(started, queue)
            if not hint and any(map(self._may_be_misdirected, started)):
                hint = _login_hint(output) or _address_hint(self._environment)
            raise WaitTimeoutError(
                f"After {timeout:g} s, RabbitMQ reports {plural(consumers, 'consumer')} on the queue {queue!r}"
                f" instead of {before + len(started)}.",
                do=f"{hint}{output}",
                limit=timeout,
            )

    def _is_past_subscribing(self, started: Program, queue: str) -> bool:
        """Return True if a program has subscribed, even if it has left since or chose the wrong queue.

        Raises:
            ProgramError: The program is never going to subscribe.
        """
        has_exited = started.exit_code is not None
        error = self._probes.error(started)
        if self._probes.subscriptions(started, queue):
            return True
        if self._probes.has_begun(started):
            return has_exited or error is not None
        if has_exited:
            raise self._early_exit(started, queue)
        if error is not None:
            raise error
        return False

    def _seen_subscribing(self, started: Program, queue: str) -> bool:
        clients = (client for tap in self._taps for client in tap.open)
        # A program that polls never becomes a consumer, so it's ready once it has connected.
        polls = self._probes.polls(started)
        subscribed = (client for client in clients if polls or queue in client.consumers)
        # The tap doesn't look up the process of a client that names its connection.
        return any(
            started.has_process(client.pid) if client.pid else client.name == started.name
            for client in subscribed
        )

    def _may_be_misdirected(self, started: Program) -> bool:
        """Return True if a program failed to connect, or may have connected to a different broker."""
        if any(started.has_process(client.pid) for tap in self._taps for client in tap.open):
            return False
        variables = (*program_environment.URL_VARIABLES, *program_environment.PORT_VARIABLES)
        source = source_of(started.command)
        return failed_to_connect(started.output) or not any(name in source for name in variables)

    def _wrong_queue(self, started: Sequence[Program], expected: str) -> str:
        """Return advice for programs that consume from another queue than the expected one, as the taps see; or ""."""
        seen = [one for tap in self._taps for each in started for one in tap.consuming(each)]
        queues = ", ".join(
            sorted({repr(queue) for one in seen for queue in one.consumers if queue != expected})
        )
        return (
            f"The program is consuming from {queues} instead. Make it use the queue {expected!r}.\n"
            if queues
            else ""
        )

    def count_consumers(self, queue: str) -> int:
        """Return how many consumers the broker reports on a queue."""
        with ignoring(QueueMissingError):  # the program may declare it
            return self._session.depth(queue)[1]
        return 0

    def _early_exit(self, exited: Program, queue: str | None) -> LabError:
        """Return the error for a program that exited before it got to work."""
        status = exited.wait(EARLY_EXIT_TIME)
        if error := self._probes.error(exited):
            return error
        name = script_of(exited.command).name or exited.name
        if diagnosis := diagnose_output(name, exited.output, queue):
            what = diagnosis.what
            do = diagnosis.do
        else:
            when = (
                "immediately" if queue is None else f"before the lab saw it subscribe to the queue {queue!r}"
            )
            what = f"{name} exited {when}, with exit status {status}."
            do = f"Its last output was:\n{exited.last_lines()}"
        if failed_to_connect(exited.output):
            what = f"{name} couldn't connect to RabbitMQ."
            if not login_advice(exited.output):
                do = _address_hint(self._environment) + do
            elif GUEST_ADVICE not in do:
                do = _login_hint(exited.output) + do
        if len(self._launched) > 1:
            what += f" This was the process named {exited.name}."
        return ProgramError(what, do=do, name=exited.name, exit_code=status, output=exited.output)


def _login_hint(output: str) -> str:
    advice = login_advice(output)
    return f"{advice}\n" if advice else ""


def _address_hint(environment: Mapping[str, str]) -> str:
    """Return advice for programs that do not connect to the address that they were given; or ""."""
    host = environment[program_environment.HOST_VARIABLES[0]]
    port = environment[program_environment.PORT_VARIABLES[0]]
    if host in LOOPBACK_HOSTS and port == str(DEFAULT_PORT):
        return ""
    return (
        f"The lab's broker is at {host}:{port}. Make the program connect to the address in the environment variable"
        f" AMQP_URL, or open lab.tap(port={DEFAULT_PORT}) first.\n"
    )
