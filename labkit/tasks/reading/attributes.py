"""Read each task's key, class and priority from the columns of a table."""

import hashlib
import re
import unicodedata
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field

import numpy as np
import numpy.typing as npt
import pandas as pd

from labkit.base import checks
from labkit.base.words import brief, plural, some
from labkit.errors import UsageError
from labkit.tasks.reading.caveat import Caveat
from labkit.tasks.reading.similar_keys import similar_keys_caveats
from labkit.tasks.task import MAX_KEY_BYTES, MAX_PRIORITY

NO_COLUMN = "none"  # in place of a column's name: don't read this attribute
# The usual names of each attribute's column, the most specific first.
USUAL_NAMES = {
    "key": ("key", "customer", "tenant", "account", "client", "organi[sz]ation", "org", "user"),
    "task_class": ("class", "type", "kind", "category"),
    "priority": ("priority", "prio", "urgency"),
}
PREFIX = "(?:job|task|message|partition|ordering|shard)?"
SUFFIX = "(?:id|name|key|no|nr|number|code|level)?"
PRIORITY_WORDS = {
    "very low": 0, "lowest": 0, "bulk": 0, "background": 0, "low": 1, "minor": 1,
    "normal": 2, "medium": 2, "moderate": 2, "default": 2, "standard": 2, "false": 2, "no": 2,
    "high": 3, "major": 3, "true": 3, "yes": 3,
    "very high": 4, "highest": 4, "urgent": 4, "critical": 4, "blocker": 5,
}  # fmt: skip
NO_VALUE = ("", "-", "null", "none", "nan", "n/a", "\\n", "<na>")
MIN_ROWS_OF_IDS = 20  # from this many rows, a column in which no value repeats holds IDs and not groups

Codes = npt.NDArray[np.intp]


@dataclass
class Attributes:
    """The key, class and priority of each task (None without a column), and clauses that say what was read."""

    keys: npt.NDArray[np.object_] | None = None
    classes: npt.NDArray[np.object_] | None = None
    priorities: npt.NDArray[np.uint8] | None = None
    understood: list[str] = field(default_factory=list)
    caveats: list[Caveat] = field(default_factory=list)


def find_attribute_columns(
    names: list[str], chosen: Mapping[str, str], taken: Iterable[str]
) -> dict[str, str]:
    """Return the column for each attribute that has one: the ``chosen`` column, or else one with a usual name.

    Columns that are ``taken`` for times are used only if chosen. Raise UsageError if a chosen column doesn't exist.
    """
    unavailable = {*taken, *chosen.values()}
    free = [name for name in names if name not in unavailable]
    columns = {}
    for attribute, words in USUAL_NAMES.items():
        name = chosen.get(attribute) or _find_usual(free, words)
        if name in names:
            columns[attribute] = name
        elif name not in ("", NO_COLUMN):
            raise UsageError(f"There is no column named {name!r}.", do=f"Use one of {some(names, 12)}.")
    return columns


def is_attribute(name: str) -> bool:
    """Return True if this is a usual name for a key, a class or a priority."""
    return any(_find_usual([name], words) for words in USUAL_NAMES.values())


def _find_usual(names: list[str], words: Iterable[str]) -> str:
    for word in words:
        for name in names:
            # Nested JSON has names such as "_source.customer" and "customer.id".
            parts = [re.sub(r"[\W_]", "", part) for part in name.lower().split(".")]
            if any(re.fullmatch(PREFIX + word + SUFFIX, "".join(parts[-depth:])) for depth in (1, 2)):
                return name
    return ""


def read_attributes(rows: pd.DataFrame, columns: Mapping[str, str], chosen: Mapping[str, str]) -> Attributes:
    """Return the attributes in these ``columns`` of the rows.

    A column that was only found by its name is ignored, with a note, if its values make no sense. For a ``chosen``
    column that raises UsageError.
    """
    attributes = Attributes()
    for attribute, name in columns.items():
        codes, values = _distinct_values(rows[name])
        if attribute == "task_class":
            values = _unify_spellings(values)
        count = len(set(values) - {""})
        if not count:
            attributes.understood.append(f"Ignored `{name}` because it is empty")
        elif attribute == "priority":
            _add_priorities(attributes, name, codes, values, is_chosen=bool(chosen.get(attribute)))
        elif count == len(rows) >= MIN_ROWS_OF_IDS and not chosen.get(attribute):
            attributes.understood.append(f"Ignored `{name}` because none of its values repeat")
        elif attribute == "key":
            attributes.keys = _group_names(values)[codes]
            attributes.understood.append(f"Read {plural(count, 'key')} from `{name}`")
            attributes.caveats += similar_keys_caveats(name, values)
        else:
            attributes.classes = _group_names(values)[codes]
            attributes.understood.append(f"Read {plural(count, 'class', 'classes')} from `{name}`")
    return attributes


