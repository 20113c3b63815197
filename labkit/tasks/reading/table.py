"""Open a file, a DataFrame or a list of records as a table."""

import contextlib
import csv
import io
import itertools
import json
import lzma
import re
import tarfile
import zipfile
import zlib
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import IO, Any

import pandas as pd
from pandas.io.common import get_handle  # type: ignore[import-not-found]  # pandas-stubs leaves it out
from python_calamine import CalamineError, CalamineWorkbook, SheetTypeEnum

from labkit.base import checks
from labkit.base.decoding import encoding_of
from labkit.base.words import plural
from labkit.errors import UsageError
from labkit.tasks.reading import logs
from labkit.tasks.reading.column_names import is_duration, is_known, unit_of
from labkit.tasks.reading.decimal_commas import NUMBER_WITH_COMMA, is_one_column
from labkit.tasks.reading.values import EMPTY, VALUE
from labkit.tasks.task import MAX_COUNT

SHEETS = (".xlsx", ".xlsm", ".xlsb", ".xls", ".ods")
# pandas raises ImportError for a format whose package isn't installed, such as .zst.
COMPRESSION_ERRORS = (zlib.error, lzma.LZMAError, zipfile.BadZipFile, tarfile.TarError, ImportError)
UNREADABLE = (OSError, EOFError, ValueError, RecursionError, *COMPRESSION_ERRORS)
SAMPLE_BYTES, SAMPLE_ROWS = 256 * 1024, 60  # from which encoding, separator, header and columns are inferred
# As opposed to a line of a log, such as "[2026-11-02 09:00:03] …" or "[INFO] …".
JSON_START = re.compile(r'\{|\[\s*(?:[\[\]{"]|(?:-?[\d.]+(?:[eE][+-]?\d+)?|null)\s*(?:,|\]\s*$)|$)')
MAX_LATER_FIELDS = 20
MAX_RECORD_FIELDS = 20  # of an object of numbers that is one task, rather than a number for each task
MAX_TITLE_ROWS = 2  # that are as wide as the table
CHUNK_ROWS = 100_000  # parsed at a time, so that the other columns take no memory


@dataclass
class Table:
    """The first rows of a table, and a function that returns some of its columns as a whole.

    The index is the number of each row in the file. In a ``local`` table, one for people, "1.234" may be a thousand.
    ``assumed`` is a clause for the user if the layout of the table had to be guessed. ``log_lines`` has the log
    messages that have been skipped so far, by line number.
    """

    sample: pd.DataFrame
    load: Callable[[list[str]], pd.DataFrame]
    local: bool = True
    assumed: str = ""
    log_lines: dict[int, str] = field(default_factory=dict)


def open_table(source: Any, sheet: str | None, decimal: str = "") -> Table:
    """Return the table in a source; ``decimal`` is "point" or "comma" if known. UsageError if there is no table."""
    if isinstance(source, pd.Series):
        source = source.to_frame("duration" if source.name is None else source.name)
    if isinstance(source, pd.DataFrame):
        frame = source.rename(columns=lambda name: str(name).strip())
        return Table(frame.head(SAMPLE_ROWS), frame.__getitem__)
    if not isinstance(source, Path):
        if not isinstance(source, Iterable):
            raise checks.refused("source", source, "Pass a file path, a DataFrame or a list of records.")
        return _from_records(list(source))
    if source.suffix.lower() in SHEETS:
        return _from_sheet(source, sheet)
    beginning, encoding = read_beginning(source)
    text = beginning.lstrip()
    if not text:
        raise UsageError(f"{source.name} is empty.", do="Export the tasks again.")
    lines = list(io.StringIO(beginning, newline=None))
    is_json_lines = bool(re.match(r"\{.*\},?\s*[\r\n]\s*\{", _without_later_log_lines(text)))
    is_json = bool(JSON_START.match(text))
    if (is_json_lines or not is_json) and logs.is_celery_log(lines):
        return _from_celery_log(source, encoding)
    if not is_json:
        if re.match(r"(?:```|//|#).*\s+(?:\[\s*)?\{\s*\"", text):
            raise UsageError(
                f"{source.name} has a comment or a code fence before its JSON.",
                do="Remove everything but the JSON.",
            )
        logs.refuse_other_log(source.name, lines)
        return _from_csv(source, encoding, lines, decimal)
    if is_json_lines:
        return _from_json_lines(source, encoding)
    with opened(source) as file:
        document = json.loads(file.read().decode(encoding, errors="replace"))
        return _from_durations_by_name(document) or _from_records(_records(document))


def _without_later_log_lines(text: str) -> str:
    first, *others = text.splitlines(keepends=True)
    return first + "".join(line for line in others if not logs.LOG_LINE.match(line))


