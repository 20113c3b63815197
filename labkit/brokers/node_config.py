"""Write the configuration of a private broker, and build the environment that keeps it apart from any other RabbitMQ.

``compose.yaml`` and ``labkit/classroom/kubernetes/broker.yaml`` repeat these settings.
``tests/brokers/test_configurations_agree.py`` compares the three, and lists the deliberate differences.
"""

import os
import re
import secrets
import socket
import sys
from collections.abc import Sequence
from pathlib import Path, PurePath

from labkit.base.paths import has_content, write_private
from labkit.base.ports import LOOPBACK
from labkit.brokers.certificates import Certificates
from labkit.brokers.guest_password import GuestPassword
from labkit.brokers.ports import SINGLE_NODE, prefix
from labkit.brokers.ports import free_port as free_port
from labkit.setup.ascii_path import plain_path
from labkit.setup.find_programs import RabbitMQ

DISK_FREE_LIMIT = 50_000_000  # bytes; with less than this free RabbitMQ blocks every publisher

# Statistics of the management API are then about a second old instead of up to 5 s. All three retention policies
# must be set. If they were collected more often than each second, the page would show many rates as 0.
# https://www.rabbitmq.com/docs/management#sample-retention
FRESH_STATISTICS = """\
collect_statistics_interval = 1000
management.sample_retention_policies.global.minute = 5
management.sample_retention_policies.basic.minute = 1
management.sample_retention_policies.detailed.10 = 1
"""

# Milliseconds that a quorum queue waits for the workers of a dead node to reconnect
DISCONNECTED_TIMEOUT = 1000
QUORUM_TICK = 500  # milliseconds between the statistics of a quorum queue, instead of 5 s

PLUGINS = ("rabbitmq_management", "rabbitmq_prometheus", "rabbitmq_auth_mechanism_ssl")
# Enabled if the build includes it. On RabbitMQ 3.10, a restart can move its keys to different queues.
HASH_EXCHANGE_PLUGIN = "rabbitmq_consistent_hash_exchange"  # the lab also works without it
# As it starts, RabbitMQ looks into every module of its dependencies, and Erlang copies its tables for each module that
# it loads. Loading all of them before halves the time. Erlang runs this file of its home directory first.
# So does the temporary node that a new cluster's nodes start for each round of peer discovery. It needs none of the
# modules, so they are loaded only where this flag is set.
# https://www.erlang.org/doc/apps/kernel/code#ensure_modules_loaded/1
PRELOAD_FLAG = "-labkit_preload"
DOT_ERLANG = """\
Add = fun Add(Name, Known) ->
    case lists:keymember(Name, 1, Known) orelse file:consult(code:where_is_file(atom_to_list(Name) ++ ".app")) of
        {ok, [{application, Name, About}]} ->
            Modules = proplists:get_value(modules, About, []),
            lists:foldl(Add, [{Name, Modules} | Known], proplists:get_value(applications, About, []));
        _ -> Known
    end
end.
Wanted = case init:get_argument(labkit_preload) of
    {ok, _} -> [rabbit, rabbitmq_management, rabbitmq_prometheus];
    error -> []
end.
Known = lists:foldl(Add, [], Wanted).
code:ensure_modules_loaded(lists:append([Modules || {_, Modules} <- Known])).
"""

# A client may present a certificate. If the node's own authority signed it, the client can log in without a password.
# https://www.rabbitmq.com/docs/ssl, https://www.rabbitmq.com/docs/access-control#mechanisms
TLS = """\
ssl_options.cacertfile = tls/authority.pem
ssl_options.certfile = tls/node.pem
ssl_options.keyfile = tls/node.pem
ssl_options.verify = verify_peer
ssl_options.fail_if_no_peer_cert = false
ssl_cert_login_from = common_name
auth_mechanisms.1 = PLAIN
auth_mechanisms.2 = AMQPLAIN
auth_mechanisms.3 = EXTERNAL
"""

