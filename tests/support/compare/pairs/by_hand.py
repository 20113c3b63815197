"""Run a case in a plain ``Lab``. What the built-in strategies do is restated here, from the manual."""

import threading
import zlib
from random import Random

from labkit.clients.producer import Route
from labkit.ledger import Outcome
from support.compare.pairs import factors
from support.compare.pairs.strategies import BASES

CONFIRM_WINDOW = 100  # messages
DEFAULT_POLL_INTERVAL = 0.5  # seconds
ROUTING_SEED = "routing 1"


def run_by_hand(lab, recipe, tasks, *, timeout, routes=None):
    """Return the run. ``routes`` has the queue of each task, for choices that can't be repeated."""
    case = recipe.case
    if factors.worker_kind(case) != "threads":
        lab.tap(loads=False)
    for queue in [*recipe.queues(), *recipe.extra_queues()]:
        lab.queue(queue, type=case.get("queue_type", "classic"), arguments=_queue_arguments(recipe, queue))
    team = [worker_settings(recipe, worker) for worker in range(len(recipe.speeds()))]
    for retries in {settings["retries"] for settings in team if "retries" in settings}:
        lab.retries(retries.queue, delays=retries.delays, limit=retries.limit)
    with lab.channel() as channel:
        for settings in team:
            if settings.get("dead_letter_queue", "").endswith(".dead-letters"):
                channel.queue_declare(lab.name(settings["dead_letter_queue"]), durable=True)
    router = Router(lab, recipe, tasks, routes)
    publishing = {
        "routes": router.route,
        "exchange": router.exchange,
        "confirms": CONFIRM_WINDOW if case.get("confirms", True) else False,
    }
    if "publish_first" in case:
        lab.publish(recipe.queues()[0], tasks, **publishing)
    for worker, settings in enumerate(team):
        _start_worker(lab, recipe, worker, settings)
    if "publish_first" not in case:
        lab.publish(recipe.queues()[0], tasks, wait=False, **publishing)
    return lab.finish(timeout=timeout)


def _queue_arguments(recipe, queue):
    arguments = recipe.queue_arguments(queue)
    queue_type = arguments.get("x-queue-type", recipe.case.get("queue_type", "classic"))
    if recipe.strategy == "single-active-consumer":
        arguments["x-single-active-consumer"] = True
    if recipe.strategy == "priority-queue" and queue_type == "classic":
        highest = max(_message_priority(recipe, task) for task in recipe.tasks(failing=False))
        arguments.setdefault("x-max-priority", highest)
    return arguments


def _message_priority(recipe, task):
    if "priority_for" in recipe.case:
        return task.priority + 1
    return task.priority if recipe.strategy == "priority-queue" else None


def worker_settings(recipe, worker):
    case = recipe.case
    speeds = recipe.speeds()
    settings = {"speed": speeds[worker], "seconds_per_dot": recipe.dot}
    settings["prefetch"] = None if recipe.strategy in (None, "round-robin", "polling") else 1
    if "priorities" in case:
        settings["priority"] = (*case["priorities"], 0)[worker]
    elif recipe.strategy == "consumer-priorities":
        settings["priority"] = 10 if worker == speeds.index(max(speeds)) else 0
    if "interval" in case:
        settings["poll_interval"] = case["interval"] * recipe.dot
    elif recipe.strategy == "polling":
        settings["poll_interval"] = DEFAULT_POLL_INTERVAL / case.get("speed_up", 1)
    if recipe.latency:
        settings["latency"] = recipe.latency
    settings |= recipe.team_fields() | recipe.overrides(worker)
    if settings.get("on_error") == "dead-letter" and factors.worker_kind(case) == "threads":
        settings.setdefault("dead_letter_queue", f"{recipe.queues_of(worker)[0]}.dead-letters")
    return settings


def _start_worker(lab, recipe, worker, settings):
    """Start a worker, or raise an error if this kind of worker has no way to follow one of the settings."""
    names = [f"worker-{worker + 1}"]
    queues = recipe.queues_of(worker)
    kind = factors.worker_kind(recipe.case)
    if kind == "threads":
        lab.workers(1, queues, names=names, loads=False, **settings)
        return
    (queue,) = queues
    # The tap sees for itself whether a queue has a dead-letter exchange.
    settings.pop("dead_letters", None)
    if kind == "processes":
        lab.processes(1, queue, names=names, loads=False, **settings)
        return
    prefetch = settings.pop("prefetch") or 0
    # Only the tap can tell that the command ignores this setting, which ``observe_race`` checks.
    settings.pop("ack", None)
    assert settings == {"speed": 1, "seconds_per_dot": recipe.dot}, f"The command can't follow {settings}."
    lab.program(recipe.command(prefetch, queue, own="command" in recipe.case), names=names, consumers=queue)


class Router:
    """Picks each task's queue as it's published."""

    def __init__(self, lab, recipe, tasks, routes):
        self.exchange = ""
        self._recipe = recipe
        self._routes = routes
        self._ledger = lab.ledger
        self._queues = recipe.queues()
        self._queue_of = {}
        self._loads = [0] * len(self._queues)
        self._random = Random(ROUTING_SEED)
        self._ended = threading.Event()
        lab.at_end(self._ended.set)
        may_use_exchange = recipe.strategy == "queue-per-worker" and recipe.case.get("hashing") != "producer"
        if may_use_exchange and lab.has_hash_exchange:
            keys = {task.key for task in tasks}
            self.exchange, self._queue_of_key = lab.hash_exchange("hash", self._queues, keys)

    def route(self, task):
        priority = _message_priority(self._recipe, task)
        if self.exchange:
            return Route(self._queue_of_key[task.key], priority, routing_key=task.key)
        self._queue_of[task.id] = self._queue_for(task)
        return Route(self._queue_of[task.id], priority)

    def _queue_for(self, task):
        strategy = self._recipe.strategy
        queues = self._queues
        if self._routes:
            return self._routes[len(self._queue_of)]
        if strategy in factors.CHOSEN_LIVE:
            return queues[self._choose(task)]
        if strategy == "queue-per-worker":
            return queues[zlib.crc32(task.key.encode()) % len(queues)]
        if strategy == "queue-per-customer":
            return f"tasks.{task.key}"
        if strategy == "reserved-workers":
            return queues[0] if task.task_class == queues[0] else queues[1]
        return queues[0] if task.key == "ann" else queues[-1]

    def _choose(self, task):
        case = self._recipe.case
        if "refresh" not in case:
            self._count_loads()
        elif not self._queue_of:
            threading.Thread(target=self._keep_counting, daemon=True).start()
        if "choices" in case:
            candidates = self._random.sample(range(len(self._queues)), case["choices"])
            return min(candidates, key=self._loads.__getitem__)
        # Only the method itself draws the same random numbers.
        return BASES[self._recipe.strategy].choose_queue(task, self._loads, self._random)

    def _count_loads(self):
        unfinished = [*self._ledger.task_ids(Outcome.WAITING), *self._ledger.task_ids(Outcome.IN_FLIGHT)]
        queues = [self._queue_of.get(task_id) for task_id in set(unfinished)]
        self._loads = [queues.count(queue) for queue in self._queues]

    def _keep_counting(self):
        while not self._ended.wait(self._recipe.case["refresh"] * self._recipe.dot):
            self._count_loads()
