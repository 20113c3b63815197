"""Which runs a verdict refuses to rank, because the lab didn't see their work."""

import pytest
from support.results.simulated_runs import scripted, workload

from labkit import charts
from labkit.ledger import Kind
from labkit.results import Comparison

pytestmark = pytest.mark.quick

FOUR = workload(*[1.0] * 4)


def command(name, seconds, *, acks_first=False):
    """Return the run of a command that takes these seconds for each of four tasks."""
    acks = [0.002 + seconds * (number - acks_first) for number in range(1, 5)]
    attempts = [(number, "Ada", 0, None, ack, [Kind.ACKNOWLEDGED]) for number, ack in enumerate(acks, 1)]
    return scripted(name, FOUR, attempts, modes={"Ada": "foreign"}, command="work")


def test_a_command_that_acknowledges_early_is_not_ranked():
    results = command("early", 1, acks_first=True), command("slow", 2), command("fast", 1)
    comparison = Comparison(results)
    assert [result.name for result in comparison.winners] == ["fast"]
    assert "The lab can't rank “early”, because it can't tell when the work ended" in comparison.text
    cells = {row.heading: row.texts for row in comparison.rows}
    assert cells["Done"] == ("4 of 4",) * 3
    assert (cells["Lost"], cells["Total time"]) == (("unknown", "0", "0"), ("unknown", "8.00 s", "4.00 s"))
    assert "\nLost  " in str(comparison)


@pytest.mark.parametrize("others", [0, 1])
def test_nobody_wins_against_a_command_that_acknowledges_early(others):
    comparison = Comparison((command("early", 1, acks_first=True), *[command("late", 1)] * others))
    assert (comparison.winners, comparison.verdict.doubt.reason) == ([], "acks")
    assert comparison.text.count("can't rank “early”") == 1
    assert "can't rank “early”" in charts.comparison(comparison).title


def test_losses_are_unknown_for_tasks_that_were_only_handed_over():
    unseen = scripted("a", FOUR[:1], [], [(0, Kind.HANDED_OVER, 1, None)])
    lost = next(row for row in Comparison((unseen,)).rows if row.heading == "Lost")
    assert (lost.texts, lost.values) == (("unknown",), (None,))
