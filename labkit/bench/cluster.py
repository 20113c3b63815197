"""Measure the throughput of a three-node cluster, and how long confirms stop when the leader's node is killed."""

from statistics import median

from labkit import tasks
from labkit.base.words import plural
from labkit.bench.results import Measure, Section
from labkit.compare.strategies.strategy import QueueType
from labkit.errors import NotOurBrokerError
from labkit.exercises.lesson_09 import rate
from labkit.lab import Lab
from labkit.results.failover import Failover
from labkit.results.one_run.run import Run

NODES = 3
QUEUES: dict[str, tuple[QueueType, int]] = {
    "classic": ("classic", 0),
    "quorum, one replica": ("quorum", 1),
    "quorum, three": ("quorum", 3),
}
WINDOWS = {"one by one": False, "200 at a time": True}
PUBLISH_SECONDS = 3.0  # for each rate
KILLS_PER_ROUND = 2
FAILOVER_TASKS = 500
MAX_GAP = 1.0  # seconds, for the median


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Start the lab's cluster and measure it. Raises NotOurBrokerError if the lab uses a remote broker."""
    if not lab.broker.can_restart:
        raise NotOurBrokerError(
            "This section kills nodes, which the lab can't do on a remote broker.",
            do="Unset LABKIT_AMQP_URL and LABKIT_BROKER so that the lab starts its own cluster.",
        )
    with Lab("bench-cluster", nodes=NODES, progress=False, seconds_per_dot=0.02) as cluster_lab:
        kills = max(1, int(KILLS_PER_ROUND * rounds * scale))
        found = [*throughput(cluster_lab, PUBLISH_SECONDS * scale), *failovers(cluster_lab, kills)]
    return Section(list(found), "All three nodes share one machine and one disk.")


def throughput(lab: Lab, seconds: float) -> list[Measure]:
    """Return the confirmed messages per second for each type of queue, publishing for ``seconds`` each time."""
    measures = []
    for name, (kind, replicas) in QUEUES.items():
        queue = f"{kind}, {plural(replicas, 'replica')}" if replicas else kind
        for pace, window in WINDOWS.items():
            confirmed = rate(lab, kind, replicas, window=window, seconds=seconds)
            measures.append(Measure(f"{name}, {pace}", confirmed, "confirmed/s", label=f"{queue}, {pace}"))
    return measures


def failovers(lab: Lab, kills: int) -> list[Measure]:
    """Kill the leader's node in each of ``kills`` runs; return the gaps in confirms and the effect on tasks."""
    runs = [_failover(lab) for _ in range(kills)]
    gaps = [Failover.of(run).gap for run in runs]
    median_label = f"gap in confirms, median of {plural(kills, 'kill')}"
    lost = sum(run.counts.lost for run in runs)
    duplicates = sum(run.counts.done_twice for run in runs)
    return [
        Measure(f"without a confirm, median of {kills} kills", median(gaps), "s", MAX_GAP, median_label),
        Measure("the longest of them", max(gaps), "s", label="longest gap in confirms"),
        Measure("confirmed and lost", lost, "messages", 0, "confirmed but lost"),
        Measure("done twice", duplicates, "messages", label="processed twice"),
    ]


def _failover(lab: Lab) -> Run:
    # The previous run has left a node down.
    lab.broker.start(on_progress=lambda _: None)
    queue = lab.queue("failover", type="quorum")
    lab.wait(lambda: len(lab.management.queue(queue).online) == NODES, "all replicas to be online", 60)
    leader = lab.management.queue(queue).leader
    lab.workers(3, queue, prefetch=10)
    lab.publish(queue, tasks.equal(FAILOVER_TASKS), wait=False, rate=100)
    lab.wait(lambda: lab.ledger.counts().done >= 20, "the first tasks to be done")
    lab.kill_node(leader)
    return lab.finish(name="failover")
