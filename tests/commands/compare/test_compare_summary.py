"""By default, ``labkit compare`` prints its answer first, on one screen, and leaves out no harm and no caveat."""

from dataclasses import replace
from itertools import combinations

import pytest
from support.compare.plans import plan_for
from support.results.simulated_runs import scripted, simulated, workload

from labkit.commands.compare.compare_output import print_plan, print_results, print_saved
from labkit.compare import SCENARIOS, Comparison, simulate
from labkit.playground.banner import verdict_details

SCREEN_LINES = 24


@pytest.fixture(autouse=True)
def narrow_terminal(monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")


def shown_rows(comparison, printed):
    """Return the headings of the comparison's rows that were printed."""
    return {row.heading for row in comparison.rows if f"\n{row.heading}  " in printed}


@pytest.mark.parametrize("name", [name for name in SCENARIOS if name != "autoscale"])
def test_two_strategies_fit_on_a_screen_with_the_rows_that_decide(name, capsys):
    scenario = replace(SCENARIOS[name], faults=())
    for pair in combinations(simulate(scenario=scenario), 2):
        comparison = Comparison(pair)
        print_plan(plan_for(scenario=name))
        print_results(comparison)
        printed = capsys.readouterr().out
        assert len(printed.splitlines()) <= SCREEN_LINES and max(map(len, printed.splitlines())) <= 80
        assert printed.split("\n\n")[1].split() == f"{comparison.headline}.".split()
        deciding = comparison.verdict.deciding
        assert {"Total time", deciding.heading if deciding else "Total time"} <= shown_rows(
            comparison, printed
        )
        print_results(comparison, details=True)
        assert len(shown_rows(comparison, capsys.readouterr().out)) == len(comparison.rows)


def test_rows_that_show_harm_stay(capsys):
    tasks = workload(1, 1, 1, 1)
    attempts = [(number, "worker-1", at, at, at + 1) for at, number in enumerate([1, 1, 2, 3, 4])]
    comparison = Comparison(
        (simulated("lossy", tasks, 1, lost=1, stranded=1), scripted("twice", tasks, attempts))
    )
    print_results(comparison)
    rows = shown_rows(comparison, capsys.readouterr().out)
    assert rows == {"Done", "Lost", "Stranded", "Done twice", "Total time", "Tasks per worker"}


def test_the_command_prints_the_same_summary_as_python(capsys):
    about = {"speed_up": 10, "notes": ["The plugin was missing."]}
    tasks = workload(3, 1, 3, 1)
    comparison = Comparison(tuple(simulated(f"team {size}", tasks, size, about=about) for size in (1, 2)))
    print_results(comparison)
    *printed, hint = capsys.readouterr().out.strip().splitlines()
    assert printed == str(comparison).splitlines()[:-1] and hint.startswith("Add --details")
    assert "The plugin was missing." in comparison.text and "10×" in comparison.text


def test_saved_files_take_one_line_unless_details_are_wanted(tmp_path, capsys):
    paths = [tmp_path / "a.csv", tmp_path / "b.png"]
    print_saved(paths)
    assert capsys.readouterr().out == f"Saved 2 files in {tmp_path}\n"
    print_saved(paths, details=True)
    assert capsys.readouterr().out.split()[1:] == list(map(str, paths))


def test_a_headline_that_needs_no_explanation_is_shown_once(capsys):
    comparison = Comparison((simulated("a", workload(1, 1), 1),))
    print_results(comparison)
    headline, table = capsys.readouterr().out.strip().split("\n\n")
    assert headline == comparison.text and table.startswith("Strategy")
    assert verdict_details(comparison) == ""
