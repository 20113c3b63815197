"""Carry out the hands-on panel's clicks on a real broker, in a lab of its own, until the panel is closed."""

import secrets
from collections.abc import Callable
from contextlib import ExitStack
from dataclasses import replace
from functools import partial
from queue import Empty, SimpleQueue
from typing import Any

from pika.adapters.blocking_connection import BlockingChannel
from pika.spec import BasicProperties

from labkit.base.background_job import BackgroundJob
from labkit.base.log import ignoring, logger
from labkit.brokers import Broker
from labkit.errors import BrokerDownError, BrokerError, FeatureRefusedError, LabError, UsageError
from labkit.lab import Lab, open_labs
from labkit.ledger import Kind, Ledger, Outcome
from labkit.ledger.recent_ledger import RecentLedger
from labkit.live.live_loads import WINDOW
from labkit.loads import LoadSampler
from labkit.panels import hands_on_news as news
from labkit.panels.crew import Crew
from labkit.panels.hands_on_setup import BATCHES, LONG, MAX_UNFINISHED, QUEUE, SECONDS_PER_DOT, Edition, Setup
from labkit.panels.queue_audit import QueueAudit
from labkit.tasks import Task

TEND_INTERVAL = 0.05  # seconds between two looks at the workers and the connection
RECONNECT_INTERVAL = 0.2  # seconds
MAX_FAILURES = 25  # attempts in a row that a running broker refuses, after which the panel gives up
SAMPLE_HISTORY = WINDOW + 15  # seconds; the chart needs some samples from before its window
FAILURE = "The panel failed unexpectedly ({error})."


