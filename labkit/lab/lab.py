"""The ``Lab`` class, the facade through which notebooks and scripts run experiments.

This file holds the public signatures and their documentation. Each method checks its arguments, and hands the work to
the lab's ``Workspace`` in ``labkit.experiments``, or to ``labkit.compare``.
"""

import contextlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from ssl import SSLContext
from typing import Any, cast

import pika
from pika.adapters.blocking_connection import BlockingChannel

from labkit import brokers
from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.progress import say, waiting
from labkit.clients import worker_settings
from labkit.clients.producer import Producer, Route
from labkit.clients.retries import Retries
from labkit.clients.worker import Worker
from labkit.clients.worker_listener import Listener
from labkit.clients.worker_settings import NO_QUEUE_SETTINGS, Ack, AckWhen, CrashWhen, OnError
from labkit.errors import LabError
from labkit.experiments import accounts, broker_faults, hash_exchange, retry_queues
from labkit.experiments.experiment import WORKERS_TIMEOUT
from labkit.experiments.fault_schedule import Fault
from labkit.experiments.lab_session import LabSession, check_lesson_name, valid_queue_name
from labkit.experiments.workspace import Workspace
from labkit.lab import notebook_setup, open_labs
from labkit.lab.open_labs import abandon_if_interrupted, sigint_masked
from labkit.lab.restoring import restore_at_exit, start_found_nodes
from labkit.ledger import Ledger
from labkit.loads import Sample
from labkit.management.api_objects import QueueType
from labkit.programs.program import Program
from labkit.programs.program_launcher import CONSUMERS_TIMEOUT
from labkit.results.one_run.run import Run
from labkit.tasks import Task
from labkit.tasks.handlers import HANDLERS, Handler
lazy from labkit.compare import Comparison, Race, RaceObserver, Scenario, Strategy, compare
lazy from labkit.compare.racing.worker_kinds import WorkerKind
lazy from labkit.compare.scenarios import Focus
lazy from labkit.experiments.lab_tap import LabTap

NO_RESOURCE = "^$"  # a permission that matches no name
# For the lab's own tools, and for single lessons
_SPECIALIZED = {
    "abandon", "active", "at_end", "begin", "cancel", "delete_queues", "has_hash_exchange", "hash_exchange",
    "injected_faults", "kill_node", "lane", "lane_name", "lesson", "name", "policy", "progress", "race",
    "race_observers", "replay", "retries", "samples", "taps", "user", "version", "vhost", "workspace",
}  # fmt: skip


def _arguments(method_locals: Mapping[str, Any]) -> dict[str, Any]:
    """Return a method's arguments by name. Pass ``locals()`` before the method has any variables of its own."""
    return {name: value for name, value in method_locals.items() if name != "self"}


