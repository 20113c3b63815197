"""Kernels that are killed, closed or run twice: the next one works, and nothing of the old one is left.

Every lesson, N times each: ``python3 -m labkit test tests/lab/test_leftovers.py --leftovers N``.
"""

import contextlib
import os
import signal
import threading
from concurrent.futures import ThreadPoolExecutor
from random import Random

import nbformat
import psutil
import pytest
from nbclient.exceptions import DeadKernelError
from support.commands.terminal import BROKER, ROOT
from support.notebooks.kernels import client_of, core, kernel_of
from support.waiting import until

from labkit import brokers, management

LESSONS = sorted((ROOT / "notebooks").glob("[0-9]*.ipynb"))
LONGEST = 3.0  # seconds after the beginning of a cell at which its kernel is killed at the latest


def pytest_generate_tests(metafunc):
    """In an ordinary run there is the core of one lesson."""
    if "moment" in metafunc.fixturenames:
        times = metafunc.config.getoption("--leftovers")
        cases = [(path, seed) for path in (LESSONS if times else LESSONS[:1]) for seed in range(times or 1)]
        names = [f"{path.stem}-{seed}" for path, seed in cases]
        metafunc.parametrize(("path", "moment"), cases, ids=names)


def run(notebook, folder, first=0, last=None, client=None):
    """Run the cells from ``first`` up to ``last``, in a kernel of their own or in that of the ``client``."""
    folder.mkdir(exist_ok=True)
    with contextlib.ExitStack() as stack:
        client = client or stack.enter_context(kernel_of(client_of(notebook, folder)))
        for index, cell in list(enumerate(notebook.cells))[first:last]:
            client.execute_cell(cell, index)


def kill_in_the_middle(notebook, folder, random):
    """Run a lesson up to a random moment in a random cell, and kill its kernel there.

    Returns the moment in words, and the processes that the kernel had started.
    """
    code = [index for index, cell in enumerate(notebook.cells) if cell.cell_type == "code"]
    at, after, started = random.choice(code), random.uniform(0, LONGEST), []
    with kernel_of(client_of(notebook, folder)) as client:
        run(notebook, folder, last=at, client=client)
        pid = client.km.provisioner.process.pid

        def kill_kernel():
            with contextlib.suppress(psutil.Error, ProcessLookupError):
                started.extend(psutil.Process(pid).children(recursive=True))
                os.kill(pid, signal.SIGKILL)

        timer = threading.Timer(after, kill_kernel)
        timer.start()
        with contextlib.suppress(DeadKernelError):
            run(notebook, folder, at, at + 1, client)
        timer.cancel()
        timer.join()
        kill_kernel()  # if the cell was shorter than that
    return f"cell {at}, {after:.2f} s", started


def resources(broker):
    """Return the names of the broker's virtual hosts, and of the queues and connections in all of them."""
    with management.of(broker) as api:
        vhosts = {f"virtual host {name}" for name in api.vhosts()}
        queues = {f"queue {row['name']} in {row['vhost']}" for row in api.get("queues")}
        connections = {
            f"connection {row.get('user_provided_name') or row.get('name')}" for row in api.get("connections")
        }
    return vhosts | queues | connections


def alive(process):
    """Return True if a process has not ended, and is not the broker's."""
    with contextlib.suppress(psutil.Error):
        return process.status() != psutil.STATUS_ZOMBIE and not process.name().startswith(BROKER)
    return False


def nodes(broker):
    """Return the processes of this checkout's brokers and port mappers."""
    found = []
    for process in psutil.process_iter(["name"]):
        with contextlib.suppress(psutil.Error):
            named = process.info["name"].startswith(("beam", "epmd"))
            if named and process.environ().get("RABBITMQ_MNESIA_BASE") == str(broker.directory / "db"):
                found.append(process)
    return found


@pytest.mark.timeout(900)
def test_a_lesson_runs_again_after_its_kernel_was_killed_and_nothing_is_left(
    path, moment, broker, request, tmp_path
):
    """In an ordinary run two kernels run it at the same time, and do not disturb each other."""
    whole = request.config.getoption("--leftovers")

    def lesson():
        return nbformat.read(path, as_version=4) if whole else core(path)

    before = resources(broker)
    where, started = kill_in_the_middle(lesson(), tmp_path, Random(f"{path.stem} {moment}"))
    brokers.find().start()
    kernels = 1 if whole else 2  # whole lessons restart the broker
    with ThreadPoolExecutor(kernels) as pool:
        list(pool.map(lambda number: run(lesson(), tmp_path / str(number)), range(kernels)))
    until(lambda: not any(map(alive, started)), f"the end of what the kernel had started ({where})")
    until(lambda: resources(broker) <= before, lambda: f"the end of {resources(broker) - before} ({where})")
    if (
        broker.kind == "node"
    ):  # RabbitMQ starts a second Erlang for a moment, once a minute, to check the port mapper
        until(lambda: len(nodes(broker)) == 2, "just one broker and its port mapper")
