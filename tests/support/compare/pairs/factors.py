"""List the values to combine, what each one needs to have an effect, and which ones hide each other.

All times are in dots, so that a case can run at any pace.
"""

OWN_ROUTING = ("shared queues", "dedicated queues", "choose_queue")
BY_LOAD = ("shortest-queue", "two-choices", "choose_queue")
CHOSEN_LIVE = (*BY_LOAD, "random")
QUEUE_PER_WORKER = (*CHOSEN_LIVE, "queue-per-worker")
SEVERAL_QUEUES_EACH = ("shared queues", "queue-per-customer")
BUILT_IN = (
    "round-robin",
    "prefetch",
    "consumer-priorities",
    "single-active-consumer",
    "priority-queue",
    "reserved-workers",
    "queue-per-customer",
    "queue-per-worker",
    "polling",
    "random",
    "two-choices",
    "shortest-queue",
)

# These are fields of a strategy, unless the factor "via" moves them to settings_for().
TEAM_SETTINGS = {
    "prefetch": (1, 3),
    "ack": ("automatic", "forgotten"),
    "ack_when": ("before",),
    "on_error": ("requeue", "acknowledge", "dead-letter"),
    "own_thread": (True,),
    "reconnect": (False,),
    "concurrency": (2,),
}
FIELDS = {
    "queue_type": ("classic", "quorum"),
    "publish_first": (True,),
    "priorities": ((0, 7),),
    "confirms": (False,),
    "name": ("mine",),
    "workers": (3,),
    "speeds": ((0.83, 1.9, 1.27),),
    "loads": ("api",),
    "refresh": (5.6,),
    "command": ("own",),
    "reserved": (2,),
    "reserved_for": ("long",),
    "hashing": ("exchange", "producer"),
    "interval": (1.7,),
    "choices": (1,),
}
WORKER_SETTINGS = {
    "speed": (2.3,),
    "seconds_per_dot": (0.57,),
    "handlers": ("own",),
    "dead_letters": (True,),
    "dead_letter_queue": ("dead",),
    "retries": ((3.3, 5.2),),
    "priority": (4,),
    "queue_settings": ("prefetch", "priority"),
    "poll_interval": (1.3,),
    "crash_in": (2,),
    "crash_when": ("after",),
}
QUEUE_ARGUMENTS = {
    "x-queue-type": ("classic", "quorum"),
    "x-max-priority": (9,),
    "x-single-active-consumer": (True,),
    "x-message-ttl": (4.4,),
    "x-expires": (3000,),
    "x-max-length": (2,),
    "x-max-length-bytes": (160,),
    "x-overflow": ("reject-publish",),
    "x-dead-letter-exchange": ("", "amq.fanout"),
    "x-dead-letter-routing-key": ("dead",),
    "x-dead-letter-strategy": ("at-least-once",),
    "x-delivery-limit": (1,),
    "x-consumer-timeout": (3000,),
    "x-consumer-disconnected-timeout": (3000,),
    "x-delayed-retry-type": ("all",),
    "x-delayed-retry-min": (2.4,),
    "x-delayed-retry-max": (4.8,),
    "x-max-age": ("1h",),
    "x-queue-leader-locator": ("balanced",),
    "x-quorum-initial-group-size": (1,),
}
IN_MILLISECONDS = (
    "x-message-ttl",
    "x-expires",
    "x-consumer-timeout",
    "x-consumer-disconnected-timeout",
    "x-delayed-retry-min",
    "x-delayed-retry-max",
)
MODEL_FACTORS = {
    "strategy": (*BUILT_IN, *OWN_ROUTING),
    # A subclass's methods have an effect only as long as it keeps the value of its own parameter.
    "subclass": ("none", "dataclass field", "__init__ parameter"),
    "via": ("field", "settings_for", "settings_for, one worker"),
    "priority_for": (True,),
    "latency": (0.21,),
    **TEAM_SETTINGS,
    **FIELDS,
    **WORKER_SETTINGS,
    **QUEUE_ARGUMENTS,
}
RACE_FACTORS = {**MODEL_FACTORS, "worker_kind": ("threads", "processes", "command"), "speed_up": (4,)}
# A scaler's course can't be repeated by hand, so ``scaling.py`` combines these with the others. Times are in seconds.
SCALING = {
    "min_workers": (0, 0, 1, 2),
    "max_workers": (2, 3, 5),
    "target": (0.5, 1, 1, 3),
    "metric": ("ready", "total"),
    "interval": (0.1, 0.7),
    "startup": (0, 0.6),
    "cooldown": (0, 0.4, 2.5),
    "grace": (0, 0.3, 30),
}

