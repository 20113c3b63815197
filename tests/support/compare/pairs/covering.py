"""Pack all pairs of values into few cases, without letting a refusal or a warning mask the other pairs."""

from itertools import combinations, product
from random import Random
from typing import NamedTuple

from support.compare.pairs.factors import ENABLERS, can_be_written, completed, hidden_factors

# With more settings than this, a few of them tend to decide the whole run.
MAX_FACTORS = 20


class Covering(NamedTuple):
    """A case, the pairs that it's the first to cover, and the lab's objection to it, if there is one."""

    case: dict
    pairs: set
    objection: object = None


def all_pairs(factors):
    """Return every pair of values of two different factors that a strategy can have together."""
    pairs = []
    for first, second in combinations(sorted(factors), 2):
        for values in product(factors[first], factors[second]):
            pair = ((first, values[0]), (second, values[1]))
            if can_be_written(completed(pair)):
                pairs.append(pair)
    return pairs


def visible_pairs(case):
    """Return the pairs of those of the case's values that can have an effect."""
    visible = sorted(case.keys() - hidden_factors(case))
    return set(combinations([(factor, case[factor]) for factor in visible], 2))


def cover(factors, objection_to, seed):
    """Yield a ``Covering`` for each case, until all pairs are covered.

    ``objection_to(case)`` returns the lab's refusal or warning, or None. A case with an objection has only one pair
    and its companions, and covers only that pair.
    """
    random = Random(seed)
    pairs = all_pairs(factors)
    random.shuffle(pairs)
    uncovered = set(pairs)
    values = [(factor, value) for factor in factors for value in factors[factor]]
    for pair in pairs:
        if pair not in uncovered:
            continue
        case, objection = _smallest_case(pair, objection_to)
        covered = {pair}
        if not objection:
            random.shuffle(values)
            case = _filled(case, values, uncovered, objection_to)
            covered |= visible_pairs(case) & uncovered
        uncovered -= covered
        yield Covering(case, covered, objection)


def _smallest_case(pair, objection_to):
    case = completed(pair)
    objection = objection_to(case)
    if objection:
        for enabler in ENABLERS:
            enabled = enabler | case
            if _is_usable(enabled, case, objection_to):
                return enabled, None
    return case, objection


def _is_usable(larger, case, objection_to):
    return (
        can_be_written(larger) and hidden_factors(larger) == hidden_factors(case) and not objection_to(larger)
    )


def _filled(case, values, uncovered, objection_to):
    """Keep adding the value that covers the most new pairs, as long as the lab accepts the case."""
    gains = dict.fromkeys(values, 0)
    counted = hidden_factors(case)
    while len(case) < MAX_FACTORS:
        for factor in case.keys() - counted:
            counted.add(factor)
            for value in list(gains):
                if value[0] in case:
                    del gains[value]
                elif tuple(sorted([value, (factor, case[factor])])) in uncovered:
                    gains[value] += 1
        best = max(gains, key=gains.get, default=None)
        if not gains.pop(best, 0):
            break
        larger = completed([*case.items(), best])
        if _is_usable(larger, case, objection_to):
            case = larger
    return case