@contextlib.contextmanager
def opened(path: Path) -> Iterator[IO[bytes]]:
    """Open a file, also a compressed one. UsageError if that, or what is done with it, fails."""
    try:
        with get_handle(path, "rb", compression="infer", is_text=False) as handles:
            yield handles.handle
    except UsageError:
        raise
    except UNREADABLE as error:
        reason = (getattr(error, "strerror", None) or str(error)).rpartition("C error: ")[2].strip()
        raise UsageError(f"{path} can't be read: {reason}.", do="Export the tasks again, as CSV.") from error


def read_beginning(path: Path) -> tuple[str, str]:
    """Return the beginning of a text file, and the file's encoding."""
    with opened(path) as file:
        head = file.read(SAMPLE_BYTES)
    encoding = encoding_of(head)
    return head.decode(encoding, errors="ignore"), encoding


def _from_celery_log(path: Path, encoding: str) -> Table:
    with opened(path) as file, io.TextIOWrapper(file, encoding, errors="replace") as lines:
        frame = logs.read_celery_log(path.name, lines)
    assumed = "The file is a Celery log, which only has runtimes for tasks that succeeded"
    return Table(frame.head(SAMPLE_ROWS), frame.__getitem__, local=False, assumed=assumed)


# --- text with separators --------------------------------------------------------------------


def _from_csv(path: Path, encoding: str, lines: list[str], decimal: str) -> Table:
    named = re.match(r"\s*sep=(.)\n", "".join(lines[:SAMPLE_ROWS]))
    csv.field_size_limit(SAMPLE_BYTES)
    heads = {
        each: list(itertools.islice(csv.reader(lines, delimiter=each, skipinitialspace=True), SAMPLE_ROWS))
        for each in (named[1] if named else ",;\t|")
    }
    spaced = [line.split() for line in lines[:SAMPLE_ROWS]]
    separator = max(heads, key=lambda each: _regularity(heads[each]))
    if separator == "," and not named:
        separator = _separator_beside_decimal_commas(heads) or separator
    if not _regularity(heads[separator]) and _has_fixed_width(spaced):
        separator, heads = r"\s+", {r"\s+": spaced}
    assumed = ""
    if separator == "," and not named:
        has_one_column, assumed = is_one_column(lines, decimal)
        if has_one_column:
            separator = ";"
    first, names = find_header(heads[separator])
    options: dict[str, Any] = {
        "sep": separator, "header": None, "names": names, "index_col": False, "dtype": "str", "keep_default_na": False,
        "skipinitialspace": True, "skip_blank_lines": False,
    }  # fmt: skip

    log_lines: dict[int, str] = {}

    def without_log_lines(chunk: pd.DataFrame) -> pd.DataFrame:
        chunk.index += first + 1
        messages = logs.log_lines(chunk, separator) if len(separator) == 1 else {}
        log_lines.update(messages)
        # An empty row keeps its place, so that no bad row moves down into what counts as the footer.
        chunk.loc[list(messages)] = ""
        return chunk

    def load(columns: list[str], rows: int = MAX_COUNT + 1) -> pd.DataFrame:
        # pandas miscounts the rows to skip if lines end in a bare carriage return, so Python translates them.
        with opened(path) as file, io.TextIOWrapper(file, encoding, errors="replace") as text:
            chunks = pd.read_csv(text, skiprows=first, nrows=rows, chunksize=CHUNK_ROWS, **options)
            return pd.concat([without_log_lines(chunk)[columns] for chunk in chunks])

    for number, row in enumerate(heads[separator][first:], first + 1):
        if any(row[len(names) :]):
            width = plural(len(names), "column")
            what = f"Row {number} of {path.name} has {len(row)} values, but the table has only {width}."
            raise UsageError(what, do=f"Put quotes around any value that contains {separator!r}.")
    # Programs separate by commas, "|" and spaces, and people's spreadsheets by what their numbers leave free.
    return Table(load(names, SAMPLE_ROWS), load, separator in ";\t", assumed, log_lines)


def _has_fixed_width(rows: list[list[str]]) -> bool:
    """Return True if these lines, split at spaces, are a table, and not one column with a header of several words."""
    first, names = find_header(rows)
    return sum(map(is_known, names)) > 1 and any(len(row) > 1 for row in rows[first:])


def _separator_beside_decimal_commas(heads: Mapping[str, list[list[str]]]) -> str:
    """Return the semicolon or tab that splits all rows alike, as in "0,5;acme"; "" if a comma isn't in a number."""
    for separator in ";\t":
        cells = [cell for row in heads[separator] for cell in row if "," in cell]
        if _regularity(heads[separator]) > 1 and all(
            NUMBER_WITH_COMMA.fullmatch(cell.strip()) for cell in cells
        ):
            return separator
    return ""


