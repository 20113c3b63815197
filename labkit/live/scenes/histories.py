"""Provide the history of a task that is clicked in the picture."""

import html
from dataclasses import replace

from labkit.errors import UsageError
from labkit.ledger import Ledger
from labkit.live.state.run_state import RunState
from labkit.results.one_run.task_history import task_histories, task_history

# A larger run's histories would make the page too big, so they are only available from the kernel.
MAX_TASKS = 250
MAX_EVENTS = 20_000


def all_histories(state: RunState) -> list[tuple[str, str]]:
    """Return the label and the history (HTML) of every task, by its number; nothing for a large run."""
    if len(state.state) > MAX_TASKS or state.event_count > MAX_EVENTS:
        return []
    histories = task_histories(state.ledger, state.ledger.task_ids()[: len(state.state)], state.scaling)
    return [
        (state.label(number), replace(found, title=_title(state, number)).markup())
        for number, found in enumerate(histories.values())
    ]


def _title(state: RunState, number: int) -> str:
    dispatch = state.observations.dispatch
    # The picture's clock is converted after a speed-up, but a history lists the times as they were recorded.
    clock = " (in real time)" if dispatch is not None and dispatch.speed_up != 1 else ""
    return f"Task {state.label(number)}{clock}"


def history(ledger: Ledger, task: int | str) -> str:
    """Return the history of a task as HTML, or why there is none; ``task`` is its number in the ledger or its label."""
    state = RunState(ledger)
    ledger = state.ledger
    numbers = range(len(ledger.task_ids()))
    if isinstance(task, str):
        wanted = task.strip()
        if not wanted:
            return ""
        number = next((number for number in numbers if state.label(number) == wanted), None)
    else:
        wanted = str(task)
        number = task if task in numbers else None
    try:
        if number is None:
            return task_history(ledger, wanted).markup()
        task_id = ledger.task_id(number)
        return replace(
            task_histories(ledger, [task_id], state.scaling)[task_id], title=_title(state, number)
        ).markup()
    except UsageError as error:
        return html.escape(str(error))
