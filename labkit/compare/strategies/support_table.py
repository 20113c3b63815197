"""Say what each way of running a strategy does with each setting and queue argument.

Worker threads apply all of them. The checks before a run, the scaling of timers, the comments in the pika code and the
reference are all derived from these rows, and a test fails if a setting has none.
"""

from enum import Enum
from typing import Literal, NamedTuple

Column = Literal["processes", "command", "model", "speed_up", "code"]


class Treatment(Enum):
    """What happens to a setting. The values are the words in the reference."""

    YES = "Yes"
    SCALED = "Scaled"
    TAPPED = "Checked"  # it's up to the command, and the tap sees what the command does
    WARNED = "Warning"
    REFUSED = "Refused"
    COMMENT = "Comment"  # the code only names it


YES = Treatment.YES
SCALED = Treatment.SCALED
TAPPED = Treatment.TAPPED
WARNED = Treatment.WARNED
REFUSED = Treatment.REFUSED
COMMENT = Treatment.COMMENT


class Support(NamedTuple):
    """One row of the table.

    Attributes:
        noun: What messages call the setting, if its name doesn't say enough.
        min_seconds: The shortest time that a speed-up may scale it to.
        queue_type: The only type of queue that RabbitMQ allows to have this argument.
        since: The first version of RabbitMQ that doesn't ignore this argument.
    """

    processes: Treatment
    command: Treatment
    model: Treatment
    speed_up: Treatment
    code: Treatment
    noun: str = ""
    min_seconds: float = 0.0
    queue_type: str = ""
    since: tuple[int, ...] = ()


# Each poll also takes a round trip to the broker, which doesn't speed up.
MIN_POLL_INTERVAL = 0.005  # seconds
# RabbitMQ counts whole milliseconds, and its timers fire a few milliseconds late.
MIN_BROKER_TIMER = 0.01  # seconds
SEVERAL_QUEUES = "queues_for"
EVERYWHERE = Support(YES, YES, YES, YES, YES)
POLLING = Support(REFUSED, REFUSED, YES, SCALED, YES, "a polling interval", MIN_POLL_INTERVAL)

AUTOSCALE = "autoscale"
# The API's delay doesn't speed up, and it decides what a scaler sees.
SCALING = Support(YES, YES, REFUSED, REFUSED, YES, "autoscaling")

