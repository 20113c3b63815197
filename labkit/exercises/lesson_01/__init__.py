"""Lesson 01, round-robin: questions, and two exercises (a copy for each service, a fair share for each worker)."""

import time

from labkit.base.words import plural
from labkit.exercises.lesson_01.api_requests import api_access as api_access
from labkit.exercises.lesson_01.api_requests import refresh_interval as refresh_interval
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial, Receiver
from labkit.exercises.shared.texts import Texts
from labkit.tap import amqp_events

texts = Texts("lesson_01")
before, chart, terminals, pager = texts.questions("before", "chart", "terminals", "pager")


@texts.exercise
def take_orders(answer: Function) -> str:
    orders = [f"order {number} of {time.time_ns()}".encode() for number in range(1, 13)]
    with FunctionTrial(answer) as trial:
        email = Receiver(trial)
        billing = Receiver(trial)

        def got(service: Receiver) -> list[bytes]:
            # Other people may publish to a shared exchange.
            return [body for body in service.bodies if body in orders]

        trial.consume(
            trial.channel(),
            email,
            billing,
            list(orders),
            until=lambda: min(len(got(email)), len(got(billing))) >= 12,
        )
    counts = (
        f"Of the {len(orders)} orders, 'email' received {len(got(email))}"
        f" and 'billing' received {len(got(billing))}."
    )
    expect(
        got(email) or got(billing),
        f"{counts} Is a consumer subscribed, and do the published orders reach a queue?",
    )
    expect(
        not email.queues & billing.queues,
        f"{counts} Both services consume from the same queue, so each message goes to only one of them."
        " (Publishing everything twice works only until one service starts a second worker.)",
    )
    for name, service in {"email": email, "billing": billing}.items():
        expect(set(got(service)) == set(orders), f"{counts} Some orders never reach the {name} service.")
        expect(
            len(got(service)) == len(orders), f"{counts} Each service should receive each order only once."
        )
    return f"{counts} Each service has its own queue and can run as many workers as it needs."


@texts.exercise
def share(answer: Function) -> str:
    tasks = [f"task {number}".encode() for number in range(1, 13)]
    with FunctionTrial(answer) as trial:
        ada, ben = (Receiver(trial, acknowledges=False) for _ in range(2))
        queue = trial.queue()
        trial.consume(
            trial.channel(), queue, tasks, ada, ben,
            until=lambda: len(ada.bodies + ben.bodies) >= len(tasks),
        )  # fmt: skip
        waiting = trial.ready_count(queue)
        has_limit = any(consumer.prefetch for consumer in trial.wire.all(amqp_events.Subscribed))
    if waiting and has_limit:
        raise Wrong(
            f"Your prefetch limit keeps {plural(waiting, 'task')} in the queue, because the checker's workers"
            " stay busy and never acknowledge a task. Remove basic_qos: with a limit, RabbitMQ skips busy"
            " workers instead of letting them take turns. That's the subject of lesson 05."
        )
    return _judge_share(ada.bodies, ben.bodies, tasks)


def _judge_share(ada: list[bytes], ben: list[bytes], tasks: list[bytes]) -> str:
    counts = f"RabbitMQ delivered {plural(len(ada), 'task')} to ada and {len(ben)} to ben."
    expect(ada or ben, f"{counts} Is a consumer subscribed, and was anything published to the queue?")
    expect(len(ada) + len(ben) == len(tasks), f"{counts} Publish each of the {len(tasks)} tasks once.")
    expect(ada and ben, f"{counts} One of them subscribed too late, or not at all.")
    almost = [*ada[:1], *ben[:1]] == tasks[1::-1]
    expect(
        not almost, f"{counts} You're close, but ben received the first task. Which worker subscribed first?"
    )
    in_turn = (ada, ben) == (tasks[0::2], tasks[1::2])
    expect(in_turn, f"{counts} Each worker should get every other task.")
    return f"{counts} Both workers had subscribed before the first task was published."
