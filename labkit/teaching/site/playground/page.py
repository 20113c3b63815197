"""Put the Playground page together from the scenarios that ``write_scenario`` has saved."""

import json
import shutil
from pathlib import Path
from typing import Any

from nbformat import NotebookNode
from nbformat.v4 import new_markdown_cell, new_notebook

from labkit.compare import SCENARIOS, Scenario, load_course
from labkit.setup.course_folder import current_course
from labkit.teaching.site.playground.markup import render
from labkit.teaching.site.playground.recording import MAX_LANES
from labkit.teaching.site.playground.scenario_files import ASSETS, SUMMARY

STATIC = Path(__file__).with_name("static")


def site_scenarios() -> dict[str, Scenario]:
    """Return the page's scenarios by name: only the course's if one is in use, and otherwise the lab's own."""
    return load_course().scenarios if current_course() else SCENARIOS


def playground_page(recordings: Path) -> NotebookNode:
    """Return the page for Sphinx. It's a notebook, so that the lessons' links to playground.ipynb lead to it."""
    if summaries := _summaries(recordings):
        body = render("page", scenarios=summaries, max_lanes=MAX_LANES, assets=f"../{ASSETS}")
    else:
        body = render("unrecorded", scenarios=site_scenarios().values())
    cell = new_markdown_cell(f"# Playground\n\n``````{{raw}} html\n{body}\n``````")
    notebook: NotebookNode = new_notebook(cells=[cell])
    return notebook


def copy_assets(recordings: Path, website: Path) -> None:
    """Copy the page's script, style sheet and recordings into the website."""
    target = website / ASSETS
    shutil.copytree(STATIC, target)
    for name in (summary["name"] for summary in _summaries(recordings)):
        shutil.copytree(recordings / name, target / name, ignore=shutil.ignore_patterns(SUMMARY))


def _summaries(recordings: Path) -> list[dict[str, Any]]:
    """Return the summaries of the saved scenarios, in the order of ``site_scenarios``."""
    paths = [recordings / name / SUMMARY for name in site_scenarios()]
    return [json.loads(path.read_text(encoding="utf-8")) for path in paths if path.exists()]
