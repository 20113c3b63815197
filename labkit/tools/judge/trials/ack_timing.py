"""Find out if a program acknowledges after its work or before it: compare its answers with how long the tasks take.

An acknowledgement before the work proves nothing, so this also decides what the results of other trials are worth.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass

from labkit.base.words import duration, plural
from labkit.tools.judge.observing.unfinished import AUTOMATIC
from labkit.tools.judge.observing.worker_activity import works_after_acknowledging
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import WHOLE_WORK, TriedTask
from labkit.tools.judge.running.trial_runner import STUCK_AFTER, TrialRunner
from labkit.tools.judge.trials.batches import judge_batches_by_count, judge_batches_by_timer
from labkit.tools.judge.verdicts import TrialResult, Verdict, failed, not_shown, passed

SHORT, LONG = 0.5, 1.0  # seconds that the first tasks take
VISIBLE_SHARE = 0.4  # of the additional time of longer tasks that must show after the acknowledgements
COUNTS_SECONDS = 5.0  # how much longer than they say tasks take if their dots are seconds, and not tenths
ROUND_TRIP = 0.15  # seconds until an answer that may be only the way there and back
CLOCK_ERROR = 0.05  # seconds by which the tap may see a delivery later than the program
IDLE_TIME = 0.1  # seconds between the end of a task and the next one
PARALLEL_TASKS = 12  # more than most programs do at a time


@dataclass(frozen=True)
class AckTiming:
    """What is known of the moment at which a program acknowledges its tasks, as the ``result`` of the trial ``early``.

    If that ``decides_all``, all others have the same result. It is ``measured`` if tasks take as long as they say,
    and ``exact`` if they do that so closely that no delay of a busy machine can have made it look so.
    """

    result: TrialResult
    decides_all: bool = False
    measured: bool = False
    exact: bool = False


def measure_ack_timing(runner: TrialRunner, on_time: Callable[[], None] = lambda: None) -> AckTiming:
    """Give the program single tasks, and return when it acknowledges them; look closer if that is too soon.

    ``on_time`` is called if it acknowledges the first task just when that should be done.
    """
    (program,) = runner.start("Ada")
    done: list[TriedTask] = []
    for wanted in (SHORT, LONG, SHORT):
        (history,) = runner.publish_new(1, wanted, measure=True)
        runner.finish([history])
        if any(delivery.automatic for delivery in history.deliveries):
            return _too_early(AUTOMATIC, runner.advise("automatic"))
        if not history.acknowledged:
            return _not_acknowledged(runner, history, program)
        if not done and _is_on_time(history):
            on_time()
        done = [*done[-1:], history]
        # It may still be working.
        runner.pause((history.task.seconds or 0.0) - history.answered_after + IDLE_TIME)
        if _take_as_long_as_they_say(done):
            if all(each.answered_after > COUNTS_SECONDS * (each.task.seconds or 0.0) for each in done):
                runner.source.dots_per_second = 1.0  # a dot is a second, as in RabbitMQ's tutorials
            return _after_work(runner, program, done)
    answered, takes = done[0].answered_after, done[0].task.seconds
    if takes is None and answered >= ROUND_TRIP:
        return _unknown_duration(runner, answered)
    if takes is None or answered < WHOLE_WORK * takes:
        return _acknowledged_soon(runner, answered, takes)
    if result := judge_batches_by_timer(runner):
        return AckTiming(result)
    what = (
        f"The worker acknowledges each task after {duration(answered)}, no matter how long the task"
        " is supposed to take"
    )
    return AckTiming(not_shown(what, runner.source.advice_on_tasks()))


def result_given_timing(
    result: TrialResult, timing: AckTiming, undone: Sequence[TriedTask], advice_on_tasks: str
) -> TrialResult:
    """Return what the result of a trial is worth: a program that acknowledges before the work passes none.

    ``undone`` are tasks of this trial that were acknowledged in less time than they take.
    """
    if result.lost_nothing and timing.result.verdict is Verdict.NOT_SHOWN:
        return timing.result
    if not undone or not result.lost_nothing:
        return result
    # A redelivered one is worth more than others: the first program was killed, or lost its connection.
    history = max(undone, key=lambda each: (not each.task.repeated, len(each.deliveries)))
    task, again, after = history.task, len(history.deliveries) > 1, duration(history.answered_after)
    if not (timing.measured and task.seconds) or task.repeated or (task.from_user and not again):
        return not_shown(
            f"The worker acknowledged {task} after only {after}. It may have recognized the task, or it may just be"
            " fast",
            advice_on_tasks,
        )
    since = "redelivery" if again else "delivery"
    what = f"The worker acknowledged {plural(len(undone), 'task')} without doing the work"
    do = "Acknowledge a task, and record it as done, only after the work has finished (lesson 03)."
    return failed(f"{what}. A {duration(task.seconds)} task was acknowledged {after} after {since}", do)


def _too_early(what: str, do: str) -> AckTiming:
    """Return that an acknowledgement says nothing about the work: the program cannot pass any trial."""
    return AckTiming(failed(f"{what}. If it crashes, any unfinished tasks are lost", do), decides_all=True)


# --- after the work --------------------------------------------------------------------------


def _is_on_time(history: TriedTask) -> bool:
    takes = history.task.seconds
    return history.acknowledged and bool(
        takes and -CLOCK_ERROR <= history.answered_after - takes <= ROUND_TRIP
    )


def _take_as_long_as_they_say(done: list[TriedTask]) -> bool:
    """Return True if two tasks were answered when their time was over, the longer one later."""
    if len(done) < 2 or any(
        not each.task.seconds or each.answered_after < WHOLE_WORK * each.task.seconds for each in done
    ):
        return False
    short, long = sorted(done, key=lambda each: each.task.seconds or 0.0)
    longer = (long.task.seconds or 0.0) - (short.task.seconds or 0.0)
    return long.answered_after - short.answered_after >= VISIBLE_SHARE * longer - IDLE_TIME


def _after_work(runner: TrialRunner, program: TappedProgram, done: list[TriedTask]) -> AckTiming:
    """Return that it acknowledges after the work, unless it acknowledges other tasks along with the one it has done."""
    delay = done[-1].answered_after - (done[-1].task.seconds or 0.0)  # from the end of the work
    # Twice, because a busy machine may look like that once.
    if _acknowledges_others_too(runner, program, delay) and _acknowledges_others_too(runner, program, delay):
        what = "When the worker finishes a task, it also acknowledges tasks that it hasn't started yet"
        return _too_early(what, runner.advise("multiple"))
    tasks = " and ".join(duration(each.task.seconds or 0) for each in done)
    times = " and ".join(duration(each.answered_after) for each in done)
    exact = all(map(_is_on_time, [*done, runner.log.tasks[-1]]))
    return AckTiming(
        passed(f"Tasks lasting {tasks} were acknowledged after {times}"), measured=True, exact=exact
    )


def _acknowledges_others_too(runner: TrialRunner, program: TappedProgram, delay: float) -> bool:
    """Return True if it still works after acknowledging the last of three tasks that it held together.

    Then it begins the next task too late, or acknowledges that one together with another.
    """
    if program.prefetch == 1 or program.fetches or not runner.finish(held := runner.publish_new(3, SHORT)):
        return False
    (after,) = runner.publish_new(1, LONG)
    if not runner.finish([after]) or after.task.repeated:
        return False
    takes, others = after.task.seconds or 0.0, sum(history.task.seconds or 0.0 for history in held[1:])
    busy = not WHOLE_WORK * takes <= after.answered_after <= takes + delay + WHOLE_WORK * others
    if busy:
        runner.pause(takes + others + IDLE_TIME)
    return busy


# --- no acknowledgement ----------------------------------------------------------------------


def _not_acknowledged(runner: TrialRunner, history: TriedTask, program: TappedProgram) -> AckTiming:
    """Return why it did not acknowledge its first task: perhaps it waits for more, or cannot do the judge's tasks."""
    refused = "exited while processing" if program.ended else "rejected" if history.rejected else ""
    if not refused and any(delivery.answer == "requeue" for delivery in history.deliveries):
        refused = "requeued"
    if refused:
        what = f"The worker {refused} {history.task}. {program.last_output}"
        return AckTiming(
            not_shown(what, runner.source.advice_on_tasks()), decides_all=not runner.source.from_user
        )
    if not history.endless and program.prefetch != 1 and (result := judge_batches_by_count(runner)):
        return AckTiming(result, decides_all=not result.lost_nothing)
    what = f"The worker didn't acknowledge {history.task} within {STUCK_AFTER:g} s. {program.last_output}"
    return AckTiming(not_shown(what, runner.advise("ack")))


