"""Write the notebook with which ``labkit plan --save`` lets you reproduce a plan."""

import json
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from labkit.commands.compare.strategy_option import with_absolute_path
from labkit.plan import Plan, StrategyPlan


def notebook_text(
    result: Plan | StrategyPlan, source: Path, reading: Mapping[str, str], settings: Mapping[str, Any]
) -> str:
    """Return the notebook as JSON. ``reading`` and ``settings`` are the arguments of ``read`` and ``plan``."""
    imports = ["from labkit import charts, tasks", "from labkit.plan import plan"]
    arguments = {name: repr(value) for name, value in settings.items() if value}
    if texts := settings.get("strategies"):
        arguments["strategies"] = _strategies(texts)
        if any(map(with_absolute_path, texts)):
            imports.insert(1, "from labkit.commands.compare.strategy_option import parse_strategies")
    of_read = [repr(str(source.resolve())), *(f"{name}={value!r}" for name, value in reading.items())]
    of_plan = ["workload", *filter(None, [arguments.pop("workers", "")])]
    of_plan += [f"{name}={value}" for name, value in arguments.items()]
    lines = [f"workload = tasks.read({', '.join(of_read)})", f"result = plan({', '.join(of_plan)})", "result"]
    shared: dict[str, object] = {"metadata": {}, "execution_count": None, "outputs": []}
    cells = [
        {"cell_type": "markdown", "id": "title", "metadata": {}, "source": f"# {result.title}"},
        {"cell_type": "code", "id": "plan", "source": "\n".join([*imports, "", *lines]), **shared},
        {"cell_type": "code", "id": "chart", "source": "charts.plan(result)", **shared},
    ]
    return json.dumps({"cells": cells, "metadata": {}, "nbformat": 4, "nbformat_minor": 5}, indent=1)


def _strategies(texts: Sequence[str]) -> str:
    """Return the values of ``--strategy`` as a Python list."""
    items = []
    for text in texts:
        from_file = with_absolute_path(text)
        items.append(repr(text) if from_file is None else f"*parse_strategies([{from_file!r}])")
    return f"[{', '.join(items)}]"
