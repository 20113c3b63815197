"""Try a task that crashes every process that starts it, for example because it needs too much memory.

The kernel sends SIGKILL then, exit status 137 in a container, and so does the judge: to the child process that does
the work if there is one, and otherwise to the whole program, which it restarts as systemd or Kubernetes would.
https://www.rabbitmq.com/docs/quorum-queues#poison-message-handling
"""

import time
from dataclasses import replace

from labkit.base.words import plural
from labkit.tools.judge.observing.process_activity import ProcessWatch
from labkit.tools.judge.observing.unfinished import AUTOMATIC, expect_done, too_quick, why_unfinished
from labkit.tools.judge.observing.working_process import ChildProcesses, Suspect
from labkit.tools.judge.running.tapped_program import TappedProgram
from labkit.tools.judge.running.task_log import WHOLE_WORK, TaskDelivery, TriedTask
from labkit.tools.judge.running.trial_runner import AWAY_TIMEOUT, STUCK_AFTER, NothingTriedError, TrialRunner
from labkit.tools.judge.verdicts import TrialResult, failed, left_out, not_shown, passed, warning

FIRST_SECONDS, GOOD_SECONDS = 0.5, 0.2  # that the good tasks take
DEADLY_SECONDS, CHILD_SECONDS = 3.0, 2.0  # of the bad task; finding a child process takes as long as the task
TIME_TO_GIVE_UP = 0.7  # seconds: a program that counts the deliveries may park the task before it begins it
# Kills after which the task would come back forever: RabbitMQ counts in quorum queues, and gives up after
# 20 redeliveries by default. In others only the program can count.
KILLS, COUNTED_KILLS = 8, 25
PATIENCE = 10.0  # seconds after which the judge trusts a delivery limit instead of waiting to reach it


def deadly_task(runner: TrialRunner) -> TrialResult:
    """Kill the process that works on one of the tasks, every time; pass if that task is given up and the rest done."""
    runner.supervised = True
    (program,) = runner.start("Ada")
    declared = program.declaration is not None or runner.queue.user_knows
    children = ChildProcesses(runner, program)
    first = runner.publish_new(1, FIRST_SECONDS)
    if children.appear_during(first):
        expect_done(runner, first)
        if result := _kill_children(runner, program, children, declared):
            return result
        runner.finish()
        return _kill_program(runner, declared).adding("The judge killed the whole program each time")
    return _kill_program(runner, declared)


def _kill_children(
    runner: TrialRunner, program: TappedProgram, children: ChildProcesses, declared: bool
) -> TrialResult | None:
    """Kill only the working child. Return None if that shows nothing, or if it takes the whole program down."""
    suspect = children.catch_at_work(CHILD_SECONDS)
    if suspect is None:
        return None
    history, began, kills = suspect.history, time.perf_counter(), 0
    while True:
        watch = ProcessWatch(children.current)
        suspect.kill()
        kills += 1
        if not _reacts_to_kill(runner, program, suspect):
            what = (
                f"The worker was still holding the task {STUCK_AFTER:g} s after its child process was killed"
            )
            return warning(what, runner.advise("child", program)) if history.held else None
        if program.ended:
            return None
        if not history.held:
            break
        if _comes_back_forever(history, kills):
            return _endless(runner, f"The child process was killed {kills} times", declared)
        if _limit_can_be_trusted(runner, history, [], began):
            break
        following = children.suspect(watch, history)
        if following is None:  # the parent may have counted the deliveries, and not have started the task
            if not runner.wait_until(lambda: runner.given_up(history), STUCK_AFTER) or _was_completed(
                history
            ):
                return None
            break
        suspect = following
    # Only the first kill is certain to have hit the working process.
    if _was_completed(history) and (kills > 1 or suspect.done_by_another_process()):
        return None
    outcome = _given_up(runner, history)
    expect_done(runner, runner.publish_new(1, GOOD_SECONDS), "child")
    return outcome.adding("Only the child process that was running the task was killed")


def _reacts_to_kill(runner: TrialRunner, program: TappedProgram, suspect: Suspect) -> bool:
    """Wait until the task is redelivered or given up, or the program exits. Return False if none of that happens."""
    history = suspect.history

    def reacted() -> bool:
        suspect.watch.sample_if_due()
        redelivered = history.held and not history.deliveries[-1].killed
        return redelivered or program.ended or runner.given_up(history)

    return runner.wait_until(reacted, STUCK_AFTER)


def _kill_program(runner: TrialRunner, declared: bool) -> TrialResult:
    """Kill the whole program whenever it works on the task, with good tasks waiting behind that one."""
    (task,) = runner.source.make(1, DEADLY_SECONDS, measure=True)
    good = runner.source.make(3, GOOD_SECONDS)
    history, *others = runner.publish([replace(task, fails=True), *good])  # it need not be done
    kills, began = 0, time.perf_counter()
    while not (runner.given_up(history) or _limit_can_be_trusted(runner, history, others, began)):
        if _comes_back_forever(history, kills):
            what = f"The worker was killed and restarted {kills} times"
            if waiting := sum(not other.acknowledged for other in others):
                what += f" and never reached the {plural(waiting, 'task')} behind the bad one"
            return _endless(runner, what, declared)
        if not runner.wait_until(
            lambda: _at_work_on(runner, history) or runner.given_up(history), AWAY_TIMEOUT
        ):
            return (
                not_shown(f"The worker is holding {history.task} and making no progress")
                if kills
                else why_unfinished(runner)
            )
        if delivery := _at_work_on(runner, history):
            delivery.killed = time.perf_counter()
            for program in runner.programs:
                program.kill()
            kills += 1
    if any(delivery.automatic for delivery in history.deliveries):
        return failed(AUTOMATIC, runner.advise("automatic"))
    if _was_completed(history):  # on a busy machine, the kill can come too late
        raise NothingTriedError("The worker finished the task before the judge could kill it")
    if not kills:
        return too_quick(runner) if history.acknowledged else why_unfinished(runner)
    return _fate_of_others(runner, history, others)