# --- an acknowledgement that may be too early ------------------------------------------------


def _unknown_duration(runner: TrialRunner, usual: float) -> AckTiming:
    """Return when it acknowledges tasks that do not say how long they take; it ``usual``ly answers after these seconds.

    If an idle program answers sooner, or is still busy after its answer, the answer is not the end of the work.
    """
    runner.pause(3 * usual)
    (single,) = runner.publish_new(1, SHORT)
    if runner.finish([single]) and single.answered_after < usual / 2:
        return _acknowledged_soon(runner, single.answered_after, single.task.seconds)
    histories = runner.publish_new(3, SHORT)
    if not runner.finish(histories):
        return AckTiming(
            not_shown("The worker didn't acknowledge all of its tasks", runner.source.advice_on_tasks())
        )
    if _total_time(histories) <= 1.3 * usual * len(histories) + 0.3:
        return AckTiming(
            passed(
                f"The worker acknowledges {duration(usual)} after delivery, and is then free for the next task"
            )
        )
    what = f"The worker acknowledges {duration(usual)} after delivery, but is still busy afterward"
    return AckTiming(not_shown(what, runner.source.advice_on_tasks()))


def _acknowledged_soon(runner: TrialRunner, answered: float, expected: float | None) -> AckTiming:
    """Return if a program that answers at once is quick, or works after its acknowledgement."""
    soon = f"The worker acknowledges {duration(max(answered, 0.001))} after delivery"
    if runner.command.acknowledges_early:
        return _too_early(f"{soon}, before the task runs", runner.advise("early"))
    if expected is None:
        what = f"{soon}. Either the tasks are too short to measure, or the worker acknowledges before doing the work"
    elif any(
        _longer_tasks_delay_the_next(runner, count, answered / expected if expected else 0.0)
        for count in (2, PARALLEL_TASKS)
    ):
        what = f"{soon}. Longer tasks keep the worker busy for longer, which shows that it does the work afterward"
        return _too_early(what, runner.advise("early"))
    elif works_after_acknowledging(runner):
        what = f"{soon}, but one of its threads or processes stays busy for as long as the task takes"
        return _too_early(what, runner.advise("early"))
    else:
        what = f"{soon}, although the task is supposed to take {duration(expected)}"
    return AckTiming(not_shown(what, runner.source.advice_on_tasks()))


