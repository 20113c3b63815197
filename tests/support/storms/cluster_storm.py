"""A storm on a cluster: single nodes are killed and frozen, too, and no task may ever be lost."""

import time

from labkit.lab import Lab
from support.storms import fault_proofs
from support.storms.storm import PROVEN, SETTLED, Storm
from support.waiting import until

FROZEN = 1.5  # seconds that a node stays frozen at most, after the check that it does not answer


class ClusterStorm(Storm):
    """A quorum queue, confirms and manual acknowledgements; nodes of its cluster are killed one after the other."""

    def __post_init__(self) -> None:
        super().__post_init__()
        self.type, self.ack, self.persistent = "quorum", "manual", True
        self.confirms = self.random.choice([1, 20])

    def schedule(self) -> list[str]:
        steps = super().schedule()
        second = self.random.choices(["kill node", "freeze node"], k=self.random.randint(0, 1))
        for step in ["kill node", *second]:
            steps.insert(self.random.randint(1, len(steps)), step)
        return ["settle", *steps]

    def step(self, step: str, lab: Lab, queue: str) -> str | None:
        if step == "settle":  # now: otherwise the first kill waits for it, and no worker is busy then
            time.sleep(SETTLED)
            return None
        if step == "kill node":
            return self._kill_node(lab, queue)
        if step == "freeze node":
            return self._freeze_node(lab)
        return super().step(step, lab, queue)

    def _kill_node(self, lab: Lab, queue: str) -> str:
        """Kill one of the three nodes, often the leader's, while tasks are published. It stays down for now."""
        lab.broker.start(on_progress=lambda _: None)
        until(lambda: lab.management.queue(queue).online == lab.broker.nodes, "all replicas")
        for fault in [each for each in self.faults if each.step == "kill node"]:
            until(fault.struck, str(fault), PROVEN)  # now: a node that was killed may lead again later
            self.faults.remove(fault)
        self.publish(lab, queue)
        leader, since = lab.management.queue(queue).leader, len(lab.ledger)
        node = self.random.choice([leader, *lab.broker.nodes])
        workers = [
            worker.name
            for worker in self.alive(lab)
            if fault_proofs.talks_to(worker, lab.broker, node)
            and fault_proofs.worker_is_connected(lab.ledger, worker.name, self.broken.get(worker.name, 0))
        ]
        for producer in self.producers:
            if fault_proofs.talks_to(producer, lab.broker, node):
                self.broken[producer.name] = producer.connections
        lab.kill_node(node)
        assert not lab.broker.is_up(node), f"node {node} went on after its death"
        if node == leader:
            up, leader_of = lab.broker.up, lab.management.queue
            self._inject("kill node", node, lambda: leader_of(queue).leader in set(up()) - {node})
        for name in workers:
            self.broken[name] = since
            cut = fault_proofs.cut_worker_lost_its_connection_and_came_back
            self._inject("cut worker", name, cut, lab.ledger, name, since)
        return f"kill node {node}{', the leader' if node == leader else ''}"

    def _freeze_node(self, lab: Lab) -> str:
        node = self.random.choice(lab.broker.up())
        lab.broker.pause(node)
        try:
            assert not lab.broker.is_up(node), f"node {node} is not frozen"
            time.sleep(self.random.uniform(0, FROZEN))
        finally:
            lab.broker.resume(node)
        return f"freeze node {node}"
