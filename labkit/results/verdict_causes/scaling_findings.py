"""What an autoscaler can get wrong."""

from collections.abc import Sequence
from dataclasses import dataclass

from labkit.base.words import duration, listed, plural
from labkit.results.finding import Finding
from labkit.results.phrases import worker_names

_UNCOUNTED = "a running task isn't counted as ready"


@dataclass(frozen=True)
class BusyWorkersRemoved(Finding):
    """Scale-downs interrupted this many ``tasks``, this many ``times`` in all.

    Attributes:
        wasted_seconds: The work that was thrown away, or 0 if the lab couldn't see it.
        were_uncounted: True if the scaler removed the workers because it counts only ready messages.
        ignored_grace: True if the workers exited on SIGTERM without finishing their tasks.
    """

    tasks: int
    times: int
    wasted_seconds: float = 0.0
    were_uncounted: bool = False
    ignored_grace: bool = False

    def text(self) -> str:
        workers = "a busy worker" if self.times == 1 else "busy workers"
        text = f"the scaler removed {workers} and interrupted {plural(self.tasks, 'task')}"
        if self.were_uncounted:
            text = f"{_UNCOUNTED}, so {text}"
        if self.ignored_grace:
            return f"{text}; your workers exit on SIGTERM without finishing"
        if self.wasted_seconds:
            return f"{text}, wasting {duration(self.wasted_seconds)} of work"
        return text


@dataclass(frozen=True)
class NoProgress(Finding):
    """The lab ended the run because scale-downs let no task finish. The fields are those of ``BusyWorkersRemoved``."""

    were_uncounted: bool
    ignored_grace: bool

    def text(self) -> str:
        reasons = []
        if self.were_uncounted:
            reasons.append(_UNCOUNTED)
        if self.ignored_grace:
            reasons.append("your workers exit on SIGTERM without finishing")
        remedy = "min_workers=1" if self.ignored_grace else "a longer grace period or min_workers=1"
        return f"{listed(reasons, 'and') or 'no task was finishing'}, so the lab ended the run; try {remedy}"


@dataclass(frozen=True)
class NoWorkerAndNoApi(Finding):
    """The lab ended the run because the scaler had no way to learn that it should start a worker."""

    def text(self) -> str:
        return "the scaler had no worker running and got no answer from the management API, so the lab ended the run"


@dataclass(frozen=True)
class NoCounts(Finding):
    """The management API didn't answer the scaler for a total of ``seconds``."""

    seconds: float

    def text(self) -> str:
        return (
            f"the scaler got no counts from the management API for about {duration(self.seconds)}, and held the"
            " team's size"
        )


@dataclass(frozen=True)
class UnusedWorkers(Finding):
    """This many new ``workers`` got nothing, because the tasks had been delivered to the ``holders``."""

    workers: int
    holders: tuple[str, ...]

    def text(self) -> str:
        added = plural(self.workers, "worker")
        return (
            f"the scaler added {added} that processed nothing, while tasks waited in {_buffers(self.holders)}"
        )


@dataclass(frozen=True)
class HiddenBacklog(Finding):
    """For ``seconds``, the scaler counted no message while tasks waited at the ``holders``."""

    seconds: float
    holders: tuple[str, ...]

    def text(self) -> str:
        return (
            f"the queue looked empty to the scaler for {duration(self.seconds)}, while tasks waited in"
            f" {_buffers(self.holders)}"
        )


def _buffers(workers: Sequence[str]) -> str:
    return f"the prefetch {'buffer' if len(workers) == 1 else 'buffers'} of {worker_names(workers)}"


@dataclass(frozen=True)
class RunningTasksUncounted(Finding):
    """For a total of ``seconds``, tasks were queued and counting the running ones would have added a worker."""

    seconds: float

    def text(self) -> str:
        return f"{_UNCOUNTED}, so the scaler had too few workers for {duration(self.seconds)}"
