"""For every pair of settings, a race and the model agree with a plain ``Lab``, or say beforehand that they can't.

By default, only the first few generated cases run, along with those that once failed. ``--pairs`` runs all of them.
"""

from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from dataclasses import fields
from functools import partial
from itertools import combinations, islice

import pytest
from support.compare.pairs import factors
from support.compare.pairs.agreement import Finding, check, observe_model, observe_race
from support.compare.pairs.covering import all_pairs, cover
from support.compare.pairs.objections import objection_to_model, objection_to_race
from support.compare.pairs.recipe import flaky
from support.compare.pairs.strategies import BASES
from support.runner import undecided

from labkit.clients.worker_settings import WorkerSettings
from labkit.compare.strategies import catalog
from labkit.compare.strategies.support_table import QUEUE_ARGUMENTS
from labkit.tasks.handlers import HANDLERS

USUAL_CASES = 6
CONCURRENT_CASES = 14  # they mostly sleep
TIMEOUT = 1800  # seconds, for all pairs on a busy computer
RACES_THAT_FAILED = [
    {"worker_kind": "command", "prefetch": 1},
    {"worker_kind": "threads", "command": "own"},
    {"worker_kind": "command", "concurrency": 2},
    {"worker_kind": "command", "speeds": (0.83, 1.9, 1.27)},
    {"worker_kind": "processes", "crash_in": 2},
    {"worker_kind": "processes", "on_error": "dead-letter", "dead_letter_queue": "dead"},
    {"retries": (3.3, 5.2), "strategy": "dedicated queues"},
    {"speed": 2.3, "on_error": "dead-letter"},
    {"on_error": "dead-letter", "dead_letter_queue": "dead"},
    {"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "dead"},
    {"worker_kind": "processes", "strategy": "single-active-consumer", "queue_type": "quorum"},
]
SIMULATIONS_THAT_FAILED = [
    {"strategy": "single-active-consumer", "queue_settings": "priority"},
    {"strategy": "queue-per-customer", "retries": (3.3, 5.2)},
    {"queue_type": "classic", "x-quorum-initial-group-size": 1},
    {"subclass": "__init__ parameter", "strategy": "queue-per-worker"},
]


def test_every_setting_and_queue_argument_has_a_generated_value():
    generated = set(factors.RACE_FACTORS)
    generated |= {f"{name}={value}" for name, values in factors.RACE_FACTORS.items() for value in values}
    generated |= set(factors.SCALING)
    generated |= {f"metric={value}" for value in factors.SCALING["metric"]}
    # A strategy turns these into its workers' retries.
    generated |= {"on_error=retry", "retry_delays", "retry_limit"}
    built_in = {
        cls for cls in vars(catalog).values() if isinstance(cls, type) and issubclass(cls, catalog.Strategy)
    }
    assert built_in <= set(map(type, BASES.values()))
    wanted = {"latency", *QUEUE_ARGUMENTS}
    for cls in (WorkerSettings, *built_in):
        for field in fields(cls):
            choices = set(field.metadata.get("choices", ())) - {field.default}
            wanted |= {field.name, *(f"{field.name}={choice}" for choice in choices)}
    assert wanted - generated == set(), "Add values to tests/support/compare/pairs/factors.py."


def test_the_cases_cover_every_pair_and_a_refusal_masks_no_other_pair():
    def is_refused(case):
        return "crash_in" in case or {"prefetch", "poll_interval"} <= case.keys()

    pairs = all_pairs(factors.RACE_FACTORS)
    coverings = list(cover(factors.RACE_FACTORS, is_refused, seed=1))
    assert_all_covered(coverings, factors.RACE_FACTORS)
    accepted = {pair for case, covered, _ in coverings if not is_refused(case) for pair in covered}
    assert accepted == {pair for pair in pairs if not is_refused(factors.completed(pair))}
    # Only the fields of two different built-in strategies never meet.
    combined = {(first, second) for (first, _), (second, _) in pairs}
    for first, second in set(combinations(sorted(factors.RACE_FACTORS), 2)) - combined:
        assert factors.OWNERS[first] != factors.OWNERS[second]


def assert_all_covered(coverings, values):
    assert {pair for covering in coverings for pair in covering.pairs} == set(all_pairs(values))
    for case, pairs, objection in coverings:
        assert all(set(pair) <= case.items() for pair in pairs)
        assert len(pairs) == 1 or not objection


def judge(broker, observe, case, objection):
    if not objection:
        return check(broker, observe, case, excuses_load=True)
    if objection.names_a_setting_of(case):
        return Finding(case, objection.kind)
    return Finding(case, "disagreed", (f"This names no setting: {objection.message}",))


@pytest.fixture
def check_pairs(broker, pytestconfig, monkeypatch):
    """A function that generates the cases, checks each one, and prints how they ended."""
    monkeypatch.setitem(HANDLERS, "flaky", flaky)
    options = pytestconfig.option

    def check_all(values, objection_to, observe, once_failed):
        generated = cover(values, objection_to, options.pairs_seed)
        coverings = list(islice(generated, None if options.pairs else USUAL_CASES))
        if options.pairs:
            assert_all_covered(coverings, values)
        cases = [(case, objection) for case, _, objection in coverings]
        cases += [(case, objection_to(case)) for case in once_failed]
        with ThreadPoolExecutor(CONCURRENT_CASES) as pool:
            findings = list(pool.map(lambda entry: judge(broker, observe, *entry), cases))
        for index, finding in enumerate(findings):
            # The other cases kept the computer busy, so this one gets it to itself.
            if finding.verdict == "undecided" and options.pairs:
                findings[index] = check(broker, observe, finding.case)
        print("", *(finding for finding in findings if finding.details), sep="\n")
        verdicts = Counter(finding.verdict for finding in findings)
        pairs = sum(len(covering.pairs) for covering in coverings)
        print(f"\n{len(values)} factors, {pairs} pairs, {len(cases)} cases: {dict(verdicts)}")
        assert not verdicts["disagreed"], "The output lists the cases that disagreed."
        assert verdicts["agreed"] or verdicts["undecided"]
        for finding in findings:
            if finding.verdict == "undecided":
                undecided.note(str(finding.case))

    return check_all


@pytest.mark.realtime
@pytest.mark.timeout(TIMEOUT)
def test_a_race_agrees_with_a_plain_lab_or_objects_by_name(lab, check_pairs):
    check_pairs(factors.RACE_FACTORS, partial(objection_to_race, lab), observe_race, RACES_THAT_FAILED)


@pytest.mark.realtime
@pytest.mark.timeout(TIMEOUT)
def test_the_model_agrees_with_the_broker_or_refuses_by_name(check_pairs):
    check_pairs(factors.MODEL_FACTORS, objection_to_model, observe_model, SIMULATIONS_THAT_FAILED)
