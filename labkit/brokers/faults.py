"""Faults inside the lab's own broker, and shorter time limits, so that learners see in seconds what RabbitMQ does then.

On any other broker they would strike other people's programs.
"""

import contextlib
import time
import uuid
from collections.abc import Iterator

from labkit.base import checks
from labkit.brokers.broker import Broker, endpoint
from labkit.brokers.compose_broker import ComposeBroker
from labkit.brokers.connection import closing, connect
from labkit.brokers.local_broker import LocalBroker
from labkit.errors import ResourceAlarmError, UsageError

# Seconds for rabbitmqctl, which starts an Erlang of its own: 3 to 12, on a busy machine 40
CTL_LIMIT = 120.0

# ---- a memory alarm: https://www.rabbitmq.com/docs/alarms ---------------------------------------------

LONGEST = 60.0  # seconds of an alarm
RESET_TIMEOUT = 10.0  # seconds after its end until publishing must work again

# The old limit comes from the broker's configuration, so that a second alarm does not take the first one's for it. The
# alarm lasts while an exclusive queue exists, which RabbitMQ deletes with its connection. The code prints the time at
# which the alarm was in force.
_RAISE = """{ok, Before} = application:get_env(rabbit, vm_memory_high_watermark),
Sign = rabbit_misc:r(<<"VHOST">>, queue, <<"QUEUE">>),
Last = fun Last(Left) -> case Left > 0 andalso rabbit_amqqueue:lookup(Sign) of
  {ok, _} -> timer:sleep(50), Last(Left - 50); _ -> vm_memory_monitor:set_vm_memory_high_watermark(Before) end end,
vm_memory_monitor:set_vm_memory_high_watermark(0.0),
spawn(fun() -> Last(MILLISECONDS) end),
Raised = fun Raised() -> case rabbit_alarm:get_alarms() of
  [] -> timer:sleep(10), Raised(); _ -> os:system_time(millisecond) end end,
Raised()."""
_RESET = """{ok, Before} = application:get_env(rabbit, vm_memory_high_watermark),
vm_memory_monitor:set_vm_memory_high_watermark(Before)."""


def can_alarm(broker: Broker) -> bool:
    """Return True if the broker is the lab's own. On any other an alarm would block other people's publishers."""
    return isinstance(broker, LocalBroker)


@contextlib.contextmanager
def memory_alarm(broker: Broker, seconds: float = 10.0) -> Iterator[float]:
    """Keep a memory alarm raised during this block, but no longer than ``seconds``: it blocks every publisher.

    It ends by itself if this Python is killed, or the broker restarted. Yields the time (``time.time()``) at which it
    was in force. Raises UsageError if the broker is not the lab's own, BrokerError if rabbitmqctl fails.
    """
    checks.number("seconds", seconds, above=0, unit="seconds")
    if not isinstance(broker, LocalBroker) or seconds > LONGEST:
        raise UsageError(
            "A memory alarm blocks every publisher on the broker.",
            do=f"Raise the alarm only on the lab's own broker, and for at most {LONGEST:.0f} seconds.",
        )
    queue = f"labkit-alarm-{uuid.uuid4().hex}"
    connection = connect(broker.parameters("alarm", heartbeat=0))
    try:
        with closing(connection):
            connection.channel().queue_declare(queue, exclusive=True, arguments={"x-queue-type": "classic"})
            code = _RAISE.replace("VHOST", broker.vhost).replace("QUEUE", queue)
            code = code.replace("MILLISECONDS", str(round(seconds * 1000)))
            yield int(broker.ctl("eval", code, timeout=CTL_LIMIT)) / 1000
    finally:
        if not _accepts_messages(broker, RESET_TIMEOUT):
            broker.ctl("eval", _RESET, timeout=CTL_LIMIT)


def _accepts_messages(broker: Broker, timeout: float) -> bool:
    """Wait until the broker accepts messages. Return False after ``timeout`` seconds."""
    deadline = time.monotonic() + timeout
    while time.monotonic() < deadline:
        try:
            broker.wait_ready(timeout)
            return True
        except ResourceAlarmError:
            time.sleep(0.2)
    return False


