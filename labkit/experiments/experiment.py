"""One experiment: its ledger, its queues, and the workers, producers and programs that take part."""

import contextlib
import copy
import time
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Any, Protocol

import pika

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook
from labkit.base.waiting import POLL_INTERVAL
from labkit.base.words import plural
from labkit.base.worker_names import worker_names
from labkit.brokers.connection import check_parameters, every_node
from labkit.clients.intake import queue_names
from labkit.clients.planned_failures import PlannedFailures
from labkit.clients.producer import Producer, Route
from labkit.clients.retries import Retries
from labkit.clients.worker import State, Worker
from labkit.clients.worker_settings import WorkerSettings
from labkit.errors import (
    BrokenProgramError,
    BrokerError,
    CancelledError,
    LabError,
    ManagementError,
    WaitTimeoutError,
)
from labkit.experiments import retry_queues
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.final_depths import FinalDepths
from labkit.experiments.lab_session import LabSession, valid_queue_name
from labkit.experiments.missing_tasks import MissingTasks
from labkit.experiments.open_taps import OpenTaps
from labkit.experiments.requeue_loops import LoopWatch
from labkit.experiments.stalls import describe_holders
from labkit.ledger import Ledger
from labkit.ledger.dead_ends import record_dead_ends
from labkit.loads import LoadSampler
from labkit.management.api_objects import POLLED_QUEUE, RUN_ID
from labkit.management.topology import Topology
from labkit.programs.program import Program
from labkit.programs.program_launcher import Programs
from labkit.programs.suspicions import show_warning
from labkit.tasks import Task
lazy from labkit.tap import TapParameters, TcpProxy

WORKERS_TIMEOUT = 15.0  # seconds until the broker must show new workers
STOP_TIMEOUT = 1.0  # seconds in which workers may finish their task when the experiment ends


class Supervisor(Protocol):
    """Something that starts and removes an experiment's workers while it runs, such as an autoscaler."""

    patience: float  # seconds for which it may keep tasks from finishing

    def may_add_workers(self) -> bool:
        """Return True if waiting tasks can still get a worker."""

    def stop(self) -> None:
        """Leave the workers as they are from now on."""


