"""The manual's reference tables agree with the code."""

import re
import runpy

import pytest
from support.commands.terminal import ROOT
from support.project.manual import page

from labkit import Strategy, tasks
from labkit.charts.timelines.timeline_styles import STYLES
from labkit.compare import turns
from labkit.results.ranking import measures

FOLDER = ROOT / "docs" / "reference"


@pytest.fixture(scope="module")
def generator():
    return runpy.run_path(str(FOLDER / "tables.py"))


def section(name, heading):
    return page(name).split(f"# {heading}\n")[1].partition("\n## ")[0]


def rows(text):
    """Return the cells of every table row in the text, without the headers."""
    return [line.split(" | ") for line in re.findall(r"^\| (.*) \|$(?!\n\|-)", text, re.MULTILINE)]


def names(text):
    return re.findall("`([^`]+)`", text)


def numbers(text):
    return [float(number.replace(",", "")) for number in re.findall(r"\d(?:[\d,.]*\d)?", text)]


def test_every_generated_table_is_on_a_page_and_up_to_date(generator):
    text = "".join(path.read_text("utf-8") for path in generator["PAGES"])
    marked = [table["name"] for table in generator["MARKED_TABLE"].finditer(text)]
    assert sorted(marked) == sorted(generator["TABLES"])
    assert generator["refreshed"](text).splitlines() == text.splitlines(), "Run docs/reference/tables.py."


def test_a_strategy_accepts_each_example_and_has_each_default():
    settings = rows(section("settings.md", "Strategy settings"))
    assert len(settings) > 20
    for *owner, setting, default, examples, _ in settings:
        # This one accepts every shared setting, including those for routing by load.
        strategy = names(owner[0])[0] if owner else "shortest-queue,prefetch=none"
        if names(setting)[0].startswith("retry_"):
            strategy += ",on_error=retry"
        for value in names(default + examples):
            changed = Strategy.parse(f"{strategy},{names(setting)[0]}={value}")
            assert (changed == Strategy.parse(strategy)) == (value in names(default)), setting


def test_the_page_on_autoscaling_has_each_setting_with_its_default():
    table = section("autoscaling.md", "Settings, and their counterparts in KEDA and Kubernetes")
    defaults = {names(row[0])[0]: names(row[1])[0] for row in rows(table.partition("###")[0])}
    autoscale = Strategy.named("autoscale")
    assert defaults.keys() == set(autoscale.controls) - set(Strategy.controls)
    for setting, default in defaults.items():
        assert Strategy.parse(f"autoscale,{setting}={default}") == autoscale, setting


def test_every_option_of_a_workload_is_explained():
    explained = set(names(section("settings.md", "Workloads")))
    options = {
        option for recipe in tasks.WORKLOADS.values() for option in (*recipe.example, *recipe.optional)
    }
    assert options - explained == set()


def test_the_limits_of_a_race():
    limits = numbers(section("settings.md", "Side by side or in turn"))
    assert limits[:3] == [1000 * turns.MIN_TASK_SECONDS, turns.MAX_WORKERS, turns.MAX_TASKS_PER_SECOND]


def test_the_margins_of_a_tie():
    margins = [
        numbers(row[1]) for row in rows(section("results.md", "What decides a verdict")) if "%" in row[1]
    ]
    assert margins == [
        [100 * measures.TOTAL_TIME_NOISE, measures.NOISE_SECONDS],
        [100 * measures.WAIT_NOISE, measures.NOISE_SECONDS],
    ]


def test_the_legend_has_every_label_of_a_timeline():
    cells = [row[1] for row in rows(section("charts.md", "The timeline"))]
    labels = {*cells, *", ".join(cells).split(", ")}
    assert {style.label for style in STYLES.values()} - labels == set()