# ---- a partition: https://www.rabbitmq.com/docs/partitions ---------------------------------------------

# Erlang's nodes connect to each other only with the same cookie. What is set for one other node changes no file.
_CUT = "Others = nodes(), [begin erlang:set_cookie(N, wrong), erlang:disconnect_node(N) end || N <- Others], Others."
_HEAL = (
    "[begin erlang:set_cookie(N, erlang:get_cookie()), net_kernel:connect_node(N) end || N <- {others}], ok."
)


@contextlib.contextmanager
def cut_off(broker: Broker, node: str) -> Iterator[None]:
    """Keep one node of a cluster from reaching the others during this block, while it runs on.

    Before 4.3 the node is restarted afterwards: its Mnesia, RabbitMQ's old database, cannot merge the changes of both
    sides. RabbitMQ's own ``autoheal`` restarts it, too, and sometimes takes minutes. Raises UsageError if the broker is
    not the lab's own.
    """
    if not isinstance(broker, LocalBroker):
        raise UsageError(
            "The lab can only partition a cluster that it started itself.",
            do="Unset LABKIT_AMQP_URL to use the lab's own cluster.",
        )
    broker.select_nodes(node)
    mnesia = broker.ctl("eval", "whereis(mnesia_sup).", node=node, timeout=CTL_LIMIT).strip()
    others = broker.ctl("eval", _CUT, node=node, timeout=CTL_LIMIT).strip()
    try:
        yield
    finally:
        if mnesia != "undefined":
            broker.kill(node, on_progress=lambda _: None)
            broker.start(node, on_progress=lambda _: None)
        else:
            broker.ctl("eval", _HEAL.format(others=others), node=node, timeout=CTL_LIMIT)


# ---- shorter time limits ------------------------------------------------------------------------------

USUAL = {"consumer_timeout": 1_800_000, "channel_tick_interval": 60_000}  # milliseconds: RabbitMQ's defaults
UNREAD_TIMEOUT = 30  # seconds that a broker tries to write to a client that does not read
CONTAINER_AMQP_PORT = 5672


@contextlib.contextmanager
def short_ack_timeout(broker: Broker, version: tuple[int, ...], seconds: int) -> Iterator[bool]:
    """Give channels that are opened in this block only ``seconds`` for an acknowledgement, instead of 30 minutes.

    Yields False if that is not possible: before RabbitMQ 4.3 it is a setting of the whole broker, which the lab changes
    only on its own. From 4.3 on, the queue's argument x-consumer-timeout is enough, and nothing is changed here.
    https://www.rabbitmq.com/docs/consumers#acknowledgement-timeout
    """
    if not isinstance(broker, LocalBroker) or version >= (4, 3):
        yield version >= (4, 3)
        return
    _set(broker, {"consumer_timeout": seconds * 1000, "channel_tick_interval": 500})
    try:
        yield True
    finally:
        _set(broker, USUAL)


def _set(broker: LocalBroker, settings: dict[str, int]) -> None:
    pairs = ", ".join(f"{{{name}, {value}}}" for name, value in settings.items())
    code = f"[application:set_env(rabbit, Name, Value) || {{Name, Value}} <- [{pairs}]]."
    for node in broker.up():
        broker.ctl("eval", code, node=node)


def cut_off_unread(broker: Broker, seconds: int) -> int:
    """Have the broker disconnect a client that is connected now if it does not read for ``seconds``.

    Returns the seconds in force: the usual 30 if the broker is not the lab's own.
    https://www.erlang.org/doc/apps/kernel/inet.html#option-send_timeout
    """
    if not isinstance(broker, LocalBroker):
        return UNREAD_TIMEOUT
    for node, address in broker.addresses.items():
        in_container = isinstance(broker, ComposeBroker)
        port = CONTAINER_AMQP_PORT if in_container else endpoint(address.amqp).rpartition(":")[2]
        clients = f"S <- erlang:ports(), {{ok, {{_, {port}}}}} <- [inet:sockname(S)], {{ok, _}} <- [inet:peername(S)]"
        code = f"[inet:setopts(S, [{{send_timeout, {seconds * 1000}}}]) || {clients}]."
        broker.ctl("eval", code, node=node)
    return seconds
