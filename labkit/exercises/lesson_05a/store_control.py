"""Watch and disturb the calls of ``save_result``, which show the work of a worker of any structure."""

import json
from dataclasses import dataclass
from pathlib import Path

from labkit.base import package_files
from labkit.exercises.lesson_05a import stand_in_store
from labkit.exercises.lesson_05a.specification import Calculation
from labkit.exercises.lesson_05a.stand_in_store import CALLS, FAIL, HOLD, SAVED

STORE_FILE = "result_store.py"


@dataclass(frozen=True)
class StoreCall:
    """One step of a call: its ``state`` is "begun", "failed" or "saved". The arguments are strings."""

    state: str
    worker: str
    task: str
    result: str


class StoreControl:
    """Puts the stand-in for ``result_store.py`` into a folder, so that the scripts there import it."""

    def __init__(self, folder: Path) -> None:
        self._folder = folder
        source = package_files.read_text(Path(stand_in_store.__file__))
        (folder / STORE_FILE).write_text(source, encoding="utf-8")

    def hold(self, subject: Calculation | str) -> None:
        """Keep the calls for this task, or those of the worker with this name, from finishing."""
        name = subject if isinstance(subject, str) else subject.start
        (self._folder / HOLD.format(subject=name)).touch()

    def release(self) -> None:
        """Let every call finish."""
        for path in self._folder.glob(HOLD.format(subject="*")):
            path.unlink()

    def fail_once(self, task: Calculation) -> None:
        """Make the next call for this task raise TimeoutError, even if its calls are held."""
        (self._folder / FAIL.format(subject=task.start)).touch()

    def calls(self) -> list[StoreCall]:
        """Return the steps of all calls so far."""
        calls = []
        for path in self._folder.glob(CALLS.format(process="*")):
            # The last line may not be complete yet.
            *lines, _ = path.read_text(encoding="utf-8").split("\n")
            calls += [StoreCall(**json.loads(line)) for line in lines]
        return calls

    def calls_for(self, task: Calculation, state: str = SAVED) -> list[StoreCall]:
        """Return the calls for this task that have reached this state."""
        return [call for call in self.calls() if call.state == state and task.is_named_in(call.task)]
