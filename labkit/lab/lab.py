"""The lab: set up an experiment on a real broker, run it, and get a run to look at.

Every public method of ``Lab`` is here and delegates to the part that does the work:

- ``lab_session`` connects to the broker, names queues and deletes them at the end,
- ``experiment`` starts workers, producers and programs, ``completion`` decides when they are done,
- ``lanes`` are experiments that run at the same time, ``lab_tap`` is a proxy for any other AMQP client,
- ``broker_faults`` restart and kill the broker, ``accounts`` creates users and virtual hosts.
"""

from __future__ import annotations

import contextlib
import copy
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from ssl import SSLContext
from typing import Any

import pika
from pika.adapters.blocking_connection import BlockingChannel

from labkit import brokers, checks
from labkit.clients.producer import Producer
from labkit.clients.program import Program
from labkit.clients.retries import Retries
from labkit.clients.worker import Worker
from labkit.clients.worker_settings import WorkerSettings
from labkit.compare import Comparison, RaceObserver, Scenario, Strategy, compare
from labkit.errors import LabError, UsageError
from labkit.lab import accounts, broker_faults, completion, hash_exchange, open_labs, retry_queues
from labkit.lab.experiment import Experiment, roles
from labkit.lab.lab_session import LabSession, valid_queue_name
from labkit.lab.lab_tap import LabTap, OpenTaps
from labkit.lab.lanes import SEPARATOR, Lanes
from labkit.lab.open_labs import abandon_if_interrupted, sigint_masked
from labkit.lab.program_launcher import CONSUMERS_TIMEOUT
from labkit.lab.restoring import restore_at_exit, start_found_nodes
from labkit.ledger import Ledger
from labkit.loads import Sample
from labkit.log import ignoring
from labkit.management.api_objects import Queue
from labkit.results.run import Run
from labkit.setup.progress import say, waiting
from labkit.tasks import Task

WORKERS_TIMEOUT = 15.0  # seconds until the broker must show new workers
NO_RESOURCE = "^$"  # a permission that matches no name


