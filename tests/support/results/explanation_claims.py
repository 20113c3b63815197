"""Read an explanation back, and check each of its numbers, names and causes against a simulated experiment.

Every clause has to match one of the patterns here, so a new sentence fails until someone adds a check for it.
"""

import re
from collections import Counter

import pytest

NAME = r"(?:Ada|Ben|Cleo|Dev|w-\d)"
PARTS = {
    "WHO": rf"(\d+ workers|{NAME}(?:(?:, {NAME})* and {NAME})?)",
    "NAME": f"({NAME})",
    "TASKS": r"(\d+ tasks|task \d+|tasks \d+(?:, \d+)* and \d+)",
    "COUNT": r"((?:all |the )?\d+|both|the|once|twice)",
    "TIME": r"([\d.]+) s",
    "WORD": r"[a-z']+",
}
ORDINALS = ["first", "second", "third", "fourth", "fifth", "sixth", "seventh", "eighth", "ninth", "tenth"]
GLUE = re.compile(r"[.,;:]? (?:(?:and|but|in the end,) )?|\.$", re.IGNORECASE)
CHECKS = {}


def claim(pattern):
    def register(check):
        CHECKS[check] = re.compile(
            re.sub("|".join(PARTS), lambda part: PARTS[part[0]], pattern), re.IGNORECASE
        )
        return check

    return register


def check_explanation(text, truth):
    """Check every clause, and return the names of the checks that were used."""
    used = []
    position = 0
    while position < len(text):
        matches = {
            check: match for check, pattern in CHECKS.items() if (match := pattern.match(text, position))
        }
        assert matches, f"Nothing checks this: {text[position:]}"
        check = max(matches, key=lambda check: matches[check].end())
        check(truth, *matches[check].groups())
        used.append(check.__name__)
        position = GLUE.match(text, matches[check].end()).end()
    return used


def number(text):
    words = {"the": 1, "once": 1, "one": 1, "both": 2, "twice": 2, "none": 0}
    words |= {word: rank for rank, word in enumerate(ORDINALS, 1)}
    return words[text.lower()] if text.lower() in words else int(re.search(r"\d+", text)[0])


def same(text, members):
    """Assert that a list of tasks or workers, or their number, stands for exactly these."""
    members = set(map(str, members))
    if text[0].isdigit():
        assert number(text) == len(members)
    else:
        assert set(re.findall(rf"{NAME}|\d+", text)) == members


def same_pairs(pairs, tasks=None, who=None):
    assert pairs
    if tasks:
        same(tasks, [task for task, _ in pairs])
    if who:
        same(who, [worker for _, worker in pairs])


def same_time(text, seconds):
    assert float(text) == pytest.approx(seconds, abs=0.06)


def within_limit(truth, cause):
    """The sentence about the delivery limit covers the other tasks."""
    return [pair for pair in truth.log[cause] if (pair[0], None) not in truth.log["limit"]]


def workers_that(truth, condition):
    return [worker.name for worker in truth.workers.values() if condition(worker)]


# What happened.

MOMENT = r"(?: ((?:during|after|before) (?:WORD ){1,2}(?:WORD )?\w+ (?:tasks?|attempt|acks)))?"


def left(truth, how, who, moment):
    same(who, workers_that(truth, lambda worker: worker.exit == how))
    if moment is None:
        return
    worker = truth.workers[who]
    when, *_, count, _ = moment.split()
    if "received" in moment:
        assert worker.received == 0
    elif " ack" in moment:
        assert worker.acks == (0 if count == "any" else number(count))
    else:
        assert not truth.tapped and worker.started == number(count)
        assert (when == "during") == (worker.current is not None)


@claim(f"(?:the lab )?cut (?:the connections of )?WHO(?:'s connection)?{MOMENT}")
def cut(truth, who, moment):
    left(truth, "cut", who, moment)


@claim(f"WHO (?:was|were) (killed|stopped){MOMENT}")
def killed_or_stopped(truth, who, how, moment):
    left(truth, how, who, moment)


@claim(f"WHO (crashed|disconnected unexpectedly){MOMENT}")
def crash(truth, who, verb, moment):
    assert (verb != "crashed") == truth.tapped
    left(truth, "crashed", who, moment)


@claim("RabbitMQ was restarted( after the last task)?")
def restart(truth, is_late):
    assert truth.restarts
    times = [action.time for action in truth.actions if action.what.value == "restart broker"]
    assert not is_late or max(times) >= truth.last_finish