#: A row such as "ack=forgotten" takes precedence for that value, and "autoscale.interval" for that strategy.
SETTINGS: dict[str, Support] = {
    # Of a strategy and of a worker
    "prefetch": Support(YES, TAPPED, YES, YES, YES),
    "ack": Support(YES, TAPPED, YES, YES, YES),
    "ack=forgotten": Support(YES, WARNED, REFUSED, YES, YES),
    "ack_when": Support(YES, WARNED, YES, YES, YES),
    "on_error": Support(YES, WARNED, WARNED, YES, COMMENT),
    "own_thread": Support(YES, WARNED, WARNED, YES, COMMENT),
    "reconnect": Support(YES, WARNED, WARNED, YES, COMMENT),
    "concurrency": Support(YES, WARNED, YES, YES, YES),
    # Of a strategy
    "queue_type": EVERYWHERE,
    "publish_first": Support(YES, YES, REFUSED, YES, COMMENT),
    "priorities": Support(REFUSED, REFUSED, YES, YES, YES, "consumer priorities"),
    "confirms": Support(YES, YES, WARNED, YES, COMMENT),
    "name": EVERYWHERE,
    "workers": Support(YES, YES, YES, YES, COMMENT),
    "speeds": Support(YES, WARNED, YES, YES, COMMENT, "the workers' speeds"),
    "loads": EVERYWHERE,
    "loads=api": Support(YES, YES, YES, REFUSED, YES, "loads from the management API"),
    "refresh": Support(YES, YES, YES, SCALED, COMMENT, "a refresh period", MIN_POLL_INTERVAL),
    "command": Support(YES, YES, REFUSED, WARNED, COMMENT, "your own command"),
    SEVERAL_QUEUES: Support(REFUSED, REFUSED, YES, YES, YES, "several queues per worker"),
    # Of one built-in strategy
    "reserved": Support(YES, YES, YES, YES, COMMENT),
    "reserved_for": EVERYWHERE,
    "hashing": EVERYWHERE,
    "hashing=exchange": Support(YES, YES, REFUSED, YES, YES, "the consistent-hash exchange"),
    "interval": POLLING,
    "choices": EVERYWHERE,
    AUTOSCALE: SCALING,
    "min_workers": SCALING,
    "max_workers": SCALING,
    "target": SCALING,
    "metric": SCALING,
    "autoscale.interval": SCALING,
    "startup": SCALING._replace(code=COMMENT),
    "cooldown": SCALING,
    "grace": SCALING,
    # Of a worker
    "speed": Support(YES, WARNED, YES, YES, COMMENT, "the workers' speeds"),
    "seconds_per_dot": Support(YES, WARNED, YES, SCALED, COMMENT),
    "latency": Support(REFUSED, REFUSED, YES, SCALED, COMMENT, "simulated latency"),
    "handlers": Support(REFUSED, REFUSED, REFUSED, WARNED, COMMENT, "your own handlers"),
    "dead_letters": Support(YES, YES, WARNED, YES, COMMENT),
    "dead_letter_queue": Support(REFUSED, REFUSED, WARNED, YES, COMMENT),
    "retries": Support(REFUSED, REFUSED, WARNED, REFUSED, COMMENT, "retries with delays"),
    "priority": Support(REFUSED, REFUSED, YES, YES, COMMENT, "consumer priorities"),
    "queue_settings": Support(REFUSED, REFUSED, YES, YES, COMMENT),
    "poll_interval": POLLING._replace(code=COMMENT),
    "crash_in": Support(REFUSED, REFUSED, REFUSED, YES, COMMENT),
    "crash_when": Support(REFUSED, REFUSED, REFUSED, YES, COMMENT),
}

UNMODELED = Support(YES, YES, REFUSED, YES, YES)
FOR_FAILURES = Support(YES, YES, WARNED, YES, YES)
TIMER = Support(YES, YES, REFUSED, SCALED, YES, min_seconds=MIN_BROKER_TIMER)

#: Any other argument is passed on to RabbitMQ with a warning, and is treated as ``UNMODELED``.
QUEUE_ARGUMENTS: dict[str, Support] = {
    "x-queue-type": EVERYWHERE,
    "x-max-priority": EVERYWHERE._replace(queue_type="classic"),
    "x-single-active-consumer": EVERYWHERE,
    "x-max-length": UNMODELED,
    "x-max-length-bytes": UNMODELED,
    "x-overflow": UNMODELED,
    "x-message-ttl": TIMER,
    # The queue must survive from its declaration until its workers have connected.
    "x-expires": TIMER._replace(min_seconds=1.0),
    # A shorter timeout could expire while an acknowledgement is in flight.
    "x-consumer-timeout": TIMER._replace(min_seconds=0.1),
    "x-consumer-disconnected-timeout": TIMER._replace(since=(4, 3)),
    "x-delayed-retry-type": UNMODELED._replace(since=(4, 3)),
    "x-delayed-retry-min": TIMER._replace(since=(4, 3)),
    "x-delayed-retry-max": TIMER._replace(since=(4, 3)),
    # A stream applies its maximum age only to whole segment files.
    "x-max-age": UNMODELED._replace(speed_up=REFUSED, queue_type="stream"),
    "x-dead-letter-exchange": FOR_FAILURES,
    "x-dead-letter-routing-key": FOR_FAILURES,
    "x-dead-letter-strategy": FOR_FAILURES._replace(queue_type="quorum"),
    "x-delivery-limit": FOR_FAILURES._replace(queue_type="quorum"),
    "x-queue-leader-locator": FOR_FAILURES,
    "x-quorum-initial-group-size": FOR_FAILURES._replace(queue_type="quorum"),
}
