"""Tell errors in a learner's code from errors in the lab, and describe them with the learner's own line."""

import linecache
import traceback
from types import CodeType

from labkit.clients.connection_classes import advice_for_error
from labkit.exercises.shared.channels import code_objects


def raised_by(answer: object, error: BaseException) -> bool:
    """Return True if the answer's own code was running when the error was raised."""
    code = _code_of(answer)
    own_code = [*code_objects(code)] if code else []
    return any(frame.f_code in own_code for frame, _ in traceback.walk_tb(error.__traceback__))


def describe_error(answer: object, error: BaseException) -> str:
    """Return the error's type and message, followed by the learner's line that raised it, if there is one."""
    description = f"{type(error).__name__}: {error}"
    filename = getattr(_code_of(getattr(answer, "__wrapped__", answer)), "co_filename", None)
    for frame in reversed(traceback.extract_tb(error.__traceback__)):
        if frame.filename == filename:
            line = (frame.line or linecache.getline(frame.filename, frame.lineno or 0)).strip()
            if line:
                description += f"\nin this line: {line}"
            break
    if advice := advice_for_error(error):
        description += f"\n{advice}"
    return description


def _code_of(answer: object) -> CodeType | None:
    """Return the code of a function or a generator; None for any other answer."""
    return getattr(answer, "__code__", None) or getattr(answer, "gi_code", None)