FATE = "(done|acknowledged|lost|dead-lettered|still queued|still with)(?: a worker| workers)?"
HANDLED = r"(?: \((?:(\d+) of them )?(handled) but not acknowledged\))?"
SHARE = rf"(all \d+|both|the only|\d+)(?: of (\d+))?(?: tasks?)? (was|were) {FATE}{HANDLED}"


@claim(rf"({SHARE}(?:(?:,| and) {SHARE})*)(?: in TIME)?")
def ending(truth, clause, *groups):
    expected = Counter(truth.fates.values())
    expected["still queued"] = len(truth.ready)
    expected["still with"] = len(truth.held())
    expected["acknowledged" if truth.tapped else "done"] = len(truth.costs) - expected.total()
    tasks_in = {"still queued": truth.ready, "still with": [task for task, _ in truth.held()]}
    shown = {}
    for count, total, verb, fate, some, handled in re.findall(SHARE, clause, re.IGNORECASE):
        shown[fate] = number(count.removesuffix(" only"))
        assert (verb == "was") == (shown[fate] == 1)
        assert not total or int(total) == len(truth.costs)
        finished = 0 if truth.tapped else sum(truth.finished[task] > 0 for task in tasks_in.get(fate, ()))
        assert finished == (int(some or shown[fate]) if handled else 0)
    assert shown == +expected
    if time := groups[-1]:
        same_time(time, truth.last_finish - 1)


# Losses and restarts.


@claim(r"WHO had set `auto_ack=True`, so [a-z ]+ no copy of COUNT unfinished tasks?")
def auto_ack(truth, who, count):
    same_pairs(truth.log["acked automatic"], str(number(count)), who)


@claim("WHO acknowledged TASKS before the work was done, so [a-z' ]+")
def early_ack(truth, who, tasks):
    same_pairs(truth.log["acked before"], tasks, who)


@claim("TASKS failed, but WHO acknowledged WORD, so [a-z ]+")
def acked_failure(truth, tasks, who):
    same_pairs(truth.log["acked a failure"], tasks, who)


@claim("WHO rejected TASKS with `requeue=False`, so RabbitMQ (discarded|passed) [a-z' -]+")
def rejection(truth, who, tasks, verb):
    same_pairs(truth.log["discarded" if verb == "discarded" else "dead-lettered"], tasks, who)


@claim("TASKS WORD dead-lettered because WHO gave up on WORD")
def given_up(truth, tasks, who):
    same_pairs(truth.log["dead-lettered"], tasks, who)


@claim(r"TASKS WORD (?:delivered|(rejected)) COUNT[a-z ]*, exceeding [a-z ]+ (\d+), so RabbitMQ (\S+) WORD")
def delivery_limit(truth, tasks, rejected, count, limit, verb):
    same_pairs(truth.log["limit"], tasks)
    assert {truth.returns[task] for task, _ in truth.log["limit"]} == {number(count)}
    assert int(limit) == truth.queue.delivery_limit and (verb == "dead-lettered") == truth.has_exchange
    assert not rejected or within_limit(truth, "returned") == truth.log["returned"]


@claim("The queue wasn't durable, so the restart deleted it, along with TASKS")
def non_durable(truth, tasks):
    same_pairs(truth.log["non-durable"], tasks)


@claim(
    "The queue was durable, but TASKS had been published without the `delivery_mode=2` property, and a classic [a-z ]+"
)
def transient(truth, tasks):
    same_pairs(truth.log["transient"], tasks)


@claim("COUNT messages? survived the restart because (a quorum queue|WORD WORD persistent) [a-z,' ]+")
def survival(truth, count, reason):
    assert number(count) == len(truth.log["kept by quorum" if "quorum" in reason else "kept by classic"])


# Redeliveries.

SUCCESS = "(?:; in the end, WHO WORD WORD)?"


def succeeded(truth, pairs, who):
    tasks = {task for task, _ in pairs}
    if who:
        same_pairs([pair for pair in truth.log["finished"] if pair[0] in tasks], str(len(tasks)), who)


@claim("RabbitMQ redelivered TASKS to WHO, because no ack for WORD had arrived from WHO")
def redelivery(truth, tasks, heirs, who):
    inheritances = Counter(task for task, _ in within_limit(truth, "inherited"))
    causes = []
    for task, worker in within_limit(truth, "returned"):
        inheritances[task] -= 1
        if inheritances[task] >= 0:
            causes.append((task, worker))
    same_pairs(causes, tasks, who)
    same_pairs(within_limit(truth, "inherited"), tasks, heirs)


