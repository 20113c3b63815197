"""A trial race gives the broker and the model the same workload, and reports both in the workload's own time."""

from dataclasses import replace

import pytest

from labkit.compare.arguments import checked_setup
from labkit.compare.model_check.trial_race import JITTER, VARIATIONS, TrialRace
from labkit.compare.studies.sampling import samples_of
from labkit.results.curves.curves import TOTAL_TIME


def total_time(comparison):
    return samples_of(comparison)[0][TOTAL_TIME.column]


@pytest.fixture
def race():
    """Four tasks of a minute for one worker, which take 0.1 s each on the clock."""
    return TrialRace(checked_setup(["prefetch"], [1] * 4, 1, seconds_per_dot=60, overhead=0, speed_up=600))


def test_the_prediction_is_converted_back_and_the_brokers_overhead_is_not_sped_up(race):
    assert race.plan.seconds == pytest.approx(0.4)
    assert total_time(race.predict()) == pytest.approx(240)
    # Each task waits for its delivery and for the previous task's acknowledgement.
    assert total_time(TrialRace(replace(race.setup, overhead=0.01)).predict()) == pytest.approx(240 + 3.5 * 6)


def test_the_variations_add_up_to_a_few_milliseconds_on_the_clock_to_each_task(race):
    extra_seconds = {(total_time(variation) - 240) / 600 for variation in race.variations()}
    assert len(extra_seconds) == VARIATIONS
    assert 0 < min(extra_seconds) < 2 * JITTER < max(extra_seconds) < 4 * JITTER


def test_the_brokers_results_are_converted_back(race, lab):
    measured = race.run(lab)
    assert measured[0].done == 4
    assert measured[0].facts.conditions.seconds_per_dot == pytest.approx(0.1)
    assert total_time(measured) == pytest.approx(600 * measured[0].makespan)