def _regularity(rows: list[list[str]]) -> float:
    """Return a score: the more rows have the same number of cells, the likelier is this separator."""
    widths = Counter(len(row) for row in rows if any(row))
    width, often = max(widths.items(), key=lambda pair: (pair[0] > 1, pair[1], pair[0]), default=(1, 0))
    return 0.0 if width == 1 else often / sum(widths.values()) + width / 1000


def find_header(rows: Sequence[Sequence[Any]]) -> tuple[int, list[str]]:
    """Return the index of the first row of values, and the names of the columns.

    Above the header there may be titles and notes, below it a line or units; a file of numbers has none.
    """
    texts = [[str(cell).strip().lstrip("\ufeff") for cell in row] for row in rows]
    filled = [[cell for cell in row if not re.fullmatch(EMPTY, cell, re.IGNORECASE)] for row in texts]
    usual = Counter(filter(None, map(len, filled))).most_common(1)
    wide = max(2, usual[0][0] / 2) if usual and usual[0][0] > 1 else 1
    values = [sum(map(bool, map(VALUE.fullmatch, row))) for row in filled]
    # A table of durations alone has one value in each row, and so has a title with a date above its header.
    usual_values = Counter(filter(None, values)).most_common(1)
    needed = min(2, wide, usual_values[0][0] if usual_values else 2)
    below_titles = 0
    if needed == 1:
        headers = (at for at, row in enumerate(filled) if not values[at] and any(map(is_duration, row)))
        below_titles = next(headers, 0)
    until = next((at for at in range(below_titles, len(rows)) if values[at] >= needed), len(rows))
    heads = [at for at in range(until) if len(filled[at]) >= wide]
    if not heads and until and len(texts[until - 1]) == 2 and not texts[until - 1][0] and filled[until - 1]:
        heads = [until - 1]  # pandas writes no name above its index
    if not heads:
        return until, [f"column {number}" for number, _ in enumerate([*texts, [""]][until], 1)]
    # The header is the last row above the values, unless the table itself consists of words.
    full_rows = [at for at in heads if len(filled[at]) >= usual[0][0]]
    is_text = len(full_rows) > MAX_TITLE_ROWS + sum(map(bool, values)) or not any(values)
    if is_text:
        head = max(full_rows or heads, key=lambda at: (sum(map(is_known, filled[at])), -at))
    else:
        head = max(heads, key=lambda at: (sum(map(is_known, filled[at])), not values[at], at))
    first = next((at for at in range(head + 1, len(rows)) if values[at]), len(rows))
    if needed == 1 or is_text:
        # The only value of the first task may be missing or wrong, and that row is no part of the header.
        first = next((at for at in range(head + 1, first) if not _continues_header(filled[at])), first)
    names: list[str] = []
    for number, (name, *below) in enumerate(itertools.zip_longest(*texts[head:first], fillvalue=""), 1):
        name = " ".join([name or f"column {number}", *(cell for cell in below if unit_of(f"in {cell}"))])
        names.append(f"{name} ({number})" if name in names else name)
    return first, names


def _continues_header(cells: list[str]) -> bool:
    """Return True for a row of units, or a line such as "---+---"."""
    return all(unit_of(f"in {cell}") or not any(map(str.isalnum, cell)) for cell in cells)


# --- workbooks -------------------------------------------------------------------------------