class Lab:
    """Run work-queue experiments on a real RabbitMQ broker.

    Creating a lab finds a broker, starts it if necessary, and deletes anything that an earlier run left
    behind. In a typical experiment, you declare a ``queue``, start some ``workers``, ``publish`` a workload and call
    ``finish`` to get the results.

    Use the lab as a context manager, or call ``close`` when you're done. It also closes when Python exits.

    Args:
        lesson: A name for the lab, made of letters, digits, hyphens and underscores. If a lab with this name is already
            open in this Python process, that lab is closed first.
        broker: The broker to use. By default, the lab finds one with ``labkit.brokers.find``. In a notebook, it
            downloads RabbitMQ if there is none.
        nodes: Pass 3 to use a cluster. When Python exits, the cluster is put back as it was: it is deleted if the lab
            created it, and otherwise only the nodes that were running before are left running.
        seconds_per_dot: How long one dot (one unit of a task's cost) takes, in seconds.
        progress: Whether to show a progress line during slow steps.
        on_progress: Called with each status message, for example while RabbitMQ starts. By default, they are printed.

    Attributes:
        broker: The broker, with connection details that point to the lab's own virtual host.
        management: A client for the management API.

    Raises:
        UsageError: An argument is invalid.
        BrokerError: No broker could be found, started or reached.

    Example:
        >>> from labkit import Lab, tasks
        >>> with Lab("orders", seconds_per_dot=0.01) as lab:
        ...     queue = lab.queue("orders")
        ...     workers = lab.workers(2, queue, prefetch=1, loads=False)
        ...     run = lab.run(tasks.equal(4), queue)
        >>> run.counts.done, run.counts.lost
        (4, 0)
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
        check_lesson_name(lesson)
        checks.seconds("seconds_per_dot", seconds_per_dot)
        checks.function("on_progress", on_progress)
        if broker is not None and not isinstance(broker, brokers.Broker):
            raise checks.refused("broker", broker, "Pass a Broker, or leave it out to let the lab find one.")
        open_labs.close_previous(lesson)
        broker = broker or notebook_setup.find_broker(lesson, nodes, on_progress)
        how_to_stop = notebook_setup.how_to_stop(broker)
        if nodes:
            restore_at_exit(broker, open_labs.close_all)
        with waiting("Starting RabbitMQ", shown=progress):
            session = LabSession(lesson, broker, on_progress)
        self._use(Workspace(session, seconds_per_dot, progress=progress), race_observers=[])
        open_labs.add(self)
        if how_to_stop:
            on_progress(how_to_stop)
        notebook_setup.mention_missing_extensions(lesson)

    def _use(self, workspace: Workspace, race_observers: list[RaceObserver]) -> None:
        self.workspace = workspace
        self.race_observers = race_observers  # they follow every comparison
        self.lesson = workspace.session.lesson
        self.broker = workspace.broker
        self.management = workspace.management
        self._session = workspace.session

    @property
    def seconds_per_dot(self) -> float:
        """How long one dot takes, in seconds."""
        return self.workspace.seconds_per_dot

    @seconds_per_dot.setter
    def seconds_per_dot(self, seconds: float) -> None:
        self.workspace.seconds_per_dot = seconds

    @property
    def progress(self) -> bool:
        """Whether slow steps show a progress line."""
        return self.workspace.progress

    @progress.setter
    def progress(self, shown: bool) -> None:
        self.workspace.progress = shown

    # --- lanes ------------------------------------------------------------------------------

    def lane(self, name: str | None = None, *, tapped: bool = False) -> Lab:
        """Open a lane, which is a separate lab in the same virtual host that another thread can use.

        The names of the lane's queues, exchanges and connections start with ``name`` and a slash. Use the lane as a
        context manager: closing it stops its experiment and deletes only its own queues. Calling ``cancel``, ``begin``
        or ``close`` on this lab also stops its lanes, and so does an interrupt. Their threads then get
        ``CancelledError``.

        Args:
            name: The lane's name. By default, it gets one that no lane has had yet. A lane can open only such unnamed
                lanes, which become its siblings.
            tapped: Whether to record the lane's programs with a tap. It borrows this lab's tap if that one is idle.

        Raises:
            UsageError: A lane with this name is already open, or you passed a name and this lab is itself a lane.
        """
        lane = object.__new__(type(self))
        lane._use(self.workspace.lane(name, tapped=tapped), self.race_observers)
        return lane

    @property
    def lane_name(self) -> str:
        """The name of this lane, or an empty string if this lab isn't a lane."""
        return self.workspace.lane_name

    # --- the broker -------------------------------------------------------------------------

    @property
    def amqp_url(self) -> str:
        """The broker's URL, for ``pika.URLParameters``. It contains the password, so don't print it.

        The URL turns off `heartbeats <https://www.rabbitmq.com/docs/heartbeats>`__, so that a connection opened in one
        notebook cell stays open however long you take to run the next.
        """
        return self._session.amqp_url

    @property
    def version(self) -> tuple[int, ...]:
        """RabbitMQ's version, for example ``(4, 0, 5)``."""
        return self._session.version

    @checks.known_settings(brokers.Broker.parameters, pika.ConnectionParameters)
    def parameters(self, name: str, **options: Any) -> pika.ConnectionParameters:
        """Return parameters for connecting to the lab's virtual host with pika.

        Args:
            name: The connection name to show in the management UI.
            **options: Other arguments for ``pika.ConnectionParameters``, such as ``heartbeat``.
        """
        return self._session.parameters(name, **options)

    def channel(self, name: str = "lab") -> contextlib.AbstractContextManager[BlockingChannel]:
        """Return a context manager that opens a pika channel on a separate connection.

        Errors that pika raises inside the ``with`` block are converted to the lab's errors.
        """
        return self._session.channel(name, reuse=not self.lane_name)

    @abandon_if_interrupted
    def restart_broker(self, timeout: float | None = None) -> float:
        """Restart the broker gracefully, and return how many seconds it was down.

        The lab can't restart a remote broker. In that case, it asks you to have the broker restarted, and waits.

        Args:
            timeout: How long to wait, in seconds. The default is 90, or 600 for a remote broker.

        Raises:
            BrokerStartError: The broker didn't start.
            WaitTimeoutError: The broker wasn't back in time.
            PortTakenError: The broker came back on different ports, because another program took one of its ports.
        """
        return self.workspace.restart_broker(timeout)

    @abandon_if_interrupted
    def kill_broker(self, timeout: float | None = None) -> float:
        """Kill the broker with SIGKILL, start it again, and return how many seconds it was down.

        This first waits until the newest queue is three seconds old, because RabbitMQ can lose a queue that was
        declared more recently. Remote brokers, ``timeout`` and errors are handled as in ``restart_broker``.
        """
        return self.workspace.kill_broker(timeout)

    @abandon_if_interrupted
    def kill_node(self, node: str) -> None:
        """Kill one node of the cluster with SIGKILL, after waiting until the newest queue is three seconds old.

        The node is a name such as "a" or "a@localhost". Call ``lab.broker.start()`` to start the node again.

        Raises:
            UsageError: There is no node with this name.
        """
        broker_faults.kill_node(self._session, self.workspace.lanes, node)

    # --- queues -----------------------------------------------------------------------------

    @abandon_if_interrupted
    @checks.known_settings()
    def queue(
        self,
        name: str,
        *,
        durable: bool = True,
        type: QueueType = "classic",
        arguments: dict[str, Any] | None = None,
        prefixed: bool = True,
    ) -> str:
        """Declare an empty `queue <https://www.rabbitmq.com/docs/queues>`__, and return its name.

        If the lab has already declared a queue with this name, that queue is deleted first. If the current experiment
        is using it, a new experiment begins. In a lane, the returned name starts with the name of the lane.

        Args:
            name: The name of the queue.
            durable: Whether the queue survives a restart of the broker.
            type: ``"classic"`` or ``"quorum"``.
            arguments: Optional queue arguments, such as ``{"x-max-priority": 5}``.
            prefixed: Pass False to keep the name as it is in a lane, for a program whose queue name is fixed.

        Raises:
            ForeignQueueError: Another program has declared a queue with this name.
            FeatureRefusedError: The queue isn't durable, and this broker doesn't allow that.
        """
        checks.one_of("The queue type", type, ("classic", "quorum"))
        if arguments is not None:
            checks.mapping("arguments", arguments)
        arguments = {"x-queue-type": type, **(arguments or {})}  # a virtual host may have another default
        full_name = self._session.full_name(name) if prefixed else valid_queue_name(name)
        return self.workspace.declare(full_name, arguments, durable=durable)

    def name(self, name: str) -> str:
        """Reserve a name for a queue or an exchange that your own code declares, and return the full name.

        The lab deletes that queue or exchange when it closes.

        Raises:
            ForeignQueueError: Somebody else has a queue with this name.
        """
        return self._session.reserve(self._session.full_name(name))

    @property
    def has_hash_exchange(self) -> bool:
        """Whether the broker has the consistent-hash exchange plugin enabled."""
        return hash_exchange.is_available(self._session)

    @abandon_if_interrupted
    def hash_exchange(
        self, name: str, queues: Sequence[str], keys: Iterable[str]
    ) -> tuple[str, dict[str, str]]:
        """Declare a consistent-hash exchange that spreads routing keys evenly across the given queues.

        Returns:
            The full name of the exchange, and a dictionary that maps each of the ``keys`` to the queue it is routed to.

        Raises:
            UsageError: The broker doesn't have the plugin enabled.
            QueueMissingError: One of the queues doesn't exist.
        """
        return hash_exchange.declare(self._session, name, queues, keys)

    def depth(self, queue: str) -> tuple[int, int]:
        """Return the number of ready messages in a queue and its number of consumers, as reported over AMQP.

        Raises:
            QueueMissingError: The queue doesn't exist.
        """
        return self._session.depth(queue)

    def delete(self, queue: str) -> None:
        """Delete a queue. After a broker crash, a quorum queue can't be deleted until it has elected a leader."""
        self._session.delete(queue)

    @checks.known_settings()
    def retries(
        self, queue: str, *, delays: Sequence[float] = (0.2, 0.4, 0.8), limit: int | None = None
    ) -> Retries:
        """Declare the queues needed to retry failed tasks: one per delay, plus one for tasks that are given up on.

        Args:
            queue: The queue whose tasks should be retried.
            delays: How long a task waits after its first failed attempt, after its second, and so on, in seconds.
            limit: The maximum number of attempts per task. The default is the number of delays plus one.

        Returns:
            A ``Retries`` object to pass to ``workers`` as ``retries=``.
        """
        return retry_queues.declare(self._session, self.workspace.declare, queue, delays, limit)

    @abandon_if_interrupted
    def replay(self, parked: str, to: str) -> int:
        """Move the messages currently in the queue ``parked`` to the queue ``to``, and return how many were moved.

        The headers that count attempts are removed, so each task starts over.

        Raises:
            QueueMissingError: One of the queues doesn't exist.
        """
        return self.workspace.experiment.replay(parked, to)

    @abandon_if_interrupted
    def policy(self, name: str, queue: str, definition: Mapping[str, object]) -> str:
        """Apply a `policy <https://www.rabbitmq.com/docs/policies>`__ to a queue, and wait until it takes effect.

        The policy is deleted when the lab closes.

        Args:
            name: The name of the policy.
            queue: The name of an existing queue.
            definition: The settings to apply, such as ``{"max-length": 100}``.

        Returns:
            The name of the policy.

        Raises:
            AccessRefusedError: The lab's user doesn't have the ``policymaker`` tag.
            QueueMissingError: The queue doesn't exist.
        """
        self._session.set_policy(name, queue, definition)
        self.wait(lambda: self.management.policy_of(queue) == name, f"the policy {name!r} to take effect")
        for tap in self.workspace.taps:
            tap.update_topology()
        return name

    # --- virtual hosts and users ------------------------------------------------------------

    @abandon_if_interrupted
    def vhost(self, name: str) -> str:
        """Create an empty `virtual host <https://www.rabbitmq.com/docs/vhosts>`__, and return its full name.

        The virtual host is deleted when the lab closes.

        Raises:
            AccessRefusedError: The lab's user isn't an administrator.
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
        """Create a user, or change a user's permissions on a virtual host.

        Each `permission <https://www.rabbitmq.com/docs/access-control#authorisation>`__ is a regular expression for the
        names of queues and exchanges. The default matches nothing. The user is deleted when the lab closes.

        Args:
            name: The name of the user.
            vhost: The virtual host that the permissions apply to.
            configure: What the user may declare and delete.
            write: What the user may publish to.
            read: What the user may consume from.
            password: The user's password. By default, a random one is generated.
            tag: A user tag, such as ``"monitoring"``.

        Returns:
            Parameters for connecting as that user with pika.

        Raises:
            AccessRefusedError: The lab's user isn't an administrator.
        """
        permissions = {"configure": configure, "write": write, "read": read}
        return accounts.create_user(self._session, name, vhost, permissions, password, tag)

    # --- workers, producers and taps --------------------------------------------------------

    @abandon_if_interrupted
    @checks.known_settings()
    def workers(
        self,
        count: int,
        queue: str | Sequence[str],
        *,
        names: Sequence[str] | None = None,
        prefetch: int | None = None,
        ack: Ack = "manual",
        ack_when: AckWhen = "after",
        on_error: OnError = "reject",
        own_thread: bool = False,
        reconnect: bool = True,
        concurrency: int = 1,
        speed: float | Sequence[float] = 1.0,
        priority: int | Sequence[int] | None = None,
        queue_settings: Mapping[str, Mapping[str, Any]] = NO_QUEUE_SETTINGS,
        seconds_per_dot: float | None = None,
        latency: float = 0.0,
        handlers: Mapping[str, Handler] = HANDLERS,
        retries: Retries | None = None,
        dead_letters: bool = False,
        dead_letter_queue: str | None = None,
        poll_interval: float | None = None,
        crash_in: int | None = None,
        crash_when: CrashWhen = "middle",
        listener: Listener | None = None,
        on_event: Callable[[str, object], None] | None = None,
        ledger: Ledger | None = None,
        loads: bool = True,
        timeout: float = WORKERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
    ) -> list[Worker]:
        """Start workers, and return them once RabbitMQ reports them as consumers.

        Each worker is a thread with its own connection. The workers subscribe in order, so the first worker gets the
        first task. They run until the experiment ends.

        With ``concurrency``, a worker's slots are threads that share its connection, so CPU-bound Python handlers don't
        get faster. The worker finishes its running tasks before it stops or reconnects.

        Example:
            Without a prefetch limit, Ada gets every other task even though she is much slower than Ben:

            >>> from labkit import Lab, tasks
            >>> with Lab(seconds_per_dot=0.01) as lab:
            ...     queue = lab.queue("emails")
            ...     ada, ben = lab.workers(2, queue, names=["Ada", "Ben"], speed=[1, 10])
            ...     run = lab.run(tasks.equal(6), queue)
            >>> len(run.ledger.finished_by("Ada"))
            3

        Most experiments need only the first five settings after ``count`` and ``queue``.

        Args:
            count: How many workers to start.
            queue: The queue to consume from, or a list of queues.
            names: A name for each worker. The default is worker-1, worker-2 and so on. If a live worker already has
                the name "Ada", the new one is called "Ada (2)". If there are more workers than names, the extra
                workers are called Cleo, Dev, Eve and Finn, and then get numbers. Extra names are ignored.
            prefetch: The maximum number of unacknowledged messages per consumer, or None for no limit.
            ack: ``"manual"`` acknowledges each task. ``"automatic"`` subscribes with ``auto_ack=True``, which also
                disables the prefetch limit. ``"forgotten"`` never acknowledges, to demonstrate that common bug.
            speed: One speed for all workers, or a list with one per worker. At 2.0, a task takes half the time.
            crash_in: Make each worker crash during this task, counting from 1.
            ack_when: Whether to acknowledge a task ``"after"`` or ``"before"`` processing it.
            on_error: What to do with the message when its task fails: ``"reject"``, ``"requeue"``, ``"acknowledge"``,
                or ``"dead-letter"``, which publishes it to ``dead_letter_queue``.
            own_thread: Whether to run handlers in a separate thread, so that they don't block heartbeats.
            reconnect: Whether to reconnect if the connection is lost.
            concurrency: How many tasks each worker processes at the same time, from 1 to 1,000. The prefetch limit
                isn't multiplied by this number.
            priority: One consumer priority for all workers, or a list with one per worker.
            queue_settings: A different ``prefetch`` or ``priority`` for some of the queues, by queue name, such as
                ``{bulk: {"prefetch": 1}, urgent: {"prefetch": 10, "priority": 5}}``. A ``prefetch`` of None means no
                limit. Polling workers can't have these settings, and ``ack`` is the same on all queues.
            seconds_per_dot: How long one dot takes at speed 1, in seconds. The default is the lab's setting.
            latency: The network delay to add between the workers and the broker, in seconds each way.
            handlers: The function to call for each kind of task, which may be an ``async def`` function.
            retries: The result of ``Lab.retries``, to retry failed tasks instead of applying ``on_error``.
            dead_letters: Pass True if the queue has a dead-letter exchange, so that rejected tasks are recorded as
                dead-lettered.
            dead_letter_queue: The queue for failed tasks when ``on_error`` is ``"dead-letter"``.
            poll_interval: Poll with ``basic_get`` instead of subscribing, and sleep this many seconds whenever the
                queues are empty.
            crash_when: Whether that crash happens in the ``"middle"`` of the work, or ``"after"`` the work but before
                the acknowledgement.
            listener: A ``Listener`` to notify as tasks start, finish and fail.
            on_event: A function to call instead of a listener, with the name of each event and its details.
            ledger: Where to record what the workers do. The default is the current experiment's ledger.
            loads: Whether to collect per-worker metrics from the management API. Turning this off saves about a second
                at the end of the run, and leaves more CPU time for the workers.
            timeout: How long to wait for the workers to subscribe, in seconds.
            parameters: Where to connect, for example a proxy's parameters. The default is the broker.

        Raises:
            UsageError: A setting is invalid or misspelled.
            ForeignQueueError: The lab didn't create the queue.
            BrokerError: A worker can't consume, for example because the queue is missing or access was refused.
            WaitTimeoutError: The workers didn't subscribe in time.
        """
        arguments = _arguments(locals())
        team = worker_settings.team_of(arguments.pop("count"), self._pop_worker_settings(arguments))
        return self.workspace.experiment.add_workers(team=team, **arguments)

    def _pop_worker_settings(self, arguments: dict[str, Any]) -> dict[str, Any]:
        """Remove the fields of ``WorkerSettings`` from a method's arguments, and return them."""
        if arguments["seconds_per_dot"] is None:
            arguments["seconds_per_dot"] = self.seconds_per_dot
        return {name: arguments.pop(name) for name in vars(worker_settings.DEFAULTS) if name in arguments}

    @abandon_if_interrupted
    @checks.known_settings()
    def processes(
        self,
        count: int,
        queue: str,
        *,
        names: Sequence[str] | None = None,
        prefetch: int | None = None,
        ack: Ack = "manual",
        ack_when: AckWhen = "after",
        on_error: OnError = "reject",
        own_thread: bool = False,
        reconnect: bool = True,
        concurrency: int = 1,
        speed: float = 1.0,
        seconds_per_dot: float | None = None,
        loads: bool = True,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
    ) -> list[Program]:
        """Start workers as separate processes, and return them once RabbitMQ reports them as consumers.

        Unlike threads, processes can be killed, stopped and frozen with real signals. They may subscribe in any order,
        and they run until the experiment ends. Open ``lab.tap()`` first if you want a record of their tasks. Without a
        tap, the run only counts those tasks as "done elsewhere".

        Args:
            count: How many processes to start.
            queue: The queue to consume from.
            names: A name for each process. The default is process-1, process-2 and so on. Names that are missing or in
                use are handled as in ``workers``.
            prefetch: The maximum number of unacknowledged messages per worker, or None for no limit.
            ack: ``"manual"``, ``"automatic"`` or ``"forgotten"``, as in ``workers``.
            ack_when: Whether to acknowledge a task ``"after"`` or ``"before"`` processing it.
            on_error: What to do with the message when its task fails: ``"reject"``, ``"requeue"``, ``"acknowledge"``,
                or ``"dead-letter"``, which publishes it to ``QUEUE.dead-letters``.
            own_thread: Whether to run handlers in a separate thread, so that they don't block heartbeats.
            reconnect: Whether to reconnect if the connection is lost.
            concurrency: How many tasks each worker processes at the same time, from 1 to 1,000. The prefetch limit
                isn't multiplied by this number.
            speed: How fast the workers are. At 2.0, a task takes half the time.
            seconds_per_dot: How long one dot takes at speed 1, in seconds. The default is the lab's setting.
            loads: Whether to collect per-worker metrics from the management API.
            timeout: How long to wait for the workers to subscribe, in seconds.
            parameters: Where to connect. The default is the most recently opened tap, or else the broker.

        Raises:
            UsageError: A setting is invalid or misspelled.
            ProgramError: A process exited before it subscribed. The others are stopped.
            WaitTimeoutError: The workers didn't subscribe in time. All of them are stopped.

        Example:
            >>> from labkit import Lab
            >>> with Lab() as lab:
            ...     (worker,) = lab.processes(1, lab.queue("emails"), prefetch=1, loads=False)
            ...     worker.kill()
            >>> worker.state
            'killed'
        """
        arguments = _arguments(locals())
        settings = worker_settings.WorkerSettings(**self._pop_worker_settings(arguments))
        with waiting("Starting the workers", shown=self.progress):
            return self.workspace.experiment.add_processes(settings=settings, **arguments)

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
        tap: bool = True,
        timeout: float = CONSUMERS_TIMEOUT,
        parameters: pika.ConnectionParameters | None = None,
    ) -> list[Program]:
        """Start one or more copies of any program, and return them. They run until the experiment ends.

        The program gets the broker's address from its environment: ``AMQP_URL``, or ``AMQP_HOST`` and ``AMQP_PORT``.
        Only the URL has the password, so a program that logs in with guest:guest needs ``LABKIT_PRIVATE=0``.
        The address is also available as ``RABBITMQ_…``, ``CLOUDAMQP_URL`` and ``CELERY_BROKER_URL``. A program that
        uses TLS must use the URL, and gets the ``LABKIT_CA`` certificate in ``SSL_CERT_FILE``. If the program has
        ``localhost:5672`` hard-coded, open ``lab.tap(port=5672)`` first.

        The run records the program's messages through the most recently opened tap, and the lab opens one for this
        experiment if there is none. For a ``.py`` file that does its work in a pika callback, the run also records
        when each call begins, returns or raises an exception.

        Args:
            command: A file, or a list such as ``["node", "worker.js"]``. A ``.py`` file is run with the lab's Python.
            count: How many copies to start. By default, one copy is started for each of the ``names``, and the copies
                subscribe in that order.
            arguments: Command-line arguments. ``{name}`` is replaced by the name of each copy.
            names: A name for each copy, which the copy also gets in the environment variable ``WORKER_NAME``. Names
                that are missing or in use are handled as in ``workers``.
            consumers: The queue that the program consumes from. If you pass this, the call returns once RabbitMQ
                reports every copy as a consumer, and the lab collects their metrics. Otherwise, it returns after a
                second.
            diagnose: Whether to warn about mistakes in a ``.py`` file that uses pika, such as a missing ack, and to
                stop waiting for it once it's stuck. By default, this applies to ``worker.py``, ``producer.py`` and
                programs written by ``%%keep LESSON FILE``.
            tap: Pass False to connect the program directly to the broker, for example to measure its speed.
            timeout: How long to wait for the copies to subscribe, in seconds.
            parameters: Where to connect instead of a tap.

        Raises:
            UsageError: The command doesn't exist.
            ProgramError: A copy exited before it subscribed, or failed within a second. The others are stopped.
            WaitTimeoutError: The copies didn't subscribe in time. All of them are stopped.
            ForeignQueueError: The program tried to use a queue that neither it nor the lab created.
            BrokenProgramError: ``diagnose`` found a bug that keeps the program from subscribing.
        """
        with waiting("Starting the program", shown=self.progress):
            return self.workspace.experiment.add_programs(
                command,
                count,
                arguments=arguments,
                names=names,
                consumers=consumers,
                diagnose=diagnose,
                use_tap=tap,
                timeout=timeout,
                parameters=parameters,
            )

    @abandon_if_interrupted
    @checks.known_settings()
    def publish(
        self,
        queue: str,
        workload: Iterable[Task],
        *,
        confirms: bool | int = True,
        persistent: bool = True,
        rate: float | None = None,
        exchange: str = "",
        routes: Mapping[str, Route] | Callable[[Task], Route] | None = None,
        mandatory: bool = False,
        reconnect: bool = True,
        wait: bool = True,
        timeout: float = 60,
        parameters: pika.ConnectionParameters | None = None,
    ) -> Producer:
        """Publish tasks to a queue, in order, and return the producer.

        Args:
            queue: The queue to publish to.
            workload: The tasks to publish, for example ``tasks.equal(10)``.
            confirms: How many messages may be waiting for a publisher confirm at a time. True means one, and False or 0
                turns confirms off.
            persistent: Whether to mark the messages as persistent (``delivery_mode=2``).
            rate: The maximum number of tasks per second. By default, each task is published after its own ``delay``.
            exchange: The exchange to publish to. The default exchange routes by queue name.
            routes: A ``Route`` for each task that needs a different queue, a priority or a routing key, by task ID.
                Or pass a function that returns a task's ``Route`` just before the task is first published.
            mandatory: Whether RabbitMQ should return messages that it can't route to a queue. This requires confirms.
            reconnect: Whether to reconnect and carry on if the connection is lost.
            wait: Whether to wait until everything has been published. If False, publishing continues in the background.
            timeout: How long to wait, in seconds.
            parameters: Where to connect, for example a tap's parameters. The default is the broker.

        Raises:
            UsageError: A task is invalid, or a setting is invalid or misspelled.
            ForeignQueueError: The tasks could reach a queue that the lab didn't create.
            ResourceAlarmError: The broker is blocking publishers because it is low on memory or disk space.
            WaitTimeoutError: Publishing didn't finish in time.

        Example:
            >>> from labkit import Lab, tasks
            >>> with Lab() as lab:
            ...     queue = lab.queue("emails")
            ...     producer = lab.publish(queue, tasks.equal(5), persistent=False)
            ...     ready, consumers = lab.depth(queue)
            >>> producer.published, ready
            (5, 5)
        """
        settings = {
            "confirms": confirms,
            "persistent": persistent,
            "rate": rate,
            "exchange": exchange,
            "routes": routes,
            "mandatory": mandatory,
            "reconnect": reconnect,
        }
        return self.workspace.experiment.add_producer(
            queue, workload, parameters, settings, wait=wait, timeout=timeout
        )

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
        """Open a proxy to the broker that records the tasks of any AMQP 0-9-1 client, so that they appear in the run.

        Use the tap as a context manager: ``with lab.tap() as parameters:``. Pass those parameters to
        ``pika.BlockingConnection``, or give the URL ``str(parameters)`` to any other program.

        The tap can also inject faults into a client's connection. See its methods ``cut``, ``disconnect``, ``silence``,
        ``release``, ``delay``, ``limit``, ``swallow_ack`` and ``swallow_confirm``. Its ``problems`` attribute lists
        anything it couldn't record, and any errors that ``on_bytes`` raised.

        A client that tries to use a queue that neither it nor the lab created is disconnected, and the experiment's
        next wait raises ``ForeignQueueError``.

        Args:
            port: The port to listen on. With 0, any free port is used.
            concurrency: How many tasks each client processes in parallel, if you know.
            loads: Whether to collect the broker's metrics for the consumers behind the tap. This is on by default if
                you pass a ``port``, which is typical for programs started outside the lab.
            certificate: A server certificate. If you pass one, clients must connect with TLS.
            on_bytes: Called with all bytes that pass between the clients and the tap, whether encrypted or not.

        Raises:
            PortTakenError: The port is in use.
        """
        return self.workspace.tap(**_arguments(locals()))

    # --- the experiment ---------------------------------------------------------------------

    @abandon_if_interrupted
    @checks.known_settings()
    def run(
        self,
        workload: Iterable[Task],
        queue: str,
        *,
        name: str = "",
        timeout: float | None = None,
        confirms: bool | int = True,
        persistent: bool = True,
        rate: float | None = None,
        exchange: str = "",
        routes: Mapping[str, Route] | Callable[[Task], Route] | None = None,
        mandatory: bool = False,
        reconnect: bool = True,
        parameters: pika.ConnectionParameters | None = None,
    ) -> Run:
        """Publish a workload, wait until it has been processed, and return the run.

        This is a shortcut for ``publish`` followed by ``finish``. ``name`` and ``timeout`` are passed to ``finish``,
        and the other arguments to ``publish``.
        """
        self.publish(
            queue,
            workload,
            confirms=confirms,
            persistent=persistent,
            rate=rate,
            exchange=exchange,
            routes=routes,
            mandatory=mandatory,
            reconnect=reconnect,
            wait=False,
            parameters=parameters,
        )
        return self.finish(name=name, timeout=timeout)

    @abandon_if_interrupted
    @checks.known_settings()
    def compare(
        self,
        strategies: Iterable[Strategy | str] | None = None,
        workload: Iterable[Task | float] | None = None,
        workers: int | Sequence[float] | None = None,
        *,
        scenario: Scenario | str | None = None,
        speeds: Sequence[float] | None = None,
        names: Sequence[str] | None = None,
        seconds_per_dot: float | None = None,
        latency: float | None = None,
        faults: Iterable[Fault] | None = None,
        fail_once: float | None = None,
        fail_always: float | None = None,
        focus: Focus | None = None,
        deadline: float | None = None,
        title: str | None = None,
        in_turn: bool | None = None,
        repeat: int = 1,
        timeout: float | None = None,
        loads: bool = True,
        speed_up: float = 1.0,
        baseline: str | int | None = None,
        worker_kind: WorkerKind | None = None,
        command: str = "",
        observers: Iterable[RaceObserver] = (),
        on_progress: Callable[[str], object] = print,
    ) -> Comparison:
        """Race several strategies on the same tasks, each with its own queues and workers, and return the results.

        Each strategy runs in a fresh lane, so the lab's own experiment and the comparison don't affect each other.

        To watch the race, call this inside ``with live.watch(lab):``. A tap records the work of processes and commands.
        If your command has a hard-coded port, open ``lab.tap(port=…)`` first, and connect nothing else to it.

        Args:
            strategies: ``Strategy`` objects, or strings such as ``"priority-queue"`` and ``"prefetch=5"``.
            workload: The tasks, or just their costs in dots.
            workers: The number of workers (2 by default). A strategy's own ``workers`` or ``speeds`` take precedence.
            scenario: A ``Scenario``, or the name of a built-in one. It supplies every argument that you leave out.
            speeds: One speed per worker. ``[1, 3]`` means two workers, the second three times as fast as the first.
            names: A name for each worker. Missing names are filled in as in ``workers``.
            seconds_per_dot: How long one dot takes, in seconds. The default is the scenario's setting, or the lab's.
            latency: The network delay between the workers and the broker, in seconds each way.
            faults: ``Fault`` objects. Each fault hits all strategies at the same moment.
            fail_once: The share of the tasks, from 0 to 1, that fail at their first attempt. They're the same tasks for
                every strategy, and each strategy's ``on_error`` decides what happens next.
            fail_always: The share of the tasks that fail at every attempt.
            focus: What the verdict should be about. See ``Scenario`` for the choices.
            deadline: Rank by the share of tasks that finish within this many seconds of being published. With the focus
                ``"class"`` or ``"key"``, only the favored tasks count.
            title: The name of the workload on charts.
            in_turn: True runs the strategies one after another, and False makes them race. By default, they race unless
                they would interfere with each other, in which case the verdict says why.
            repeat: The number of rounds. Each strategy's best round counts, because other programs on the machine can
                only slow a run down.
            timeout: The time limit for each run, in seconds. The default depends on the tasks.
            loads: Whether to collect per-worker metrics from the management API, which takes about a second.
            speed_up: A factor by which to speed up the work, the delays, the latency, the retries and the faults.
            baseline: The name or the index of the strategy that the verdict compares the others with. The default is
                the first strategy.
            worker_kind: ``"threads"``, ``"processes"`` or ``"command"``. Only threads can race; with the other kinds,
                the strategies run one after another. The default is threads, unless you pass a ``command``.
            command: The command that starts one worker, such as ``"python worker.py {prefetch} {queue}"``. It runs
                without a shell, and gets the broker's URL in ``AMQP_URL``. ``{prefetch}`` stands for each strategy's
                prefetch count, or 0 for no limit. Without ``{queue}``, the queue's name is the last argument. A
                strategy's own ``command`` takes precedence.
            observers: ``RaceObserver`` objects to notify as the race progresses.
            on_progress: Called before the run with a warning about each setting that may not take effect, and with a
                time estimate if the comparison will take more than a minute.

        Raises:
            UsageError: A setting is invalid or misspelled, or a strategy can't be used here. This is checked before
                anything runs.
            WaitTimeoutError: A run didn't finish in time.

        Example:
            >>> from labkit import Lab
            >>> with Lab(seconds_per_dot=0.02) as lab:
            ...     comparison = lab.compare(["round-robin", "prefetch=1"], [5, 1, 5, 1], workers=2, loads=False)
            >>> [(result.name, result.done) for result in comparison]
            [('round-robin', 4), ('prefetch 1', 4)]
        """
        return compare(self, **_arguments(locals()))

    @property
    def race(self) -> Race | None:
        """The ``Race`` that ``compare`` is running at the moment, or None."""
        return cast("Race | None", self.workspace.guest)

    @abandon_if_interrupted
    @checks.known_settings()
    def finish(self, *, name: str = "", timeout: float | None = None) -> Run:
        """Wait until nothing more can happen to any task, then stop the workers and return the run.

        The wait is over when every task is done, or when the remaining workers have nothing left to do. A task that is
        in neither the broker nor a worker is counted as lost, unless a client that the lab isn't watching took it. If a
        producer failed, the rest of its workload is counted as "never published". ``run.counts.adds_up`` tells you
        whether the record is consistent with the workload and the queue depths.

        The messages that are left in a queue are counted, but never fetched. If that doesn't show which tasks they
        are, the run's summary says so.

        If you interrupt the wait, the next experiment starts with empty queues.

        Args:
            name: The name of the run, for tables and charts. The default is the name of the lab.
            timeout: How long to wait in total, in seconds. By default, the lab waits for as long as tasks keep
                finishing, and gives up once none has for a minute longer than a task should take. With a program
                that it diagnoses (see ``program``), it then returns the run so far instead of raising an error.

        Raises:
            WaitTimeoutError: The tasks didn't finish in time. The message names the workers that hold them, and the
                line that each one is running. The workers keep running.
            CancelledError: Another thread ended the experiment, for example because a cell was interrupted.
        """
        return self.workspace.finish(name, timeout)

    @abandon_if_interrupted
    def wait(self, condition: Callable[[], object], description: str, timeout: float = 30) -> None:
        """Wait until a condition is true.

        Args:
            condition: A function that is called repeatedly. If it returns an iterator, as ``ledger.events(…)`` does,
                the condition is true once the iterator yields something.
            description: A phrase that completes "Waiting for …", for the progress line and the error message.
            timeout: How long to wait, in seconds.

        Raises:
            WaitTimeoutError: The condition didn't become true in time.
            BrokenProgramError: A program has a bug, and the experiment is stuck. See ``program``. A notebook shows a
                warning instead, so that the mistake can play out.
        """
        checks.function("The condition", condition)
        with waiting(f"Waiting for {description}", shown=self.progress):
            self.workspace.experiment.wait_until(condition, description, timeout)

    def begin(self) -> None:
        """Stop the current experiment and begin a new one, with an empty ledger and no workers or lanes.

        Queues keep their messages.
        """
        self.workspace.begin()

    def at_end(self, callback: Callable[[], object]) -> None:
        """Register a function to call when the current experiment ends, for whatever reason.

        If the function raises an exception, the lab finishes cleaning up, and the call that ended the experiment then
        raises that exception.
        """
        self.workspace.at_end(checks.function("The callback", callback))

    @property
    def ledger(self) -> Ledger:
        """The record of what has happened to every task in the current experiment."""
        return self.workspace.ledger

    @property
    def injected_faults(self) -> list[Fault]:
        """The faults that a schedule or a button has injected into the current experiment, oldest first."""
        return self.workspace.experiment.faults

    @property
    def active(self) -> list[Worker]:
        """All workers in the current experiment, including those that have crashed or stopped.

        If the lab has no workers of its own, this lists the workers of its lanes, in the order the lanes were opened.
        """
        return self.workspace.active

    @property
    def programs(self) -> dict[str, Program]:
        """The processes and programs in the current experiment by name, including those that have exited.

        If the lab has no programs of its own, these are the programs of its lanes. Looking up the name of a
        built-in worker returns that worker, so ``lab.programs["Ben"].kill()`` works for either kind. After ``finish``,
        ``lab.programs["Ada"].output`` keeps working until you start another program or worker.
        """
        return self.workspace.programs

    @property
    def taps(self) -> list[LabTap]:
        """The open taps, oldest first."""
        return self.workspace.taps

    @property
    def samples(self) -> list[Sample]:
        """The samples of the broker's metrics taken so far in this experiment, oldest first."""
        return self.workspace.samples

    # --- cleanup ----------------------------------------------------------------------------

    def abandon(self) -> None:
        """End the experiment and empty its queues, as an interrupt does. If the broker is down, restart it."""
        # An interrupt is not answered with another error.
        with sigint_masked(), ignoring(LabError):
            queues = self.workspace.experiment.queues
            try:
                self.begin()
            finally:
                if self.broker.can_restart and not self.broker.running():
                    open_labs.wait_for_shutdown_request()
                    self.broker.start(on_progress=self._session.say)
                self.workspace.purge(queues)

    def cancel(self) -> None:
        """Cancel whatever another thread is doing with this lab, and return immediately.

        That thread gets a ``CancelledError``, either right away or at its next step, and must then close the lab.
        """
        self.workspace.cancel()

    def delete_queues(self) -> None:
        """Delete all of this lab's queues, exchanges and policies."""
        self._session.delete_all()

    def close(self) -> None:
        """Stop all workers and producers, and delete everything that the lab declared. It's safe to call this twice.

        Cluster nodes that were running before the lab was opened are started again. If a step fails, such as an
        ``at_end`` callback, the remaining steps still run, and the error is raised afterward.
        """
        open_labs.discard(self)
        try:
            # Before the nodes start, which takes longer than Jupyter waits for a kernel to exit.
            self.workspace.close()
        finally:
            if not self.lane_name and start_found_nodes(self.broker):
                self.workspace.close_session()  # in case all of them were down

    def __dir__(self) -> list[str]:
        """Offer the names that experiments use for tab completion. The others work all the same."""
        return [name for name in super().__dir__() if name not in _SPECIALIZED]

    def __enter__(self) -> Lab:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def __repr__(self) -> str:
        version = self._session.overview.rabbitmq_version
        return (
            f"Lesson {self.lesson} on RabbitMQ {version} at {self.broker.address()} ({self.broker.kind});"
            f" management UI: {self.broker.management_url}"
        )
