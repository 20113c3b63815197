"""Generate autoscaled races, watch them from outside, and list where the record disagrees with what was seen."""

import math
import threading
from dataclasses import asdict
from typing import NamedTuple
from urllib.parse import quote

import pika
import requests

from labkit.clients.worker_settings import WorkerSettings
from labkit.compare import Fault, RaceObserver
from labkit.results.run_facts import cost
from support.compare.pairs import factors
from support.compare.pairs.by_hand import worker_settings
from support.compare.pairs.objections import race_arguments
from support.compare.pairs.recipe import Recipe
from support.compare.pairs.strategies import strategy_of

DOT = 0.3  # seconds; the longest tasks outlast the API's delay
WATCH_INTERVAL = 0.1  # seconds
SLACK = 1.0  # seconds by which a thread may be late on a busy computer
# These belong to other strategies, or only to their subclasses.
FOREIGN_FACTORS = {"strategy", "loads", "refresh", *factors.OWNERS}
FAULTS = ("crash", "stop", "cut", "slow down", "join")


class ScaledRecipe(Recipe):
    def __init__(self, case, dot, max_workers):
        super().__init__(case, dot)
        self.max_workers = max_workers

    def speeds(self):
        return (1.0,) * self.max_workers


class ScaledCase(NamedTuple):
    """The scaler's own ``settings``, a case with ``others`` from the pairs' factors, and a sequence of ``faults``."""

    settings: dict
    others: dict
    faults: tuple
    has_failing_tasks: bool
    dot: float = DOT

    @classmethod
    def drawn(cls, dice):
        settings = {name: dice.choice(values) for name, values in factors.SCALING.items()}
        names = dice.sample(sorted(factors.RACE_FACTORS.keys() - FOREIGN_FACTORS), dice.randint(0, 3))
        others = {name: dice.choice(factors.RACE_FACTORS[name]) for name in names}
        if dice.random() < 0.2:
            others["worker_kind"] = dice.choice(factors.RACE_FACTORS["worker_kind"])
        others = factors.completed({**others, "strategy": "autoscale"})
        if not factors.can_be_written(others) or factors.cannot_finish(others):
            return cls.drawn(dice)
        faults = [
            Fault(
                dice.choices(FAULTS, [4, 3, 3, 2, 1])[0],
                f"worker-{dice.randint(1, 2)}",
                dice.randint(0, 60) / 10,
            )
            for _ in range(dice.choice([0, 0, 1, 2, 3]))
        ]
        return cls(settings, others, tuple(faults), dice.random() < 0.4)

    @property
    def recipe(self):
        return ScaledRecipe(self.others, self.dot, self.settings["max_workers"])

    def arguments(self):
        """Return the arguments of ``Lab.compare``."""
        arguments = race_arguments(self.others, self.dot)
        strategy = strategy_of(self.recipe, **self.settings)
        workload = self.recipe.tasks(failing=self.has_failing_tasks)
        return arguments | {
            "strategies": [strategy],
            "workload": workload,
            "faults": self.faults,
            "workers": None,
        }

    def names(self):
        """Return what a refusal may name."""
        return {**self.settings, **self.others, **dict.fromkeys(fault.what for fault in self.faults)}


class Witness(RaceObserver):
    """Asks the broker for a lane's consumers over AMQP, and for its messages over HTTP, without the lab's clients."""

    def __init__(self):
        self.consumers = []  # the ledger's time before and after asking, and the answer
        self.counts = []  # the ledger's time, ready and unacknowledged
        self._over = threading.Event()
        self._thread = None

    def lane_begins(self, lane):
        self._thread = threading.Thread(target=self._watch, args=[lane], daemon=True)
        self._thread.start()

    def lane_ends(self, lane):
        self._over.set()
        self._thread.join()

    def race_ends(self, race):
        self._over.set()

    def _watch(self, lane):
        while lane.ledger is None:
            if self._over.wait(0.01):
                return
        (queue,) = lane._team.queues.names.values()
        broker = lane.workspace.broker
        parameters = pika.URLParameters(lane.workspace.session.amqp_url)
        path = f"queues/{quote(parameters.virtual_host, safe='')}/{quote(queue, safe='')}"
        url = f"{broker.management_url.rstrip('/').removesuffix('/api')}/api/{path}"
        with pika.BlockingConnection(parameters) as connection, requests.Session() as http:
            http.trust_env = False
            channel = connection.channel()
            while not self._over.wait(WATCH_INTERVAL):
                asked = lane.ledger.now()
                consumers = channel.queue_declare(queue, passive=True).method.consumer_count
                self.consumers.append((asked, lane.ledger.now(), consumers))
                reply = http.get(url, auth=broker.management_credentials, timeout=30).json()
                counts = (reply.get("messages_ready", 0), reply.get("messages_unacknowledged", 0))
                self.counts.append((lane.ledger.now(), *counts))


def wanted(settings, ready, unacknowledged):
    """Restate the rule from the manual."""
    messages = ready + (unacknowledged if settings["metric"] == "total" else 0)
    return min(
        max(math.ceil(messages / settings["target"]), settings["min_workers"]), settings["max_workers"]
    )


