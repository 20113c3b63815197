"""Say where a strategy's queue arguments take effect, and whatever else it can use that isn't a declared setting."""

from typing import Literal

from labkit.clients.declaration import EVERYWHERE, REFUSED, SCALED, WARNED, YES, Support, threads_only

Column = Literal["processes", "command", "model", "speed_up", "code"]

SEVERAL_QUEUES = threads_only(code=YES, noun="several queues per worker")
LATENCY = threads_only(speed_up=SCALED, noun="simulated latency")
HASH_EXCHANGE = Support(model=REFUSED, noun="the consistent-hash exchange")
# The API's delay doesn't speed up, and it decides what a scaler sees.
SCALING = Support(model=REFUSED, speed_up=REFUSED, noun="autoscaling")

# RabbitMQ counts whole milliseconds, and its timers fire a few milliseconds late.
MIN_BROKER_TIMER = 0.01  # seconds
UNMODELED = Support(model=REFUSED)
FOR_FAILURES = Support(model=WARNED)
TIMER = Support(model=REFUSED, speed_up=SCALED, min_seconds=MIN_BROKER_TIMER)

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
