"""Lesson 05, fair dispatch: questions, and exercises on the prefetch count."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit import tasks
from labkit.base.machine_load import LoadWatch
from labkit.compare import Strategy
from labkit.exercises.shared.exercise import Function, TooBusy, Wrong, expect
from labkit.exercises.shared.harness import FunctionTrial, Receiver
from labkit.exercises.shared.texts import Texts
from labkit.lab import Lab
from labkit.tap import amqp_events

texts = Texts("lesson_05")
before, pager = texts.questions("before", "pager")

HIGHEST_LOW_PREFETCH = 5


def low_or_high(prefetch_count: int | None) -> str:
    """Return "low" or "high" for a prefetch count; None and 0 mean no limit."""
    return "low" if prefetch_count and prefetch_count <= HIGHEST_LOW_PREFETCH else "high"


@texts.exercise
def subscribe(answer: Function) -> str:
    with FunctionTrial(answer) as trial:
        # The first worker is busy with its first task all the time, the second one is quick.
        busy, quick = Receiver(trial, acknowledges=False), Receiver(trial)
        queue = trial.queue()
        trial.publish(queue, [f"task {number}".encode() for number in range(1, 7)])

        def both() -> None:
            for work in (busy, quick):
                answer(trial.channel(), queue, work)

        trial.consume(until=lambda: len(busy.bodies + quick.bodies) >= 6, function=both)
        subscribed = trial.wire.all(amqp_events.Subscribed)[0]
    held, done = len(busy.bodies), len(quick.bodies)
    counts = f"The first worker, which never finishes, got {held} of 6 tasks, and the second got {done}."
    if not subscribed.prefetch:
        why = (
            "The worker had no limit when it subscribed (a prefetch count of 0 means no limit)."
            " Which line sets the limit, and does it come early enough?"
        )
        if subscribed.automatic:
            why += " Also, which messages count toward the limit?"
        raise Wrong(f"{counts} {why}")
    expect(
        not subscribed.automatic,
        f"{counts} The limit is set in time, but it counts unacknowledged messages, and this worker has none."
        " Why not?",
    )
    expect(
        subscribed.prefetch < 6,
        f"{counts} A limit of {subscribed.prefetch} lets one worker hold the whole backlog. Choose a lower one.",
    )
    expect(done and held + done == 6, f"{counts} The second worker should get all the remaining tasks.")
    if held > 1:
        return (
            f"{counts} The limit works. With prefetch_count=1, no task would have to wait for a busy worker."
        )
    return f"{counts} RabbitMQ no longer delivers to a busy worker."


# Two workers, and a broker with a latency of 10 ms each way. With prefetch 2 each worker gets at most 2 tasks in more
# than 20 ms: below 200 a second. With prefetch 10 one worker is left with the heavy tasks at the end: at least 1.48
# times the best possible. From 4 to 8 both goals are reached.
LATENCY = 0.01  # seconds each way
TINY_TASKS = 150
TINY_SECONDS = 0.002
TINY_GOAL = 200  # tasks a second, of both workers together
LONG_DOT = 0.02  # seconds
LONG_GOAL = 4 / 3  # times the best possible
MEASUREMENTS = 3
PLAUSIBLE = range(3, 10)  # any other prefetch misses a goal, however idle the computer is


@texts.exercise
def prefetch(answer: int) -> str:
    if not isinstance(answer, int) or isinstance(answer, bool) or not 0 <= answer <= 65535:
        raise Wrong(
            f"A prefetch count must be a whole number up to 65535 (0 means no limit), not {answer!r}."
        )
    throughput, ratio = 0.0, float("inf")
    with LoadWatch() as load:
        for _ in range(MEASUREMENTS):  # another program on this machine can only make a measurement worse
            measured = _measure(answer)
            throughput, ratio = max(throughput, measured[0]), min(ratio, measured[1])
            fast, fair = throughput >= TINY_GOAL, ratio <= LONG_GOAL
            if fast and fair:
                break
    said = (
        f"With {f'a prefetch of {answer}' if answer else 'no limit'}, the workers processed {throughput:.0f} thumbnails"
        f" per second (goal: at least {TINY_GOAL}), and the videos took {ratio:.2f} times the best possible time"
        f" (goal: at most {LONG_GOAL:.2f})."
    )
    if load.busy and not (fast and fair):
        if answer in PLAUSIBLE:
            raise TooBusy(said)
        # A busy computer can miss both goals, so name only the one that this prefetch never reaches.
        fair = 0 < answer < PLAUSIBLE.start
        fast = not fair
    expect(fast or fair, said)
    expect(fast, f"{said} The workers spend their time waiting for the next task to arrive.")
    expect(fair, f"{said} One worker is holding tasks that the other could be processing.")
    return said


def _measure(prefetch: int) -> tuple[float, float]:
    """Return the throughput of tiny tasks, and the total time of uneven ones as a multiple of the best possible."""
    strategy = Strategy(prefetch=prefetch or None, confirms=False)
    with Lab("05-exercise", progress=False, on_progress=lambda text: None) as lab:
        settings: dict[str, Any] = {"workers": 2, "latency": LATENCY, "loads": False}
        waiting = Strategy(prefetch=prefetch or None, confirms=False, publish_first=True)
        tiny = lab.compare([waiting], tasks.equal(TINY_TASKS), seconds_per_dot=TINY_SECONDS, **settings)
        long = lab.compare([strategy], tasks.alternating(24, heavy=8), seconds_per_dot=LONG_DOT, **settings)
    return tiny[0].throughput, long[0].ratio or float("inf")


@texts.exercise
def idle(answer: Mapping[str, str] | Sequence[str]) -> str:
    answers = list(answer.values()) if isinstance(answer, Mapping) else list(answer)
    if len(answers) != 3 or not all(isinstance(each, str) for each in answers):
        raise Wrong(f"Expected three strings (a name and two letters), but got {answer!r}.")
    who, where, cure = (each.strip().lower() for each in answers)
    no_bar = f"It isn't {answers[0]}. Look for the row that has no bars."
    expect(who == "cleo", no_bar)
    letters = "The second and third answers should be letters from the lists."
    wrong_places = {
        "a": "If any tasks had been ready, Cleo would have gotten one immediately. Count the other workers' tasks.",
        "c": "When Cleo subscribed, most of the tasks hadn't been processed yet.",
        "d": "All twelve tasks were eventually done, so none was lost.",
    }
    expect(where == "b", wrong_places.get(where, letters))
    wrong_cures = {
        "a": "A fourth worker would find the same empty queue as Cleo.",
        "c": "With auto_ack=True there's no limit at all, so Ada would have gotten all twelve.",
        "d": "However fast Cleo's machine is, she has no task to run on it.",
    }
    expect(cure in ("b", "e"), wrong_cures.get(cure, letters))
    if cure == "b":
        return "Ada would have held one task, and the rest would have waited in the queue for a free worker."
    return "Each worker would get four tasks, though Ada's long one would still delay her other three."
