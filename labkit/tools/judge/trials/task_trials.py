"""Trials by tasks alone: good ones, one that cannot be done, known ids, and a second worker that starts late."""

import time

from labkit.base.words import plural
from labkit.tools.judge.observing.unfinished import (
    AUTOMATIC,
    expect_done,
    expect_held_task,
    too_quick,
    why_unfinished,
)
from labkit.tools.judge.running.trial_runner import RETURN_TIMEOUT, STUCK_AFTER, TrialRunner
from labkit.tools.judge.verdicts import TrialResult, failed, left_out, not_shown, passed

QUICK_SECONDS = 0.1  # a task that is answered sooner shows nothing
WORK_SHARE = 0.5  # of the time that the first task took: a program that answers sooner has not worked

# For the second worker to get anything, the first one must not hold all tasks.
LATE_SECONDS = 0.4  # of each task
FIRST_TASKS = 12  # at least, when the second worker starts
AT_A_TIME = 8  # tasks that a program does, at most
SPARE_TASKS = 6  # beyond the prefetch of the first worker
LARGE_PREFETCH = 50  # with a larger one the trial would take too long
MAX_TASKS = 200


def good_tasks(runner: TrialRunner) -> TrialResult:
    """Pass if the program does some tasks of each kind, and acknowledges them."""
    runner.start("Ada")
    expect_done(runner, histories := runner.publish(runner.source.all()))
    if moved := next((each for each in histories if each.moved_to), None):
        what = (
            f"The worker republished {moved.task} to {moved.moved_to}. The judge can't tell whether that is a retry or"
            " the next step in a pipeline"
        )
        return not_shown(what, "Use --tasks FILE to give the worker tasks that succeed on the first attempt.")
    return passed("Every task was completed and acknowledged")


def impossible_task(runner: TrialRunner) -> TrialResult:
    """Pass if the program does the good tasks although one among them cannot be done."""
    (program,) = runner.start("Ada")
    *good, last = runner.source.make(4, 0.2)
    before = len(good) // 2
    histories = runner.publish([*good[:before], runner.source.impossible(), *good[before:]])
    bad = histories.pop(before)
    timeout = STUCK_AFTER + sum(task.seconds or 0 for task in [*good, last]) + RETURN_TIMEOUT
    deadline = time.perf_counter() + timeout

    def dealt_with() -> bool:
        return program.ended or any(not delivery.held for delivery in bad.deliveries)

    def decided() -> bool:
        done = all(history.finished for history in histories) and runner.given_up(bad)
        return program.ended or bad.endless or done

    # A worker with several threads may finish all the others first, so the last task waits for the bad one.
    if runner.wait_until(dealt_with, timeout, supervise=False):
        histories += runner.publish([last])
    in_time = runner.wait_until(decided, deadline - time.perf_counter(), supervise=False)
    if any(delivery.automatic for delivery in runner.log.deliveries()):
        return failed(AUTOMATIC, runner.advise("automatic"))
    if program.ended and bad.deliveries:
        what = f"The worker exited when it got the bad task. {program.last_output}"
        return failed(what, runner.advise("error"))
    if bad.endless:
        what = f"The worker keeps requeuing the bad task, which was delivered {len(bad.deliveries)} times"
        return failed(what, runner.advise("reject"))
    if not in_time and len(bad.deliveries) > 1 and not bad.moved_to:
        return not_shown(f"After {STUCK_AFTER:g} s, the worker was still retrying the bad task")
    if program.ended or (in_time and not all(history.acknowledged for history in histories)):
        return why_unfinished(runner)
    if not in_time:
        what = (
            "The worker neither acknowledged nor rejected the bad task"
            if bad.held
            else "The worker stopped processing good tasks after the bad one"
        )
        return failed(f"{what}. {program.last_output}", runner.advise("error"))
    do = ""
    if bad.will_be_retried:
        how = f"was moved to {bad.moved_to} to be retried"
    elif bad.moved_to:
        how = f"was moved to {bad.moved_to}"
    elif not bad.finished:
        how = f"reached the queue's delivery limit after {plural(len(bad.deliveries), 'delivery', 'deliveries')}"
    elif bad.rejected:
        how = "was rejected"
    else:
        how = "was acknowledged, so RabbitMQ keeps no record of it"
        # A worker that only counts dots has simply done the judge's own bad task.
        do = runner.advise("silent") if runner.source.from_user else ""
    return passed(f"The good tasks were completed, and the bad one {how}", do)


