"""Upgrade the folder of a comparison from an earlier release while it loads."""

from collections.abc import Mapping
from dataclasses import replace
from pathlib import Path

from labkit.results.ranking.strategy_result import Result
from labkit.results.saved_files import saved_table


def former_paths(path: Path, is_shortened: bool) -> list[Path]:
    """Return where else a run may be: long names weren't shortened, and the playground used only the position."""
    longer = [*path.parent.glob(f"{path.stem}*.jsonl")] if is_shortened else []
    return [*longer, path.with_stem(path.stem.partition("-")[0])]


def with_ideal_times(result: Result, row: Mapping[str, str]) -> Result:
    """Take the ideal times from the table's row if the run lacks its speeds. Raises ValueError for a damaged cell."""
    if result.facts.conditions.speeds:
        return result
    ratios = [saved_table.number(row.get(name, "")) for name in ("ratio_to_greedy", "ratio_to_lower_bound")]
    greedy, bound = (result.makespan / ratio if ratio > 0 else 0.0 for ratio in ratios)
    return replace(result, greedy=greedy, bound=bound)
