"""Render the page as HTML from the templates in ``front``, which escape everything that they insert."""

import functools
from pathlib import Path
from typing import Any

import jinja2

from labkit.base.words import duration
from labkit.compare import SCENARIOS
from labkit.compare.racing.worker_kinds import WORKER_KINDS
from labkit.compare.scenarios import is_built_in
from labkit.playground import fault_menu, workload
from labkit.playground.banner import verdict_details
from labkit.playground.form import MAX_FAULTS, OWN_WORKLOAD
from labkit.playground.goal import GOALS
from labkit.playground.picks import FAILURE_SETTINGS, ON_ERROR_TEXTS
from labkit.results.verdict_wording import verdict_text
from labkit.tasks.poisson_arrivals import DURATIONS

FOLDER = Path(__file__).with_name("front")
HANDS_ON = "hands-on"
CURVES = "curves"
TABS = {
    "setup": "Setup",
    "strategies": "Strategy settings",
    "workload": "Workload & faults",
    "python": "Python",
    "results": "Results",
    CURVES: "Curves",
    HANDS_ON: "Hands-on",
    "help": "Help",
}
RACE = "Race"  # the first tab of the results; the charts follow
TABLE = "Table"
# The label and the unit of each workload option
OPTIONS = {
    "count": ("Number of tasks", ""),
    "cost": ("Cost", "dots"),
    "first": ("First cost", "dots"),
    "step": ("Increase", "dots per task"),
    "heavy": ("Heavy cost", "dots"),
    "light": ("Light cost", "dots"),
    "seed": ("Random seed", ""),
    "low": ("Lowest cost", "dots"),
    "high": ("Highest cost", "dots"),
    "size": ("Burst size", "tasks"),
    "pause": ("Pause", "s between bursts"),
    "every": ("One task every", "s"),
    "mean": ("Mean cost", "dots"),
    "utilization": ("Utilization", "0.8 is 80% busy"),
    "durations": ("Durations", ""),
    workload.SPEED_UP: ("Speedup", "times as fast"),
}


@functools.cache
def _layout() -> jinja2.Template:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(FOLDER),
        autoescape=True,
        auto_reload=False,
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
    )
    environment.globals.update(
        COSTS=workload.COSTS,
        CURVES=CURVES,
        DURATIONS=DURATIONS,
        FAILURE_SETTINGS=FAILURE_SETTINGS,
        FILE=workload.FILE,
        FILE_TYPES=workload.FILE_TYPES,
        HANDS_ON=HANDS_ON,
        MAX_FAULTS=MAX_FAULTS,
        ON_ERROR_TEXTS=ON_ERROR_TEXTS,
        OPTIONS=OPTIONS,
        OWN_WORKLOAD=OWN_WORKLOAD,
        RACE=RACE,
        SCENARIOS=SCENARIOS,
        GOALS=GOALS,
        TABLE=TABLE,
        TABS=TABS,
        WORKER_KINDS=WORKER_KINDS,
        duration=duration,
        fault_menu=fault_menu,
        verdict_details=verdict_details,
        verdict_notes=verdict_text.notes,
        zip=zip,
    )
    environment.tests["built_in"] = is_built_in
    return environment.get_template("layout.html.j2")


def render(**context: Any) -> str:
    """Return the HTML of everything except the race and the chart."""
    return _layout().render(context)