def mistakes(case, result, witness):
    """Yield what is wrong however busy the computer was."""
    facts = result.facts
    settings = case.settings
    shifts = facts.scaling.shifts
    if not facts.counts.adds_up:
        yield f"The tasks don't add up: {facts.counts}"
    if result.peak_workers > settings["max_workers"]:
        yield f"The peak is {result.peak_workers}"
    if result.stranded and not facts.scaling.gave_up:
        yield f"The run ended with {result.stranded} tasks left"
    if facts.scaling.gave_up and settings["min_workers"]:
        yield "The scaler gave up although it kept a worker"
    if len(facts.faults) > len(case.faults) and "crash_in" not in case.others:
        yield f"A scale-down counts as a fault: {facts.faults}"
    for reading in facts.scaling.readings:
        if reading.ready is not None and reading.workers < wanted(settings, *reading[1:3]):
            yield f"Too few workers for {reading}"
    for position, shift in enumerate(shifts):
        starts = [start for start, _ in _connections(facts, shift)]
        if (
            position >= settings["min_workers"]
            and starts
            and starts[0] < shift.requested + settings["startup"]
        ):
            yield f"{shift} skipped its startup"
        if shift.was_killed and shift.left < shift.dismissed + settings["grace"]:
            yield f"{shift} didn't get its grace period"
        for newer in shifts[position + 1 :]:
            if (
                shift.was_dismissed
                and newer.requested < shift.dismissed < min(newer.dismissed, newer.left) - 0.1
            ):
                yield f"{shift} had to go before {newer}"
    for attempt in facts.attempts:
        shift = facts.scaling.shift_at(attempt.worker, attempt.delivered)
        if shift is None or attempt.delivered > shift.left + SLACK:
            yield f"{attempt} is in no shift"
    yield from _wrong_settings(case, result)


def _connections(facts, shift):
    times = facts.connections.get(shift.worker)
    periods = times.connected if times else []
    return [period for period in periods if facts.scaling.shift_at(shift.worker, period[0]) == shift]


def _wrong_settings(case, result):
    """Yield the settings in which a worker thread, however late it started, differs from one that is set up by hand."""
    for setup in result.run.team:
        if setup.kind != "thread":
            continue
        given = worker_settings(case.recipe, int(setup.name.removeprefix("worker-")) - 1)
        expected = vars(WorkerSettings()) | {"latency": 0.0} | given
        actual = asdict(setup)
        if setup.subscription is not None and "queue_settings" not in given and not setup.poll_interval:
            actual["prefetch"] = setup.subscription.prefetch or None
        for name in (
            "prefetch",
            "ack",
            "ack_when",
            "on_error",
            "speed",
            "latency",
            "crash_in",
            "poll_interval",
        ):
            if name in actual and actual[name] != expected[name]:
                yield f"{setup.name} has {name}={actual[name]} instead of {expected[name]}"


def delays(case, result, witness):
    """Yield what is wrong unless a thread was more than ``SLACK`` late."""
    facts = result.facts
    settings = case.settings
    end = cost.end_of_run(facts)
    shifts = facts.scaling.shifts
    seen = [(time - facts.start, *counts) for time, *counts in witness.counts]
    for reading in facts.scaling.readings:
        nearby = [tuple(counts) for time, *counts in seen if abs(time - reading.time) < SLACK]
        if reading.time < end and reading[1:3] not in [*nearby, (0, 0)]:
            yield f"The API never showed {reading}, only {set(nearby)}"
    for asked, answered, consumers in witness.consumers:
        asked -= facts.start
        answered -= facts.start
        if not 0 < asked < end:
            continue
        paid = {
            shift.worker for shift in shifts if shift.requested <= answered and asked <= shift.left + SLACK
        }
        if consumers > len(paid):
            yield f"At {asked:.1f} s, the broker had {consumers} consumers, but only {paid} were running"
        lag = settings["interval"] + SLACK
        window = settings["cooldown"] + settings["interval"] + lag
        highest = max(
            [settings["min_workers"]]
            + [wanted(settings, *counts) for time, *counts in seen if asked - window <= time <= asked + SLACK]
        )
        staying = [shift for shift in shifts if shift.requested <= asked < min(shift.dismissed, shift.left)]
        if len(staying) > highest:
            yield f"At {asked:.1f} s, {len(staying)} workers were staying, but the API asked for at most {highest}"
        steady = [wanted(settings, *counts) for time, *counts in seen if asked - lag <= time <= asked + SLACK]
        present = [shift for shift in shifts if shift.requested <= asked <= shift.left + lag]
        if lag < asked < end - SLACK and len(present) < min(steady, default=0):
            yield f"At {asked:.1f} s, there were {len(present)} workers, but the API asked for {min(steady)}"
        if not factors.polls(case.others) and not case.faults:
            subscribed = [
                shift
                for shift in staying
                for begin, stop in _connections(facts, shift)
                if begin + SLACK < asked and answered + SLACK < min(stop, shift.dismissed)
            ]
            if consumers < len(subscribed):
                yield f"At {asked:.1f} s, the broker had {consumers} consumers instead of {len(subscribed)}"
    for shift in shifts:
        if (
            shift.was_dismissed
            and min(shift.left, end) > shift.dismissed + max(settings["grace"], 2) + 2 * SLACK
        ):
            yield f"{shift} outstayed its grace period"
        is_overdue = min(shift.dismissed, shift.left, end) > shift.requested + settings["startup"] + 3 * SLACK
        if is_overdue and factors.worker_kind(case.others) == "threads" and not _connections(facts, shift):
            yield f"{shift} never started"