# The built-in strategy that has each of these fields
OWNERS = {
    "reserved": "reserved-workers",
    "reserved_for": "reserved-workers",
    "hashing": "queue-per-worker",
    "interval": "polling",
    "choices": "two-choices",
}
QUORUM_ONLY = (
    "x-dead-letter-strategy",
    "x-delivery-limit",
    "x-quorum-initial-group-size",
    "x-delayed-retry-type",
    "x-consumer-disconnected-timeout",
    "x-delayed-retry-min",
    "x-delayed-retry-max",
)
# What a factor needs in order to matter. It's added unless the case already has another value for it.
COMPANIONS = {
    **{field: {"strategy": owner} for field, owner in OWNERS.items()},
    **{argument: {"queue_type": "quorum"} for argument in QUORUM_ONLY},
    "loads": {"strategy": "shortest-queue"},
    "refresh": {"strategy": "shortest-queue"},
    "crash_when": {"crash_in": 2},
    "dead_letter_queue": {"on_error": "dead-letter"},
    "x-delayed-retry-type": {"queue_type": "quorum", "x-delayed-retry-min": 2.4},
    "x-overflow": {"x-max-length": 2},
    "x-dead-letter-routing-key": {"x-dead-letter-exchange": ""},
}
# If a pair is refused, each of these is tried as a third setting that may make it acceptable.
ENABLERS = (
    {"queue_type": "quorum"},
    {"x-queue-type": "quorum"},
    {"x-max-priority": 9},
    {"prefetch": 3},
    {"x-overflow": "reject-publish", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"},
)
ABOUT_FAILURES = ("on_error", "retries", "dead_letters", "dead_letter_queue", "x-delivery-limit")
LIMITS = ("x-message-ttl", "x-max-length", "x-max-length-bytes")
ABOUT_BACKLOGS = (*LIMITS, "x-overflow", "priority_for")


def completed(case):
    """Return the case with the companions of its factors."""
    case = dict(case)
    # A field's owner comes before any other strategy that would do.
    for factor in sorted(case, key=lambda factor: factor not in OWNERS):
        case = COMPANIONS.get(factor, {}) | case
    # Without another routing key, a failed task would return to its queue forever.
    if case.get("x-dead-letter-exchange") == "":
        case["x-dead-letter-routing-key"] = "dead"
    return case


def needs_subclass(case):
    """Return True if only a subclass can have these settings."""
    if case.get("strategy") in OWN_ROUTING or case.get("via", "field") != "field":
        return True
    return any(factor in case for factor in ("priority_for", *WORKER_SETTINGS, *QUEUE_ARGUMENTS))


def can_be_written(case):
    """Return False if no strategy has all of these settings, as with the fields of two built-in strategies."""
    if case.get("subclass") == "none" and needs_subclass(case):
        return False
    return all(case.get("strategy") == owner for field, owner in OWNERS.items() if field in case)


def worker_kind(case):
    return "command" if "command" in case else case.get("worker_kind", "threads")


def queue_type(case):
    return case.get("x-queue-type", case.get("queue_type", "classic"))


def polls(case):
    return case.get("strategy") == "polling" or "poll_interval" in case


def has_tie(case):
    """Return True if chance decides which worker gets which task, however slowly the case runs."""
    strategy = case.get("strategy")
    if "publish_first" in case and (worker_kind(case) != "threads" or strategy in SEVERAL_QUEUES_EACH):
        return True
    # The length of a queue depends on where each worker is in its sleep.
    if polls(case) and (strategy in BY_LOAD or case.keys() & LIMITS):
        return True
    has_three_workers = bool({"workers", "speeds", "reserved"} & case.keys())
    return polls(case) and has_three_workers and strategy not in QUEUE_PER_WORKER


def cannot_finish(case):
    """Return True if the broker may reject the queue, or if the lab has to wait forever for a program's acks."""
    if queue_type(case) == "classic" and any(argument in case for argument in QUORUM_ONLY):
        return True
    return case.get("ack") == "forgotten" and worker_kind(case) != "threads"


def leaves_few_tasks(case):
    """Return True if most tasks are dropped, or if the only worker crashes."""
    return len(case.keys() & {*LIMITS, "publish_first"}) > 1 or (polls(case) and "crash_in" in case)


def hidden_factors(case):
    """Return the factors whose effect the case's other settings hide. The case doesn't count toward their pairs."""
    if has_tie(case) or cannot_finish(case) or leaves_few_tasks(case):
        return set(case)
    hidden = set()
    if "ack" in case or "ack_when" in case:
        hidden.update(ABOUT_FAILURES)
    if "ack" in case:
        hidden.add("ack_when")
    if case.get("ack") == "automatic" and not polls(case):
        hidden.update(["prefetch", *ABOUT_BACKLOGS])
    if "retries" in case:
        hidden.update(["on_error", "dead_letter_queue"])
    if case.get("on_error") != "dead-letter":
        hidden.add("dead_letter_queue")
    if queue_type(case) != case.get("queue_type"):
        hidden.add("queue_type")
    if "poll_interval" in case:
        hidden.add("interval")
    if worker_kind(case) == "command" and "ack" in case:
        hidden.update(case)
    if "command" in case:
        hidden.add("worker_kind")
    return hidden & case.keys()