# The nodes find each other by a list, and must be started together. The management API of the others hangs until they
# give up a frozen node: after 8 s instead of 60. Before 4.3, a node that was given up must restart; autoheal does that.
# https://www.rabbitmq.com/docs/cluster-formation, …/docs/nettick, …/docs/partitions
CLUSTERING = """\
net_ticktime = 8
cluster_partition_handling = autoheal
cluster_formation.peer_discovery_backend = classic_config
"""


def rabbitmq_conf(
    *, amqp: int, amqps: int, management: int, prometheus: int, cluster: Sequence[str] = ()
) -> str:
    """Return the ``rabbitmq.conf`` of a node on these loopback ports, with paths relative to its directory.

    ``cluster`` are the names of all nodes of its cluster.
    """
    peers = [
        f"cluster_formation.classic_config.nodes.{number} = {name}@localhost\n"
        for number, name in enumerate(cluster, 1)
    ]
    return f"""\
# The lab rewrites this file every time it starts the broker, so any changes you make here will be lost.
cluster_name = {_cluster_name(cluster)}
listeners.tcp.1 = 127.0.0.1:{amqp}
listeners.ssl.1 = 127.0.0.1:{amqps}
management.tcp.ip = 127.0.0.1
management.tcp.port = {management}
prometheus.tcp.ip = 127.0.0.1
prometheus.tcp.port = {prometheus}
disk_free_limit.absolute = {DISK_FREE_LIMIT}
{FRESH_STATISTICS}{TLS}{CLUSTERING if peers else ""}{"".join(peers)}"""


def _cluster_name(nodes: Sequence[str]) -> str:
    """Return a name like RabbitMQ's default, for which it would look up this machine in DNS on every connection."""
    node = nodes[0] if nodes else SINGLE_NODE
    host = re.sub(r"[^A-Za-z0-9.-]", "-", socket.gethostname())
    return f"{node}@{host}"


def advanced_config(*, permit_transient: bool = True) -> str:
    """Return the ``advanced.config``, which gives 4.3 the behaviour of the versions before it.

    By itself 4.3 refuses non-durable queues (https://www.rabbitmq.com/docs/deprecated-features), and a quorum queue
    keeps the messages of a dead node's workers for a minute, because the workers may reconnect. The management
    API's statistics are deprecated too, so a later version may deny them by default.

    ``rabbitmq.conf`` has keys for these settings, but a RabbitMQ that does not know a key refuses to boot with it. It
    ignores unknown settings in this file.
    """
    value = "true" if permit_transient else "false"
    return (
        "[{rabbit, [{permit_deprecated_features,"
        f" #{{management_metrics_collection => true, transient_nonexcl_queues => {value}}}}},"
        f" {{consumer_disconnected_timeout, {DISCONNECTED_TIMEOUT}}}, {{quorum_tick_interval, {QUORUM_TICK}}}]}}].\n"
    )


def enabled_plugins(program: RabbitMQ | None) -> str:
    """Return the ``enabled_plugins`` file, which has the consistent-hash exchange if this RabbitMQ ships it."""
    plugins = list(PLUGINS)
    if program is not None and any(program.sbin.parent.glob(f"plugins/{HASH_EXCHANGE_PLUGIN}*")):
        plugins.append(HASH_EXCHANGE_PLUGIN)
    return f"[{','.join(plugins)}].\n"


