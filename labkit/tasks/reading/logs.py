"""Read the tasks in the log of a Celery worker, and recognize other logs so that they can be refused clearly.

Log messages between the rows of a table are recognized too, so that they can be skipped.

Celery's lines may be color-coded, formatted as JSON, or prefixed by Docker, Kubernetes or journald.
"""

import re
from collections.abc import Iterable, Mapping

import pandas as pd

from labkit.base.words import called, plural
from labkit.errors import UsageError
from labkit.tasks.reading.column_names import is_known
from labkit.tasks.reading.values import VALUE

# Celery 5.1 and later log "Task NAME[ID] received", earlier versions "Received task: NAME[ID]".
TASK = r"[^\s\[\]]{1,300}\[([^\s\[\]]{1,200})\]"
TASK_EVENT = re.compile(
    rf"Received task: {TASK}|Task {TASK} (?:received|succeeded in (\d+(?:\.\d+)?(?:e-\d+)?)s)"
)
CELERY_LINE = re.compile(
    r"(?:DEBUG|INFO|WARNING|ERROR|CRITICAL)/(?:MainProcess|\w*PoolWorker-\d+)\]|celery@\S+ v\d"
)
DATE_AND_TIME = (
    r"(?:\d{4}[-/]\d\d[-/]\d\d|\d\d?[./-]\w{2,3}[./-]\d{4}|[A-Z][a-z]{2} \d\d?, \d{4} @)[T :]\d\d:\d\d:\d\d"
    r"(?:\.\d+|,\d{3}(?!\d))?(?:Z|[+-]\d\d:?\d\d)?"
)
# Docker and journald put their own timestamp first, but Celery's is closer to the event.
TIMESTAMPS = (re.compile(rf"\[({DATE_AND_TIME}): "), re.compile(f"({DATE_AND_TIME})"))
JSON_TIMESTAMP = re.compile(
    rf'"(?:@?timestamp|asctime|time|ts|created)": ?"?({DATE_AND_TIME}|\d{{10,13}}(?:\.\d+)?)'
)
COLOR_CODE = re.compile(r"\x1b\[[\d;]*m")
CLOCK = re.compile(r"\d:\d\d:\d\d")
# A level, a time in brackets, key=value, or a few words in a row.
LOG_MARK = re.compile(
    r"(?i)(?:^|[ \[])(?:debug|info|warn(?:ing)?|error|fatal)[\]:/ ]|\[[^\[\]]{0,30}:\d\d:\d\d[^\[\]]{0,30}\]"
    r"|(?:^| )\w+=\S|:\d\d\S{0,20} +[a-z][\w.:\[\]()-]+ [^,;|\t]{10}"
)
LEVELS = ("DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL", "CRITICAL")
# How a log message begins: with a tag in brackets or a level, perhaps after the time, and then words.
LOG_LINE = re.compile(
    rf"(?:{DATE_AND_TIME}[\s:|-]+)?(?:\[[^\[\]{{}}\"]+\]|(?:{'|'.join(LEVELS)})\b).*[^\W\d]"
)
MAX_QUOTED_LENGTH = 40  # characters
SAMPLE_LINES = 60
MAX_LINE_LENGTH = 500  # characters that are looked at to tell a log from a table
EXPORT = "Export a CSV or JSON file with a row for each task and the columns enqueued_at, started_at and finished_at."


def is_celery_log(lines: list[str]) -> bool:
    """Return True if these first lines of a file are from a Celery worker, and not a table that quotes one."""
    if not any(TASK_EVENT.search(line) or CELERY_LINE.search(line) for line in lines):
        return False
    return _known_names(lines[0]) < 2 or bool(TASK_EVENT.search(lines[0]))


def refuse_other_log(name: str, lines: list[str]) -> None:
    """Raise UsageError if these first lines of a file are messages with a time each, rather than a table."""
    # Indented lines continue a message, as in a traceback.
    entries = [line[:MAX_LINE_LENGTH] for line in lines[:SAMPLE_LINES] if line[:1].strip()]
    messages = [line for line in entries if CLOCK.search(line) and LOG_MARK.search(line)]
    has_header = any(_known_names(line) for line in entries if not CLOCK.search(line))
    if 2 * len(messages) > len(entries) and not has_header:
        raise UsageError(f"{name} looks like a log, but only Celery worker logs are supported.", do=EXPORT)


