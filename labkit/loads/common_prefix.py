"""Find what several names start with. Python 3.15 deprecates ``os.path.commonprefix``, which did this."""

from collections.abc import Iterable


def common_prefix(names: Iterable[str]) -> str:
    """Return the longest string that all the names start with; "" if there are no names."""
    prefix = ""
    for characters in zip(*names, strict=False):
        if len(set(characters)) > 1:
            break
        prefix += characters[0]
    return prefix