def repeated_ids(runner: TrialRunner) -> TrialResult:
    """Pass if the program does new tasks although it has seen their ids before."""
    if runner.source.batch:
        return left_out(
            "The worker acknowledges in batches, so the judge can't tell a skipped task from a finished one"
        )
    runner.start("Ada")
    (first,) = runner.publish_new(1, 0.5)
    expect_done(runner, [first])
    usual = first.answered_after
    if usual < QUICK_SECONDS:
        return too_quick(runner)
    for same_message_id in (False, True):
        task = runner.source.with_known_ids(first.task, same_message_id=same_message_id)
        (history,) = runner.publish([task])
        if not runner.finish([history]) and not history.rejected:
            return why_unfinished(runner)
        if history.acknowledged and history.answered_after > WORK_SHARE * usual:
            continue
        if same_message_id:
            return not_shown(
                "The worker skips a task if it has seen the message_id before",
                "That is safe as long as your producers reuse a message_id only when they republish the same message."
                " Otherwise, tasks will be lost.",
            )
        if task.repeated:
            return not_shown(
                "The worker skips a task if it has seen the same content before",
                runner.source.advice_on_tasks(),
            )
        milliseconds = history.answered_after * 1000
        return failed(
            "The worker skipped a new task because it had seen one of its IDs before. It responded after only"
            f" {milliseconds:.0f} ms",
            "Several tasks can share an ID, such as an order number. Detect duplicates by message_id, or process every"
            " task.",
        )
    return passed("The worker processed the new tasks even though it had seen their IDs before")


def second_worker(runner: TrialRunner) -> TrialResult:
    """Pass if a second worker gets tasks although the first one was there before it."""
    began = time.perf_counter()
    (first,) = runner.start("Ada")
    start, prefetch = time.perf_counter() - began, first.prefetch
    # There must be tasks left when the second one has started, though the first one may do several at a time.
    lasting = 3 * start / LATE_SECONDS * min(max(prefetch, 1), AT_A_TIME)
    spare = prefetch + SPARE_TASKS if prefetch <= LARGE_PREFETCH else 0
    runner.publish_new(min(max(FIRST_TASKS, spare, int(lasting)), MAX_TASKS), LATE_SECONDS, equal=True)
    expect_held_task(runner)
    (second,) = runner.start("Ben")
    second_began = time.perf_counter()
    held = sum(delivery.held for delivery in runner.log.deliveries(first.wire))
    unfinished = [task for task in runner.log.tasks if not task.finished]
    if not unfinished:
        if max(history.answered_after for history in runner.log.tasks) < QUICK_SECONDS:
            return too_quick(runner)
        # The first one works on many tasks at a time, and has outrun the start of the second one.
        unfinished = runner.publish_new(FIRST_TASKS, LATE_SECONDS, equal=True)
    single = runner.queue.settings(runner.declaration()).arguments.get("x-single-active-consumer")
    if single:
        first.kill()
    expect_done(runner)
    if single:
        return passed(
            "The queue uses a single active consumer, and the second worker took over when the first was killed"
        )
    if done := len(runner.log.deliveries(second.wire)):
        return passed(f"The second worker processed {done} of the {len(runner.log.tasks)} tasks")
    longest = max(history.task.seconds or LATE_SECONDS for history in unfinished)
    # The first one may have done all of them at the same time, or in several consumers with a modest prefetch each.
    if held < 3 or runner.log.last_progress - second_began < 2 * longest or 0 < prefetch <= LARGE_PREFETCH:
        runner.publish_new(FIRST_TASKS, LATE_SECONDS, equal=True)
        expect_done(runner)
        if runner.log.deliveries(second.wire):
            return passed(
                "The first worker had already taken all the waiting tasks, but the second got its share of the new"
                " ones"
            )
    what = f"The first worker was holding {plural(held, 'task')}, and the second got none"
    if prefetch:
        return not_shown(
            f"{what}. The worker's prefetch count is {prefetch}", runner.advise("prefetch", second)
        )
    return failed(what, runner.advise("prefetch", second))
