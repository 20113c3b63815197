"""If a strategy may not have run as labeled, every form of the verdict says so first."""

import html
import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.results.simulated_runs import took
from support.results.teams import run_with_team

from labkit import Strategy, charts
from labkit.commands.compare.compare_output import print_results
from labkit.compare import save, simulate
from labkit.results import Comparison, Result

CAVEAT = "With “<a>”, the workers used prefetch 5 instead of prefetch 1."
NOTE = "Speeds don't apply to a command."


def with_about(result, **about):
    run = result.run
    return Result.from_run(run_with_team(run.name, run.ledger, run.loads, {**run.about, **about}))


@pytest.mark.parametrize("times", [(2.0,), (2.0, 2.0), (2.0, 4.0, 3.0)])
@pytest.mark.parametrize("simulated", [False, True])
def test_a_caveat_comes_first_and_once_and_notes_are_shown(times, simulated, capsys):
    comparison = took(*times, about={"caveats": [CAVEAT], "notes": [NOTE, CAVEAT], "simulated": simulated})
    page = html.unescape(re.sub("<[^>]+>", " ", comparison._repr_html_()))
    outputs = [comparison.text, str(comparison), page]
    for details in (False, True):
        print_results(comparison, details=details)
        outputs.append(capsys.readouterr().out)
    assert comparison.headline.startswith(CAVEAT)
    for output in outputs:
        text = " ".join(output.split())
        assert text.startswith(comparison.headline)
        assert text.count(CAVEAT) == text.count(NOTE) == 1


def test_a_caveat_is_still_first_after_saving(tmp_path):
    first, second = simulate(["round-robin", "prefetch=1"], [5, 1, 5, 1], workers=2)
    save(Comparison((first, with_about(second, caveats=[CAVEAT]))), tmp_path)
    assert Comparison.load(tmp_path).headline.startswith(CAVEAT)


@settings(max_examples=40, derandomize=True, deadline=None)
@given(st.recursive(st.none() | st.floats() | st.text(), st.lists, max_leaves=4))
def test_damaged_caveats_leave_the_finding_intact(junk):
    comparison = took(2.0, 3.0, about={"caveats": junk})
    assert comparison.headline.endswith(took(2.0, 3.0).headline)
    assert comparison.text.startswith(comparison.headline)
    assert "\n" not in comparison.text


def test_a_tie_with_a_caveat_does_not_conclude_that_the_settings_cannot_help():
    assert "little idle time" in took(2.0, 2.0).text
    assert "little idle time" not in took(2.0, 2.0, about={"caveats": [CAVEAT]}).text


<<<<<<< HEAD
def test_the_title_of_the_verdict_chart_starts_with_a_short_warning():
=======
@pytest.mark.parametrize("draw", [charts.comparison, charts.timeline])
def test_a_chart_title_starts_with_a_short_warning(draw):
>>>>>>> rank
    first, second = took(6.0, 9.0)
    chart = draw(Comparison((first, with_about(second, caveats=[CAVEAT]))))
    assert chart.title.startswith("“b” may not have run as labeled.")
    assert chart.sentence.startswith(CAVEAT)


def test_a_sweep_is_labeled_with_the_prefetch_count_that_the_workers_had():
    class Fixed(Strategy):
        def settings_for(self, worker, speeds):
            return {"prefetch": 7}

    comparison = simulate([Fixed(prefetch=1, name="a"), Fixed(prefetch=20, name="b")], [5, 1], workers=2)
    chart = charts.sweep(comparison, comparison)
    assert [name.get_text() for name in chart.axes[0].get_yticklabels()] == ["7", "7"]
    assert set(re.findall(r"with prefetch (\d+)", chart.sentence)) == {"7"}


@pytest.mark.parametrize(
    ("class_name", "difference", "are_twins"),
    [
        ("QueuePerWorker", {}, True),
        ("__main__.Split", {}, False),
        ("QueuePerWorker", {"command": "python v2.py"}, False),
        ("QueuePerWorker", {"workers": [{"name": "worker-1"}]}, False),
        ("QueuePerWorker", {"caveats": [CAVEAT]}, False),
    ],
)
def test_settings_are_only_called_the_same_if_the_record_shows_it(class_name, difference, are_twins):
    first, second = took(2.0, 3.0, about={"strategy": {"prefetch": 1, "class": class_name}})
    comparison = Comparison((first, with_about(second, **difference)))
    assert comparison.winners == ([] if are_twins else [first])
