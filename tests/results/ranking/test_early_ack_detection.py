"""When the timing of a command's acks shows that it acknowledges tasks before it processes them."""

import pytest
from support.results.simulated_runs import scripted, workload

from labkit.ledger import Kind
from labkit.results.ranking.unseen_work import is_unseen

pytestmark = pytest.mark.quick

DELIVERED = 5.0  # seconds into the run


def acks(*delays, worker="Ada", first=1):
    """Return attempts that are all delivered together, and acknowledged these seconds later."""
    return [
        (number, worker, DELIVERED, None, DELIVERED + delay, [Kind.ACKNOWLEDGED])
        for number, delay in enumerate(delays, first)
    ]


def seems_early(attempts, costs=None, command="work"):
    tasks = workload(*(costs or [1.0] * len(attempts)))
    modes = {attempt[1]: "foreign" for attempt in attempts}
    return is_unseen(scripted("a", tasks, attempts, modes=modes, command=command))


@pytest.mark.parametrize(("delay", "is_early"), [(0.0099, True), (0.0101, False)])
def test_acks_that_take_under_10_ms_on_average_are_early(delay, is_early):
    attempts = [(number, "Ada", number, None, number + delay, [Kind.ACKNOWLEDGED]) for number in (1, 2, 3)]
    assert seems_early(attempts) is is_early


@pytest.mark.parametrize(("seconds", "is_early"), [(0.049, False), (0.051, True)])
def test_a_quick_first_ack_proves_nothing_if_the_tasks_take_under_50_ms(seconds, is_early):
    assert seems_early(acks(0.001, 0.001 + seconds, 0.001 + 2 * seconds)) is is_early


@pytest.mark.parametrize(
    ("first_cost", "delay", "is_early"),
    [(5, 0.99, True), (5, 1.0, False), (0.5, 0.09, True), (0.5, 0.11, False)],
)
def test_the_first_ack_is_early_if_it_takes_under_a_tenth_of_the_time_for_its_work(
    first_cost, delay, is_early
):
    # The later tasks show that a dot takes 2 seconds.
    assert seems_early(acks(delay, delay + 2, delay + 8), [first_cost, 1, 3]) is is_early


def test_only_a_command_is_suspected():
    assert not seems_early(acks(0, 1, 2), command="")


@pytest.mark.parametrize(("delays", "is_early"), [((0, 1), True), ((1, 2), False), ((1,), True)])
def test_every_worker_with_several_tasks_must_acknowledge_early(delays, is_early):
    assert seems_early([*acks(0, 1), *acks(*delays, worker="Ben", first=3)]) is is_early


def test_a_single_task_per_worker_proves_nothing():
    assert not seems_early([*acks(0), *acks(0, worker="Ben", first=2)])


def test_tasks_without_any_work_may_be_acknowledged_immediately():
    assert not seems_early(acks(0, 0.001, 0.002), [0, 0, 0])


def test_a_quick_requeue_is_not_an_early_ack():
    requeued = (1, "Ada", DELIVERED, None, DELIVERED + 0.001, [Kind.REQUEUED])
    assert not seems_early([requeued, *acks(1, 2, first=2)])


def test_the_first_ack_counts_even_if_it_is_not_for_the_first_delivery():
    assert seems_early(acks(2, 1, 0))