class Experiment:
    """Starts with an empty ledger, in which the open taps record from now on."""

    def __init__(self, session: LabSession, taps: OpenTaps) -> None:
        self._session, self._taps = session, taps
        self.ledger = Ledger(session.message_ids)
        self.abandoned = False  # ended by ``Lab.begin``, perhaps while another thread waits for its end
        self.stopped = False
        self.queues: list[str] = []  # in use
        self.delay_queues: list[
            str
        ] = []  # those of them that messages leave after a time, without a consumer
        self.workers: list[Worker] = []  # the dead ones, too
        self.producers: list[Producer] = []
        self.faults: list[Fault] = []
        self.failures = PlannedFailures()
        self.loop_watch: LoopWatch | None = None  # if it has one, a requeue loop ends the experiment
        self.failure_delay = 0.0  # seconds for which failures may keep every task from finishing
        self.programs = Programs(session, taps, self.ledger, self.workers)
        self.previous_programs: dict[str, Program] = {}  # of the experiment that finished just before
        self.process_queues: dict[Program, str] = {}  # of each worker process, and each program that polls
        self.sampler: LoadSampler | None = None
        self.supervisor: Supervisor | None = None
        self.missing = MissingTasks(session, self.ledger, self.queues, self.workers)
        self.missing.is_tapped = taps.has_consumer
        self.depths = FinalDepths(session, self.ledger)
        self.at_end = contextlib.ExitStack()  # what else to call when it ends
        # By latency in seconds, and port.
        self._latency_proxies: dict[tuple[float, int], TcpProxy] = {}
        taps.record_in(self.ledger)
        self.measure_taps()

    def use(self, queue: str, *, fresh: bool = False, delays: bool = False) -> None:
        """Count this queue's messages, too. A ``fresh`` queue never had any; ``delays``: see ``delay_queues``.

        Raises ForeignQueueError for somebody else's queue.
        """
        if queue not in self.queues:
            self._session.check_ours(queue)
            self.queues.append(queue)
            self.depths.begin(queue, fresh=fresh)
            if delays:  # it has no consumers, and the messages that leave it are not lost
                self.delay_queues.append(queue)
            else:
                self.missing.begin(queue, fresh=fresh)
        if not fresh:
            self.missing.client_queues.add(queue)
        if self.sampler is not None:
            self.sampler.watch(queue)

    # --- the broker's metrics ---------------------------------------------------------------

    def _prepare_sampler(self) -> LoadSampler:
        """Read the broker's metrics once, so that what queues and channels counted before can be subtracted."""
        if self.sampler is None:
            session = self._session
            self.sampler = LoadSampler(
                session.management,
                self.queues,
                self.ledger,
                depth=session.depth,
                raft=session.broker.raft,
                reuse_connections=session.reuse_connections,
            )
            self.sampler.carryover = self.missing.counters.carryover
            self.sampler.baselines = self.missing.counters.baselines
            self.sampler.take_baseline()
            self.sampler.sample()
        return self.sampler

    def _start_sampler(self) -> None:
        """Read them regularly from now on, if they are wanted."""
        if self.sampler is not None and self.sampler.ident is None:
            self.sampler.start()

    def supervise(self, supervisor: Supervisor, *, loads: bool) -> None:
        """Hand the workers over to a supervisor. With ``loads``, read the broker's metrics even without workers."""
        self.supervisor = supervisor
        if loads:
            self._prepare_sampler()
            self._start_sampler()

    def measure_taps(self) -> None:
        """Read the broker's metrics for clients behind taps, if a tap asks for that."""
        if any(tap.loads for tap in self._taps):
            self._prepare_sampler().extra_queues = self._tapped_queues
            self._start_sampler()

    def _tapped_queues(self) -> set[str]:
        """Return the queues that the measured clients consume from, and if no task went there, the tasks' queues."""
        consumed = self._taps.measured_queues()
        used = self.ledger.message_ids.largest_counts().keys() & self.ledger.routing.queues.copy()
        is_astray = used and {*consumed, *self.queues}.isdisjoint(
            self.ledger.routing.queue_of.copy().values()
        )
        return consumed | used if is_astray else consumed

    # --- who takes part ---------------------------------------------------------------------

    def add_workers(
        self,
        queue: str | Sequence[str],
        team: Sequence[WorkerSettings],
        *,
        names: Sequence[str] | None,
        loads: bool,
        latency: float = 0.0,
        timeout: float = WORKERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
        ledger: Ledger | None = None,
        **observers: Any,
    ) -> list[Worker]:
        """Start a worker with each of the ``team``'s settings, and return them when the broker shows them as consumers.

        Those settings may differ only in speed and priority. ``observers`` are a ``listener`` or an ``on_event``.
        """
        if names is None:
            names = [f"worker-{len(self.workers) + number}" for number in range(1, len(team) + 1)]
        names = worker_names(len(team), names, self.programs.used_names)
        queues = queue_names(queue) if isinstance(queue, list | tuple) else (valid_queue_name(queue),)
        checks.seconds("timeout", timeout)
        checks.seconds("latency", latency)
        polled_queue = queues[0] if team[0].polls else ""
        ledger = self.ledger if ledger is None else ledger
        started = []
        with self._adding_clients(), self._session.reuse_connections():
            for name in (*queues, *_queues_for_failures(team[0], queues)):
                self._session.ownership.check_queue(self._vhost_of(parameters), name)
            for name in queues:
                self.use(name)
            if loads:
                self._prepare_sampler()
            for name, settings in zip(self.programs.claim_names(names), team, strict=True):
                route = self._parameters(name, latency, polled_queue, parameters)
                worker = Worker(
                    route,
                    queues,
                    name=name,
                    ledger=ledger,
                    failures=self.failures,
                    settings=settings,
                    **observers,
                )
                started.append(worker)
            if self.supervisor is not None and self.supervisor.may_add_workers():
                # It waits for them itself, so that a worker doesn't hold up those that are due at the same time.
                self.workers.extend(started)
                for worker in started:
                    worker.start()
            else:
                self._start_workers(started, queues[0], timeout)
            for worker in started:
                worker.ledger.routing.roster.amend(worker.name, latency=latency)
        return started

    def _vhost_of(self, parameters: pika.ConnectionParameters | None) -> str:
        """Return the virtual host in which a client with these parameters works. A tap checks any other itself."""
        if parameters is None or isinstance(check_parameters(parameters), TapParameters):
            return self._session.broker.vhost
        return parameters.virtual_host

    @contextlib.contextmanager
    def _adding_clients(self) -> Iterator[None]:
        """Stop the clients that start within this block if another thread ends the experiment meanwhile."""
        self._session.raise_if_cancelled()
        try:
            yield
        finally:
            if self.abandoned:
                self._stop_parts()
                self.raise_if_ended()

    def _parameters(
        self, name: str, latency: float, polled_queue: str, given: pika.ConnectionParameters | None
    ) -> pika.ConnectionParameters:
        """Return connection parameters that lead through a proxy if there is to be a latency (seconds each way)."""
        parameters = self._session.parameters(name)
        if given is not None:
            check_parameters(given)
            properties = parameters.client_properties
            parameters = copy.copy(given)
            parameters.client_properties = properties
        # The other nodes of given parameters are the caller's own objects, which outlive this run.
        for node in every_node(parameters) if given is None else [parameters]:
            run_id = self.missing.counters.carryover.run_id
            node.client_properties = {**(node.client_properties or {}), RUN_ID: run_id}
        if polled_queue:
            for node in every_node(parameters):
                node.client_properties = {**(node.client_properties or {}), POLLED_QUEUE: polled_queue}
        if not latency:
            return parameters
        key = (latency, 0 if given is None else given.port)
        if key not in self._latency_proxies:
            self._latency_proxies[key] = TcpProxy(parameters, latency)
        return self._latency_proxies[key].parameters_to(parameters)

    def _start_workers(self, workers: list[Worker], queue: str, timeout: float) -> None:
        """Start one after the other, so that RabbitMQ serves them in this order; ``queue`` is their first queue."""
        session, deadline = self._session, time.monotonic() + timeout
        wanted = session.depth(queue)[1] + len(workers)

        def wait_until(condition: Any, what: str) -> None:
            session.wait_until(condition, what, deadline - time.monotonic(), self.state)

        def consuming() -> int:
            """Count the workers that consume from the queue; an earlier one may have crashed in the meantime."""
            subscribers = (worker for worker in self.workers if queue in worker.queues and not worker.polls)
            return sum(worker.is_alive() and worker.consuming for worker in subscribers)

        def shows_consumers() -> bool:
            shown = session.depth(queue)[1]
            if shown >= min(wanted, consuming()):
                return True
            # A quorum queue with a single active consumer doesn't count the waiting ones.
            return shown > 0 and bool(session.management.queue(queue).setting("single-active-consumer"))

        self.workers.extend(workers)
        for worker in workers:
            worker.start()
            wait_until(
                partial(_subscribed_or_failed, worker, deadline),
                f"{worker.name} to subscribe to the queue {queue!r}",
            )
            if worker.error:
                worker.stop()
                raise worker.error
        wait_until(shows_consumers, f"RabbitMQ to report {plural(wanted, 'consumer')} on the queue {queue!r}")
        self._start_sampler()

    def add_processes(
        self,
        count: int,
        queue: str,
        settings: WorkerSettings,
        *,
        names: Sequence[str] | None,
        loads: bool,
        timeout: float,
        parameters: pika.ConnectionParameters | None,
    ) -> list[Program]:
        self._session.raise_if_cancelled()
        self._session.depth(queue)  # QueueMissingError now; a worker process would declare it
        self._session.ownership.check_queue(self._vhost_of(parameters), queue)
        if settings.on_error == "dead-letter":
            self._session.reserve(f"{queue}.dead-letters")
        self.use(queue)
        if loads:
            self._prepare_sampler()
        started = self.programs.start_workers(
            count, queue, settings, names=names, timeout=timeout, parameters=parameters
        )
        self.process_queues.update(dict.fromkeys(started, queue))
        if parameters is None and not self._taps:
            self.missing.others = True
        self._start_sampler()
        return started

    def add_programs(
        self, command: Any, count: int | None, *, consumers: str | None, use_tap: bool, **settings: Any
    ) -> list[Program]:
        self._session.raise_if_cancelled()
        if consumers is not None:
            self._session.check_ours(valid_queue_name(consumers))
            # Before the program can take any of the messages that are already there.
            self.depths.begin(consumers, fresh=False)
            self._prepare_sampler()
        if use_tap and settings["parameters"] is None and not self._taps:
            tap = self._taps.open(self._session, self.ledger, port=0, loads=False)
            tap.is_automatic = True
            self.at_end.callback(tap.close)
        with self._session.ownership.explaining_failures():
            started = self.programs.start(command, count, consumers=consumers, use_tap=use_tap, **settings)
        if consumers is not None:
            self.use(consumers)
            self.process_queues.update({one: consumers for one in started if self.programs.probes.polls(one)})
            self._start_sampler()
        return started

    def add_producer(
        self,
        queue: str,
        workload: Iterable[Task],
        parameters: pika.ConnectionParameters | None,
        settings: Mapping[str, Any],
        *,
        wait: bool,
        timeout: float,
    ) -> Producer:
        checks.seconds("timeout", timeout)
        valid_queue_name(queue)
        number = len(self.producers) + 1
        name = "producer" if number == 1 else f"producer-{number}"
        with self._adding_clients():
            check = partial(self._check_route, self._vhost_of(parameters), settings.get("exchange", ""))
            if callable(choose := settings.get("routes")):
                settings = {**settings, "routes": lambda task: check(choose(task))}
            parameters = parameters or self._session.parameters(name)
            producer = Producer(
                parameters, queue, workload, ledger=self.ledger, name=name, pending=True, **settings
            )
            try:
                for target in producer.queues:
                    check(Route(target))
                    self.use(target)
            except BaseException:
                self.ledger.add(producer.workload)  # nothing will publish them
                raise
            self.producers.append(producer)
            producer.start()
        if wait:
            producer.wait(timeout)
            self._session.raise_if_cancelled()
        return producer

    def _check_route(self, vhost: str, exchange: str, route: Route) -> Route:
        """Return the route, unless it could lead to somebody else's queue. The producer reports an invalid one."""
        if isinstance(route, Route) and isinstance(route.queue, str):
            self._session.ownership.check_route(vhost, exchange, route.queue)
        return route

    def replay(self, parked: str, to: str) -> int:
        """Move the messages in the queue ``parked`` to the queue ``to``, and return how many there were."""
        self._session.check_ours(parked, to)
        self._session.depth(to)  # raises QueueMissingError before the ledger records a replay
        self.use(to)
        with self._session.channel("replays", reuse=not self._session.prefix) as channel:
            return retry_queues.replay(channel, self.ledger, parked, to)

    def wait_until(self, condition: Callable[[], object], description: str, timeout: float) -> None:
        """Wait until the condition is true, or a program's bug has left the experiment stuck; see ``Lab.wait``."""

        def check() -> None:
            self._session.ownership.raise_refusal()
            self.programs.probes.raise_if_stuck()

        try:
            self._session.wait_until(condition, description, timeout, self.state, check)
        except BrokenProgramError:
            if not in_notebook():
                raise
            show_warning(f"The lab stopped waiting for {description}.", "The experiment continues.")

    def state(self) -> str:
        """Return a sentence that says what each worker and program is doing, and which producers have failed.

        It is followed by where each worker that holds a task has got to.
        """
        states = ", ".join(_describe_worker(worker) for worker in self.workers)
        failures = "".join(
            f" {producer.name} has published {producer.published:,} of {plural(len(producer.workload), 'task')}."
            f" {producer.error.what}"
            for producer in self.producers
            if producer.error is not None
        )
        gaps = f" Warning: {self.ledger.gaps[0]}." if self.ledger.gaps else ""
        workers = f"Workers: {states}." if states else ""
        if not states and not self.programs.by_name:
            workers = self._describe_queues()
        state = f"{workers}{self.programs.state()}{failures}{gaps}".strip()
        return "\n".join([state, *describe_holders(self.ledger, self.programs, self.workers)])

    def _describe_queues(self) -> str:
        """Return what the broker counts in each queue, which includes consumers that the lab didn't start."""
        sentences = []
        with ignoring(BrokerError):
            for queue in self.queues or self.ledger.routing.queues.copy():
                ready, consumers = self._session.depth(queue)
                contents = f"{plural(ready, 'ready message')} and {plural(consumers, 'consumer')}"
                sentences.append(f"The queue {queue!r} has {contents}.")
        return " ".join(sentences) or "The lab hasn't started any workers."

    # --- the end ----------------------------------------------------------------------------

    def record_leftovers(self) -> None:
        """Record where the unfinished tasks are, once the workers are gone."""
        task_queues = set(self.ledger.routing.queue_of.values())
        for queue in self.programs.probes.work.results:
            self.depths.allow_other_messages(queue)
            if queue in self.queues and queue not in task_queues:
                self.queues.remove(queue)
        self._record_dead_ends()
        with ignoring(BrokerError):  # the depths then record a gap
            self.missing.record(self.depths.leftovers, self.producers)
        self.depths.record()
        self.missing.counters.end(self.sampler)

    def _record_dead_ends(self) -> None:
        counts = self.ledger.counts()
        if not (counts.dead_lettered or counts.lost or counts.waiting or counts.unknown):
            return
        republishers = [
            worker.name
            for worker in self.workers
            if worker.settings.retries is not None or worker.settings.on_error == "dead-letter"
        ]
        with ignoring(BrokerError, ManagementError):
            record_dead_ends(self.ledger, Topology.read(self._session.management), republishers=republishers)

    def raise_if_ended(self) -> None:
        """Raise CancelledError if another thread has abandoned this experiment, or cancelled what the lab does."""
        self._session.raise_if_cancelled()
        self.raise_if_abandoned()

    def raise_if_abandoned(self) -> None:
        """Raise CancelledError if another thread has begun a new experiment."""
        if self.abandoned:
            raise CancelledError("This experiment was stopped before it finished.")

    def stop(self) -> None:
        """Stop everything that takes part, then run the ``at_end`` callbacks. No error skips a step."""
        self.stopped = True
        if self.supervisor is not None:
            self.supervisor.stop()
        self.ledger.record_cleanup()
        # Connections that end now are not crashes: the taps record them in a ledger that is thrown away.
        self._taps.record_in(Ledger(self._session.message_ids))
        self._stop_parts()
        with ignoring(LabError):  # it must not fail the next experiment
            self._session.ownership.raise_refusal()

    def _stop_parts(self) -> None:
        # An ExitStack runs these in reverse order.
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(self.missing.counters.end, self.sampler)
            for proxy in self._latency_proxies.values():
                cleanup.callback(proxy.close)
            cleanup.callback(self.at_end.close)
            if self.sampler is not None:
                cleanup.callback(self.sampler.stop)
            self._stop_clients()

    def _stop_clients(self) -> None:
        """Stop all workers, producers and programs; a worker in a long task crashes after ``STOP_TIMEOUT``."""
        threads: list[Producer | Worker] = [*self.producers, *self.workers]
        for thread in threads:
            thread.stop(timeout=None)
        deadline = time.monotonic() + STOP_TIMEOUT
        self.programs.close(STOP_TIMEOUT)
        for thread in threads:
            if thread.ident is not None:  # an interrupt may have come before it was started
                thread.join(max(deadline - time.monotonic(), 0.01))
        for worker in self.workers:
            # An idle worker on a slow network is only waiting for the broker's goodbye, so it hasn't crashed.
            if worker.is_alive() and worker.current is None and worker.cut():
                worker.join(STOP_TIMEOUT)
            if worker.is_alive():
                worker.crash()
                worker.join(STOP_TIMEOUT)

    def cancel(self) -> None:
        """Ask the producers and the sampler to stop, and return immediately."""
        for producer in self.producers:
            producer.stop(timeout=None)
        if (sampler := self.sampler) is not None:
            with ignoring(WaitTimeoutError):
                sampler.stop(timeout=0)


def _queues_for_failures(settings: WorkerSettings, sources: Sequence[str]) -> list[str]:
    """Return the queues to which workers with these settings publish failed tasks. The worker reports invalid ones."""
    queues = [settings.dead_letter_queue]
    if isinstance(settings.retries, Retries):
        for retries in map(settings.retries.for_queue, sources):
            queues += [retries.queue, retries.parked, *map(retries.waiting_room, retries.delays)]
    return [queue for queue in queues if queue and isinstance(queue, str)]


def _describe_worker(worker: Worker) -> str:
    """Return a clause such as "Ada is idle" or "Ben has crashed", followed by the worker's error if it has one."""
    verb = "has" if worker.state in (State.CRASHED, State.STOPPED) else "is"
    clause = f"{worker.name} {verb} {worker.state}"
    if worker.error:
        return f"{clause} ({worker.error.what.rstrip('.')})"
    return clause


def _subscribed_or_failed(worker: Worker, deadline: float) -> bool:
    """Wait for it briefly, because a worker usually subscribes before the next poll. ``deadline`` is monotonic."""
    patience = min(POLL_INTERVAL, max(0.0, deadline - time.monotonic()))
    return worker.subscribed.wait(patience) or worker.error is not None