def write_files(
    directory: Path,
    ports: dict[str, int],
    nodes: Sequence[str] = (SINGLE_NODE,),
    program: RabbitMQ | None = None,
) -> None:
    """Write the configuration of the broker's nodes, which share this directory and run this ``program``."""
    for part in ("home", "db", "log"):
        (directory / part).mkdir(parents=True, exist_ok=True)
    permit = os.environ.get("LABKIT_PERMIT_TRANSIENT", "true").strip().lower() != "false"
    Certificates(directory).create()
    password = GuestPassword(directory).configure()
    for node in nodes:
        own = {name: ports[prefix(node) + name] for name in ("amqp", "amqps", "management", "prometheus")}
        conf = rabbitmq_conf(**own, cluster=nodes if len(nodes) > 1 else ())
        write_private(directory / f"{prefix(node)}rabbitmq.conf", conf + password)
    write_private(directory / "advanced.config", advanced_config(permit_transient=permit))
    write_private(directory / "enabled_plugins", enabled_plugins(program))
    write_private(directory / "home" / ".erlang", DOT_ERLANG)
    cookie = directory / "home" / ".erlang.cookie"
    if not has_content(cookie):  # nodes that boot at the same time would each make another one
        write_private(cookie, secrets.token_hex(16))


def home_variables(home: PurePath) -> dict[str, str]:
    """Return the environment variables that make Erlang look for its cookie and ``.erlang`` in ``home``."""
    variables = {"HOME": str(home)}
    if sys.platform == "win32":  # Erlang ignores HOME there, and joins these two
        variables["HOMEDRIVE"] = home.drive
        variables["HOMEPATH"] = str(home).removeprefix(home.drive)
    return variables


def environment(
    program: RabbitMQ, directory: Path, ports: dict[str, int], node: str | None = None
) -> dict[str, str]:
    """Return the environment variables for a ``node`` whose files are in this directory, or (None) for its epmd."""
    directory = plain_path(directory)
    inherited = {
        name: value
        for name, value in os.environ.items()
        if not name.startswith(("RABBITMQ_", "ERL_", "XDG_")) and name != "NOTIFY_SOCKET"
    }
    # Without this, the port of the Erlang distribution is open to the network.
    loopback_only = "-kernel inet_dist_use_interface {127,0,0,1}"
    common = {
        **program.erlang_variables(),
        **home_variables(directory / "home"),
        "RABBITMQ_BASE": str(directory),  # for Windows
        "RABBITMQ_MNESIA_BASE": str(directory / "db"),
        "RABBITMQ_LOG_BASE": str(directory / "log"),
        "RABBITMQ_CONFIG_FILES": str(directory / "no-more.conf"),  # instead of the machine's conf.d
        "RABBITMQ_ADVANCED_CONFIG_FILE": str(directory / "advanced.config"),
        "RABBITMQ_ENABLED_PLUGINS_FILE": str(directory / "enabled_plugins"),
        "RABBITMQ_CONF_ENV_FILE": str(directory / "no-environment.conf"),
        "ERL_EPMD_PORT": str(ports["epmd"]),
        "ERL_EPMD_ADDRESS": LOOPBACK,
        "ERL_CRASH_DUMP_SECONDS": "0",  # no crash dump
        "RABBITMQ_SERVER_ADDITIONAL_ERL_ARGS": f"{loopback_only} {PRELOAD_FLAG}",
        # Unlike the server, rabbitmqctl busy-waits by default, which makes it several times slower on a busy machine.
        "RABBITMQ_CTL_ERL_ARGS": f"{loopback_only} +sbwt none +sbwtdcpu none +sbwtdio none",
        # By default each node binds its threads to cores, and most work of all nodes is then done by the first core.
        # https://www.rabbitmq.com/docs/runtime#scheduler-bind-type
        "RABBITMQ_SCHEDULER_BIND_TYPE": "u",
        # The start script then becomes the Erlang process instead of staying as its parent.
        "RUNNING_UNDER_SYSTEMD": "true",
    }
    if node is None:
        return inherited | common
    own = prefix(node)
    return (
        inherited
        | common
        | {
            "RABBITMQ_NODENAME": f"{node}@localhost",
            "RABBITMQ_DIST_PORT": str(ports[f"{own}distribution"]),
            "RABBITMQ_LOGS": str(directory / "log" / f"{own}rabbit.log"),
            "RABBITMQ_CONFIG_FILE": str(directory / f"{own}rabbitmq.conf"),
            "RABBITMQ_PID_FILE": str(directory / f"{own}pid"),
        }
    )