class Workbench:
    """A queue, a producer and some workers. Its job makes all changes, in the order of the clicks.

    Args:
        name: The name of its lab.
        broker: The broker to use, or None to find one.
        edition: The workers that it can have.
        setup: The settings to start with.
        on_change: Called in the job's thread after every click, and when it has ended.

    Attributes:
        queue: The name of its queue.
        ledger: The record since the last time it was cleared.
        news: A sentence about the latest click or outage.
        refusal: The number of clicks so far, and why the latest one was refused, or "".
        job: The job that calls ``run``. Cancelling it stops the workers and deletes the queue.
    """

    def __init__(
        self,
        name: str,
        broker: Broker | None,
        edition: Edition,
        setup: Setup,
        on_change: Callable[[], object],
    ) -> None:
        self.setup = setup
        self.queue = QUEUE
        self.ledger = RecentLedger()
        self.news = news.CONNECTING
        self.refusal = (0, "")
        self.job = BackgroundJob[None]("hands-on", lambda _: on_change(), FAILURE)
        self.crew: Crew | None = None
        self.sampler: LoadSampler | None = None
        self.can_restart = broker is None or broker.can_restart
        self.seconds_per_dot = SECONDS_PER_DOT
        self._lab_name = name
        self._broker = broker
        self._edition = edition
        self._on_change = on_change
        self._clicks: SimpleQueue[Callable[[], object]] = SimpleQueue()
        self._channel: BlockingChannel | None = None  # the producer's, while it is connected
        self._is_down = False
        self._published = 0
        self._restarter: BackgroundJob[float] | None = None

    # --- for any thread ----------------------------------------------------------------------

    def click(self, action: str, value: Any = None) -> None:
        """Carry out a click soon, and return immediately. Raises KeyError for an unknown action."""
        actions: dict[str, Callable[[], object]] = {
            "publish": partial(self._publish, value),
            "add": self._add_worker,
            "stop": partial(self._stop_worker, value),
            "kill": partial(self._kill_worker, value),
            "prefetch": partial(self._change_workers, prefetch=value),
            "ack": partial(self._change_workers, ack=value),
            "durable": partial(self._change_queue, value),
            "persistent": partial(self._change_messages, value),
            "restart": self._restart_broker,
            "clear": self._clear,
            "refuse": partial(_refuse, value),
        }
        self._clicks.put(actions[action])

    @property
    def closing(self) -> bool:
        """True once it has been cancelled or has failed."""
        return bool(self.job.cancel_reason) or self.job.ended

    @property
    def restarting(self) -> bool:
        """True while it is restarting the broker."""
        return self._restarter is not None and not self._restarter.ended

    # --- the thread --------------------------------------------------------------------------

    def run(self) -> None:
        """Carry out clicks until the job is cancelled, and then clean up."""
        with ExitStack() as cleanup:
            self._open(cleanup)
            self._serve()

    def _open(self, cleanup: ExitStack) -> None:
        self._lab = cleanup.enter_context(
            Lab(self._lab_name, broker=self._broker, progress=False, on_progress=logger.debug)
        )
        open_labs.discard(self._lab)  # only this thread may end its experiment or delete its queue
        self.can_restart = self._lab.broker.can_restart
        if (
            not self._lab.workspace.session.vhost.is_own
        ):  # other people's panels may be in the same virtual host
            self.queue = f"{QUEUE}-{secrets.token_hex(2)}"
        cleanup.callback(self._stop_parts)
        self._declare()
        self._begin(frozenset(self._edition.names[: self._edition.first_workers]))
        # The sampler gets a ledger only as its clock, which must keep running when the picture is cleared.
        sampler = LoadSampler(self._lab.management, [self.queue], Ledger())
        sampler.history = SAMPLE_HISTORY
        sampler.start()
        self.sampler = sampler
        self.news = news.INVITATION

    def _stop_parts(self) -> None:
        if self.crew is not None:
            self.crew.close()
        # The lab can only delete its virtual host once the broker is back.
        if self._restarter is not None:
            self._restarter.wait()
        if self.sampler is not None:
            with ignoring(LabError):
                self.sampler.stop()

    def _declare(self) -> None:
        self._lab.queue(self.queue, durable=self.setup.durable)

    def _begin(self, workers: frozenset[str]) -> None:
        """Start a new record, with these workers."""
        ledger = RecentLedger()
        self._crew = Crew(self._edition.names, self.queue, ledger, self._lab.parameters, self.seconds_per_dot)
        self._crew.wanted = workers
        self._crew.configure(self.setup.ack, self.setup.prefetch)
        self._audit = QueueAudit(self._lab, self.queue, ledger)
        self._published = 0
        self.crew = self._crew
        self.ledger = ledger

    def _serve(self) -> None:
        """Work with one connection after another. The producer's connection also shows when the broker is down."""
        failures = 0
        while not self.closing:
            try:
                with self._lab.channel("producer") as channel:
                    self._recover()
                    failures = 0
                    self._channel = channel
                    while not self.closing:
                        self._crew.tend(self._on_change)
                        self._carry_out_click(TEND_INTERVAL)
                        channel.connection.process_data_events(0)
                        self._audit.check(channel)
            except BrokerError as error:
                logger.debug("The hands-on panel lost its connection", exc_info=True)
                was_connected = self._channel is not None
                self._channel = None
                if was_connected:
                    continue
                if isinstance(error, BrokerDownError):
                    self._note_outage()
                elif not self.restarting and (failures := failures + 1) >= MAX_FAILURES:
                    raise
                self._carry_out_click(RECONNECT_INTERVAL)

    def _carry_out_click(self, timeout: float) -> None:
        try:
            action = self._clicks.get(timeout=timeout)
        except Empty:
            return
        reason = ""
        try:
            action()
        except UsageError as error:
            reason = f"{error.what} {error.do}".strip()
        self.refusal = (self.refusal[0] + 1, reason)
        self._on_change()

    def _note_outage(self) -> None:
        if not self._is_down:
            self._is_down = True
            self.ledger.record(Kind.BROKER_DOWN)
            self.news = news.RESTARTING if self.restarting else news.DOWN

    def _recover(self) -> None:
        """Find out what is left of the queue before any worker reconnects, and declare the queue if it's gone."""
        was_down = self._is_down
        if was_down:
            self._crew.wait_for_disconnected(2 * LONG * self.seconds_per_dot)
        survivors = self._audit.survivors(after_outage=was_down)
        if not survivors.queue_exists:
            self._declare()
        if was_down:
            self._is_down = False
            self.ledger.record(Kind.BROKER_UP)
            self.news = news.after_outage(survivors, self._audit.count_dropped())
        elif not survivors.queue_exists:
            self.news = news.QUEUE_DELETED

    # --- the clicks --------------------------------------------------------------------------

    def _connected_channel(self) -> BlockingChannel:
        if self._channel is None:
            raise UsageError("The panel can't reach RabbitMQ right now.", do="Try again when it's back.")
        return self._channel

    def _publish(self, batch: str) -> None:
        channel = self._connected_channel()
        costs = BATCHES[batch]
        ledger = self.ledger
        unfinished = len(ledger.task_ids(Outcome.WAITING)) + len(ledger.task_ids(Outcome.IN_FLIGHT))
        if unfinished + len(costs) > MAX_UNFINISHED:
            raise UsageError(
                f"The panel has room for {MAX_UNFINISHED} unfinished tasks.",
                do="Let the workers catch up, or press Clear.",
            )
        first = self._published + 1
        for cost in costs:
            self._published += 1
            task = Task(f"t-{self._published}", f"email {self._published} {'.' * cost}".encode(), float(cost))
            properties = BasicProperties(
                message_id=task.id,
                content_type=task.content_type,
                delivery_mode=2 if self.setup.persistent else 1,
            )
            ledger.add([task])
            ledger.routing.add_task(task.id, self.queue, self.setup.persistent)
            # First, because a worker may receive the task before basic_publish returns.
            ledger.record(Kind.PUBLISHED, task.id)
            channel.basic_publish("", self.queue, task.body, properties)
        self.news = news.published(batch, first, self._published)

    def _add_worker(self) -> None:
        self._connected_channel()
        name = self._crew.add()
        if name is None:
            raise UsageError(news.no_more_workers(self._crew.names))
        self.news = f"You started {name}."

    def _stop_worker(self, name: str) -> None:
        if name in self._crew.wanted:
            self._crew.stop(name)
            self.news = f"You asked {name} to stop."

    def _kill_worker(self, name: str) -> None:
        if name not in self._crew.wanted and name not in self._crew.statuses():
            return
        ledger = self.ledger
        before = ledger.now()
        self._crew.kill(name)
        with ledger.locked():
            workers = ledger.workers
            held = [
                delivery
                for delivery in ledger.deliveries()
                if workers[delivery.worker] == name
                and delivery.end == Kind.CRASHED
                and (delivery.ended or 0.0) >= before
            ]
        self.news = news.killed(name, held, broker_down=self._channel is None)

    def _change_workers(self, **change: Any) -> None:
        self.setup = replace(self.setup, **change)
        self._crew.configure(self.setup.ack, self.setup.prefetch)
        self.news = news.worker_settings(self.setup, changed=next(iter(change)))

    def _change_messages(self, persistent: bool) -> None:
        self.setup = replace(self.setup, persistent=persistent)
        self.news = f"New messages will be {'persistent' if persistent else 'transient'}."

    def _change_queue(self, durable: bool) -> None:
        """Replace the queue, because RabbitMQ can't change the durability of an existing one."""
        if durable == self.setup.durable:
            return
        self._connected_channel()
        self.setup = replace(self.setup, durable=durable)
        self.news = f"You replaced the queue with an empty, {'durable' if durable else 'non-durable'} one."
        try:
            self._start_over()
        except FeatureRefusedError:
            self.setup = replace(self.setup, durable=True)
            self.news = news.ONLY_DURABLE
            self._declare()

    def _clear(self) -> None:
        self._connected_channel()
        self.news = news.CLEARED
        self._start_over()

    def _start_over(self) -> None:
        crew = self._crew
        self._begin(crew.wanted)
        self._on_change()
        crew.close()
        self._declare()

    def _restart_broker(self) -> None:
        if not self.can_restart:
            raise UsageError(news.NOT_OUR_BROKER)
        if self.restarting:
            raise UsageError("RabbitMQ is already restarting.")
        self.news = news.RESTARTING
        self._restarter = BackgroundJob("hands-on restart", self._end_restart, FAILURE)
        self._restarter.start(self._lab.restart_broker)

    def _end_restart(self, restarter: BackgroundJob[float]) -> None:
        if restarter.error is not None:
            self.job.error = restarter.error
            self.job.cancel()


def _refuse(reason: str) -> None:
    raise UsageError(reason)
