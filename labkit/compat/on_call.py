"""Accept the names that earlier releases had for the causes in *On call*."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from labkit.compat.aliases import replaces
from labkit.exercises import on_call

OLD_CAUSES = {
    "round and round": "requeue loop",
    "no answer": "missing reject",
    "the pill": "double ack",
    "another name": "wrong queue name",
    "one has it all": "no prefetch limit",
}


@replaces(on_call, "start")
def _start(start: Callable[..., Any], lab: Any, cause: str = "") -> Any:
    return start(lab, OLD_CAUSES.get(cause, cause))
