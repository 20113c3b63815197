"""The outcome of a restart follows from how many messages were published and how many survived."""

import pytest

from labkit.results.one_run.survival_result import OUTCOMES, SurvivalMatrix, SurvivalResult

pytestmark = pytest.mark.quick


@pytest.mark.parametrize(
    ("result", "outcome"),
    [
        (SurvivalResult(5, 5), "kept"),
        (SurvivalResult(5, 4), "some lost"),
        (SurvivalResult(5, 0), "messages lost"),
        (SurvivalResult(5, None), "queue lost"),
        (SurvivalResult(0, None, refused=True), "refused"),
    ],
)
def test_the_outcome_depends_on_how_many_messages_survived(result, outcome):
    assert result.outcome == outcome


def test_the_outcomes_to_predict_are_all_messages_no_messages_and_no_queue():
    assert tuple(SurvivalResult(5, kept).outcome for kept in (5, 0, None)) == OUTCOMES


def test_equal_results_count_once_in_a_set():
    assert len({SurvivalResult(5, 5), SurvivalResult(5, 5, redelivered=0, refused=False)}) == 1


def test_a_matrix_is_a_mapping_from_the_kinds_of_queue_and_message_to_their_result():
    results = {
        ("durable", "persistent"): SurvivalResult(5, 5),
        ("durable", "transient"): SurvivalResult(5, 0),
    }
    matrix = SurvivalMatrix("restart", results)
    assert dict(matrix) == results
    assert len(matrix) == 2
    assert matrix.outcomes == {("durable", "persistent"): "kept", ("durable", "transient"): "messages lost"}


def test_a_new_matrix_is_empty_and_read_only_and_does_not_claim_to_be_a_recording():
    matrix = SurvivalMatrix("restart")
    assert matrix.outcomes == {}
    assert matrix.recorded is False
    with pytest.raises(AttributeError):
        matrix.recorded = True
