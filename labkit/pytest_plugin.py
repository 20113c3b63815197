"""Test your own workers with pytest.

The ``judge`` fixture runs a worker under real faults and returns the results::

    def test_the_worker_loses_no_tasks(judge):
        assert judge("worker.py", allow=["cut"]).passed


    def test_the_celery_worker_loses_no_tasks(judge):
        assert judge("celery -A shop worker", task="shop.send", args=[7]).passed
"""

# pytest loads this module in every run, so it imports the rest of the package only when a test needs it.

from collections.abc import Callable, Iterator
from typing import Any

import pytest

lazy from labkit.brokers import Broker
lazy from labkit.judge import Judgement


@pytest.fixture(scope="session")
def labkit_broker() -> Iterator[Broker]:
    """Provide a running RabbitMQ broker for the test session.

    This is the broker at ``LABKIT_AMQP_URL`` if that variable is set. Otherwise it is the lab's own broker, which is
    downloaded and started if necessary. A broker that the fixture started is stopped at the end of the session.
    """
    from labkit.commands.shared import arguments
    from labkit.setup.consent import in_ci

    with arguments.broker_meanwhile(yes=in_ci()) as broker:
        yield broker


@pytest.fixture
def judge(labkit_broker: Broker) -> Callable[..., Judgement]:
    """Provide a function that tests a worker under real faults and returns a ``Judgement``.

    The function takes the same arguments as ``labkit.judge.judge``, except for ``broker``. It also prints the report,
    so that pytest shows it when a test fails.
    """
    from labkit.judge import judge

    def judge_and_print(*program: Any, **settings: Any) -> Judgement:
        found = judge(*program, broker=labkit_broker, **settings)
        print(f"\n{found}")  # pytest shows it if the test fails
        return found

    return judge_and_print
