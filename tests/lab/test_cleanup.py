"""An ``at_end`` callback that raises is reported, and the lab still cleans up."""

import pytest

from labkit import management, tasks
from labkit.errors import UsageError
from labkit.lab import Lab, open_labs


def fail():
    raise RuntimeError("The callback failed.")


def test_close_releases_everything_and_then_raises_the_error(broker):
    lab = Lab("cleanup", broker=broker, progress=False)
    (worker,) = lab.workers(1, lab.queue("work"), latency=0.001, loads=False)
    proxies = [lab.tap(), *lab.workspace.experiment._latency_proxies.values()]
    called = []
    lab.at_end(lambda: called.append("registered first"))
    lab.at_end(fail)
    with pytest.raises(RuntimeError, match="The callback failed"):
        lab.close()
    assert called == ["registered first"]
    assert not worker.is_alive()
    assert [proxy._thread.is_alive() for proxy in proxies] == [False, False]
    assert not open_labs.is_open(lab)
    if lab.broker.vhost.startswith("lab-"):  # otherwise, this user may not create virtual hosts
        with management.of(broker) as api:
            assert lab.broker.vhost not in api.tenants("vhosts")
    lab.close()


def test_finish_raises_the_error_and_the_next_run_starts_fresh(lab):
    queue = lab.queue("work")
    lab.workers(1, queue, loads=False)
    lab.at_end(fail)
    with pytest.raises(RuntimeError, match="The callback failed"):
        lab.run(tasks.equal(2, 0), queue)
    lab.workers(1, queue, loads=False)
    assert lab.run(tasks.equal(3, 0), queue).counts.published == 3


def test_abandon_empties_the_queues_and_then_raises_the_error(lab):
    queue = lab.queue("work")
    lab.publish(queue, tasks.equal(2))
    lab.at_end(fail)
    with pytest.raises(RuntimeError, match="The callback failed"):
        lab.abandon()
    assert lab.depth(queue)[0] == 0


def test_at_end_refuses_what_it_cannot_call(lab):
    with pytest.raises(UsageError, match="Use a function"):
        lab.at_end("later")
