"""Search for the smallest number of workers that is enough."""

from collections.abc import Callable


def smallest(is_enough: Callable[[int], bool], low: int, high: int, most: int, growth: int = 2) -> int | None:
    """Return a number of workers that is enough while one fewer isn't, or None if even ``most`` isn't enough.

    ``low`` is known to be too few. The search starts at ``high``, multiplies it by ``growth`` until it is enough, and
    then bisects.
    """
    while not is_enough(high):
        if high >= most:
            return None
        low = high
        high = min(most, high * growth)
    while high - low > 1:
        middle = (low + high) // 2
        if is_enough(middle):
            high = middle
        else:
            low = middle
    return high
