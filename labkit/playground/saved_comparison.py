"""Save a comparison to a folder, together with its settings and its program, and load it again."""

import json
import time
from pathlib import Path
from typing import NamedTuple

from labkit.base import paths
from labkit.base.user_files import folder_to_read
from labkit.compare import Comparison, Result, Strategy, measure
from labkit.compare.saving import save_with
from labkit.errors import SavedRunError
from labkit.experiments.fault_schedule import ScheduledFault
from labkit.playground import folder_upgrade
from labkit.playground.settings import Settings
from labkit.results.comparisons.comparison_folder import PROGRAM_FILE, SETTINGS_FILE, SNAPSHOT, listed_runs
from labkit.results.one_run.run import Run


class SavedComparison(NamedTuple):
    """The ``results``, the ``settings`` that produced them (if known), and the faults that ``happened`` by hand."""

    results: Comparison
    settings: Settings | None
    happened: tuple[ScheduledFault, ...]

    def write(self, directory: str | Path | None) -> Path:
        """Write everything to the directory (default: a new one, named after the time), and return its path."""
        folder = Path(directory or run_folders()[0] / time.strftime("%Y-%m-%d %H.%M.%S"))
        extras = {}
        if self.settings is not None:
            data = self.settings.to_dict() | {"happened": [vars(fault) for fault in self.happened]}
            extras[SETTINGS_FILE] = json.dumps(data, indent=1)
            extras[PROGRAM_FILE] = self.settings.code(self.happened)
        save_with(self.results, folder, extras)
        return folder


def read(path: Path) -> SavedComparison:
    """Load a saved folder, or a single saved run. Raises SavedRunError for anything else."""
    files = [path]
    if path.is_dir():
        path = folder_to_read(path, SNAPSHOT)
        files = listed_runs(path) or sorted(path.glob("*.jsonl"))
    if not files:
        raise SavedRunError(
            f"{path} doesn't contain any saved runs.",
            do="Choose a folder that contains a comparison saved from the playground.",
        )
    runs = [Run.load(file) for file in files]
    settings = None
    happened: tuple[ScheduledFault, ...] = ()
    if (file := path / SETTINGS_FILE).exists():
        try:
            data = json.loads(file.read_text(encoding="utf-8"))
            happened = tuple(ScheduledFault(**fault) for fault in data.pop("happened", ()))
            settings = Settings.from_dict(data)
        except (OSError, ValueError, TypeError, AttributeError) as error:
            raise SavedRunError(f"{file} can't be read: {error}.", do="Choose another folder.") from error
        folder_upgrade.name_workload(runs, settings)
    return SavedComparison(Comparison(tuple(_measured(run, settings) for run in runs)), settings, happened)


def run_folders() -> list[Path]:
    """Return the folders that hold saved comparisons; new ones go into the first.

    ``labkit playground`` runs the lab's own notebook, which shares them with the learner's copy.
    """
    notebook_folders = [paths.work_folder() / paths.COPIES, paths.FILES / "notebooks"]
    if Path.cwd() in notebook_folders:
        return [folder / "runs" for folder in notebook_folders]
    return [Path("runs")]


def saved_folders() -> list[Path]:
    """Return the saved comparisons, newest first."""
    folders = {file.parent for parent in run_folders() for file in parent.glob("*/*.jsonl")}
    return sorted(folders, key=lambda folder: folder.name, reverse=True)


def _measured(run: Run, settings: Settings | None) -> Result:
    """Return the result of a saved run. A run that wasn't part of a comparison is measured against its own workers."""
    if run.facts.conditions.speeds:
        return Result.from_run(run)
    strategy = Strategy.from_settings(run.about.get("strategy", {"name": run.name}))
    workload = [task for task in map(run.ledger.task, run.ledger.task_ids()) if task is not None]
    if settings is not None:
        return measure(run, strategy, workload, *folder_upgrade.speeds_and_pace(run, strategy, settings))
    speeds = strategy.team(list(run.facts.conditions.final_speeds.values()) or [1.0])
    return measure(run, strategy, workload, speeds, run.facts.conditions.seconds_per_dot)