@claim(
    r"RabbitMQ requeued TASKS because no ack for them had arrived from WHO, and redelivered (\d+) of them to WHO"
)
def partial_redelivery(truth, tasks, who, count, heirs):
    same_pairs(within_limit(truth, "returned"), tasks, who)
    same_pairs(within_limit(truth, "inherited"), count, heirs)


@claim("RabbitMQ put TASKS back in the queue, because no ack for WORD had arrived from WHO")
def returned(truth, tasks, who):
    same_pairs(within_limit(truth, "returned"), tasks, who)
    assert not within_limit(truth, "inherited")


@claim("TASKS WORD done (twice|more than once): WHO had already finished WORD, but [a-z ]+")
def duplicates(truth, tasks, how_often, who):
    repeated = {task for task, count in truth.finished.items() if count > 1}
    wasted = [pair for pair in truth.log["finished"] if pair[0] in repeated]
    for last in dict(wasted).items():
        wasted.remove(last)
    same_pairs(wasted, tasks, who)
    assert (how_often == "twice") == (max(truth.finished.values()) == 2)


@claim(
    f"WHO rejected TASKS with `requeue=True`(?: COUNT[a-z ]*)?, WORD RabbitMQ put WORD back [a-z ]+{SUCCESS}"
)
def requeue(truth, who, tasks, count, finishers):
    pairs = within_limit(truth, "requeued")
    same_pairs(pairs, tasks, who)
    assert len(pairs) == (number(count) if count else len(dict(pairs)))
    succeeded(truth, pairs, finishers)


@claim("RabbitMQ redelivered TASKS ahead of TASKS, which WORD never delivered")
def starvation(truth, requeued, tasks):
    same(requeued, [task for task, _ in truth.log["requeued"] if truth.deliveries[task] > 1])
    same(tasks, [task for task in truth.ready if not truth.deliveries[task]])


@claim(rf"WHO republished TASKS for another attempt(?: COUNT[a-z ]*)?{SUCCESS}")
def retry(truth, who, tasks, count, finishers):
    pairs = truth.log["republished"]
    same_pairs(pairs, tasks, who)
    assert len(pairs) == (number(count) if count else len(dict(pairs)))
    succeeded(truth, pairs, finishers)


@claim("WHO had no unacknowledged messages at that point, so there was nothing to redeliver")
def harmless_exit(truth, who):
    same(who, workers_that(truth, lambda worker: worker.exit))
    assert not workers_that(truth, lambda worker: worker.exit and (worker.unacked or worker.current))


# What was left.


@claim(r"WHO still held (?:a total of )?(\d+) messages? at the end, because [a-z ]+")
def missing_acks(truth, who, count):
    same_pairs(truth.held(), count, who)


@claim("No worker (subscribed to the queue, so RabbitMQ kept|was left to receive) COUNT waiting tasks?")
def no_worker(truth, how, count):
    assert number(count) == len(truth.ready) and not workers_that(truth, lambda worker: worker.connected)
    assert ("left" in how) == bool(truth.workers)


@claim("RabbitMQ held back COUNT waiting tasks? because WHO had reached the prefetch limit")
def all_full(truth, count, who):
    assert number(count) == len(truth.ready)
    same(who, workers_that(truth, lambda worker: worker.connected and worker.is_full))


@claim(
    r"WHO (used `auto_ack=True` for|acknowledged) (\d+) tasks?[a-z ]* but finished WORD, so nothing was lost"
)
def lucky(truth, who, habit, count):
    ack = "automatic" if "auto" in habit else "before"
    workers = workers_that(truth, lambda worker: worker.ack == ack and worker.received)
    same(who, workers)
    assert int(count) == sum(truth.workers[name].received for name in workers)
    assert "lost" not in truth.fates.values()


# Dispatch.


@claim("COUNT tasks? WORD published before there was a worker, so [a-z ]+ until Ada arrived")
def waited_for_worker(truth, count):
    assert number(count) == len(truth.backlog)


@claim("Ada was the only worker, so RabbitMQ delivered COUNT tasks? to her")
def only_worker(truth, count):
    assert [len(worker.first_received) for worker in truth.workers.values()] == [number(count)]


@claim(
    r"COUNT tasks were already waiting when NAME subscribed (?:without [a-z ]+|with `\w+=(\d+)`), so [a-z ]+"
)
def whole_backlog(truth, count, name, limit):
    worker = truth.workers[name]
    assert worker.first_received[: number(count)] == truth.backlog and worker.limit == int(limit or 0)
    assert number(count) == len(truth.backlog) and not 0 < worker.limit < len(truth.backlog)


