"""Follow one running experiment of a lab: its events, what the lab knows beyond them, and its workers' progress."""

from labkit.experiments.workspace import Workspace
from labkit.ledger import Delivery
from labkit.live.following.lab_observer import LabObserver
from labkit.live.state.run_state import RunState


class LabFollower:
    """Keeps the ``state`` of the lab's experiment up to date; ``asks_broker=False`` leaves the broker alone."""

    def __init__(self, workspace: Workspace, *, asks_broker: bool = True) -> None:
        self._workspace = workspace
        self._asks_broker = asks_broker
        self._observer = LabObserver(workspace)
        self.ledger = self._observer.ledger
        self.output = self._observer.output
        self.state = RunState(self.ledger)
        self._answers = 0  # of the observer, at the last read
        self._in_doubt: list[str] = []  # at the last read
        # By running delivery: the seconds of work done at normal speed, and the time of the last picture
        self._progress: dict[Delivery, tuple[float, float]] = {}
        self.mark_time()

    def read(self) -> bool:
        """Bring the state up to date, and return True if anything is new."""
        observer = self._observer
        # In this order, the delivery of each printed line and the queue of each task are known when they are drawn.
        printed = observer.read_output()
        news = self.state.read()
        observer.read_queues()
        if self._asks_broker:
            observer.find_unroutable(len(self.state.state))
            observer.ask_broker(broker_down=self.state.broker_down, restarts=self.state.restarts)
        news += observer.answers - self._answers
        self._answers = observer.answers
        in_doubt = list(self.state.observations.in_doubt)
        news += in_doubt != self._in_doubt
        self._in_doubt = in_doubt
        return printed or news > 0

    def read_result(self) -> None:
        """Read the last events, and wait for the broker's answers about them."""
        self._observer.wait_for_answers()
        self.read()
        self._observer.wait_for_answers()
        if self._asks_broker:
            self._observer.check_result(restarts=self.state.restarts)

    def mark_time(self) -> float:
        """Return the ledger's time, and make it the moment that ``task_pace`` is about."""
        self.workers = {worker.name: worker for worker in self._workspace.active}
        self._now = self.ledger.now()
        self._progress = {delivery: known for delivery, known in self._progress.items() if not delivery.end}
        return self._now

    def task_pace(self, delivery: Delivery) -> tuple[float, float] | None:
        """Return how much of a task one of the lab's own workers has done, and how much it does per second.

        It is computed from the time that has passed, and the speeds that the worker had.
        """
        record = self.state.workers[delivery.worker]
        worker = self.workers.get(record.name)
        if worker is None or delivery.started is None:
            return None
        speed = 0.0 if record.paused else worker.speed
        done, since = self._progress.get(delivery, (0.0, delivery.started))
        done += (self._now - since) * speed
        self._progress[delivery] = (done, self._now)
        seconds = (self.state.cost(delivery.task) or 0) * worker.seconds_per_dot
        return (min(1.0, done / seconds), speed / seconds) if seconds else (0.0, 0.0)
