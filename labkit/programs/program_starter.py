"""Start copies of ``labkit worker`` or of any other command, each as a process with a name."""

from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path

import pika

from labkit.base import checks
from labkit.clients.recorded_setup import setup_of
from labkit.clients.worker_settings import WorkerSettings, option_words
from labkit.ledger import Ledger
from labkit.ledger.worker_setup import WorkerSetup
from labkit.programs import program_lookup
from labkit.programs.broker_access import BrokerAccess
from labkit.programs.program import Program, end
from labkit.programs.program_lookup import console_python, source_of, works_one_by_one
from labkit.programs.program_probes import ProgramProbes, is_learners_program
from labkit.programs.program_registry import ProgramRegistry
from labkit.programs.startup_watch import StartupWatch
from labkit.programs.surroundings import BrokerSession, Taps
from labkit.tap.names import PROGRAM_AT_ONCE, PROGRAM_NAME
lazy from labkit.tap import TapParameters, TcpProxy

WORKER_NAME = "WORKER_NAME"  # the environment variable with which the production worker names its connection


class ProgramStarter:
    """Starts the programs of one experiment. If one copy fails to start, it ends the other copies too."""

    def __init__(
        self,
        session: BrokerSession,
        taps: Taps,
        ledger: Ledger,
        *,
        registry: ProgramRegistry,
        probes: ProgramProbes,
        relays: list[TcpProxy],
        on_launch: Callable[[Program], None],
    ) -> None:
        """``on_launch`` gets each program as soon as its process exists. For ``relays``, see ``BrokerAccess``."""
        self._session = session
        self._taps = taps
        self._ledger = ledger
        self._registry = registry
        self._probes = probes
        self._access = BrokerAccess(session, taps, relays)
        self._on_launch = on_launch

    def start_workers(
        self,
        n: int,
        queue: str,
        *,
        names: Sequence[str] | None,
        timeout: float,
        parameters: pika.ConnectionParameters | None,
        settings: WorkerSettings,
    ) -> list[Program]:
        """Start ``labkit worker`` n times, and return when each copy has subscribed."""
        options = [f"--queue={queue}", "--name={name}", *option_words(settings)]
        command = [console_python(), "-m", "labkit", "worker", *options]
        environment = self._access.for_lab_worker(parameters)
        called = self._registry.new_names(n, names, "process")

        def launch(name: str, words: Sequence[str], variables: Mapping[str, str]) -> Program:
            self._ledger.routing.roster.enroll(
                setup_of(name, "process", [queue], settings), self._ledger.now()
            )
            return Program(name, words, variables)

        return self._start(command, called, environment, queue, timeout, launch=launch)

    def start(
        self,
        command: str | Path | Sequence[object],
        n: int | None,
        *,
        arguments: Sequence[object],
        names: Sequence[str] | None,
        consumers: str | None,
        diagnose: bool | None,
        use_tap: bool,
        timeout: float,
        parameters: pika.ConnectionParameters | None,
    ) -> list[Program]:
        """Start any command n times, with a probe if it's a Python script that uses pika."""
        words = program_lookup.command_line(command, arguments)
        stem = Path(command if isinstance(command, str | Path) else words[0]).name
        if diagnose is None:
            diagnose = is_learners_program(command)
        # A list can name any Python, and that one may not have pika.
        source = source_of(words) if isinstance(command, str | Path) else ""
        probed = "pika" in source or (diagnose and bool(source))
        in_order = n is None
        if n is None:
            n = len(names) if isinstance(names, list | tuple) and names else 1
        called = self._registry.new_names(n, names, stem)
        environment = self._access.for_program(parameters, use_tap=use_tap)
        tapped = isinstance(parameters, TapParameters) or (parameters is None and use_tap)
        for tap in self._taps:
            tap._watch_work(self._probes.work)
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
            launch=partial(self._probes.start, queue=consumers, diagnose=diagnose, tapped=tapped)
            if probed
            else Program,
        )
        # A tap records a program when it subscribes. Without one, the lab knows none of its settings.
        if consumers is not None and not tapped:
            for name in called:
                self._ledger.routing.roster.enroll(WorkerSetup(name, kind="program"), began)
        return started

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
        watch = StartupWatch(self._session, self._taps, self._probes, self._registry.launched, environment)
        before = 0 if queue is None else watch.count_consumers(queue)
        started: list[Program] = []
        try:
            for name in names:
                words = [word.replace("{name}", name) for word in command]
                variables = environment | ({PROGRAM_NAME: name, WORKER_NAME: name} if named else {})
                started.append(launch(name, words, variables))
                self._on_launch(started[-1])
                if queue is not None and in_order:
                    watch.await_consumers(started, queue, before, timeout)
            if queue is None:
                watch.raise_if_failing(started)
            elif not in_order:
                watch.await_consumers(started, queue, before, timeout)
        except BaseException:  # Ctrl-C as well
            end(started)
            raise
        self._registry.add(started)
        return started