def _distinct_values(column: pd.Series) -> tuple[Codes, list[str]]:
    """Return each row's index into the list of distinct values, and that list, so that each is converted once."""
    try:
        codes, values = pd.factorize(column)
    except TypeError:
        # JSON may have lists or objects here, which can't be hashed.
        codes, values = pd.factorize(column.map(_as_text, na_action="ignore"))
    texts = [_as_text(value) for value in values]
    if (codes < 0).any():
        texts.append("")
    return codes, texts


def _as_text(value: object) -> str:
    """Return a cell as one line of text; "" if it is empty."""
    # Spreadsheets, and frames with gaps, store the customer 17 as 17.0.
    if isinstance(value, float) and value.is_integer():
        return str(int(value))
    # "é" can be one character or two, depending on the system that wrote it.
    text = unicodedata.normalize("NFC", " ".join(str(value).split()))
    return "" if text.lower() in NO_VALUE else text


def _unify_spellings(values: list[str]) -> list[str]:
    """Spell "Report" and "report" alike. Keys stay as they are, because IDs may differ only in case."""
    spellings: dict[str, str] = {}
    return [spellings.setdefault(unicodedata.normalize("NFKC", value).casefold(), value) for value in values]


def _group_names(values: list[str]) -> npt.NDArray[np.object_]:
    return np.array([_group_name(value) for value in values], dtype=object)


def _group_name(text: str) -> str:
    """Return text from a file as a valid key or class. Long ones are shortened, and stay different."""
    text = checks.encodable(text)
    encoded = text.encode()
    if len(encoded) <= MAX_KEY_BYTES:
        return text
    beginning = encoded[: MAX_KEY_BYTES // 2].decode(errors="ignore")
    return f"{beginning}…{hashlib.sha256(encoded).hexdigest()[:12]}"


def _add_priorities(
    attributes: Attributes, name: str, codes: Codes, values: list[str], is_chosen: bool
) -> None:
    """Read a column of priorities: all numbers, all words such as "high", or all levels such as "P1".

    The words "low", "normal", "high" and "urgent" become 1 to 4, and an empty cell among them counts as "normal".
    """
    filled = [value for value in values if value]
    default: float | None
    parse, default, meaning = max(
        (
            (_parse_number, None, "higher numbers first"),
            (_parse_word, PRIORITY_WORDS["normal"], "high before low"),
            (_parse_level, None, "P1 before P2"),
        ),
        key=lambda notation: sum(notation[0](value) is not None for value in filled),
    )
    levels: dict[str, float] = {}
    for value in filled:
        level = parse(value)
        if level is not None:
            levels[value] = level
        elif is_chosen:
            raise UsageError(
                f"The column {name!r} contains {brief(value, 40)}, which can't be ranked against the other priorities.",
                do="Use either numbers (higher ones go first) or words such as high, normal and low.",
            )
        else:
            attributes.understood.append(f"Ignored `{name}` because {brief(value, 40)} can't be ranked")
            return
    if default is None:
        # A task without a priority goes last.
        lowest = min(levels.values())
        default = 0 if lowest >= 0 else lowest - 1
    attributes.priorities = _fit_priorities(np.array([levels.get(value, default) for value in values]))[codes]
    attributes.understood.append(f"Read priorities from `{name}` ({meaning})")


def _parse_number(text: str) -> float | None:
    if re.fullmatch(r"[+-]?\d{1,20}(?:[.,]\d+)?", text):
        return float(text.replace(",", "."))
    return None


def _parse_word(text: str) -> float | None:
    """Return the level of "high", "VERY_HIGH" or "2 - High"."""
    words = re.findall(r"[^\W\d_]+", unicodedata.normalize("NFKC", text).lower())
    return PRIORITY_WORDS.get(" ".join(words))


def _parse_level(text: str) -> float | None:
    if re.fullmatch(r"[Pp]\d{1,3}", text):
        return -int(text[1:])
    return None


def _fit_priorities(levels: npt.NDArray[np.float64]) -> npt.NDArray[np.uint8]:
    """Return the levels unchanged if AMQP can express them, and otherwise their ranks, scaled to fit."""
    if levels.min() >= 0 and levels.max() <= MAX_PRIORITY and not (levels % 1).any():
        return levels.astype(np.uint8)
    distinct, ranks = np.unique(levels, return_inverse=True)
    return (ranks * min(len(distinct), MAX_PRIORITY + 1) // len(distinct)).astype(np.uint8)
