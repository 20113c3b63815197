"""Whatever the experiment, every number and every cause in its explanation is true."""

import functools
import re

import pytest
from support.explanation_claims import CHECKS, check_explanation
from support.simulated_experiments import Experiment

from labkit import Run

SEEDS = range(1500)
# What happened in the simulation, and the checks of which one must apply to the explanation
EXPECTED = {
    "acked automatic": {"auto_ack"},
    "acked before": {"early_ack"},
    "acked a failure": {"acked_failure"},
    "discarded": {"rejection"},
    "dead-lettered": {"rejection", "given_up"},
    "limit": {"delivery_limit"},
    "non-durable": {"non_durable"},
    "transient": {"transient"},
    "kept by classic": {"survival"},
    "kept by quorum": {"survival"},
    "republished": {"retry"},
    "requeued": {"requeue", "delivery_limit"},
    "returned": {"redelivery", "partial_redelivery", "returned", "delivery_limit"},
}


@functools.cache
def explained(seed):
    truth = Experiment(seed)
    text = truth.run().explain()
    try:
        return truth, text, set(check_explanation(text, truth))
    except AssertionError as error:
        raise AssertionError(f"Seed {seed}: {text}") from error


def test_every_clause_is_true_and_every_kind_of_clause_occurs():
    used = set().union(*(explained(seed)[2] for seed in SEEDS))
    assert used == {check.__name__ for check in CHECKS}


def test_two_to_four_sentences_account_for_all_tasks_and_name_what_the_lab_did():
    for truth, text, used in map(explained, SEEDS):
        assert 2 <= len(re.findall(r"\.(?: |$)", text)) <= 4 and "ending" in used, text
        named = re.findall("he lab (?:killed|stopped|cut|restarted)", text)
        assert len(named) == len({action.what for action in truth.actions}), text


def test_no_cause_is_left_out_while_there_is_room():
    for truth, text, used in map(explained, SEEDS):
        causes = [cause for cause in EXPECTED if truth.log[cause]]
        if len(causes) <= 3:
            assert all(EXPECTED[cause] & used for cause in causes), (causes, text)


def test_a_saved_run_has_the_same_explanation(tmp_path):
    for truth, text, _ in map(explained, SEEDS[:100]):
        assert Run.load(truth.run().save(tmp_path / "run.jsonl")).explain() == text


def test_without_the_settings_and_the_actions_no_cause_is_guessed():
    for seed in SEEDS[:300]:
        run = Experiment(seed).run()
        run.ledger.actions = ()
        run.ledger.routing.queues.clear()
        run.ledger.routing.subscriptions.clear()
        guesses = "prefetch|in turn|durable|quorum|delivery limit|lab (killed|stopped|cut|restarted)"
        assert not re.search(guesses, run.explain()), seed


def test_the_checks_notice_any_wrong_number():
    changed = 0
    for truth, text, _ in map(explained, SEEDS[:150]):
        for number in re.finditer(r"(?<=[ =])\d+", text):
            wrong = f"{text[: number.start()]}{int(number[0]) + 1}{text[number.end() :]}"
            with pytest.raises(AssertionError):
                check_explanation(wrong, truth)
            changed += 1
    assert changed > 300
