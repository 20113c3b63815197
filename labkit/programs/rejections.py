"""Notice that an experiment's workers reject every task."""

from collections.abc import Sequence

from labkit.programs.diagnosis import Diagnosis, with_advice
from labkit.programs.probe.sitecustomize import MAX_REJECTION_REPORTS
from labkit.programs.probe_reports import ProbeReports
from labkit.programs.tracebacks import last_traceback

# Fewer rejections than this may just be a bad message or two.
MIN_REJECTIONS = 3
# While tasks remain, a good one may still follow. So the rejections must go on for this many seconds, or this often.
STREAK_TIME = 2.0
STREAK_LENGTH = MAX_REJECTION_REPORTS


def diagnose_rejections(
    name: str, workers: Sequence[ProbeReports], *, tasks_remain: bool
) -> Diagnosis | None:
    """Return a diagnosis if these copies of the script ``name`` have done nothing but reject tasks."""
    if any(
        "acknowledged" in worker.first or ("called" in worker.first and not worker.rejections)
        for worker in workers
    ):
        return None
    rejections = [rejection for worker in workers for rejection in worker.rejections]
    bug_count = sum(rejection["bug"] for rejection in rejections)
    is_repeated = len(rejections) >= MIN_REJECTIONS
    if not (is_repeated or bug_count):
        return None
    times = [rejection["time"] for rejection in rejections]
    if tasks_remain and max(times) - min(times) < STREAK_TIME and len(rejections) < STREAK_LENGTH:
        return None
    what = f"{name} has rejected every task it has tried so far."
    kind = "caught bug" if bug_count else "caught error"
    caught = next((worker.first[kind]["traceback"] for worker in workers if kind in worker.first), "")
    traceback = last_traceback(caught)
    if traceback is None:
        return Diagnosis(what, "It called basic_reject or basic_nack each time.", fatal=False)
    what += f" Its except clause caught this {traceback.short_name}:"
    return Diagnosis(what, with_advice(traceback), fatal=False)