def log_lines(rows: pd.DataFrame, separator: str) -> dict[int, str]:
    """Return the rows of a table that are log messages, by their index.

    A message doesn't reach the last column, and has no number or time in another cell. So a task with a wrong or a
    missing value is never taken for one.
    """
    if len(rows.columns) < 2:
        return {}
    short = rows[rows.iloc[:, -1].fillna("") == ""].fillna("")
    beginnings = short.iloc[:, 0] + separator + short.iloc[:, 1]
    # This is much faster than looking at each row, and most tables have no messages.
    text = "".join(beginnings.to_numpy(object))
    if not any(mark in text for mark in ("[", *LEVELS)):
        return {}
    messages = {}
    for index, first, *others in short[beginnings.map(LOG_LINE.match).notna()].itertuples():
        # Python's logging puts a comma before the milliseconds.
        if separator == "," and re.fullmatch(DATE_AND_TIME, first):
            first += separator + others.pop(0)
        if LOG_LINE.match(first) and not any(map(VALUE.fullmatch, others)):
            messages[index] = separator.join([first, *others]).rstrip(separator)
    # If most tasks begin in the same way, as in "[nightly] build,12", these are tasks with bad values.
    first_cells = rows.iloc[:, 0].drop(list(messages)).head(SAMPLE_LINES).fillna("")
    lookalikes = sum(bool(LOG_LINE.match(cell)) for cell in first_cells)
    return {} if 2 * lookalikes > len(first_cells) else messages


def skipped_note(lines: Mapping[int, str]) -> str:
    """Return a sentence, without its period, about the log messages with these line numbers; "" if there are none."""
    if not lines:
        return ""
    first = min(lines)
    example = f"line {first:,}, {called(lines[first], MAX_QUOTED_LENGTH)!r}"
    if len(lines) == 1:
        return f"Skipped {example}, which looks like a log message"
    return f"Skipped {plural(len(lines), 'line')} that look like log messages, such as {example}"


def _known_names(line: str) -> int:
    """Return how many names of time columns a line has, if it is read as a header."""
    line = line[:MAX_LINE_LENGTH]
    cells = re.split(r"[,;|\t]", line)
    if len(cells) == 1:
        cells = line.split()
    return sum(is_known(cell) for cell in cells if not CLOCK.search(cell))


def read_celery_log(name: str, lines: Iterable[str]) -> pd.DataFrame:
    """Return a row for each delivery of a task, with the columns "received", "succeeded" and "runtime" as text.

    The index is the line number. Celery logs no runtime for a task that failed. Raise UsageError if none succeeded.
    """
    events = []
    for number, line in enumerate(lines, 1):
        line = COLOR_CODE.sub("", line).replace("\N{NO-BREAK SPACE}", " ")  # as copied from a web page
        if event := TASK_EVENT.search(line):
            events.append(
                (number, _timestamp(name, number, line, event.start()), event[1] or event[2], event[3])
            )
    if not any(runtime for *_, runtime in events):
        raise UsageError(
            f"{name} is a Celery log, but it has no line such as 'Task NAME[ID] succeeded in 1.5s'.",
            do="Run the worker with --loglevel INFO until some tasks have succeeded.",
        )
    rows: dict[int, list[str | None]] = {}
    unfinished: dict[str, int] = {}  # by task ID, the line of its latest delivery
    for number, timestamp, task_id, runtime in reversed(events) if _is_newest_first(events) else events:
        if runtime is None:
            unfinished[task_id] = number
            rows[number] = [timestamp, None, None]
        else:
            rows.setdefault(unfinished.pop(task_id, number), [None])[1:] = [timestamp, runtime]
    return pd.DataFrame(list(rows.values()), list(rows), ["received", "succeeded", "runtime"], dtype=object)


def _timestamp(name: str, number: int, line: str, message_start: int) -> str:
    """Return the time of a line. A date in the task's result, which follows the message, doesn't count."""
    matches = [pattern.search(line, 0, message_start) for pattern in TIMESTAMPS]
    if line.startswith("{"):
        matches.insert(1, JSON_TIMESTAMP.search(line))
    for match in matches:
        if match:
            return match[1].replace(",", ".") if match[1][0].isdigit() else match[1]
    raise UsageError(
        f"Line {number:,} of {name} is about a Celery task, but has no timestamp before the message.",
        do="Log with Celery's default format, or put %(asctime)s at the start of worker_log_format.",
    )


def _is_newest_first(events: list[tuple[int, str, str, str | None]]) -> bool:
    """Return True if tasks succeed before they are received, as in the export of a log viewer."""
    succeeds_first: dict[str, bool] = {}
    succeeds_last: dict[str, bool] = {}
    for _, _, task_id, runtime in events:
        succeeds_first.setdefault(task_id, runtime is not None)
        succeeds_last[task_id] = runtime is not None
    return sum(succeeds_first.values()) > sum(succeeds_last.values())
