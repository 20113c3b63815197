"""``labkit send`` and ``labkit worker`` in the test's own process, which saves half a second for each."""

import io
import os
import queue
import re
import threading
from contextlib import redirect_stderr, redirect_stdout
from types import SimpleNamespace
from unittest import mock

from labkit.commands import cli
from labkit.commands.send_and_worker import worker_command, worker_lines
from support.waiting import PATIENCE


def labkit(*arguments):
    """Run a command; return its ``returncode``, ``stdout`` and ``stderr``."""
    out, err = io.StringIO(), io.StringIO()
    with redirect_stdout(out), redirect_stderr(err), mock.patch.dict(os.environ):  # --url changes it
        try:
            status = cli.main([str(each) for each in arguments])
        except SystemExit as wrong:  # argparse's
            status = wrong.code
    return SimpleNamespace(returncode=status, stdout=out.getvalue(), stderr=err.getvalue())


class Worker:
    """``labkit worker`` in a thread, one at a time. At the end of the block, it stops as it would after Ctrl-C."""

    def __init__(self, *arguments):
        self.lines, self._printed, self._ended = [], queue.Queue(), threading.Event()
        self._killed = False
        args = cli._parse(["worker", *map(str, arguments)])
        args.argv = []
        self._patches = [
            mock.patch.object(worker_command, "_wait", self._wait),
            *(
                mock.patch.object(module, "say", self._printed.put)
                for module in (worker_command, worker_lines)
            ),
        ]
        self._thread = threading.Thread(target=worker_command.run, args=(args,))
        for patch in self._patches:
            patch.start()
        self._thread.start()

    def _wait(self, worker):
        self._ended.wait()
        try:
            if not self._killed:
                worker.stop(PATIENCE)
        finally:
            if worker.is_alive():
                worker.crash()
            worker.join()

    def kill(self):
        """Crash the worker in the middle of its task. RabbitMQ may then drop its latest acknowledgement."""
        self._killed = True
        self._ended.set()

    def wait_for(self, pattern, timeout=PATIENCE):
        """Return the match of ``pattern`` in the next line that has it."""
        while True:
            try:
                line = self._printed.get(timeout=timeout)
            except queue.Empty:
                raise AssertionError(f"no {pattern!r} within {timeout} s in {self.lines}") from None
            self.lines.append(line)
            if match := re.search(pattern, line):
                return match

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self._ended.set()
        self._thread.join()
        for patch in self._patches:
            patch.stop()
