"""Keep the lecture's restart experiment short enough to read on a slide."""

import contextlib
import io

from labkit import survival, tasks
from labkit.errors import FeatureRefusedError
from labkit.lab import Lab
from labkit.results.one_run.survival_result import SurvivalMatrix

PUBLISH_INTERVAL = 0.5  # seconds, so that the room can watch each queue fill


class RestartExperiment:
    """Begin an experiment that fills some queues, restarts RabbitMQ, and counts the messages that are left."""

    def __init__(self, lab: Lab) -> None:
        lab.begin()
        self._lab = lab
        self._queues: list[str] = []
        self._before: survival.Census | None = None

    def fill_queue(self, messages: int, *, durable: bool, persistent: bool) -> None:
        """Create another queue and publish to it. If RabbitMQ refuses that kind of queue, print a note instead."""
        try:
            queue = self._lab.queue(f"emails-{len(self._queues) + 1}", durable=durable)
        except FeatureRefusedError:
            print("This broker refused a non-durable queue, so the experiment leaves it out.")
            return
        self._queues.append(queue)
        self._lab.publish(queue, tasks.steady(messages, every=PUBLISH_INTERVAL), persistent=persistent)

    def restart_broker(self) -> None:
        """Restart RabbitMQ if it's the lab's own. Otherwise, the result will be prerecorded and labeled as such."""
        self._before = survival.count(self._lab, self._queues)
        if self._lab.broker.can_restart:
            # The lab would print the broker's address, which nobody in the room needs.
            with contextlib.redirect_stdout(io.StringIO()):
                self._lab.restart_broker()

    def count_messages(self) -> SurvivalMatrix:
        """Return what is left of each kind of message in each kind of queue."""
        before = self._before or survival.count(self._lab, self._queues)
        return survival.survivors(self._lab, before)
