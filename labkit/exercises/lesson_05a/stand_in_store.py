"""The ``result_store.py`` that a learner's worker imports during the check.

It records each call in its own folder, where files also tell it to hold a call or to fail it; see ``store_control``.
It runs in the worker's process, so it must not import the lab.
"""

import json
import os
import re
import threading
import time
from pathlib import Path

WORKER_VARIABLE = "WORKER_NAME"
CALLS = "calls-{process}.jsonl"
HOLD = "hold-{subject}"  # the subject is a worker's name, or the start of a task's range
FAIL = "fail-{subject}"
BEGUN = "begun"
FAILED = "failed"
SAVED = "saved"
SAVE_SECONDS = 0.02

_folder = Path(__file__).parent
_lock = threading.Lock()


def save_result(task: object, result: object) -> None:
    """Record the result, once the check allows it. Raises TimeoutError if the check has asked for that."""
    worker = os.environ[WORKER_VARIABLE]
    subjects = [worker, *re.findall(r"\b\d{1,9}\b", str(task))]
    _record(BEGUN, worker, task, result)
    time.sleep(SAVE_SECONDS)
    for subject in subjects:
        order_to_fail = _folder / FAIL.format(subject=subject)
        if order_to_fail.exists():
            order_to_fail.unlink(missing_ok=True)
            _record(FAILED, worker, task, result)
            raise TimeoutError("the database didn't respond")
    while any((_folder / HOLD.format(subject=subject)).exists() for subject in subjects):
        time.sleep(SAVE_SECONDS)
    _record(SAVED, worker, task, result)


def _record(state: str, worker: str, task: object, result: object) -> None:
    line = json.dumps({"state": state, "worker": worker, "task": str(task), "result": str(result)})
    path = _folder / CALLS.format(process=os.getpid())
    with _lock, path.open("a", encoding="utf-8") as file:
        file.write(f"{line}\n")
