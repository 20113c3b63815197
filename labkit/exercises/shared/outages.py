"""Notice when the broker fails during a check, so that the learner isn't blamed for the consequences."""

import contextlib
from collections.abc import Iterator

import pika

from labkit.errors import BrokerDownError, LabError
from labkit.tap.trial import TrialQueues


def is_about_the_answer(error: BaseException | None) -> bool:
    """Return True if a check that ends with this error, or with none, is about to judge the answer."""
    return error is None or (isinstance(error, Exception) and not isinstance(error, LabError))


def raise_after_outage(queues: TrialQueues) -> None:
    """Raise BrokerDownError if the check's own connection was lost. The learner's code has no access to that one."""
    if queues.was_disconnected():
        raise BrokerDownError(
            "The connection to RabbitMQ was lost during the check, so your answer hasn't been graded.",
            do="Run the cell again.",
        )


@contextlib.contextmanager
def watching_for_outage(parameters: pika.ConnectionParameters) -> Iterator[None]:
    """Raise BrokerDownError in place of the block's verdict if the broker was down at any time while it ran."""
    with TrialQueues(parameters) as queues:
        try:
            yield
        except Exception as error:
            if is_about_the_answer(error):
                raise_after_outage(queues)
            raise
