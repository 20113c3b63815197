"""Write the files of ``labkit plan --save``."""

from collections.abc import Collection
from pathlib import Path

from labkit.base.file_owners import FileKind, has_signature, saved_with
from labkit.base.user_files import Content, check_destination, save_files
from labkit.plan import Plan, StrategyPlan
from labkit.tools.plan import report, strategy_tables
lazy from labkit import charts

TABLE_FILE = "plan.csv"
CHART_FILE = "plan.png"
NOTEBOOK_FILE = "plan.ipynb"
GROUPS_FILE = "waits.csv"  # only for a plan of strategies
SIGNATURES = {
    CHART_FILE: b"Matplotlib",
    # Jupyter adds metadata and a line break when it saves the notebook.
    NOTEBOOK_FILE: rb'"charts\.plan\(result\)",[^]]*\][\s}\],]*"metadata": \{\},[^}]*\}\Z',
    GROUPS_FILE: strategy_tables.SAVED_GROUPS.signature,
}


def _earlier_files(table: Path, names: Collection[str]) -> list[str]:
    return [
        name for name in saved_with(table, SIGNATURES) if has_signature(table.parent / name, SIGNATURES[name])
    ]


SAVED_PLAN = FileKind("plan", report.SAVED_TABLE.signature, _earlier_files, has_folder=True)


def check_folder(folder: Path, *, has_strategies: bool) -> None:
    """Raise SaveError if a plan can't be saved in the folder."""
    names = [CHART_FILE, NOTEBOOK_FILE]
    if has_strategies:
        names.append(GROUPS_FILE)
    check_destination(folder / TABLE_FILE, SAVED_PLAN, names)


def save_plan(result: Plan | StrategyPlan, notebook: str, folder: Path) -> list[Path]:
    """Write the tables, the chart and the notebook that reproduces them, and return their paths."""
    contents: dict[str, Content] = {CHART_FILE: charts.to_bytes(charts.plan(result)), NOTEBOOK_FILE: notebook}
    if isinstance(result, StrategyPlan):
        table = strategy_tables.table_text(strategy_tables.rows(result))
        contents[GROUPS_FILE] = strategy_tables.table_text(strategy_tables.group_rows(result))
    else:
        table = report.table_text(result)
    save_files(folder / TABLE_FILE, SAVED_PLAN, table, contents)
    return [folder / name for name in (TABLE_FILE, *contents)]