def _from_sheet(path: Path, name: str | None) -> Table:
    """Return the table of the sheet with this name, or of the longest one: the others are notes and charts."""
    try:
        book = CalamineWorkbook.from_path(path)
    except (OSError, CalamineError) as error:
        raise UsageError(
            f"{path} can't be read: {error}.", do="Save it again, or export it as CSV."
        ) from error
    names = [one.name for one in book.sheets_metadata if one.typ == SheetTypeEnum.WorkSheet]
    if name not in (None, *names):
        raise UsageError(f"{path.name} has no sheet named {name!r}.", do=f"Use one of {', '.join(names)}.")
    sheet = max(
        (book.get_sheet_by_name(each, load_merged_cells=False) for each in names if name in (None, each)),
        key=lambda one: one.height,
    )
    first, titles = find_header(list(itertools.islice(sheet.iter_rows(), SAMPLE_ROWS)))

    def load(columns: list[str], until: int | None = None) -> pd.DataFrame:
        places = [titles.index(each) for each in columns]
        rows = itertools.islice(sheet.iter_rows(), first, until)
        cells = list(itertools.chain.from_iterable([row[place] for place in places] for row in rows))
        table = {each: cells[at :: len(columns)] for at, each in enumerate(columns)}
        return pd.DataFrame(table, range(first + 1, first + 1 + len(cells) // len(columns)))

    return Table(load(titles, first + SAMPLE_ROWS), load)


# --- records ---------------------------------------------------------------------------------


def _from_records(records: list[Any]) -> Table:
    """Return a table of dictionaries, whose nested fields are named with dots, or of a list of durations."""
    if records and all(checks.is_number(record) for record in records):
        return open_table(pd.DataFrame({"duration": records}), None)
    if not all(isinstance(one, dict) for one in records[:SAMPLE_ROWS]):
        raise UsageError(
            "The list doesn't contain tasks.", do="Provide a record or a duration for each task."
        )
    sample = _with_later_fields(pd.json_normalize(records[:SAMPLE_ROWS]), [records])
    return Table(sample, lambda columns: _fields(records, columns), local=False)


def _from_durations_by_name(document: Any) -> Table | None:
    """Return the tasks of a JSON object such as {"test_a": 0.5, "test_b": 6}, or None for any other document."""
    while isinstance(document, dict) and len(document) == 1:
        (document,) = document.values()
    if not isinstance(document, dict):
        return None
    durations = [value for value in document.values() if value is not None]
    if not durations or not all(map(checks.is_number, durations)):
        return None
    if len(document) <= MAX_RECORD_FIELDS and (
        any(map(is_duration, document)) or sum(map(is_known, document)) > 1
    ):
        return None
    frame = pd.DataFrame({"name": list(document), "duration": list(document.values())})
    assumed = "Each name in the file is a task, and `duration` is the number beside it"
    return Table(frame.head(SAMPLE_ROWS), frame.__getitem__, local=False, assumed=assumed)


def _with_later_fields(sample: pd.DataFrame, batches: Iterable[list[Any]]) -> pd.DataFrame:
    """Add an empty column for each time or duration that only records beyond the sample have."""
    # Only the objects that have a time already are searched, because payloads may have any number of fields.
    parents = {"", *(str(name).rpartition(".")[0] for name in sample if is_known(name))}
    names: set[str] = set()
    for records in batches:
        for parent in parents:
            objects = (_field(record, parent) for record in records) if parent else records
            fields = set().union(*(fields for fields in objects if isinstance(fields, dict)))
            names.update(f"{parent}.{field}" if parent else str(field) for field in fields)
    later = sorted(name for name in names if name not in sample and is_known(name))
    return sample.reindex(columns=[*sample, *later[:MAX_LATER_FIELDS]])


def _fields(records: Iterable[Any], columns: list[str]) -> pd.DataFrame:
    found = [one for one in records if isinstance(one, dict)]
    get = _field if any("." in name for name in columns) else dict.get  # much faster
    return pd.DataFrame({name: [get(one, name) for one in found] for name in columns})


def _field(record: Any, name: str) -> Any:
    """Return a field of a record, also a nested one such as "_source.runtime"; None if it is missing."""
    outer, _, inner = name.partition(".")
    if not inner or not isinstance(record, dict) or name in record:
        return record.get(name) if isinstance(record, dict) else None
    return _field(record.get(outer), inner)


def _records(found: Any) -> list[Any]:
    """Return the records in a JSON document: its longest list of objects, or an object whose values are records."""
    if isinstance(found, list):
        return found
    values = list(found.values()) if isinstance(found, dict) else []
    if len(values) > 1 and all(isinstance(value, dict) for value in values):
        return values  # by id, as Flower's /api/tasks answers
    inner = [_records(value) for value in values if isinstance(value, dict | list)]
    return max((each for each in inner if each and isinstance(each[0], dict)), key=len, default=[found])


def _from_json_lines(path: Path, encoding: str) -> Table:
    log_lines: dict[int, str] = {}

    def json_lines(file: IO[bytes]) -> Iterator[str]:
        for number, line in enumerate(io.TextIOWrapper(file, encoding, errors="replace"), 1):
            # A record behind a log's prefix may be a task.
            if "{" not in line and logs.LOG_LINE.match(line):
                log_lines[number] = line.strip()
            else:
                yield line.strip().rstrip(",")

    def batches(size: int) -> Iterator[list[Any]]:
        with opened(path) as file:
            lines = json_lines(file)
            while batch := list(itertools.islice(lines, size)):
                try:
                    records = json.loads(f"[{','.join(filter(None, batch))}]")  # faster than each by itself
                except json.JSONDecodeError as error:
                    what = f"{error.msg} in a line of JSON, after {error.doc[1 : error.pos][-40:]!r}"
                    raise ValueError(what) from error
                yield records

    def load(columns: list[str]) -> pd.DataFrame:
        return pd.concat([_fields(batch, columns) for batch in batches(CHUNK_ROWS)], ignore_index=True)

    sample = _from_records(next(batches(SAMPLE_ROWS))).sample
    return Table(_with_later_fields(sample, batches(CHUNK_ROWS)), load, local=False, log_lines=log_lines)
