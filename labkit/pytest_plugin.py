"""Test your own workers with pytest: the fixture ``judge`` tries a program under real faults.

def test_the_worker_loses_no_task(judge):
    assert judge("worker.py", allow=["cut"]).passed

def test_the_celery_worker_loses_no_task(judge):
    assert judge("celery -A shop worker", task="shop.send", args=[7]).passed

pytest loads this in every run, so it imports nothing else before a test needs it.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import TYPE_CHECKING, Any

import pytest

if TYPE_CHECKING:
    from labkit.brokers import Broker
    from labkit.judge import Judgement


@pytest.fixture(scope="session")
def labkit_broker() -> Iterator[Broker]:
    """Yield RabbitMQ at LABKIT_AMQP_URL, or else a private one, which is fetched if needed and stopped at the end."""
    from labkit.commands import arguments

    with arguments.broker_meanwhile(yes=True) as broker:
        yield broker


@pytest.fixture
def judge(labkit_broker: Broker) -> Callable[..., Judgement]:
    """Return ``labkit.judge.judge`` for this broker. Its arguments are the program and what ``judge()`` takes."""
    from labkit.judge import judge

    def judge_and_print(*program: Any, **settings: Any) -> Judgement:
        found = judge(*program, broker=labkit_broker, **settings)
        print(f"\n{found}")  # pytest shows it if the test fails
        return found

    return judge_and_print
