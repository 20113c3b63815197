"""Name each of the workers that are started together, however many names the caller has given."""

import itertools
from collections.abc import Iterable, Sequence

from labkit.base import checks

# Ada and Ben are missing on purpose: lessons often start one of them right after the other.
SPARE_NAMES = ("Cleo", "Dev", "Eve", "Finn")


def worker_names(count: int, names: Sequence[str], taken: Iterable[str] = ()) -> list[str]:
    """Return ``count`` names: the first of the given ones, and then spare ones that aren't ``taken``.

    After the ``SPARE_NAMES``, a worker is named after its position, as in "worker-7".

    Raises:
        UsageError: ``names`` isn't a list of names.
    """
    if isinstance(names, str) or not isinstance(names, Sequence) or not names:
        raise checks.refused("names", names, 'Pass a list of names, such as ["Ada", "Ben"].')
    chosen = [checks.text("A name", name) for name in names[:count]]
    used = {*chosen, *taken}
    spare_names = [name for name in SPARE_NAMES if name not in used]
    chosen += spare_names[: count - len(chosen)]
    numbered = (f"worker-{number}" for number in itertools.count(len(chosen) + 1))
    unused = (name for name in numbered if name not in used)
    return [*chosen, *itertools.islice(unused, count - len(chosen))]