def _longer_tasks_delay_the_next(runner: TrialRunner, count: int, single_share: float) -> bool:
    """Return True if ``count`` tasks at a time are answered later the longer they are, four times in a row.

    The last one then had to wait for the work on another. A busy machine does not look like that four times.
    ``single_share`` is the part of its time after which a single task is answered: the program may just be quick.
    """
    visible = max(VISIBLE_SHARE, 2 * count * single_share)
    measured: list[tuple[float, float]] = []  # seconds that a task takes, and that all of them took
    for wanted in (0.2, 0.8, 0.5, 1.0):
        histories = runner.publish_new(count, wanted, equal=True, measure=True)
        if not runner.finish(histories):
            return False
        seconds, total = histories[0].task.seconds or 0.0, _total_time(histories)
        measured.append((seconds, total))
        if total < WHOLE_WORK * seconds:
            runner.pause(count * seconds)  # another thread or process may be working on them
            return False
        (short, quick), (long, slow) = min(measured), max(measured)
        if len(measured) > 1 and (long <= short or slow - quick < visible * (long - short)):
            return False
        runner.pause(seconds + IDLE_TIME)  # it may still be working on the last one
    times = [took for _, took in sorted(measured)]
    return times == sorted(times)


def _total_time(histories: list[TriedTask]) -> float:
    deliveries = [delivery for history in histories for delivery in history.deliveries]
    return max(each.answered for each in deliveries) - min(each.time for each in deliveries)
