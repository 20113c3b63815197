"""Define the notes that a runner records about routine matters, and recognize them in a run.

A run has its notes only as sentences, whose endings vary, so their beginnings identify them.
"""

from labkit.results.run_facts.conditions import Conditions

SPLIT_NOTE = "Tasks that take less time than average count as short."
PRIORITY_NOTE = "The tasks had no priorities, so the {} ones were given a higher priority."
OVERHEAD_NOTE = "The model adds {}."
_SPLIT = "Tasks that take less "
_PRIORITY = "The tasks had no priorities, "
_OVERHEAD = "The model adds "


def has_added_classes(conditions: Conditions) -> bool:
    """Return True if the lab split the tasks into short and long ones, because the user gave them no classes."""
    return any(note.startswith(_SPLIT) for note in conditions.notes)


def has_added_priorities(conditions: Conditions) -> bool:
    """Return True if the lab chose the tasks' priorities, because the user gave them none."""
    return any(note.startswith(_PRIORITY) for note in conditions.notes)


def is_routine(note: str) -> bool:
    """Return True if the note only describes how the lab set up the run."""
    return note.startswith((_SPLIT, _PRIORITY, _OVERHEAD))