def _fate_of_others(runner: TrialRunner, history: TriedTask, others: list[TriedTask]) -> TrialResult:
    """Return what became of the good tasks, whose deliveries count toward the limit if the program held them."""
    outcome = _given_up(runner, history)
    by_rabbitmq = not (history.finished or history.moved_to)
    do = runner.advise("fetch" if runner.programs[0].fetches else "prefetch")
    deliveries = plural(len(history.deliveries), "delivery", "deliveries")
    if not runner.finish(others):
        lost = next(other for other in others if not other.acknowledged)
        if not lost.deliveries or lost.held or lost.answer in ("ack", "reject"):
            return why_unfinished(runner)
        what = (
            f"RabbitMQ gave up on the bad task after {deliveries}, but also on a good task that the worker was holding"
            f" at the same time: {lost.task.summary}"
        )
        return failed(what, do)
    # A good task that arrived just after the first kill is one delivery behind, and survives by luck.
    if by_rabbitmq and any(len(other.deliveries) >= max(3, len(history.deliveries)) for other in others):
        what = (
            f"RabbitMQ gave up on the bad task after {deliveries}. A good task that the worker was also holding nearly"
            " reached the delivery limit too"
        )
        return warning(what, do)
    return outcome


def _given_up(runner: TrialRunner, history: TriedTask) -> TrialResult:
    """Return the result for a task that no longer comes back, or soon won't."""
    deliveries = plural(len(history.deliveries), "delivery", "deliveries")
    if history.finished or history.moved_to:
        action = "rejected the bad task" if history.rejected else "acknowledged the unfinished task"
        if history.moved_to:
            action = f"moved the bad task to {history.moved_to}"
        return passed(f"The worker {action} after {deliveries}, and the other tasks were completed")
    do = "" if runner.has_dead_letter_exchange or not runner.declaration() else runner.advise("dead_letter")
    if runner.given_up(history):
        return passed(
            f"RabbitMQ gave up on the bad task after {deliveries}, and the other tasks were completed", do
        )
    what = (
        f"RabbitMQ is counting deliveries and will give up on the bad task after {runner.delivery_limit(history)}"
        f" redeliveries. The judge stopped after {deliveries}, and the other tasks were completed"
    )
    return passed(what, do)


def _endless(runner: TrialRunner, kills: str, declared: bool) -> TrialResult:
    what = f"The bad task keeps coming back. {kills}"
    if declared:
        return failed(what, runner.advise("deadly"))
    do = "If your queue has a delivery limit, pass its arguments with --queue. Otherwise, add a limit. "
    return left_out(
        f"{what}. However, the worker doesn't declare its queue, so the judge can't tell whether your real queue"
        " has a delivery limit",
        do + runner.advise("deadly"),
    )


def _comes_back_forever(history: TriedTask, kills: int) -> bool:
    counted = any(delivery.earlier_deliveries for delivery in history.deliveries)
    return kills >= (COUNTED_KILLS if counted else KILLS)


def _limit_can_be_trusted(
    runner: TrialRunner, history: TriedTask, others: list[TriedTask], began: float
) -> bool:
    """Return True if reaching the queue's delivery limit takes long, and won't cost any of the ``others``."""
    if time.perf_counter() - began < PATIENCE or len(history.deliveries) < 3:
        return False
    if any(other.deliveries and not other.acknowledged for other in others):
        return False
    return len(history.deliveries) < runner.delivery_limit(history) < COUNTED_KILLS


def _was_completed(history: TriedTask) -> bool:
    """Return True if the task was acknowledged after a delivery that lasted long enough to do it."""
    if not history.acknowledged or history.moved_to or not history.task.seconds:
        return False
    return history.answered_after >= WHOLE_WORK * history.task.seconds


def _at_work_on(runner: TrialRunner, history: TriedTask) -> TaskDelivery | None:
    """Return the delivery of the task on which a program has been working for a moment."""
    if not history.deliveries or not history.deliveries[-1].held or history.deliveries[-1].killed:
        return None
    delivery = history.deliveries[-1]
    before = [each for each in runner.log.deliveries(delivery.wire) if each.time < delivery.time]
    # It may do those that it holds one after the other, and acknowledge them together.
    held = [task for task in runner.log.tasks if task.held and task.deliveries[-1] in before]
    waiting = sum(task.task.seconds or GOOD_SECONDS for task in held)
    began = max([delivery.time, *(each.answered for each in before)]) + waiting
    limit = min(TIME_TO_GIVE_UP, (history.task.seconds or DEADLY_SECONDS) / 2)
    return delivery if time.perf_counter() - began > limit else None
