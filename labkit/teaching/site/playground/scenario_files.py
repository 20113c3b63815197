"""Save a recorded scenario as the files that the Playground page loads.

The browser applies none of the rules for verdicts: the files hold the finished HTML for every choice of strategies.
"""

import base64
import gzip
import itertools
import json
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import NamedTuple

from labkit import charts, live
from labkit.charts.drawing.colours import darkened
from labkit.compare import Strategy
from labkit.compare.saving import TOTALS_CHART
from labkit.results.comparisons.comparison_table import Row
from labkit.results.verdict_wording import verdict_text
from labkit.teaching.site.playground.markup import render
from labkit.teaching.site.playground.recording import MAX_LANES, Recording

ASSETS = "_static/playground"  # the website's folder for these files
SUMMARY = "summary.json"  # what the page shows of a scenario before it's picked, and without JavaScript
MEDIA_TYPES = {"png": "image/png", "svg": "image/svg+xml"}  # of the charts' downloads


class NumberWithBar(NamedTuple):
    """A number in the table, and the length of its bar in percent of the row's longest."""

    text: str
    bar: int


class ChartFiles(NamedTuple):
    """A saved chart. ``name`` begins the paths of its files, such as "flood/timeline"."""

    title: str
    sentence: str
    name: str


def write_scenario(recording: Recording, recordings: Path) -> None:
    """Write the recording into its scenario's folder in ``recordings``, replacing an earlier one."""
    scenario = recording.scenario
    folder = recordings / scenario.name
    if folder.exists():
        shutil.rmtree(folder)
    folder.mkdir(parents=True)
    strategies = list(recording.results)
    saved_charts = list(_write_charts(recording, recordings))
    content = {
        "choices": render("choices", recording=recording),
        "details": render(
            "details", recording=recording, charts=saved_charts, assets=f"../{ASSETS}", max_lanes=MAX_LANES
        ),
        "outcomes": {
            ",".join(map(str, numbers)): _outcome(recording, [strategies[number] for number in numbers])
            for size in range(1, MAX_LANES + 1)
            for numbers in itertools.combinations(range(len(strategies)), size)
        },
    }
    files = {
        "content": base64.b64encode(gzip.compress(json.dumps(content).encode())).decode(),
        "films": live.race_films([result.run for result in recording.results.values()]),
    }
    _write_data(recordings, f"{scenario.name}/recording", files)
    summary = {
        "name": scenario.name,
        "title": scenario.title,
        "question": scenario.question,
        "description": scenario.description,
        "strategies": [strategy.label for strategy in scenario.strategies],
        "verdict": recording.comparison(scenario.strategies).text,
        "recorded": recording.origin,
    }
    # Written last, because the page lists only the scenarios that have a summary.
    (folder / SUMMARY).write_text(json.dumps(summary), encoding="utf-8")


def _outcome(recording: Recording, strategies: list[Strategy]) -> dict[str, str]:
    """Return the HTML of everything that depends on the reader's choice of strategies."""
    comparison = recording.comparison(strategies)
    headline = f"{comparison.headline}."
    sentences = [verdict_text.details(comparison.verdict)]
    if comparison.in_turn and len(comparison) > 1:
        sentences += [comparison.in_turn, "This page replays the runs side by side."]
    details = "".join(f" {sentence}" for sentence in sentences if sentence)
    winners = [result.name for result in comparison.winners]
    rows = [(row, _cells(row)) for row in comparison.rows]
    return {
        "verdict": render("verdict", headline=headline, details=details),
        "numbers": render("numbers", comparison=comparison, winners=winners, rows=rows),
        "code": render("code", scenario=recording.scenario, strategies=strategies),
    }


def _cells(row: Row) -> list[NumberWithBar]:
    values = [value or 0.0 for value in row.values]
    longest = max(values) or 1.0
    return [
        NumberWithBar(text, round(100 * value / longest))
        for text, value in zip(row.texts, values, strict=True)
    ]


def _write_charts(recording: Recording, recordings: Path) -> Iterator[ChartFiles]:
    """Save each chart of the scenario's own strategies: an image for each theme, and the files to download."""
    comparison = recording.comparison(recording.scenario.strategies)
    for title, draw in charts.comparison_charts(comparison).items():
        if title == TOTALS_CHART:
            continue
        chart = draw()
        stem = re.sub(r"[^a-z0-9]+", "-", title.lower()).strip("-")
        name = f"{recording.scenario.name}/{stem}"
        downloads = {
            suffix: f"data:{media_type};base64,{base64.b64encode(charts.to_bytes(chart, suffix)).decode()}"
            for suffix, media_type in MEDIA_TYPES.items()
        }
        _write_data(recordings, name, downloads)
        (recordings / f"{name}-light.png").write_bytes(chart.png())
        with darkened(chart):
            (recordings / f"{name}-dark.png").write_bytes(chart.png())
        yield ChartFiles(title, chart.sentence, name)


def _write_data(recordings: Path, name: str, data: object) -> None:
    """Write the script that ``loadData(name)`` in playground.js loads."""
    script = f"labkitData[{json.dumps(name)}] = {json.dumps(data)};\n"
    (recordings / f"{name}.js").write_text(script, encoding="utf-8")
