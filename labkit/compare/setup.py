"""Hold everything that the user chose for a comparison, as one value."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from labkit.compare.scenarios import Scenario
from labkit.compare.strategies.strategy import Strategy
from labkit.experiments.fault_schedule import Fault
from labkit.faults import FAIL
from labkit.tasks import Task
from labkit.tasks.task import restart_numbering
lazy from labkit.tasks.reading.recorded import RecordedWorkload

# Unlike a field's annotation, an alias leaves the lazy import, and with it NumPy, unresolved.
type Workload = list[Task] | RecordedWorkload


@dataclass(frozen=True, kw_only=True)
class ComparisonSetup:
    """The arguments of ``Lab.compare``, checked and with their defaults filled in. ``checked_setup`` builds it.

    Times are in the workload's own units, before any ``speed_up``.

    Attributes:
        workload: The tasks, or a file's workload, which may be too large to turn into tasks right away.
        scenario: The scenario whose tasks these are, if any.
        has_own_team: Whether ``speeds`` differs from the default.
        pace: How long one dot takes, in seconds.
        baseline: The index of the strategy that was chosen as the baseline, or None for the first one.
        overhead: The seconds that the model adds to each delivery, including its acknowledgement.
        simulated: Whether the comparison is for the model, which can have many more queues than a race.
    """

    strategies: tuple[Strategy, ...]
    workload: Workload
    scenario: Scenario | None
    speeds: tuple[float, ...]
    has_own_team: bool
    names: Sequence[str] | None
    pace: float
    latency: float
    faults: tuple[Fault, ...]
    fail_once: float
    fail_always: float
    focus: str
    deadline: float | None
    title: str
    baseline: int | None
    in_turn: bool | None
    repeat: int
    speed_up: float
    overhead: float
    simulated: bool
    worker_kind: str
    command: str
    loads: bool
    timeout: float | None

    @cached_property
    def tasks(self) -> list[Task]:
        """The workload as a list of tasks."""
        if not isinstance(self.workload, RecordedWorkload):
            return self.workload
        # A file has seconds and not dots; a program has a pace of its own.
        tasks = list(self.workload.tasks(self.pace) if self.pace else self.workload.tasks())
        restart_numbering()
        return tasks

    @property
    def has_failures(self) -> bool:
        """Whether the lab makes any attempts fail."""
        return bool(self.fail_once or self.fail_always) or any(fault.what == FAIL for fault in self.faults)

    def kind_of(self, strategy: Strategy) -> str:
        """Return the kind of worker that this strategy runs. Its own command takes precedence."""
        return "command" if strategy.command else self.worker_kind

    def for_model(self) -> ComparisonSetup:
        """Return the same comparison for the model, without the choices that only apply to a race."""
        return replace(self, simulated=True, in_turn=None, speed_up=1.0, repeat=1)
