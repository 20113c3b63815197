"""By default, ``labkit plan`` prints one recommendation on one screen, and leaves out no warning."""

import random
import re

import numpy as np
import pytest

from labkit import charts, tasks
from labkit.base.words import duration, prefetch_limit
from labkit.commands import cli
from labkit.commands.tools.plan_command import CHECK_LINES, SCREEN_LINES
from labkit.plan import plan
from labkit.tools.plan.summary import summary


def rows(seed, period):
    """Return 90 tasks of four customers, which arrive in three groups that each take ``period`` seconds."""
    generator = random.Random(seed)
    return [
        {
            "arrived": 600 * group * bool(period) + round(generator.uniform(0, period), 2),
            "took_s": round(generator.lognormvariate(2, 1), 2),
            "customer": generator.choice("aaabcd"),
        }
        for group in range(3)
        for _ in range(30)
    ]


@pytest.mark.parametrize(
    ("period", "options"),
    [
        (600, []),
        (1, ["--workers", "2-20"]),
        (600, ["--strategy", "all"]),
        (0, ["--strategy", "all"]),
        (600, ["--strategy", "all", "--workers", "2-4", "--focus", "key"]),
        (0, ["--strategy", "all", "--wait", "99.9% < 10 min", "--focus", "order"]),
    ],
)
def test_the_output_and_the_check_fit_on_a_screen(tmp_path, monkeypatch, capsys, options, period):
    monkeypatch.setenv("COLUMNS", "80")
    monkeypatch.setattr(
        "labkit.commands.tools.plan_command._check_on_broker",
        lambda *_, **__: print("\n" * (CHECK_LINES - 1)),
    )
    path = tmp_path / "jobs.csv"
    lines = [",".join(map(str, row.values())) for row in rows(period, period)]
    path.write_text("\n".join(["arrived,took_s,customer", *lines]))
    assert cli.main(["plan", str(path), *options]) == 0
    printed = capsys.readouterr().out.splitlines()
    assert len(printed) <= SCREEN_LINES and max(map(len, printed)) <= 80
    assert not any("Verdict" in line for line in printed)


@pytest.mark.parametrize("seed", range(4))
def test_the_recommended_strategy_leads_a_table_that_gives_way_to_warnings(seed):
    records = [{"time": row["arrived"], "took_s": 400 * row["took_s"]} for row in rows(seed, 600)]
    result = plan(tasks.read(records), [None, 3][seed % 2], strategies="all", progress=False)
    for height, count in ((99, len(result.options)), (1, 3)):
        text = summary(result, 80, height)
        table = re.split(r"-{5}\n", text)[1].partition("\n\n")[0].splitlines()
        assert len(table) == count and table[0].startswith(result.recommended.strategy.label)
        warnings = [caveat.text("command line") for caveat in result.workload.caveats]
        warnings += [*result.assumptions, *(note for note in result.notes if "consumer timeout" in note)]
        assert len(warnings) >= 3 and all(warning in " ".join(text.split()) for warning in warnings)


@pytest.mark.parametrize("period", [0, 1, 600])
@pytest.mark.parametrize("prefetches", [[1, 10, None], [None, 3]])
def test_the_chart_s_title_names_the_line_whose_points_it_quotes(period, prefetches):
    result = plan(tasks.read(rows(7, period)), range(2, 6), prefetch=prefetches)
    chart = charts.plan(result)
    assert result.by_burst == (period < 600)
    assert chart.title.startswith(f"Simulated: With {prefetch_limit(result.best.prefetch)},")
    points = np.array(chart.axes[0].get_lines()[prefetches.index(result.best.prefetch)].get_xydata())
    for workers, seconds in points[[0, 1, -1]]:
        assert f" {duration(seconds)} with {workers:.0f}" in chart.title
