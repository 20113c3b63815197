"""Diagnose every queue that ``labkit metrics`` looks at, in the same way as ``labkit loads``."""

import threading
import time
from collections.abc import Mapping, Sequence

from labkit.base.progress import say, waiting
from labkit.base.words import some
from labkit.errors import LabError
from labkit.management import Management, Queue
from labkit.tools.diagnosis.measuring.windows import TREND
from labkit.tools.diagnosis.output import rendering
from labkit.tools.diagnosis.output.screen import text_width
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.sampler import QueueSampler
from labkit.tools.diagnosis.symptoms.diagnosis import needs_more_time
from labkit.tools.diagnosis.symptoms.findings import SHARED_PROBLEMS, QueueFinding

MAX_SECONDS = TREND + 2  # for which a suspicious queue is watched
MAX_PAUSE = 5.0  # seconds between samples


class QueueFindings:
    """Samples queues in the background, from the start of a ``with`` block until ``finish``.

    Args:
        virtual_hosts: A client for each virtual host, with its queues by the name that is printed for them.
        only_shared: True to skip exclusive and auto-delete queues. Clients use those for replies and broadcasts, which
            are meant to be transient and unacknowledged.
    """

    def __init__(
        self, virtual_hosts: Sequence[tuple[Management, Mapping[str, Queue]]], *, only_shared: bool
    ) -> None:
        # Each sampler comes with the labels of its queues, by name.
        self._samplers: list[tuple[QueueSampler, dict[str, str]]] = []
        self._problem = ""
        for api, queues in virtual_hosts:
            labels = {
                queue.name: label for label, queue in queues.items() if not (only_shared and queue.private)
            }
            if not labels:
                continue
            own_api = api.copy()
            try:
                self._samplers.append((QueueSampler(own_api, () if only_shared else list(labels)), labels))
            except LabError as error:
                own_api.close()
                self._problem = error.what
        self._began = time.monotonic()
        self._stop_event = threading.Event()
        self._thread = threading.Thread(target=self._follow, name="findings", daemon=True)

    def __enter__(self) -> QueueFindings:
        self._began = time.monotonic()
        self._thread.start()
        return self

    def __exit__(self, *_exception: object) -> None:
        self._stop_event.set()
        for sampler, _ in self._samplers:
            sampler.api.close()

    @property
    def has_findings(self) -> bool:
        """True if there is a finding that needs attention."""
        return any(not finding.is_over for watch in self._watches.values() for finding in watch.findings)

    @property
    def _watches(self) -> dict[str, QueueWatch]:
        return {
            labels[watch.queue]: watch
            for sampler, labels in self._samplers
            for watch in sampler.watches.values()
            if watch.queue in labels
        }

    def finish(self, *, may_wait: bool) -> None:
        """Take the last sample. If ``may_wait``, first keep sampling for as long as a problem needs to be confirmed."""
        self._stop_event.set()
        self._thread.join()
        pause = self._sample()
        with waiting("Checking the workers", shown=may_wait):
            while may_wait and self._undecided() and time.monotonic() - self._began < MAX_SECONDS:
                time.sleep(pause)
                pause = self._sample()

    def print(self) -> None:
        """Print each queue's findings, and name the queues that need a longer watch."""
        printed: set[str] = set()
        for label, watch in self._watches.items():
            findings = [finding for finding in watch.findings if _is_new(finding, printed)]
            if findings:
                say("\n".join([f"\nQueue {label}:", *rendering.text_lines(findings, text_width())]))
        if undecided := self._undecided():
            text = (
                f"This was too short to check the workers of {some(undecided, 3)}. To watch a queue for longer, run"
                " `python3 -m labkit loads --queue NAME`."
            )
            say(f"\n{text}")
        if problem := next(
            (watch.problem for watch in self._watches.values() if watch.problem), self._problem
        ):
            say(f"\nSome workers couldn't be checked. {problem}")

    def _undecided(self) -> list[str]:
        return [label for label, watch in self._watches.items() if needs_more_time(watch.readings)]

    def _follow(self) -> None:
        while not self._stop_event.wait(self._sample()):
            pass

    def _sample(self) -> float:
        """Sample every queue, and return how many seconds to pause before the next sample."""
        pauses = [sampler.sample() for sampler, _ in self._samplers]
        return min(max(pauses, default=MAX_PAUSE), MAX_PAUSE)


def _is_new(finding: QueueFinding, printed: set[str]) -> bool:
    """Return False if it's about the whole broker and is already in ``printed``, to which it's added."""
    is_repeated = finding.problem in SHARED_PROBLEMS and finding.problem in printed
    printed.add(finding.problem)
    return not is_repeated