@claim(
    r"(?:`prefetch_count=(\d+)` left room [a-z ]+, so )?RabbitMQ delivered [a-z ]+? to WHO in turn(?:, wh[a-z ]+)?"
)
def turns(truth, limit, who):
    same(who, workers_that(truth, lambda worker: worker.received))
    assert not truth.skipped_a_turn
    assert not limit or {worker.limit for worker in truth.workers.values()} == {int(limit)}
    for worker in truth.workers.values():
        assert len({task % len(truth.workers) for task in worker.first_received}) <= 1


@claim(
    r"With `prefetch_count=(\d+)`, tasks waited [a-z ]+ had (?:no|fewer than (\d+)) unacknowledged messages"
)
def prefetch(truth, limit, room):
    assert truth.skipped_a_turn
    assert {worker.limit for worker in truth.workers.values()} == {int(limit)} == {int(room or 1)}


@claim("A prefetch limit applied to WHO, but not to WHO")
def mixed_limits(truth, limited, unlimited):
    same(limited, workers_that(truth, lambda worker: worker.limit))
    same(unlimited, workers_that(truth, lambda worker: not worker.limit))


@claim(r"each (?:worker )?received (?:between (\d+) and )?(\d+) tasks?")
def all_shares(truth, least, most):
    counts = [worker.received for worker in truth.workers.values()]
    assert (min(counts), max(counts)) == (int(least or most), int(most))


@claim(r"NAME (?:received|got) (\d+|none)(?: tasks?)?")
def share(truth, name, count):
    assert truth.workers[name].received == number(count)


@claim("By the time WHO subscribed, there was nothing left to deliver")
def too_late(truth, who):
    same(who, workers_that(truth, lambda worker: worker.missed == len(truth.costs)))


@claim(r"By the time NAME subscribed, RabbitMQ had already delivered (\d+) tasks?")
def late(truth, name, count):
    assert truth.workers[name].missed == int(count)


@claim("Each worker was busy for (?:between TIME and )?TIME")
def balance(truth, least, most):
    same_time(least or most, min(worker.busy for worker in truth.workers.values()))
    same_time(most, max(worker.busy for worker in truth.workers.values()))


@claim("NAME was busy for TIME and NAME for only TIME(?:, because every long task went to WHO)?")
def imbalance(truth, busiest, most, idlest, least, who):
    balance(truth, least, most)
    same_time(most, truth.workers[busiest].busy)
    same_time(least, truth.workers[idlest].busy)
    if who:
        longest = max(truth.costs.values())
        holders = workers_that(truth, lambda worker: longest in map(truth.costs.get, worker.first_received))
        same(who, holders)
        assert busiest in holders and idlest not in holders


@claim("(?:because )?the lab ran NAME at a lower speed")
def slow_worker(truth, name):
    assert workers_that(truth, lambda worker: worker.speed < 1) == [name]


# Surprises.


@claim(
    r"`prefetch_count=(\d+)` had no effect for WHO, because it only [a-z ,]+`auto_ack=True` there aren't any"
)
def ignored_prefetch(truth, count, who):
    automatic = [worker for worker in truth.workers.values() if worker.ack == "automatic"]
    same(who, [worker.name for worker in automatic if worker.prefetch == int(count)])


@claim("WHO needed twice as long as NAME for tasks of the same cost")
def slowest_worker(truth, who, rival):
    same(who, [worker.name for worker in truth.workers.values() if worker.speed == 0.5])
    assert truth.workers[rival].speed == 1


@claim(r"With `prefetch_count=(\d+)`, each worker could hold (\d+) unacknowledged messages?")
def common_limit(truth, count, held):
    assert {worker.limit for worker in truth.workers.values()} == {int(count)} == {int(held)}


@claim(
    r"WHO stayed at WORD prefetch limit of (\d+) unacknowledged messages?, so RabbitMQ delivered the next"
    r" (?:(\d+) tasks|task) to WHO"
)
def full_window(truth, who, limit, count, others):
    full = workers_that(truth, lambda worker: worker.connected and worker.is_full)
    same(who, full)
    assert {truth.workers[name].limit for name in full} == {int(limit)}
    deliveries = [event for event in truth.events if event[1].name in ("DELIVERED", "REDELIVERED")]
    filled = max(time for time, _, _, worker, _ in deliveries if worker in full)
    later = [(task, worker) for time, _, task, worker, _ in deliveries if time > filled]
    same(others, [worker for _, worker in later])
    assert int(count or 1) == len({task for task, _ in later})
