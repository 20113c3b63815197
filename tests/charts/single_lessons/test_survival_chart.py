"""The chart of messages that survived a restart or a crash: its title and sentence match the table."""

import pytest
from support.charts.chart_text import words

from labkit import charts
from labkit.errors import UsageError
from labkit.lab.survival import MESSAGES, QUEUES
from labkit.results.one_run.survival_result import SurvivalMatrix, SurvivalResult


def matrix(name="After a graceful restart", sent=100, unsure=100, refused=False):
    """Return the results for ``sent`` messages of each kind; where the outcome varies, ``unsure`` of them were kept."""
    gone = SurvivalResult(0, 0, refused=True) if refused else SurvivalResult(sent, None)
    results = dict.fromkeys([("non-durable classic", message) for message in MESSAGES], gone)
    results["durable classic", "transient"] = SurvivalResult(sent, 0)
    results["durable classic", "persistent"] = SurvivalResult(sent, min(unsure, sent))
    results |= {("quorum", message): SurvivalResult(sent, min(unsure, sent)) for message in MESSAGES}
    return SurvivalMatrix(name, results)


def test_the_title_and_the_sentence_have_the_results():
    chart = charts.survival(matrix())
    assert chart.title == "After a graceful restart, 300 of 600 messages survived"
    assert "Non-durable classic: the queue was gone" in chart.sentence
    assert (
        "Durable classic: 0 of 100 transient and 100 of 100 persistent messages survived." in chart.sentence
    )
    assert words(chart).count("100 of 100") == 3
    assert words(chart).count("0 of 100") == 1
    assert words(chart).count("queue lost") == 2
    assert {"kept", "lost"} <= set(words(chart))
    assert {*QUEUES, *MESSAGES} <= set(words(chart))


def test_a_refused_queue_is_shown_as_refused_and_not_counted():
    chart = charts.survival(matrix(refused=True))
    assert (
        chart.title
        == "After a graceful restart, only transient messages in the durable classic queue were lost"
    )
    assert "Non-durable classic: this broker doesn't allow it." in chart.sentence
    assert words(chart).count("refused") == 2
    assert "queue lost, with all its messages" not in words(chart)


def test_the_title_counts_what_was_kept_in_part():
    chart = charts.survival(matrix("After a kill", unsure=37))
    assert chart.title == "After a kill, 111 of 600 messages survived"
    assert words(chart).count("37 of 100") == 3


CORE = [
    (queue, kind) for queue in ("durable queue", "non-durable queue") for kind in ("persistent", "transient")
]
KILL = [("classic queue", "confirmed messages"), ("classic queue", "unconfirmed messages")]
TYPES = [("classic queue", "transient messages"), ("quorum queue", "transient messages")]


@pytest.mark.parametrize(
    ("cells", "kept", "finding"),
    [
        (CORE, [5, 0, None, None], "only persistent messages in the durable queue survived"),
        (CORE, [5, 1, None, None], "6 of 20 messages survived"),
        (CORE, [5, 5, 5, 5], "every message survived"),
        (CORE, [0, 0, None, None], "no message survived"),
        (KILL, [5, 4], "every confirmed message survived; 1 unconfirmed one didn't"),
        (KILL, [5, 0], "every confirmed message survived; 5 unconfirmed ones didn't"),
        (KILL, [4, 4], "8 of 10 messages survived"),
        (TYPES, [0, 5], "only the messages in the quorum queue survived"),
        (CORE[::3], [5, None], "only persistent messages in the durable queue survived"),  # half the table
    ],
)
def test_the_title_states_what_survived(cells, kept, finding):
    results = {cell: SurvivalResult(5, number) for cell, number in zip(cells, kept, strict=True)}
    assert (
        charts.survival(SurvivalMatrix("After the restart", results)).title == f"After the restart, {finding}"
    )


def test_an_empty_survival_chart_says_that_there_is_no_message():
    assert "No message" in charts.survival(SurvivalMatrix("kill")).sentence


@pytest.mark.parametrize("other", [None, 5, "matrix", [], [matrix(), 5], {"a": 1}])
def test_anything_but_a_matrix_is_refused(other):
    with pytest.raises(UsageError):
        charts.survival(other)


def test_a_prediction_is_shown_beside_the_outcome():
    said = dict.fromkeys(matrix(), "kept") | {("durable classic", "transient"): "messages lost"}
    chart = charts.survival(matrix(), predicted=said)
    assert words(chart).count("✔ as you predicted") == 4
    assert words(chart).count("✘ you predicted: kept") == 2
    assert chart.sentence.endswith("You got 4 of 6 predictions right.")
    assert charts.survival(matrix(), predicted=None).sentence == charts.survival(matrix()).sentence


def test_several_matrices_are_one_chart_with_a_row_for_each_queue_and_matrix():
    """Notebook 04 of the first release draws them so."""
    restart, kill = (
        SurvivalMatrix(name, {("classic", "persistent"): SurvivalResult(100, kept)})
        for name, kept in (("restart", 100), ("kill", 0))
    )
    assert {"classic\nrestart", "classic\nkill"} <= set(words(charts.survival([restart, kill])))
