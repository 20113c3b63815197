"""Make the playground's tasks from a scenario, a ready-made workload, typed costs or an uploaded file."""

import functools
import hashlib
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from labkit import tasks
from labkit.base import checks
from labkit.base.paths import state_directory
from labkit.compare import SCENARIOS, Scenario
from labkit.compare.strategies.pika_lines import literal
from labkit.errors import UsageError
from labkit.tasks import WORKLOADS, Task
from labkit.tasks.typed_costs import SECONDS_PER_DOT
from labkit.tasks.typed_durations import has_durations
lazy from labkit.tasks.reading.recorded import RecordedWorkload

COSTS = "costs"
FILE = "your file"
SPEED_UP = "speed_up"  # a file's only option: 2 plays it twice as fast
FILE_TYPES = ".csv,.tsv,.txt,.log,.json,.jsonl,.xlsx,.ods,.swf,.gz,.zip"
MAX_TASKS = 100_000


@dataclass(frozen=True)
class Workload:
    """Where the tasks come from; ``Settings`` describes the fields."""

    name: str
    options: Mapping[str, float]
    costs: str
    file: str

    @property
    def scenario(self) -> Scenario | None:
        """The scenario that the tasks belong to, if any."""
        return SCENARIOS.get(self.name)

    @property
    def title(self) -> str:
        """Its name on charts."""
        if self.scenario is not None:
            return self.scenario.title
        if self.name == FILE:
            return Path(self.file).name
        return "Custom costs" if self.name == COSTS else f"The {self.name} workload"

    @property
    def speed_up(self) -> float:
        """How many times as fast as it was recorded a file is played; 1 for any other workload."""
        return checks.number(SPEED_UP, self.options.get(SPEED_UP, 1.0), above=0) if self.name == FILE else 1.0

    def tasks(self, seconds_per_dot: float) -> list[Task]:
        """Return the tasks, with new ids. Raises UsageError, whose ``field`` is the setting or option to fix."""
        if self.scenario is not None:
            return self.scenario.tasks()
        if self.name == COSTS:
            return tasks.from_costs(self.costs, seconds_per_dot=seconds_per_dot)
        if self.name == FILE:
            if not seconds_per_dot:
                raise UsageError(
                    "Task durations from a file can't be converted to dots when a dot takes 0 seconds.",
                    do="Set the seconds per dot to more than 0.",
                    field="seconds_per_dot",
                )
            return list(self.recorded().tasks(seconds_per_dot))
        if self.name not in WORKLOADS:
            names = ", ".join([*SCENARIOS, *WORKLOADS, COSTS, FILE])
            advice = (
                f"Use one of these: {names}. For a course's scenario, start the playground with --course."
            )
            raise checks.refused("workload", self.name, advice)
        count = self.options.get("count", 1)
        if checks.is_number(count) and count > MAX_TASKS:
            raise _too_many("count")
        return tasks.recipe(self.name)(**self.options)

    def recorded(self) -> RecordedWorkload:
        """Return what the file contains. Raises UsageError if it is missing or isn't a table of tasks."""
        if not self.file:
            raise UsageError(
                "You haven't uploaded a file yet.",
                do="Upload a file with one row per task. A single column of durations is enough.",
                field="workload",
            )
        try:
            workload = _read(self.file, Path(self.file).stat().st_mtime_ns)
        except OSError as error:
            what = f"{self.title} can't be read: {error.strerror}."
            raise UsageError(what, do="Upload it again.", field="workload") from error
        except tasks.ReadingError as error:
            # Its own advice is about Python arguments, which the page doesn't have.
            raise UsageError(error.what, do=error.in_file, field="workload") from error
        if len(workload) > MAX_TASKS:
            raise _too_many("workload")
        return workload.faster(self.speed_up)

    def code(self, seconds_per_dot: float = SECONDS_PER_DOT, *, sped_up: bool = True) -> str:
        """Return the Python expression for the tasks, with or without their speed-up; "" for those of a scenario."""
        if self.scenario is not None:
            return ""
        if self.name == COSTS:
            dot = f", seconds_per_dot={seconds_per_dot!r}" if has_durations(self.costs) else ""
            return f"tasks.from_costs({literal(self.costs)}{dot})"
        if self.name != FILE:
            return tasks.recipe(self.name).code(self.options)
        faster = f".faster({self.speed_up:g})" if sped_up and self.speed_up != 1 else ""
        return f"tasks.read({literal(self.file)}){faster}"


def _too_many(field: str) -> UsageError:
    return UsageError(
        f"The playground runs at most {MAX_TASKS:,} tasks.",
        do="Use fewer tasks. To simulate up to a million, run python3 -m labkit plan FILE --strategy all.",
        field=field,
    )


@functools.lru_cache(maxsize=2)  # the settings are checked after every keystroke
def _read(file: str, _modified: int) -> RecordedWorkload:
    return tasks.read(file)


def keep_upload(name: str, content: bytes) -> str:
    """Write an uploaded file to the lab's own folder, and return its path."""
    # An earlier file with the same name is kept, because a saved comparison may refer to it.
    folder = state_directory() / "workloads" / hashlib.sha256(content).hexdigest()[:12]
    folder.mkdir(parents=True, exist_ok=True)
    path = folder / (Path(name.replace("\\", "/")).name or "workload.csv")
    path.write_bytes(content)
    return str(path)
