"""The trial ``hang``: a task that never finishes, such as a network call without a timeout.

Real time limits are minutes long, and the judge can't wait for them. So it offers the worker a short one through
TASK_TIME_LIMIT. A worker that keeps the task anyway gets only a warning, because its limit may just be longer.
"""

import math
import time
from dataclasses import replace

from labkit.base.words import duration
from labkit.tools.judge.running.task_log import TAKEN_BACK, TriedTask
from labkit.tools.judge.running.trial_runner import STUCK_AFTER, TrialRunner
from labkit.tools.judge.verdicts import TrialResult, failed, left_out, not_shown, passed, warning

LIMIT_VARIABLE = "TASK_TIME_LIMIT"
SHORT_LIMIT = 3  # seconds, offered in that variable
DEFAULT_WAIT = 20.0  # seconds: the longest time limit that the judge sees without being told
LATENESS = 2.0  # seconds by which a worker may overrun its limit
RECOVERY_SECONDS = 8.0  # after the wait, in which the worker must get to the good tasks
HANG_SECONDS, MIN_HANG_SECONDS = 600.0, 120.0  # of the task that stands in for one that never finishes
GOOD_SECONDS = 0.2
IMMEDIATELY = 0.5  # seconds: a task that is answered sooner was refused, and didn't hang
TIMED_OUT_SHARE = 0.9  # of the time limit: a short task that takes this long has probably run into it
HOW_TO_SHOW_A_LIMIT = (
    f"If the worker already has a longer time limit, make it read the limit from {LIMIT_VARIABLE} (in seconds), or pass"
    " --time-limit SECONDS."
)


def hanging_task(runner: TrialRunner) -> TrialResult:
    """Pass if the worker gives up on a task that hangs, and then does the good tasks behind it."""
    wait = runner.time_limit or DEFAULT_WAIT
    (task,) = runner.source.make(1, max(HANG_SECONDS, 2 * wait), measure=True)
    if (task.seconds or 0.0) < max(MIN_HANG_SECONDS, wait + RECOVERY_SECONDS):
        return left_out("None of the tasks hangs", runner.source.how_to_add(3600))
    configured = runner.command.time_limit
    if configured and configured > wait and not runner.time_limit:
        what = (
            f"The app's settings limit each task to {configured:g} s. The judge didn't wait long enough"
            " to test that limit"
        )
        return passed(what)
    good = runner.source.make(2, GOOD_SECONDS, equal=True)
    longest = max(sample.seconds or SHORT_LIMIT for sample in good)
    offered = {} if runner.time_limit else {LIMIT_VARIABLE: str(max(SHORT_LIMIT, math.ceil(2 * longest + 1)))}
    runner.supervised = True  # exiting is often the only way to stop code that hangs
    runner.start("Ada", variables=offered)
    hung, behind = runner.publish([replace(task, fails=True), good[0]])
    if not runner.wait_until(lambda: hung.deliveries, STUCK_AFTER):
        return not_shown("The worker didn't pick up the task")
    delivery = hung.deliveries[0]
    if not runner.wait_until(lambda: not delivery.held, wait + LATENESS):
        return _never_gave_up(runner, behind, wait)
    if delivery.automatic or delivery.seconds < IMMEDIATELY:
        return not_shown("The worker rejected or finished the task immediately, so nothing hung")
    (afterward,) = runner.publish(good[1:])
    deadline = delivery.time + wait + RECOVERY_SECONDS + 2 * longest
    runner.wait_until(
        lambda: all(history.acknowledged or runner.given_up(history) for history in (behind, afterward)),
        deadline - time.perf_counter(),
    )
    return _after_giving_up(runner, hung, [behind, afterward])


def _never_gave_up(runner: TrialRunner, behind: TriedTask, wait: float) -> TrialResult:
    effect = (
        "Other tasks were still being processed" if behind.acknowledged else "The task behind it had to wait"
    )
    what = (
        f"The worker was still holding the task after {wait:g} s, so it has either a longer time limit"
        " or none at all"
    )
    do = runner.advise("hang")
    if "settings" in runner.command.settings:  # they were read from the app, which ignores the variable
        if not runner.command.time_limit:
            what = f"The worker was still holding the task after {wait:g} s, and its settings include no time limit"
    elif not runner.time_limit:
        do = f"{do} {HOW_TO_SHOW_A_LIMIT}"
    return warning(what, do).adding(effect)


def _after_giving_up(runner: TrialRunner, hung: TriedTask, good: list[TriedTask]) -> TrialResult:
    """Return what became of the ``good`` tasks once the worker had let go of the one that hung."""
    limit = hung.deliveries[0].seconds
    gave_up = f"After {duration(limit)}, {_how_it_gave_up(hung)}"
    undone = [history for history in good if not history.acknowledged or history.moved_to]
    if not undone:
        last = good[-1]
        usual = last.task.seconds or limit
        timed_out = last.answered_after >= max(TIMED_OUT_SHARE * limit, usual + LATENESS)
        if timed_out and len(hung.deliveries) == 1 and not runner.source.batch:
            what = (
                f"{gave_up}. However, the next task should have taken {duration(usual)} but took"
                f" {duration(last.answered_after)}, so it may have timed out without ever starting"
            )
            return warning(what, runner.advise("hang"))
        return passed(f"{gave_up}. The good tasks were completed")
    if any(history.task.repeated and history.rejected for history in undone):
        return not_shown(f"{gave_up}. The worker then rejected a task that it may have seen before")
    if any(history.rejected for history in undone):
        what = f"{gave_up}, but then a good task was rejected as well. {runner.last_output}"
        return failed(what, runner.advise("hang"))
    if any(not history.acknowledged and runner.given_up(history) for history in undone):
        what = f"{gave_up}. In the end, RabbitMQ also gave up on a good task that the worker was holding"
        return failed(what, runner.advise("limit"))
    if len(hung.deliveries) == 1 or hung.finished:
        what = f"{gave_up}, but the good tasks behind it were never completed. {runner.last_output}"
        return warning(what, runner.advise("hang"))
    if delivery_limit := runner.delivery_limit(hung):
        return passed(
            f"{gave_up}. RabbitMQ is counting deliveries and will give up on the task"
            f" after {delivery_limit} redeliveries"
        )
    what = f"{gave_up}, but the task keeps coming back and blocks the tasks behind it"
    return warning(what, runner.advise("deadly"))


def _how_it_gave_up(hung: TriedTask) -> str:
    delivery = hung.deliveries[0]
    if delivery.answer == TAKEN_BACK:
        return (
            "the worker exited and was restarted"
            if delivery.wire.ended
            else "the worker's channel or connection was closed"
        )
    if hung.moved_to:
        return f"the worker moved the task to {hung.moved_to}"
    if delivery.answer == "reject":
        return "the worker rejected the task"
    if delivery.answer == "requeue" or hung.returning or len(hung.deliveries) > 1:
        return "the worker requeued the task"
    return "the worker acknowledged the unfinished task"
