"""Whatever the experiment, every number and every cause in its explanation is true."""

import functools
import re

import pytest
from IPython.core.formatters import DisplayFormatter
from support.results.explanation_claims import CHECKS, check_explanation
from support.results.simulated_experiments import Experiment

from labkit import Run
from labkit.exercises.shared.recorded_runs import recorded
from labkit.ledger import Kind, Ledger

SEEDS = range(1000)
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
    "returned": {"redelivery", "partial_redelivery", "returned", "delivery_limit", "requeue"},
}


@functools.cache
def explained(seed):
    truth = Experiment(seed)
    text = truth.run().explain()
    try:
        return truth, text, set(check_explanation(text, truth))
    except AssertionError as error:
        raise AssertionError(f"Seed {seed}: {text}") from error


def without_surprises(explanation):
    return [sentence for sentence in explanation.sentences if not re.search("no effect|as long as", sentence)]


@pytest.mark.slow
def test_every_clause_is_true_and_every_kind_of_clause_occurs():
    used = set().union(*(explained(seed)[2] for seed in SEEDS))
    assert used == {check.__name__ for check in CHECKS}


@pytest.mark.slow
def test_two_to_four_sentences_account_for_all_tasks_and_name_what_the_lab_did():
    for truth, text, used in map(explained, SEEDS):
        assert 2 <= len(without_surprises(text)) <= 4 and "ending" in used, text
        named = re.findall(r"\b(?:(?:was|were) (?:killed|stopped|restarted)|cut)\b", text)
        assert len(named) == len({action.what for action in truth.actions}), text
        assert ("he lab cut" in text) == ("cut" in named), text


@pytest.mark.slow
def test_no_cause_is_left_out_while_there_is_room():
    for truth, text, used in map(explained, SEEDS):
        causes = [cause for cause in EXPECTED if truth.log[cause]]
        if len(causes) <= 3:
            assert all(EXPECTED[cause] & used for cause in causes), (causes, text)


@pytest.mark.slow
def test_an_ignored_prefetch_count_is_never_left_out():
    for truth, text, used in map(explained, SEEDS):
        is_ignored = any(worker.ack == "automatic" and worker.prefetch for worker in truth.workers.values())
        assert ("ignored_prefetch" in used) == is_ignored, text


@pytest.mark.slow
def test_a_saved_run_has_the_same_explanation(tmp_path):
    for truth, text, _ in map(explained, SEEDS[:100]):
        assert Run.load(truth.run().save(tmp_path / "run.jsonl")).explain() == text


def test_without_the_settings_and_the_actions_no_cause_is_guessed():
    for seed in SEEDS[:300]:
        run = Experiment(seed).run()
        run.ledger.actions = ()
        run.ledger.routing.queues.clear()
        for name in run.ledger.routing.subscriptions.copy():
            run.ledger.routing.roster.amend(name, subscription=None)
        guesses = "prefetch|in turn|durable|quorum|delivery limit|lab (killed|stopped|cut|restarted)"
        assert not re.search(guesses, run.explain()), seed


@pytest.mark.slow
def test_the_checks_notice_any_wrong_number():
    changed = 0
    for truth, text, _ in map(explained, SEEDS[:150]):
        for number in re.finditer(r"(?<=[ =])\d+", text):
            wrong = f"{text[: number.start()]}{int(number[0]) + 1}{text[number.end() :]}"
            with pytest.raises(AssertionError):
                check_explanation(wrong, truth)
            changed += 1
    assert changed > 300


def test_an_empty_run_claims_nothing():
    assert not re.search(r"\d|because", Run("empty", Ledger()).explain())


def test_an_incomplete_record_is_always_mentioned():
    for seed in SEEDS[:100]:
        run = Experiment(seed).run()
        run.ledger.record_gap("the tap missed a connection")
        assert run.explain().endswith("the tap missed a connection.")
        assert len(without_surprises(run.explain())) <= 4


def test_a_workers_name_and_the_brokers_reason_stay_plain_text():
    name = "{a}`b`\x1b"
    events = [
        (0, Kind.CONNECTED, None, name, "foreign 1"),
        (1, Kind.PUBLISHED, "t-1", None, None),
        (2, Kind.DELIVERED, "t-1", name, None),
        (3, Kind.CHANNEL_CLOSED, None, name, "406 PRECONDITION_FAILED - {tag} `7`"),
        (3, Kind.REQUEUED, "t-1", name, "the broker closed the channel"),
    ]
    text = Run("odd", Ledger.from_events(events)).explain()
    assert "406 PRECONDITION_FAILED - {tag} '7'" in text and text.count("{a}'b'") == 2
    assert text.isprintable() and "`" not in text


def test_the_cleanup_in_a_run_from_an_earlier_release_is_left_out():
    run = recorded("08-pager")
    assert run.counts.waiting == 60
    assert "held 60 messages" in run.explain() and "queue" not in run.explain()


def test_a_notebook_shows_a_runs_explanation_without_quotes_and_with_its_names_as_text():
    events = [(0, Kind.CONNECTED, None, "<b>", "manual"), (1, Kind.PUBLISHED, "t-1", None, None)]
    run = Run("<i>", Ledger.from_events([*events, (2, Kind.CRASHED, None, "<b>", None)]))
    for shown in (run, run.explain()):
        formats, _ = DisplayFormatter().format(shown)
        assert formats["text/plain"].endswith(run.explain())
        assert "&lt;b&gt; crashed" in formats["text/html"] and "<i>" not in formats["text/html"]
    assert DisplayFormatter().format([run])[0]["text/plain"] == repr([run])
