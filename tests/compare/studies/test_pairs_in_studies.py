"""One point of a study agrees with ``simulate``, for the generated strategies of ``test_pairs.py``."""

from itertools import islice

import pytest
from support.compare.pairs.covering import cover
from support.compare.pairs.factors import MODEL_FACTORS
from support.compare.pairs.objections import DOT, objection_to_model
from support.compare.pairs.recipe import Recipe
from support.compare.pairs.strategies import comparison_arguments

from labkit.compare import simulate, study
from labkit.errors import UsageError

USUAL_CASES = 40
MEASURES = [
    "done",
    "workers",
    "makespan_seconds",
    "waiting_mean_seconds",
    "finish_longest_seconds",
    "spread_jain",
]
VARIED = {"prefetch": 5, "concurrency": 3, "choices": 2, "reserved": 1, "interval": 0.37, "refresh": 0.23}
ONCE_FAILED = [
    {"subclass": "__init__ parameter", "prefetch": 1},
    {"subclass": "__init__ parameter", "strategy": "polling", "interval": 1.7},
    {"subclass": "__init__ parameter", "strategy": "choose_queue", "refresh": 5.6},
]


def measures(function, **arguments):
    """Return the measures of the only strategy, or the refusal."""
    try:
        return function(**arguments).to_dataframe().iloc[0][MEASURES].to_dict()
    except UsageError as error:
        return error


def points_of(case):
    """Yield each ``vary=`` to try, with the arguments that describe the same point to ``simulate``."""
    recipe = Recipe(case, DOT)
    arguments = comparison_arguments(recipe)
    yield None, arguments
    yield {"latency": [0.043]}, arguments | {"latency": 0.043}
    changes = {name: value for name, value in VARIED.items() if name in case}
    if case.get("subclass") == "dataclass field":
        changes["level"] = 0
    for name, value in changes.items():
        yield {name: [value]}, comparison_arguments(recipe, **{name: value})


def disagreements(case):
    for vary, arguments in points_of(case):
        expected = measures(simulate, **arguments)
        actual = measures(study, **comparison_arguments(Recipe(case, DOT)), vary=vary, seeds=1)
        if isinstance(expected, UsageError):
            agrees = isinstance(actual, UsageError)
        else:
            agrees = actual == pytest.approx(expected)
        if not agrees:
            yield f"{case} with vary={vary}: {actual}, but simulate gives {expected}"


def test_a_point_of_a_study_agrees_with_simulate_or_both_refuse(pytestconfig):
    coverings = cover(MODEL_FACTORS, objection_to_model, pytestconfig.option.pairs_seed)
    accepted = list(ONCE_FAILED)
    for case, _, objection in islice(coverings, None if pytestconfig.option.pairs else USUAL_CASES):
        if objection:
            with pytest.raises(UsageError):
                study(**comparison_arguments(Recipe(case, DOT)), seeds=1)
        else:
            accepted.append(case)
    assert len(accepted) > len(ONCE_FAILED)
    lines = [line for case in accepted for line in disagreements(case)]
    points = sum(len(list(points_of(case))) for case in accepted)
    print(f"\nStudies: {len(accepted)} cases, {points} points, {len(lines)} disagreed")
    assert not lines, "\n".join(lines)
