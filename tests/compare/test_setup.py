"""A comparison's arguments become one setup, which can be varied and planned without being checked again."""

import inspect
from dataclasses import replace

import pytest

from labkit import tasks
from labkit.compare import SCENARIOS, compare, plan_comparison, simulate
from labkit.compare.arguments import checked_setup

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("function", [compare, simulate])
def test_every_argument_of_a_public_function_has_the_same_default_in_the_setup(function):
    def defaults(function):
        return {name: parameter.default for name, parameter in inspect.signature(function).parameters.items()}

    assert {name for name, _ in defaults(function).items() - defaults(checked_setup).items()} <= {
        "lab",
        "observers",
        "on_progress",
    }


def test_a_varied_setup_loses_the_description_of_its_scenario_until_it_is_changed_back():
    setup = checked_setup(scenario="uneven", speed_up=4, repeat=3)
    race = plan_comparison(setup)
    model = plan_comparison(setup.for_model())
    assert "sped up to 4×" in race.description
    assert model.description == SCENARIOS["uneven"].description
    assert race.seconds == pytest.approx(model.seconds * 3 / 4, rel=0.01)


def test_poisson_arrivals_are_fitted_to_the_team_of_a_varied_setup():
    setup = checked_setup(["prefetch"], tasks.poisson(50), 2)
    plans = [plan_comparison(replace(setup, speeds=(1.0,) * workers)) for workers in (2, 6)]
    slow, fast = (sum(task.delay for task in plan.tasks) for plan in plans)
    assert slow == pytest.approx(3 * fast)
