"""Lesson 12, throughput: exercises on acknowledgements, prefetch and settings."""

from collections.abc import Mapping

from labkit.base.words import plural
from labkit.exercises.lesson_12.failing_orders import count_lost, orders
from labkit.exercises.shared.exercise import Function, NotAttempted, Wrong, expect, expect_numbers
from labkit.exercises.shared.texts import Texts
from labkit.exercises.shared.worker_trial import WorkerTrial, try_worker
from labkit.tap import amqp_events

ORDERS = 23  # a prime number, so that acknowledging only full batches leaves some orders over
MIN_PREFETCH = 10
MAX_PREFETCH = 300

texts = Texts("lesson_12")
before, pager = texts.questions("before", "pager")


def describe_factor(factor: float, low: float, high: float) -> str:
    """Return the range that a measured factor falls into: "less than 2", "2 to 10" or "more than 10"."""
    if factor < low:
        return f"less than {low:g}"
    if factor > high:
        return f"more than {high:g}"
    return f"{low:g} to {high:g}"


# ---------------------------------------------------------------- fast


@texts.exercise
def fast(answer: Function) -> str:
    trial = try_worker(answer, orders(ORDERS), crash_at="work")
    _expect_no_loss(trial)
    prefetch = _expect_prefetch(trial)
    trial.expect_nothing_left()
    lost = count_lost(answer)
    expect(
        not lost,
        f"do(body) raised an exception for two orders, and your worker lost {plural(lost, 'order')}. Don't"
        " acknowledge an order that has failed, not even as part of a batch with multiple=True. And don't"
        " reject it with requeue=False, because the queue has no dead-letter exchange.",
    )
    return f"Your worker holds up to {prefetch} orders, and it lost none when it crashed or when an order failed."


def _expect_no_loss(trial: WorkerTrial) -> None:
    """Raise Wrong if an order was neither done nor kept by RabbitMQ, or if it was rejected for no reason."""
    lost = ORDERS - len(trial.done) - trial.left - trial.refused
    cause = "Acknowledge each order after do(body) has returned, and not before."
    if any(consumer.automatic for consumer in trial.last_wire.all(amqp_events.Subscribed)):
        cause = "With auto_ack=True, RabbitMQ deletes each order as soon as it has delivered it."
    expect(trial.attempts, "Your worker never called do(body).")
    if lost > 0:
        raise Wrong(f"Your worker crashed during its third order, and lost {plural(lost, 'order')}. {cause}")
    expect(
        not trial.refused, f"Your worker rejected {plural(trial.refused, 'order')}, although none had failed."
    )


def _expect_prefetch(trial: WorkerTrial) -> int:
    """Return how many orders the worker can hold. Raises Wrong if that is too few or too many."""
    limits = [consumer.prefetch for consumer in trial.last_wire.all(amqp_events.Subscribed)]
    expect(
        all(limits),
        "Your worker has no prefetch limit, so it could hold the whole backlog. A limit only applies if you set it"
        " before you call basic_consume, and 0 means no limit.",
    )
    prefetch = sum(limits)
    holds = f"Your worker can hold {plural(prefetch, 'order')} at a time"
    expect(
        prefetch >= MIN_PREFETCH,
        f"{holds}, so it often waits for the network. Allow at least {MIN_PREFETCH}.",
    )
    expect(prefetch <= MAX_PREFETCH, f"{holds}, which is more than {MAX_PREFETCH}.")
    return prefetch


# ---------------------------------------------------------------- round_trip


@texts.exercise
def round_trip(answer: object) -> str:
    numbers = expect_numbers(answer, "with_1", "prefetch")
    with_1, prefetch = numbers["with_1"], numbers["prefetch"]
    expect(
        with_1 != 500,
        "with_1: you've left out the processing time. The worker can't start until the message arrives.",
    )
    expect(
        with_1 != 2000,
        "with_1: that's the rate of a worker that never waits. With prefetch 1, it waits for every message.",
    )
    expect(
        abs(with_1 - 400) <= 1,
        "with_1: how long does it take from one message to the next? How many times does that fit in a second?",
    )
    expect(prefetch != 0, "prefetch: 0 means no limit. What's the smallest limit that's enough?")
    expect(prefetch > 0 and prefetch % 1 == 0, "prefetch: a prefetch count is a positive whole number.")
    expect(prefetch >= 4, f"prefetch: that allows at most {prefetch * 400:,.0f} messages per second.")
    expect(prefetch == 4, "prefetch: that works, but so does a smaller value.")
    return "Prefetch 1 gives 400 messages per second. Prefetch 4 gives 4 messages every 2.5 ms, or 1,600 per second."


# ---------------------------------------------------------------- settings

_RIGHT = {"orders": "b", "films": "c", "clicks": "a"}
_WHY = {
    "clicks b": "clicks: this is safe, but you can afford to lose clicks, so there's a faster option.",
    "clicks c": "clicks: this is the slowest option for tiny messages.",
    "orders a": "orders: you could lose orders whenever a worker or the broker crashes.",
    "orders c": "orders: this is safe, but with prefetch 1 and tiny tasks, the worker mostly waits for the network.",
    "films a": "films: if a worker crashes, all the videos that were delivered to it are lost.",
    "films b": "films: one worker could hold a hundred videos while the others sit idle.",
}


@texts.exercise
def settings(answer: object) -> str:
    if not isinstance(answer, Mapping) or set(answer) != set(_RIGHT):
        raise Wrong('Expected a letter for each program: {"orders": …, "films": …, "clicks": …}.')
    if any(value is None or value is ... for value in answer.values()):
        raise NotAttempted
    for name, right in _RIGHT.items():
        letter = str(answer[name]).strip().lower()
        if letter not in "abc" or len(letter) != 1:
            raise Wrong(f"{name}: choose a, b or c, not {answer[name]!r}.")
        if letter != right:
            raise Wrong(_WHY[f"{name} {letter}"])
    return "First decide what you can afford to lose, then consider task length, and only then think about throughput."
