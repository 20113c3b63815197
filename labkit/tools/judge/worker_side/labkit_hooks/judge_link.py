"""The part of the hooks that both frameworks share: read the judge's plan, report back, and slow down a task.

The plan is JSON in an environment variable. Its keys are all optional:

``task``    the name of the task to slow down
``takes``   the seconds that the task takes by itself
``json``    true if the judge's messages are JSON, whatever the app's own format is
``report``  a file to append reports to, one JSON object per line
``calls``   calls of the task to publish once the worker is ready
"""

from __future__ import annotations

import contextlib
import inspect
import json
import os
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from pathlib import Path
from typing import Any, NoReturn
from urllib.parse import urlsplit

PLAN_VARIABLE = "LABKIT_JUDGE_PLAN"
URL_VARIABLE = "LABKIT_JUDGE_URL"
# In a message's headers or options: how long the task should take, and whether it should fail.
SECONDS_KEY = "labkit_seconds"
FAIL_KEY = "labkit_fail"
SLEEP_STEP = 0.05  # seconds: dramatiq's time limit can only interrupt a thread between two system calls

plan: dict[str, Any] = json.loads(os.environ.get(PLAN_VARIABLE, "{}"))


def report(**content: object) -> None:
    """Tell the judge something, if it has asked for reports."""
    if "report" in plan:
        with Path(plan["report"]).open("a", encoding="utf-8") as file:
            file.write(json.dumps(content) + "\n")


def refuse(what: str, do: str) -> NoReturn:
    """Stop the worker, and tell the judge why."""
    report(problem=what, do=do)
    raise SystemExit(f"Error: {what} {do}")


@contextlib.contextmanager
def refusing_on_error(action: str, do: str) -> Iterator[None]:
    """Stop the worker if the block fails. Celery would only log the error, and start the worker unchecked."""
    try:
        yield
    except Exception as error:
        refuse(f"The judge could not {action}: {type(error).__name__}: {error}.", do)


def check_addresses(addresses: Iterable[tuple[str, int]], do: str) -> None:
    """Stop the worker unless it is about to connect to the judge's broker and no other."""
    judge = urlsplit(os.environ[URL_VARIABLE])
    for host, port in addresses:
        if host not in (judge.hostname, "localhost") or port != judge.port:
            refuse(
                f"The app is configured for the broker at {host}:{port}, not for the judge's broker."
                " The worker was stopped before it connected, and no task was published.",
                do,
            )


def chosen_task(names: Mapping[str, str]) -> str | None:
    """Return the task that the plan names. ``names`` has each task's name and its function's full name."""
    wanted = plan.get("task")
    if wanted is None or wanted in names:
        return wanted
    matches = [name for name, function in names.items() if wanted == function or name.endswith(f".{wanted}")]
    return matches[0] if len(matches) == 1 else None


def parameters_of(function: Callable[..., Any]) -> str:
    """Return the names of a function's parameters, separated by commas."""
    try:
        return ", ".join(inspect.signature(function).parameters)
    except (TypeError, ValueError):
        return "…"


def slowed_down(function: Callable[..., Any], current: Callable[[], tuple[str, Mapping[str, Any]]]) -> Any:
    """Wrap a task's function so that it obeys the judge. ``current`` returns the running task's id and options."""

    def run(*args: Any, **kwargs: Any) -> Any:
        task_id, options = current()
        started = time.monotonic()
        end = started + float(options.get(SECONDS_KEY, 0))
        # The delay comes first, so that a task that is interrupted hasn't had its effect yet.
        _sleep_until(end - plan.get("takes", 0))
        try:
            if options.get(FAIL_KEY):
                raise RuntimeError("labkit judge made this task fail on purpose")
            result = function(*args, **kwargs)
        except Exception as error:
            report(ran=task_id, seconds=time.monotonic() - started, error=f"{type(error).__name__}: {error}")
            raise
        report(ran=task_id, seconds=time.monotonic() - started, error="")
        _sleep_until(end)
        return result

    return run


def _sleep_until(moment: float) -> None:
    while (remaining := moment - time.monotonic()) > 0:
        time.sleep(min(remaining, SLEEP_STEP))


def calls_to_publish() -> list[dict[str, Any]]:
    """Return the plan's calls to the first of the worker's processes that asks, and none to the others."""
    if not plan.get("calls"):
        return []
    try:
        Path(plan["report"]).with_suffix(".published").touch(exist_ok=False)
    except FileExistsError:
        return []
    return list(plan["calls"])
