"""Warn about keys such as "Acme" and "acme.", which may be one customer or two.

They stay separate, because IDs can differ in that way. Keys that differ only in Unicode normalization are the same key.
"""

import re
import unicodedata
from collections import defaultdict
from collections.abc import Iterable

from labkit.base.words import brief, some
from labkit.tasks.reading.caveat import Caveat

MAX_GROUPS_NAMED = 3
MAX_SPELLINGS_NAMED = 4
MAX_KEY_LENGTH = 40  # characters of a key in the warning
LATIN_ACCENTS = re.compile(r"(?<=[a-z])[\u0300-\u036f]+")
# Before a digit, punctuation is part of a number: 10.1.11.1 and 10.11.1.1 are different addresses.
PUNCTUATION = re.compile(r"""[\s.,;:!?'"‘’“”()_/–—-](?!\d)|(?<=[^\W\d])[\s_-](?=\d)""")


def similar_keys_caveats(column: str, keys: Iterable[str]) -> list[Caveat]:
    """Return a warning that names the keys that differ only in case, accents, spaces or punctuation, if any do."""
    spellings: defaultdict[str, list[str]] = defaultdict(list)
    for key in dict.fromkeys(keys):
        spellings[_essence(key)].append(key)
    groups = [group for essence, group in spellings.items() if essence and len(group) > 1]
    if not groups:
        return []
    named = [
        some([brief(key, MAX_KEY_LENGTH) for key in group], MAX_SPELLINGS_NAMED)
        for group in groups[:MAX_GROUPS_NAMED]
    ]
    if len(groups) > MAX_GROUPS_NAMED:
        named.append(f"and {len(groups) - MAX_GROUPS_NAMED:,} more like these")
    what = f"These keys in `{column}` look alike, but were counted as different keys: {'; '.join(named)}."
    return [Caveat(what, in_file="If they mean the same thing, use one spelling for them in the file.")]


def _essence(key: str) -> str:
    folded = unicodedata.normalize("NFKD", key).casefold()
    return PUNCTUATION.sub("", LATIN_ACCENTS.sub("", folded))
