"""``steps`` counts a function's own work, whatever earlier tests have left in the process."""

import gc

import pytest
from support.counting import steps

pytestmark = pytest.mark.quick


class Garbage:
    """An object with a finalizer, which only the garbage collector can free."""

    def __init__(self, finalized):
        self.cycle = self
        self.finalized = finalized

    def __del__(self):
        self.finalized.append(True)


def allocate():
    """Keep enough new objects alive to start a collection."""
    return [[] for _ in range(3 * gc.get_threshold()[0])]


def test_the_finalizers_of_other_code_are_not_counted():
    gc.collect()
    alone = steps(allocate)
    gc.collect()
    finalized = []
    for _ in range(50):
        Garbage(finalized)
    assert not finalized
    assert steps(allocate) == alone
    gc.collect()
    assert len(finalized) == 50


def test_garbage_is_collected_again_after_the_function_fails():
    with pytest.raises(ZeroDivisionError):
        steps(lambda: 1 / 0)
    assert gc.isenabled()
