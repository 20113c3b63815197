"""Count how often a broker waits for its disk: its Erlang counts the calls of ``fsync`` and ``fdatasync``."""

from collections.abc import Callable, Iterable

from labkit.brokers.broker import Broker
from labkit.brokers.local_broker import LocalBroker

# Counting does not slow the broker down. https://www.erlang.org/doc/apps/kernel/erlang.html#trace_pattern/3
_CALLS = "Calls = [{prim_file, sync, 1}, {prim_file, datasync, 1}]"
_COUNT = "[erlang:trace_pattern(Call, %s, [call_count]) || Call <- Calls]"
_COUNTED = "lists:sum([element(2, erlang:trace_info(Call, call_count)) || Call <- Calls])"


def fsyncs[T](broker: Broker, act: Callable[[T], object], arguments: Iterable[T]) -> dict[T, int | None]:
    """Return how often the broker waited for its disk during ``act(argument)``, for each of the ``arguments``.

    The counts are None if the broker is not the lab's own. Raises BrokerError if rabbitmqctl fails.
    """
    counts: dict[T, int | None] = {}
    if not isinstance(broker, LocalBroker):
        for each in arguments:
            act(each)
            counts[each] = None
        return counts

    def run_on_all(*steps: str) -> list[str]:
        return [broker.ctl("eval", f"{', '.join((_CALLS, *steps))}.", node=node) for node in broker.nodes]

    run_on_all(_COUNT % "true")
    try:
        for each in arguments:
            act(each)
            counts[each] = sum(map(int, run_on_all(f"Counted = {_COUNTED}", _COUNT % "true", "Counted")))
    finally:
        run_on_all(_COUNT % "false")
    return counts