class Lab:
    """A lab for one lesson: ``Lab("01")`` finds the broker, starts it, and deletes what an earlier run left there.

    ``nodes=3`` makes the broker a cluster. When Python ends, the cluster is as it was found: one that the lab created
    is deleted, one that existed is stopped, or has the same nodes running.
    ``seconds_per_dot`` is how long a task's dot takes; ``progress`` shows what takes long, and for how many seconds;
    ``say`` is called with a sentence about it. Use the lab as a context manager, or ``close()`` it; leaving Python
    closes it, too.
    """

    @checks.known_settings()
    def __init__(
        self,
        lesson: str = "scratch",
        *,
        broker: brokers.Broker | None = None,
        nodes: int | None = None,
        seconds_per_dot: float = 0.1,
        progress: bool = True,
        on_progress: Callable[[str], object] = say,
    ) -> None:
        if not isinstance(lesson, str) or not lesson.replace("-", "").replace("_", "").isalnum():
            raise UsageError(
                f"The lesson is named {lesson!r}.", do="Use letters and digits, for example Lab('01')."
            )
        checks.text("The name of the lesson", lesson)
        checks.seconds("seconds_per_dot", seconds_per_dot)
        checks.function("on_progress", on_progress)
        if broker is not None and not isinstance(broker, brokers.Broker):
            raise UsageError(f"broker is {broker!r}.", do="Leave it out: the lab finds it.")
        open_labs.close_previous(lesson)
        broker = broker or brokers.find(nodes=nodes, lesson=lesson, on_progress=on_progress)
        if nodes:
            restore_at_exit(broker, open_labs.close_all)
        self.lesson = lesson
        self.seconds_per_dot, self.progress = seconds_per_dot, progress
        self.race_observers: list[RaceObserver] = []  # they follow every comparison
        self.follows_one_experiment = 0  # how many views and scheduled faults need strategies to run in turn
        with waiting("Starting RabbitMQ", shown=progress):
            self._use_session(LabSession(lesson, broker, on_progress))
        self._lanes = Lanes(self, self._session)
        open_labs.add(self)

    def _use_session(self, session: LabSession) -> None:
        """Set up what a lab doesn't share with its lanes."""
        self._session = session
        self.broker = self._session.broker  # leads to the lab's own virtual host
        self._taps = OpenTaps()
        self._begin_lock = threading.RLock()  # held while one experiment replaces another
        self.management = self._session.management
        self.management.alias = self._taps.client_name
        self._experiment = Experiment(self._session, self._taps)

    # --- lanes ------------------------------------------------------------------------------

    def lane(self, name: str) -> Lab:
        """Open a lab with an experiment of its own in this lab's virtual host, for use in another thread.

        The names of its queues, exchanges and connections begin with ``name`` and a slash. Use it as a context manager:
        closing it stops its experiment and deletes only its own queues. This lab's ``cancel``, ``begin`` and ``close``
        end its lanes too, and so does an interrupt. UsageError if a lane with this name is open.
        """
        if self.lane_name:
            raise UsageError(
                f"Lane {self.lane_name!r} can't have lanes.", do="Open the lane on the lab itself."
            )

        def create(session: LabSession) -> Lab:
            lane = copy.copy(self)
            lane.progress = False  # several lanes would overwrite each other's line
            lane._use_session(session)
            return lane

        return self._lanes.open(name, create)

    @property
    def lane_name(self) -> str:
        """The name of this lane; empty for a lab that isn't a lane."""
        return self._session.prefix.removesuffix(SEPARATOR)

    # --- the broker -------------------------------------------------------------------------

    @property
    def amqp_url(self) -> str:
        """The broker's URL for ``pika.URLParameters``. It contains the password, so do not print it.

        It turns heartbeats off: a connection that one cell opens and the next one uses must outlive the reading
        between them. https://www.rabbitmq.com/docs/heartbeats
        """
        return self._session.amqp_url

    @property
    def version(self) -> tuple[int, ...]:
        """RabbitMQ's version, for example (4, 0, 5)."""
        version = self._session.overview.rabbitmq_version.split("-")[0]
        return tuple(int(part) for part in version.split(".") if part.isdigit())

    @checks.known_settings(brokers.Broker.parameters, pika.ConnectionParameters)
    def parameters(self, name: str, **more: Any) -> pika.ConnectionParameters:
        """Return connection parameters for pika; the management page shows ``name``."""
        return self._session.parameters(name, **more)

    def channel(self, name: str = "lab") -> contextlib.AbstractContextManager[BlockingChannel]:
        """Open a channel on a connection of its own, as a context manager. pika's errors become the lab's."""
        return self._session.channel(name, reuse=not self.lane_name)

    @abandon_if_interrupted
    def restart_broker(self, timeout: float | None = None) -> float:
        """Restart the broker gracefully and return the seconds in which it was down.

        The lab cannot restart a remote broker: it asks for that, and waits. ``timeout`` is in seconds (default: 90,
        and 600 for a remote broker); WaitTimeoutError or BrokerStartError then. PortTakenError if the broker came back
        at other ports, because another program took one of its own in the meantime.
        """
        with waiting("Restarting RabbitMQ", shown=self.progress):
            return broker_faults.restart(self._session, self._lanes, timeout)

    @abandon_if_interrupted
    def kill_broker(self, timeout: float | None = None) -> float:
        """Kill the broker with SIGKILL, start it again, and return the seconds in which it was down.

        It waits until the newest queue is three seconds old, since RabbitMQ can forget a younger one.
        For a remote broker and ``timeout`` see ``restart_broker``.
        """
        with waiting("Killing RabbitMQ and starting it again", shown=self.progress):
            return broker_faults.kill(self._session, self._lanes, timeout)

    @abandon_if_interrupted
    def kill_node(self, node: str) -> None:
        """Kill one node of the cluster with SIGKILL, once the newest queue is three seconds old.

        ``lab.broker.start()`` starts it again. UsageError if no node has this name.
        """
        broker_faults.kill_node(self._session, self._lanes, node)

    # --- queues -----------------------------------------------------------------------------

    @abandon_if_interrupted
    @checks.known_settings()
    def queue(
        self,
        name: str,
        *,
        durable: bool = True,
        type: str = "classic",
        arguments: dict[str, Any] | None = None,
    ) -> str:
        """Declare an empty queue and return its name, which in a lane begins with the lane's.

        One that the lab has declared by this name is deleted first; if this experiment already uses it, a new
        experiment begins. ForeignQueueError if another program has declared it.
        FeatureRefusedError where RabbitMQ refuses queues that are not durable.
        https://www.rabbitmq.com/docs/queues
        """
        checks.one_of("The queue type", type, ("classic", "quorum"))
        if arguments is not None:
            checks.mapping("arguments", arguments)
        arguments = {"x-queue-type": type, **(arguments or {})}  # a virtual host may have another default
        return self._declare(self._session.full_name(name), arguments, durable=durable)

    def _declare(self, name: str, arguments: dict[str, Any], *, durable: bool = True) -> str:
        self._session.raise_if_cancelled()
        if name in self._experiment.queues:
            self.begin()
        self._session.declare(name, arguments, durable=durable)
        self._experiment.use(name, fresh=True, delays=Queue(name, arguments=arguments).delays)
        return name

    def name(self, name: str) -> str:
        """Return the name, for a queue or an exchange that a program declares; ``close`` deletes it."""
        return self._session.reserve(self._session.full_name(name))

    @property
    def has_hash_exchange(self) -> bool:
        """True if the broker has the consistent-hash exchange plugin enabled."""
        return hash_exchange.is_available(self._session)

    @abandon_if_interrupted
    def hash_exchange(
        self, name: str, queues: Sequence[str], keys: Iterable[str]
    ) -> tuple[str, dict[str, str]]:
        """Declare a consistent-hash exchange that spreads routing keys evenly over these queues.

        Returns its full name, and the queue to which it routes each of the ``keys``. UsageError if the broker doesn't
        have the plugin; QueueMissingError if a queue doesn't exist.
        """
        return hash_exchange.declare(self._session, name, queues, keys)

    def depth(self, queue: str) -> tuple[int, int]:
        """Return (ready messages, consumers) of a queue, asked over AMQP. QueueMissingError if it does not exist."""
        return self._session.depth(queue)

    def delete(self, queue: str) -> None:
        """Delete the queue. After a crash of the broker a quorum queue refuses it until it has a leader."""
        self._session.delete(queue)

    @checks.known_settings()
    def retries(
        self, queue: str, *, delays: Sequence[float] = (0.2, 0.4, 0.8), limit: int | None = None
    ) -> Retries:
        """Declare a queue for each of the ``delays`` (in seconds), and one for tasks that are given up.

        Returns what ``lab.workers(…, retries=…)`` takes: ``Retries`` says what is tried again and what is parked.
        ``limit`` is how often a task is tried at most (default: once more than there are delays).
        """
        retries = Retries(valid_queue_name(queue), tuple(delays), len(delays) + 1 if limit is None else limit)
        self._session.check_ours(queue)
        # Not in use by the experiment: what is parked is finished.
        self._session.declare(retries.parked, {"x-queue-type": "classic"})
        # Equal delays share a queue, and declaring one again would begin a new experiment.
        for name, delay in {retries.waiting_room(delay): delay for delay in retries.delays}.items():
            self._declare(name, {"x-queue-type": "classic", **retry_queues.delay_queue(queue, delay)})
        return retries

    @abandon_if_interrupted
    def replay(self, parked: str, to: str) -> int:
        """Move the messages that are parked in a queue now to the queue ``to``, and return how many they were.

        QueueMissingError if one of them does not exist. See ``labkit.lab.retry_queues.replay``.
        """
        self._session.check_ours(parked, to)
        self.depth(to)  # QueueMissingError, before the ledger records a replay
        self._experiment.use(to)
        with self.channel("replays") as channel:
            return retry_queues.replay(channel, self.ledger, parked, to)

    @abandon_if_interrupted
    def policy(self, name: str, queue: str, definition: Mapping[str, object]) -> str:
        """Apply these settings to an existing queue, and return the policy's name once it is in force.

        The policy is deleted with the lab. AccessRefusedError for a user without the tag policymaker;
        QueueMissingError if there is no such queue. https://www.rabbitmq.com/docs/policies
        """
        self._session.set_policy(name, queue, definition)
        self.wait(lambda: self.management.policy_of(queue) == name, f"the policy {name!r} to take effect")
        for tap in self._taps:
            tap.update_topology()
        return name

    # --- virtual hosts and users ------------------------------------------------------------

    @abandon_if_interrupted
    def vhost(self, name: str) -> str:
        """Create an empty virtual host and return its full name; ``close`` deletes it.

        AccessRefusedError if the lab is no administrator of the broker. https://www.rabbitmq.com/docs/vhosts
        """
        return accounts.create_vhost(self._session, name)

    @abandon_if_interrupted
    @checks.known_settings()
    def user(
        self,
        name: str,
        vhost: str,
        *,
        configure: str = NO_RESOURCE,
        write: str = NO_RESOURCE,
        read: str = NO_RESOURCE,
        password: str | None = None,
        tag: str = "",
    ) -> pika.ConnectionParameters:
        """Create a user, or change its permissions on the virtual host; returns how pika logs in as that user.

        The permissions are regular expressions for the names of queues and exchanges. Without a ``password`` it is a
        random one. ``close`` deletes the user. AccessRefusedError if the lab is no administrator of the broker.
        https://www.rabbitmq.com/docs/access-control#authorisation
        """
        permissions = {"configure": configure, "write": write, "read": read}
        return accounts.create_user(self._session, name, vhost, permissions, password, tag)

    # --- who takes part ---------------------------------------------------------------------

    @abandon_if_interrupted
    @checks.known_settings(Worker)
    def workers(
        self,
        count: int,
        queue: str | Sequence[str],
        *,
        names: Sequence[str] | None = None,
        speed: float | Sequence[float] = 1.0,
        priority: int | Sequence[int] | None = None,
        latency: float = 0.0,
        distance: float | None = None,
        loads: bool = True,
        timeout: float = WORKERS_TIMEOUT,
        **settings: Any,
    ) -> list[Worker]:
        """Start workers on one queue or several, and return them when RabbitMQ shows ``count`` more consumers.

        They subscribe one after the other, so the first one gets the first task. ``speed`` and ``priority`` are one
        value for all or one each. With a ``latency`` in seconds (``distance`` is its earlier name), everything between
        them and the broker takes that long each way. ``loads=False`` does without the broker's metrics for this run,
        which saves about a second at its end and leaves the machine to the workers. ``settings`` are those of
        ``WorkerSettings``; with ``poll_interval`` the workers call ``basic_get`` instead of subscribing.
        WaitTimeoutError after ``timeout`` seconds; a worker's own error (QueueMissingError, AccessRefusedError, …) if
        it cannot consume.
        """
        if distance is not None:
            latency = checks.seconds("distance", distance)
        settings = {"seconds_per_dot": self.seconds_per_dot, **settings}
        wanted = roles(count, names, speed, priority)
        return self._experiment.add_workers(
            queue, wanted, settings, latency=latency, loads=loads, timeout=timeout
        )

    @abandon_if_interrupted
    @checks.known_settings(WorkerSettings)
    def processes(
        self,
        count: int,
        queue: str,
        *,
        names: Sequence[str] | None = None,
        loads: bool = True,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
        **settings: Any,
    ) -> list[Program]:
        """Start n workers in processes of their own; returns them when RabbitMQ shows n more consumers.

        They can be killed, stopped and frozen, and share nothing with this Python. Behind ``lab.tap()`` the ledger
        records their tasks; without a tap these are "done elsewhere". RabbitMQ may serve them in any order.
        ``loads`` is as in ``workers``. ``settings``: ``seconds_per_dot``, ``speed``, and those of
        ``labkit.clients.worker_settings.TeamSettings``, such as ``prefetch`` and ``ack``.
        They connect through the tap that was opened last, or else directly; ``parameters`` lead them elsewhere.
        They end with the experiment: with the next ``run``, ``finish``, ``begin`` or ``close``.
        WaitTimeoutError after ``timeout`` seconds, or ProgramError if one ends before; none is left then.
        """
        settings = {"seconds_per_dot": self.seconds_per_dot, **settings}
        with waiting("Starting the workers", shown=self.progress):
            return self._experiment.add_processes(
                count, queue, names=names, loads=loads, timeout=timeout, parameters=parameters, **settings
            )

    @abandon_if_interrupted
    @checks.known_settings()
    def program(
        self,
        command: str | Path | Sequence[object],
        count: int | None = None,
        *,
        arguments: Sequence[object] = (),
        names: Sequence[str] | None = None,
        consumers: str | None = None,
        diagnose: bool | None = None,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
    ) -> list[Program]:
        """Start any program n times: a file (``.py`` files with this Python), or a list such as ["node", "w.js"].

        Without ``n``, it starts once for each of the ``names``, and the copies subscribe in that order.
        ``{name}`` in its ``arguments`` is replaced by the name of each.
        It finds the broker's address in its environment: AMQP_URL, or AMQP_HOST and AMQP_PORT (also as RABBITMQ_…,
        CLOUDAMQP_URL and CELERY_BROKER_URL); one that uses TLS needs the URL. One with a fixed ``localhost:5672`` needs
        ``lab.tap(port=5672)``. The address leads through the tap that was opened last; ``parameters`` lead elsewhere.
        With ``consumers``, the name of a queue, it returns when RabbitMQ shows n more consumers there, and takes the
        broker's metrics for them; otherwise after a second. They end with the experiment, like ``processes``.
        UsageError if the command does not exist; WaitTimeoutError after ``timeout`` seconds; ProgramError if one ends
        before it consumes, or within a second with another exit status than 0; none is left then.

        With ``diagnose``, the lab watches a ``.py`` file that uses pika for mistakes such as a forgotten ack, an
        exception in its callback, or a wrong queue name. This call, ``wait`` or ``finish`` then ends the experiment and
        raises BrokenProgramError. By default, that applies to "worker.py", "producer.py" and programs from ``%%keep``.
        """
        with waiting("Starting the program", shown=self.progress):
            return self._experiment.add_programs(
                command,
                count,
                arguments=arguments,
                names=names,
                consumers=consumers,
                diagnose=diagnose,
                timeout=timeout,
                parameters=parameters,
            )

    @abandon_if_interrupted
    @checks.known_settings(Producer)
    def publish(
        self,
        queue: str,
        workload: Iterable[Task],
        *,
        wait: bool = True,
        timeout: float = 60,
        parameters: pika.ConnectionParameters | None = None,
        **settings: Any,
    ) -> Producer:
        """Publish the workload to the queue; returns when everything is published, or immediately with ``wait=False``.

        ``parameters`` say where the producer connects, if that matters; ``settings`` are those of ``Producer``,
        such as ``routes`` for tasks that go to other queues.
        WaitTimeoutError after ``timeout`` seconds.
        """
        checks.seconds("timeout", timeout)
        producer = self._experiment.add_producer(queue, workload, parameters, settings)
        if wait:
            producer.wait(timeout)
            self._session.raise_if_cancelled()
        return producer

    @abandon_if_interrupted
    @checks.known_settings()
    def tap(
        self,
        *,
        port: int = 0,
        concurrency: int | None = None,
        loads: bool | None = None,
        certificate: SSLContext | None = None,
        on_bytes: Callable[[bytes], object] | None = None,
    ) -> LabTap:
        """Open a proxy to the broker for any AMQP 0-9-1 client, whose tasks are then in the ledger and on the charts.

        Use it as a context manager, ``with lab.tap() as parameters:``; these are for ``pika.BlockingConnection``, and
        ``str(parameters)`` is a URL for any other program. ``port`` is where it listens (0: any that is free);
        ``at_once`` is how many tasks such a client works on in parallel, if that is known. With ``loads`` the broker's
        metrics are taken for all consumers behind it (default: if a ``port`` is given, for programs that are started
        outside the lab). With a ``certificate`` clients must use TLS; ``hears`` is called with all bytes between them
        and the tap, encrypted or not. ``problems`` lists what the tap could not record, and errors of ``hears``.
        Its faults strike a client by name: ``cut``, ``disconnect``, ``silence`` and ``release``, ``delay``, ``limit``,
        ``swallow_ack`` and ``swallow_confirm``. PortTakenError if the port is not free.
        """
        loads = bool(port) if loads is None else loads
        settings = {"concurrency": concurrency, "certificate": certificate, "on_bytes": on_bytes}
        tap = self._taps.open(self._session, self.ledger, port=port, loads=loads, **settings)
        self._experiment.measure_taps()
        return tap

    # --- the experiment ---------------------------------------------------------------------

    @abandon_if_interrupted
    @checks.known_settings(publish, Producer)
    def run(
        self, workload: Iterable[Task], queue: str, *, name: str = "", timeout: float = 60, **settings: Any
    ) -> Run:
        """Publish the workload, wait until it is done, and return the run: ``publish`` and ``finish`` in one.

        After an interrupt the next experiment starts with empty queues.
        """
        self.publish(queue, workload, wait=False, **settings)
        return self.finish(name=name, timeout=timeout)

    @abandon_if_interrupted
    @checks.known_settings(compare)
    def compare(
        self,
        strategies: Iterable[Strategy | str] | None = None,
        workload: Iterable[Task | float] | None = None,
        workers: int | None = None,
        *,
        scenario: Scenario | str | None = None,
        speeds: Sequence[float] | None = None,
        **settings: Any,
    ) -> Comparison:
        """Race strategies on the same tasks: ``lab.compare(["prefetch", "queue-per-customer"], scenario="flood")``.

        See ``labkit.compare.compare`` for the arguments and the other ``settings``.
        """
        return compare(self, strategies, workload, workers, scenario=scenario, speeds=speeds, **settings)

    @abandon_if_interrupted
    @checks.known_settings()
    def finish(self, *, name: str = "", timeout: float = 60) -> Run:
        """Wait until nothing more can happen to any task, stop the workers, and return the run.

        That is when every task is done, or when the workers that are left have nothing to do. The broker's
        metrics are taken before the workers leave. A task that neither the broker nor a worker has is lost, or was
        handed over to clients that the lab does not watch, or done there; ``labkit.ledger.fate`` has
        the rule. If a producer failed, the rest of its workload is "never published". ``run.counts.adds_up`` says
        whether the record agrees with the workload and the queue depths.
        WaitTimeoutError after ``timeout`` seconds; the workers then continue. CancelledError if another
        thread ends the experiment, as an interrupted cell does. After an interrupt the next experiment starts with
        empty queues.
        """
        experiment, dots = self._experiment, self.seconds_per_dot
        try:
            run = completion.finish(
                self._session, experiment, name, timeout, progress=self.progress, seconds_per_dot=dots
            )
            experiment.raise_if_ended()
        finally:
            # Also if an ``at_end`` callback raised: a stopped experiment cannot be continued.
            if experiment.stopped and not experiment.abandoned:
                self._experiment = Experiment(self._session, self._taps)
        return run

    @abandon_if_interrupted
    def wait(self, condition: Callable[[], object], description: str, timeout: float = 30) -> None:
        """Wait until the condition holds. WaitTimeoutError after ``timeout`` seconds says ``what`` was waited for.

        An iterator, such as ``ledger.events(…)`` returns, holds if it yields something.
        BrokenProgramError if a program has a mistake; see ``program``.
        """
        checks.function("The condition", condition)
        with waiting(f"Waiting for {description}", shown=self.progress):
            experiment = self._experiment
            probes = experiment.programs.probes
            self._session.wait_until(
                condition, description, timeout, experiment.state, probes.raise_if_broken
            )

    def begin(self) -> None:
        """Start a new experiment: an empty ledger, no workers, lanes or queues in use. Queues keep their messages."""
        with self._begin_lock:  # the thread that gets CancelledError closes the lab meanwhile
            self._experiment.abandoned = True  # a thread that waits in ``finish`` gets CancelledError
            try:
                with contextlib.ExitStack() as cleanup:
                    cleanup.callback(self._experiment.stop)
                    if not self.lane_name:
                        self._lanes.close()
            finally:
                self._experiment = Experiment(self._session, self._taps)

    def at_end(self, callback: Callable[[], object]) -> None:
        """Call this function when the current experiment ends, however that happens.

        If it raises, the lab finishes cleaning up, and the call that ended the experiment then raises that error.
        """
        self._experiment.at_end.callback(checks.function("The callback", callback))

    @property
    def ledger(self) -> Ledger:
        """What happened to every task of the present experiment."""
        return self._experiment.ledger

    @property
    def active(self) -> list[Worker]:
        """All workers of the present experiment, the dead ones too; while it has none, those of the lanes in order."""
        workers = self._experiment.workers  # not a copy: callers add workers that they have started
        if workers or self.lane_name:
            return workers
        return [worker for lane in self._lanes for worker in lane.active] or workers

    @property
    def programs(self) -> dict[str, Program]:
        """The processes and programs of the present experiment by name, the dead ones too."""
        return self._experiment.programs.by_name

    @property
    def taps(self) -> list[LabTap]:
        """The taps that are open, the oldest first."""
        return self._taps

    @property
    def samples(self) -> list[Sample]:
        """The broker's metrics in this experiment so far, oldest first."""
        sampler = self._experiment.sampler
        return sampler.samples if sampler is not None else []

    # --- the end ----------------------------------------------------------------------------

    def abandon(self) -> None:
        """End the experiment and empty its queues, as an interrupt does; start the broker if the lab has killed it."""
        # An interrupt is not answered with another error.
        with sigint_masked(), ignoring(LabError):
            queues = self._experiment.queues
            try:
                self.begin()
            finally:
                if self.broker.can_restart and not self.broker.running():
                    self.broker.start(on_progress=self._session.say)
                # Purging while another thread closes the lab would re-create its virtual host.
                with self._begin_lock:
                    self._session.purge(queues)

    def cancel(self) -> None:
        """End what another thread does with this lab: that thread gets CancelledError, now or at its next step.

        It has to close the lab; this call returns immediately.
        """
        self._session.cancel()
        self._experiment.cancel()
        if not self.lane_name:
            self._lanes.cancel()

    def delete_queues(self) -> None:
        """Delete all queues, exchanges and policies of this lab."""
        self._session.delete_all()

    def close(self) -> None:
        """Stop all workers and producers, and delete what the lab has declared. Harmless when repeated.

        The nodes of a cluster that were up before the lab are started again. If a step fails, such as an ``at_end``
        callback, the other steps still run, and the error is raised afterward.
        """
        open_labs.discard(self)
        if self.lane_name:
            self.cancel()  # its own thread must not start anything more
        # An ExitStack runs these in reverse order.
        with contextlib.ExitStack() as cleanup:
            cleanup.callback(self._release_broker)
            cleanup.callback(self.begin)
            for tap in self._taps:
                cleanup.callback(tap.close)

    def _release_broker(self) -> None:
        # Before the nodes start, which takes longer than Jupyter waits for a kernel to exit.
        with self._begin_lock:
            self._session.close()
        if self.lane_name:
            self._lanes.discard(self)
        elif start_found_nodes(self.broker):
            self._session.close()  # in case all of them were down

    def __enter__(self) -> Lab:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        version, address = self._session.overview.rabbitmq_version, self.broker.address()
        return (
            f"Lesson {self.lesson} on RabbitMQ {version} at {address} ({self.broker.kind});"
            f" management UI: {self.broker.management_url}"
        )
