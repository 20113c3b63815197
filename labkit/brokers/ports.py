"""Choose the ports of the brokers that the lab starts, for private nodes and for containers.

A broker takes the usual ports. If one of them is taken, it takes the next set that is free: each port the same number
of steps higher. It keeps its ports from then on (``state_file``), so that its address stays the same. The environment
can ask for single ones (``VARIABLES``).

Docker is not left to choose, because it chooses again at each start of a container: after a restart of the broker no
worker could reconnect.

For the nodes of a cluster, the variables' names end in ``_A``, ``_B`` or ``_C``.
"""

import itertools
from collections.abc import Callable, Collection, Container, Mapping, Sequence

from labkit.base.ports import port_free, wanted_port
from labkit.errors import PortTakenError

SINGLE_NODE = "lab"  # the name of a node that is not part of a cluster
CLUSTER = ("a", "b", "c")  # the names of a cluster's nodes

# epmd and the Erlang distribution do not have RabbitMQ's own ports (4369, 25672), so that a RabbitMQ that is installed
# for the whole machine finds them free. AMQP over TLS has another one than 5671, which is next to AMQP's.
FIRST_PORTS = {
    "amqp": 5672,
    "amqps": 6671,
    "management": 15672,
    "prometheus": 15692,
    "distribution": 26672,
    "epmd": 14369,
}
# Management's and Prometheus's ports are 20 apart, so every other 20 steps are left out.
STEPS = [step for step in range(400) if step % 40 < 20]
CLUSTER_FIRST_STEP = 500  # above all single nodes
CLUSTER_ROOM = 4  # steps from one cluster to the next
PORTS_TRIED = 200  # by ``free_port``

VARIABLES = {
    "amqp": "LABKIT_AMQP_PORT",
    "management": "LABKIT_MANAGEMENT_PORT",
    "prometheus": "LABKIT_PROMETHEUS_PORT",
}


def prefix(node: str) -> str:
    """Return what the names of a node's ports and files begin with: "a." in a cluster, "" for a single node."""
    return "" if node == SINGLE_NODE else f"{node}."


def variable(name: str) -> str:
    """Return the environment variable for a port: LABKIT_AMQP_PORT for "amqp", LABKIT_AMQP_PORT_A for "a.amqp"."""
    node, _, port = name.rpartition(".")
    return VARIABLES[port] + (f"_{node.upper()}" if node else "")


def ports_at(step: int, nodes: Sequence[str] = (SINGLE_NODE,)) -> dict[str, int]:
    """Return the ports ``step`` steps above the usual ones, by name. The nodes of a cluster share one epmd."""
    step += CLUSTER_FIRST_STEP if len(nodes) > 1 else 0
    ports = {"epmd": FIRST_PORTS["epmd"] + step}
    for place, node in enumerate(nodes):
        ports |= {
            prefix(node) + name: first + step + place for name, first in FIRST_PORTS.items() if name != "epmd"
        }
    return ports


def requested_ports(nodes: Sequence[str]) -> dict[str, int]:
    """Return the ports that the environment asks for, by name. Raises PortTakenError for a value that is not a port."""
    names = [prefix(node) + name for node in nodes for name in VARIABLES]
    return {name: port for name in names if (port := wanted_port(variable(name)))}


def require_free(requested: Mapping[str, int], *, ours: Container[int] = ()) -> None:
    """Raise PortTakenError if a requested port is taken or asked for twice. ``ours`` are the broker's own ports."""
    seen: set[int] = set()
    for name, port in requested.items():
        twice = port in seen
        if twice or (port not in ours and not port_free(port)):
            setting = variable(name)
            if twice:
                what = f"{setting} and another environment variable both request port {port}."
                do = f"Set {setting} to another port, or unset it."
            else:
                what = f"{setting} requests port {port}, which is in use by another program."
                do = f"Close that program, set {setting} to another port, or unset it."
            raise PortTakenError(what, do=do, setting=setting)
        seen.add(port)


def choose_ports(
    nodes: Sequence[str],
    kept: Mapping[str, int],
    *,
    fixed: Mapping[str, int],
    refused: Collection[int],
    claim: Callable[[dict[str, int], dict[str, int]], bool],
) -> dict[str, int]:
    """Return the ``kept`` ports, or the next set above the usual ones: the first that can be claimed.

    The ``fixed`` ports are part of every set; of the others, those in ``refused`` are not tried. ``claim`` gets the
    whole set and the part that is not fixed. Raises PortTakenError if no set is free.
    """
    steps = STEPS[:: CLUSTER_ROOM if len(nodes) > 1 else 1]
    for candidate in itertools.chain([kept], (ports_at(step, nodes) for step in steps)):
        new = {name: candidate[name] for name in kept if name not in fixed}
        ports = new | dict(fixed)
        all_differ = len(set(ports.values())) == len(ports)
        if all_differ and not set(new.values()).intersection(refused) and claim(ports, new):
            return ports
    raise PortTakenError(
        f"The lab couldn't find a free set of ports for the broker, starting from port {FIRST_PORTS['amqp']}.",
        do="Close the programs that are using those ports, and try again.",
    )


def unclaimed(name: str, port: int) -> bool:
    """Return True if ``port`` is free and no private node keeps it while it is down (its epmd runs on)."""
    step = port - FIRST_PORTS[name.rpartition(".")[2]]
    if step >= CLUSTER_FIRST_STEP:  # three nodes share the epmd of the first
        step -= step % CLUSTER_ROOM
    epmd = FIRST_PORTS["epmd"] + step
    return port_free(port) and (not 0 < epmd < 65536 or port_free(epmd))


def free_port(name: str, *, but: Container[int] = ()) -> int:
    """Return the usual port of ``name``, or the next one above it that is unclaimed and not in ``but``."""
    first = FIRST_PORTS[name]
    for port in range(first, first + PORTS_TRIED):
        if port not in but and unclaimed(name, port):
            return port
    raise PortTakenError(
        f"None of the ports from {first} to {first + PORTS_TRIED - 1} is free.",
        do="Close the programs that are using those ports, and try again.",
    )
