"""Save every sample of a study, and load a study again from its folder."""

import json
from collections.abc import Mapping
from dataclasses import asdict
from pathlib import Path

import numpy as np

from labkit.base.file_owners import FileKind, saved_with
from labkit.base.user_files import Content, folder_to_read, save_files
from labkit.compare.studies.study_upgrade import axis_value, curves_from_table
from labkit.errors import SavedRunError
from labkit.results.curves import text
from labkit.results.curves.curves import Axis, Curves, Dot, Quantity
from labkit.results.curves.tables import as_csv
from labkit.results.saved_files import saved_table

TABLE_FILE = "curves.csv"
SAMPLE_FILE = "study.json"
FORMAT = 1
KIND = "study"
CHART_FILES = ("curves.png", "curves.svg")
OTHER_FILES = (*CHART_FILES, SAMPLE_FILE)
SAVED_STUDY = FileKind(
    KIND,
    rb"\A(\w+,)?strategy,done,done_low,done_high,",
    companions=lambda table, _: saved_with(table, OTHER_FILES),
    has_folder=True,
    snapshot=".labkit-study",
)
DAMAGE = (OSError, ValueError, TypeError, LookupError, AttributeError, OverflowError, RecursionError)


def write(curves: Curves, folder: Path, pictures: Mapping[str, bytes]) -> None:
    """Save the table, the pictures and, if the study has them, the samples."""
    contents: dict[str, Content] = dict(pictures)
    if not curves.summary:
        saved = {"study": FORMAT, **asdict(curves)}
        for column, samples in curves.samples.items():
            cells = samples.astype(object)
            cells[np.isnan(samples)] = None  # JSON has no NaN
            saved["samples"][column] = cells.tolist()
        contents[SAMPLE_FILE] = json.dumps(saved)
    save_files(folder / TABLE_FILE, SAVED_STUDY, as_csv(curves), contents)


def read(folder: Path) -> Curves:
    """Return the saved study. Raise SavedRunError, which names the file, if anything is missing or damaged."""
    folder = folder_to_read(folder, SAVED_STUDY.snapshot)
    rows = saved_table.read_rows(folder / TABLE_FILE, KIND)
    has_samples = (folder / SAMPLE_FILE).exists()
    path = folder / (SAMPLE_FILE if has_samples else TABLE_FILE)
    try:
        curves = _from_samples(path) if has_samples else curves_from_table(rows)
        # Whatever else is wrong must surface now, and not when the study is displayed.
        " ".join(
            [text.headline(curves), text.broker_check(curves), *text.hints(curves), *text.warnings(curves)]
        )
    except DAMAGE as error:
        problem = f"{error} is missing" if isinstance(error, KeyError) else str(error)
        raise saved_table.damaged(path, KIND, problem) from error
    if len(rows) != len(curves.axis.values) * len(curves.labels):
        raise saved_table.damaged(folder / TABLE_FILE, KIND, f"its rows don't match {SAMPLE_FILE}")
    return curves


def _from_samples(path: Path) -> Curves:
    saved = json.loads(path.read_bytes())
    if saved["study"] > FORMAT:
        raise SavedRunError(f"{path} was saved by a later release.", do="Update the lab.")
    curves = Curves(
        Axis(
            str(saved["axis"]["name"]),
            tuple(map(axis_value, saved["axis"]["values"])),
            float(saved["axis"]["seconds"]),
        ),
        tuple(map(str, saved["labels"])),
        Quantity(*map(str, saved["quantity"])),
        {column: np.array(cells, dtype=float) for column, cells in saved["samples"].items()},
        description=str(saved["description"]),
        notes=tuple(map(str, saved["notes"])),
        simulated=bool(saved["simulated"]),
        may_be_chance=bool(saved["may_be_chance"]),
        dots=tuple(Dot(*dot) for dot in saved["dots"]),
        tuned=tuple(map(int, saved["tuned"])),
        kinds=tuple(map(str, saved["kinds"])),
        title=str(saved["title"]),
        overhead=None if saved["overhead"] is None else float(saved["overhead"]),
    )
    shape = (len(curves.axis.values), len(curves.labels), curves.seeds)
    if any(samples.shape != shape for samples in curves.samples.values()):
        raise ValueError("it doesn't have a sample for every value, strategy and seed")
    return curves
