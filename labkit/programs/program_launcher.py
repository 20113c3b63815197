"""Worker processes, and any other programs, for as long as an experiment lasts."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from typing import Any
from urllib.parse import quote

import pika

import labkit.tap
from labkit.base import checks, paths
from labkit.base.ca_file import for_any_client
from labkit.base.location import SERVES
from labkit.base.log import ignoring
from labkit.base.waiting import becomes_true
from labkit.base.words import plural
from labkit.base.worker_names import worker_names
from labkit.clients.worker import Worker
from labkit.clients.worker_settings import WorkerSettings, option_words
from labkit.errors import (
    BrokenProgramError,
    LabError,
    ProgramError,
    QueueMissingError,
    WaitTimeoutError,
)
from labkit.ledger import Ledger
from labkit.ledger.notices import NoticeKind
from labkit.ledger.roster import free_names
from labkit.ledger.task_identity import is_generated
from labkit.ledger.worker_setup import WorkerSetup, setup_of
from labkit.programs import program_environment, program_lookup
from labkit.programs.diagnosis import diagnose_output, failed_to_connect
from labkit.programs.program import Program
from labkit.programs.program_actions import ProgramActions
from labkit.programs.program_lookup import console_python
from labkit.programs.program_probes import ProgramProbes, is_learners_program
from labkit.programs.programs_by_name import ProgramsByName
from labkit.programs.surroundings import BrokerSession, Taps
from labkit.programs.suspicions import Suspicions
from labkit.tap.amqp_events import MOST_KEPT
from labkit.tap.names import PROGRAM_AT_ONCE, PROGRAM_NAME

MAX_PROGRAMS = 50  # at a time: each is a process, and has another one that guards it
CONSUMERS_TIMEOUT = 30.0  # seconds until the broker must show their consumers
EARLY_EXIT_TIME = 1.0  # seconds in which a program that cannot work has ended
POLL_INTERVAL = 0.1  # seconds between two questions to the broker
DISCONNECT_TIMEOUT = 1.0  # seconds for a tap to notice that a program has exited; a silenced one never does
DISCONNECT_POLL_INTERVAL = 0.005  # seconds
DEFAULT_PORT = 5672
WORKER_NAME = "WORKER_NAME"  # the environment variable with which the production worker names its connection
OTHER_THREADS = re.compile(r"thread|concurrent|asyncio|multiprocessing", re.IGNORECASE)
LOOPBACK_HOSTS = ("localhost", "127.0.0.1", "::1")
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
        self._session, self._taps, self._ledger = session, taps, ledger
        self._actions = ProgramActions(taps, ledger)
        self._workers = workers
        self.by_name = ProgramsByName({}, workers)  # the dead ones, too
        self.launched: list[Program] = []  # including those that are still starting
        self.probes = ProgramProbes(ledger, lambda queue: session.depth(queue)[0])
        self._relays: list[labkit.tap.TcpProxy] = []

    # --- starting ----------------------------------------------------------------------------

    def start_workers(
        self,
        n: int,
        queue: str,
        *,
        names: Sequence[str] | None = None,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
        **settings: Any,
    ) -> list[Program]:
        """Start ``labkit worker`` n times; see ``Lab.processes``."""
        options = [f"--queue={queue}", "--name={name}", *option_words(settings)]
        command = [console_python(), "-m", "labkit", "worker", *options]
        url, environment = self._environment(parameters, relay=False)
        if parameters is None and self._taps.latest_parameters is not None:
            environment.pop("AMQP_URLS", None)
        path = ["" if paths.INSTALLED else str(paths.ROOT), environment.get("PYTHONPATH", "")]
        environment |= {
            "LABKIT_BROKER": "remote",
            "LABKIT_AMQP_URL": environment.get("AMQP_URLS", url),  # of every node, for when one is gone
            "LABKIT_MANAGEMENT_URL": self._management_url(),
            "PYTHONPATH": os.pathsep.join(filter(None, path)),
            SERVES: console_python(),
        }
        called = self._names(n, names, "process")
        in_force = vars(WorkerSettings(**settings))

        def launch(name: str, words: Sequence[str], variables: Mapping[str, str]) -> Program:
            self._ledger.routing.roster.enroll(
                setup_of(name, "process", [queue], in_force), self._ledger.now()
            )
            return Program(name, words, variables)

        return self._start(command, called, environment, queue, timeout, launch=launch)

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
        words = program_lookup.command_line(command, arguments)
        stem = Path(command if isinstance(command, str | Path) else words[0]).name
        if diagnose is None:
            diagnose = is_learners_program(command)
        # A list can name any Python, and that one may not have pika.
        probed = isinstance(command, str | Path) and "pika" in _source(words)
        in_order = n is None
        if n is None:
            n = len(names) if isinstance(names, list | tuple) and names else 1
        called = self._names(n, names, stem)
        environment = self._environment(parameters, use_tap=use_tap)[1]
        tapped = isinstance(parameters, labkit.tap.TapParameters) or (parameters is None and use_tap)
        for tap in self._taps:
            tap._watch_work(self.probes.work)
            if names is not None:
                tap.reserve_names(called)
        if works_one_by_one(words):
            environment[PROGRAM_AT_ONCE] = "1"
        began = self._ledger.now()
        started = self._start(
            words,
            called,
            environment,
            consumers,
            timeout,
            named=names is not None,
            in_order=in_order,
            launch=partial(self.probes.start, queue=consumers, diagnose=diagnose, tapped=tapped)
            if probed
            else Program,
        )
        # A tap records a program when it subscribes. Without one, the lab knows none of its settings.
        if consumers is not None and not tapped:
            for name in called:
                self._ledger.routing.roster.enroll(WorkerSetup(name, kind="program"), began)
        return started

    def claim_names(self, wanted: Sequence[str]) -> list[str]:
        """Return names for new threads or programs: the wanted ones, with a number if a live worker has the name."""
        exited = [program for program in self.launched if program.exit_code is not None]
        taken = {program.name for program in self.launched if program not in exited}
        taken |= {worker.name for worker in self._workers if worker.is_alive() and not worker.has_ended}
        # A predecessor's last events must be in the record before its name stands for another worker.
        predecessors = [program for program in exited if program.name not in taken]
        if predecessors:
            self._await_disconnection([program for program in predecessors if program.name in wanted])
            self.probes.work.catch_up()
            self.probes.work.abandon(predecessors)
        consumers = {client.name for tap in self._taps for client in tap.open if client.consumers}
        taken |= consumers - {worker.name for worker in self._workers}
        names = free_names(wanted, taken)
        for name in names:
            self._ledger.routing.roster.vacate(name)
        others = {name: program for name, program in self.by_name.items() if name not in names}
        self.by_name = ProgramsByName(others, self._workers)
        return names

    @property
    def used_names(self) -> set[str]:
        """The names of the experiment's programs and worker threads, including those that have ended."""
        return {*self.by_name, *(worker.name for worker in self._workers)}

    def _names(self, n: int, names: Sequence[str] | None, stem: str) -> Sequence[str]:
        """Return n names that no live program or worker has: like the given ones, or "stem-1", "stem-2", …"""
        checks.whole("count", n, 1, MAX_PROGRAMS)
        others = self.used_names  # metrics are told apart by name
        if names is None:
            numbered = (f"{stem}-{number}" for number in range(1, len(others) + n + 1))
            return [name for name in numbered if name not in others][:n]
        return self.claim_names(worker_names(n, names, others))

    def _environment(
        self, parameters: pika.ConnectionParameters | None, *, relay: bool = True, use_tap: bool = True
    ) -> tuple[str, dict[str, str]]:
        """Return the broker's URL and the environment variables from which programs take it.

        With a ``relay``, one that knows only host and port, and so asks for the virtual host "/", gets the lab's.
        """
        more = {"MANAGEMENT_URL": self._session.broker.management_url or ""}
        if parameters is None and (not use_tap or not self._taps.has_users_tap):
            nodes = [for_any_client(address.amqp)[0] for address in self._session.broker.addresses.values()]
            more["AMQP_URLS"] = ",".join(nodes)
        if parameters is None and use_tap:
            parameters = self._taps.latest_parameters
        if parameters is None:
            parameters = self._session.parameters("program")
            url = self._session.broker.amqp_url
        else:
            url = program_environment.url_with_password(parameters)
        url, trust = for_any_client(url)
        # A tap relays by itself. Nothing can change what a program asks for over TLS.
        needless = isinstance(parameters, labkit.tap.TapParameters) or parameters.virtual_host == "/"
        if relay and not (needless or parameters.ssl_options):
            vhosts = self._session.vhosts_for(parameters.virtual_host)
            self._relays.append(labkit.tap.TcpProxy(parameters, vhosts=vhosts))
            parameters = self._relays[-1].parameters_to(parameters)
        return url, program_environment.environment(url, parameters) | trust | more

    def _management_url(self) -> str:
        """Return the URL of the management API with user and password; "" if there is none."""
        broker = self._session.broker
        if not broker.management_url:
            return ""
        user, password = (quote(text, safe="") for text in broker.management_credentials)
        scheme, _, rest = broker.management_url.partition("://")
        return f"{scheme}://{user}:{password}@{rest}"

    def _start(
        self,
        command: Sequence[str],
        names: Sequence[str],
        environment: dict[str, str],
        queue: str | None,
        timeout: float,
        *,
        named: bool = False,
        in_order: bool = False,
        launch: Callable[[str, Sequence[str], Mapping[str, str]], Program] = Program,
    ) -> list[Program]:
        """Start the command for each name; wait for their consumers if a queue is given, or else for early exits.

        ``{name}`` stands for its name in the command. If they are ``named``, their connections have the same names in
        the ledger, unless they have others. With ``in_order``, each one subscribes before the next one starts.
        """
        checks.seconds("timeout", timeout)
        before = 0 if queue is None else self._consumers(queue)
        started: list[Program] = []
        try:
            for name in names:
                words = [word.replace("{name}", name) for word in command]
                variables = environment | ({PROGRAM_NAME: name, WORKER_NAME: name} if named else {})
                started.append(launch(name, words, variables))
                self.launched.append(started[-1])
                started[-1].on_wait = self._stop_if_broken
                started[-1].on_printed = self.probes.await_finished_task
                self._actions.follow(started[-1])
                if queue is not None and in_order:
                    self._await_consumers(started, environment, queue, before, timeout)
            if queue is None:
                self._raise_if_failing(started, environment)
            elif not in_order:
                self._await_consumers(started, environment, queue, before, timeout)
        except BaseException:  # Ctrl-C as well
            end(started)
            raise
        # A new dictionary, because threads iterate over the old one.
        self.by_name = ProgramsByName(self.by_name | {one.name: one for one in started}, self._workers)
        return started

    def _raise_if_failing(self, started: list[Program], environment: Mapping[str, str]) -> None:
        """Raise ProgramError if one fails before it gets to work. A producer may end early without an error."""

        def all_ended() -> bool:
            statuses = [one.exit_code for one in started]
            for one, status in zip(started, statuses, strict=True):
                if status and not self.probes.has_begun(one):
                    raise self._early_exit(one, environment, None)
            return None not in statuses

        becomes_true(all_ended, EARLY_EXIT_TIME, poll=POLL_INTERVAL / 2)

    def _await_consumers(
        self,
        started: list[Program],
        environment: Mapping[str, str],
        queue: str,
        before: int,
        timeout: float,
    ) -> None:
        """Return when the broker shows a consumer more for each of them than ``before``."""
        consumers = before
        suspicions = Suspicions()

        def all_consume() -> bool:
            nonlocal before, consumers
            consumers = self._consumers(queue)
            # The count alone can mislead, because one of them may have subscribed twice.
            if consumers >= before + len(started) and not any(map(self.probes.has_yet_to_subscribe, started)):
                return True
            # The count stays the same if another worker crashes just as this one subscribes.
            if all(self._seen_subscribing(copy, queue) for copy in started):
                return True
            before = min(before, consumers)  # one that was killed just now was still counted
            self._session.raise_if_cancelled()
            have_subscribed = [self._is_past_subscribing(copy, environment, queue) for copy in started]
            return suspicions.has_lasted(queue, all(have_subscribed), EARLY_EXIT_TIME)

        with self._session.reuse_connections():
            in_time = becomes_true(all_consume, timeout, poll=POLL_INTERVAL)
        if not in_time:
            output = "\n".join(f"{one.name}'s last output was:\n{one.last_lines()}" for one in started[:3])
            hint = self._wrong_queue(started, queue)
            if not hint and any(map(self._may_be_misdirected, started)):
                hint = _address_hint(environment)
            raise WaitTimeoutError(
                f"After {timeout:g} s, RabbitMQ reports {plural(consumers, 'consumer')} on the queue {queue!r}"
                f" instead of {before + len(started)}.",
                do=f"{hint}{output}",
                limit=timeout,
            )

    def _is_past_subscribing(self, started: Program, environment: Mapping[str, str], queue: str) -> bool:
        """Return True if a program has subscribed, even if it has left since or chose the wrong queue.

        Raises:
            ProgramError: The program is never going to subscribe.
        """
        has_exited = started.exit_code is not None
        error = self.probes.error(started)
        if self.probes.has_subscribed(started, queue):
            return True
        if self.probes.has_begun(started):
            return has_exited or error is not None
        if has_exited:
            raise self._early_exit(started, environment, queue)
        if error is not None:
            raise error
        return False

    def _seen_subscribing(self, started: Program, queue: str) -> bool:
        clients = (client for tap in self._taps for client in tap.open)
        # A program that polls never becomes a consumer, so it's ready once it has connected.
        polls = self.probes.polls(started)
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
        source = _source(started.command)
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

    def _consumers(self, queue: str) -> int:
        with ignoring(QueueMissingError):  # the program may declare it
            return self._session.depth(queue)[1]
        return 0

    def _early_exit(self, exited: Program, environment: Mapping[str, str], queue: str | None) -> LabError:
        """Return the error for a program that exited before it got to work."""
        status = exited.wait(EARLY_EXIT_TIME)
        if error := self.probes.error(exited):
            return error
        name = _script(exited.command).name or exited.name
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
            do = _address_hint(environment) + do
        if len(self.launched) > 1:
            what += f" This was the process named {exited.name}."
        return ProgramError(what, do=do, name=exited.name, exit_code=status, output=exited.output)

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

    # --- the end -----------------------------------------------------------------------------

    def record_ending(self) -> None:
        """Record what is known about the programs now that the run is over, before the lab stops them."""
        self.probes.work.abandon(self.launched)
        self.probes.record_notices()
        for program in self.launched:
            self._actions.record_state(program)
        task_ids = self._ledger.task_ids() if self.launched else []
        if len(task_ids) > 1 and all(map(is_generated, task_ids)):
            bodies = {task.body if (task := self._ledger.task(task_id)) else None for task_id in task_ids}
            if len(bodies) == 1 and 0 < len(bodies.pop() or b"") < MOST_KEPT:
                self._ledger.record_notice(NoticeKind.SAME_BODY, "")

    def notes(self) -> list[str]:
        """Return sentences about the programs for the run's explanation. Call this once, when the run is over."""
        exited = [program for program in self.launched if program.exit_code == 0]
        self._await_disconnection(exited)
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
        self._await_disconnection(self.launched)
        for relay in self._relays:
            relay.close()

    def _await_disconnection(self, programs: Sequence[Program]) -> None:
        def are_disconnected() -> bool:
            return not any(tap.connections_of(program) for tap in self._taps for program in programs)

        becomes_true(are_disconnected, DISCONNECT_TIMEOUT, poll=DISCONNECT_POLL_INTERVAL)


def works_one_by_one(command: Sequence[str]) -> bool:
    """Return True for a Python script that starts no threads: pika calls its callbacks one after the other."""
    source = _source(command)
    return "pika" in source and not OTHER_THREADS.search(source)


def _script(command: Sequence[str]) -> Path:
    """Return the Python script that a command runs, or an empty path if it runs something else."""
    script = Path(command[1]) if len(command) > 1 else Path()
    return script if script.suffix == ".py" and script.is_file() else Path()


def _source(command: Sequence[str]) -> str:
    """Return the code of the Python script that a command runs, or "" if it runs something else."""
    script = _script(command)
    return script.read_text(encoding="utf-8", errors="replace") if script.name else ""


def end(programs: Sequence[Program], timeout: float = 0.0) -> None:
    """Ask all programs to end, and kill those that still run after ``timeout`` seconds."""
    for one in programs:
        one.ask_to_end()
    deadline = time.monotonic() + timeout
    for one in programs:
        one.close(max(0.0, deadline - time.monotonic()))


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
