"""Jupyter's stop button, pressed in the middle of anything that waits: the next experiment starts clean."""

import nbformat
import pytest
from nbclient import NotebookClient
from pika.adapters.blocking_connection import BlockingChannel
from support.commands.terminal import BROKER, ROOT
from support.notebooks.kernels import interrupt, kernel_of, run

from labkit.base.notebook import STOPPED

SETUP = """
import sys, threading, time
import pika
from zmq.utils.garbage import GarbageCollectorThread
sys.path.append(TESTS)
from support.base.processes import dead, started
from labkit import live, tasks
from labkit.compare import Strategy
from labkit.lab import Lab, survival
from labkit.ledger import Kind
lab = Lab("interrupted", seconds_per_dot=0.05, progress=False, on_progress=lambda text: None)

def left():
    'Return the threads, processes and connections that exist now.'
    # pyzmq starts its own thread when the kernel first sends a large message, such as the picture's script.
    threads = [thread for thread in threading.enumerate() if not isinstance(thread, GarbageCollectorThread)]
    found = {f"thread {thread.name}" for thread in threads if thread.name not in KERNELS}
    found |= {f"process {one.pid}" for one in programs()}
    names = {one.user_provided_name or one.name for one in lab.management.connections()}
    return found | {f"connection {name}" for name in names - {"test", "lab interrupted lab"}}  # its own

def settles(limit=20):
    deadline = time.monotonic() + limit
    while (more := left() - BEFORE) and time.monotonic() < deadline:
        time.sleep(0.1)
    return more

def slow():
    'Return more tasks than can be done before the interrupt.'
    return tasks.equal(200, cost=1)

def programs():
    'Return the live processes that this one has started, without a broker that was restarted here.'
    return [one for one, name in started().items() if not dead(one) and not name.startswith(BROKER)]

calls = []
run = lab.run(tasks.equal(1), lab.queue("first")) if lab.workers(1, lab.queue("first")) else None
KERNELS = {one.name for one in threading.enumerate()}
BEFORE = left()
""".replace("BROKER", str(BROKER)).replace("TESTS", repr(str(ROOT / "tests")))

# These are asked two hundred times a second.
WORKING = "lab.ledger.counts().done >= 2"
LANE_WORKING = "any(worker.ledger.counts().done >= 2 for worker in lab.active)"
PROGRAM_RUNS = "any(one.name.startswith('output of ') for one in threading.enumerate())"
# What is interrupted, and when.
MOMENTS = {
    "run": ("lab.workers(2, queue); lab.run(slow(), queue)", WORKING),
    "finish": ("lab.workers(2, queue); lab.publish(queue, slow()); lab.finish()", WORKING),
    "wait": (
        "lab.workers(2, queue); lab.publish(queue, slow())\n"
        "lab.wait(lambda: calls.append(1), 'what never comes')",
        f"calls and {WORKING}",
    ),
    "publish": ("lab.workers(2, queue); lab.publish(queue, slow(), rate=5)", WORKING),
    "workers": ("lab.publish(queue, slow()); lab.workers(150, queue)", "lab.ledger.counts().in_flight"),
    "processes": ("lab.publish(queue, slow()); lab.processes(3, queue)", PROGRAM_RUNS),
    "program": (
        "import sys; lab.publish(queue, slow())\n"
        "lab.program([sys.executable, '-c', 'import time; time.sleep(60)'], consumers=queue)",
        PROGRAM_RUNS,
    ),
    "compare": (
        "lab.compare([Strategy(), Strategy(prefetch=1)], slow(), in_turn=False)",
        LANE_WORKING,
    ),
    "compare in turn": (
        "lab.compare([Strategy(), Strategy(prefetch=1)], slow(), in_turn=True)",
        LANE_WORKING,
    ),
    "tap": (
        "with lab.tap() as parameters:\n"
        "    lab.publish(queue, slow())\n"
        "    channel = pika.BlockingConnection(parameters).channel()\n"
        "    channel.basic_consume(queue, lambda ch, method, properties, body: time.sleep(0.1))\n"
        "    channel.start_consuming()",
        "lab.ledger.counts().in_flight",
    ),
    "live.watch": ("with live.watch(lab):\n    lab.workers(2, queue); lab.run(slow(), queue)", WORKING),
    "the cell itself": (
        "lab.workers(2, queue); lab.publish(queue, slow(), wait=False)\ntime.sleep(60)",
        WORKING,
    ),
    "a finalizer": (
        "import weakref; lab.workers(2, queue); lab.publish(queue, slow(), wait=False)\n"
        "weakref.finalize(set(), lambda: calls.append(1) or time.sleep(60))\n"
        "lab.wait(lambda: False, 'what never comes')",
        f"calls and {WORKING}",
    ),
    "a channel that opens": (
        "import pika.adapters.blocking_connection as opening; real = opening.BlockingChannel\n"
        "lab.workers(2, queue); lab.publish(queue, slow(), wait=False)\n"
        "opening.BlockingChannel = lambda *_: calls.append(1) or time.sleep(60)\n"
        "try:\n    lab.depth(queue)\n"
        "finally:\n    opening.BlockingChannel = real",
        f"calls and {WORKING}",
    ),
    "restart_broker": (
        "lab.workers(2, queue); lab.publish(queue, slow()); lab.restart_broker()",
        "any(lab.ledger.events({Kind.BROKER_DOWN}))",
    ),
    "survival": (
        "survival.Survival(lab).kill()",
        "any(one.name == 'publisher without confirms' for one in threading.enumerate())",
    ),
}
NEXT = """
queue = lab.queue("first")
lab.workers(2, queue)
run = lab.run(tasks.equal(6), queue)
assert (run.counts.published, run.counts.done) == (6, 6), run.counts
assert len(run.ledger.workers) == 2, run.ledger.workers
assert not (more := settles()), more
"""


@pytest.fixture(scope="module")
def kernel(broker):
    """A kernel with a lab."""
    client = NotebookClient(nbformat.v4.new_notebook(), timeout=120, kernel_name="python3")
    with kernel_of(client):
        run(client, nbformat.v4.new_code_cell(SETUP))
        yield client
        run(client, nbformat.v4.new_code_cell("lab.close()"))


@pytest.mark.parametrize("doing", MOMENTS)
def test_after_an_interrupt_the_next_experiment_starts_clean(doing, kernel, broker, tmp_path):
    if doing in ("restart_broker", "survival") and not broker.can_restart:
        pytest.skip("This broker is somebody else's.")
    source, moment = MOMENTS[doing]
    cell = nbformat.v4.new_code_cell(f"calls.clear(); queue = lab.queue('first')\n{source}")
    assert interrupt(kernel, cell, moment, tmp_path / "now"), (
        f"it was over before: {[o.get('evalue') for o in cell.outputs]}"
    )
    assert cell.outputs[-1].traceback == [STOPPED], cell.outputs
    run(kernel, nbformat.v4.new_code_cell(NEXT))


def test_a_queue_whose_declaration_was_interrupted_can_be_declared_again(lab, monkeypatch):
    declare = BlockingChannel.queue_declare

    def interrupted(channel, queue, **settings):
        declare(channel, queue, **settings)
        raise KeyboardInterrupt

    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt):
        patch.setattr(BlockingChannel, "queue_declare", interrupted)
        lab.queue("halfway")
    assert lab.depth("halfway") == (0, 0)
    assert lab.queue("halfway") == "halfway"
