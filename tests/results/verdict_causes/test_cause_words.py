"""The words for each kind of cause in a comparison."""

import pytest

from labkit.results.finding import Finding
from labkit.results.verdict_causes import failure_findings as failure
from labkit.results.verdict_causes import scaling_findings as scaling
from labkit.results.verdict_causes import timing_findings as timing
from labkit.results.verdict_causes.cause import Cause
from labkit.results.verdict_causes.timing_findings import Idleness, Wait

pytestmark = pytest.mark.quick

MAX_WORDS = 27  # which leaves room for the answer and its price in a verdict
ADA = ("Ada",)
BOTH = ("Ben", "Cy")
WAIT = Wait("7", 4.0)
WORDS = {
    Cause(
        ("a", "b"), failure.NeverAcknowledged()
    ): "With “a” and “b”, the workers never acknowledged their tasks",
    timing.UnevenWork(
        "Ada", 3.0, Idleness(("Ben",), 0.5)
    ): "Ada got 3.0 s of work, while Ben was idle 50% of the time",
    timing.UnevenWork("Ada", 3.0, Idleness(("Ben",), 0.5, True)): (
        "Ada got 3.0 s of work, while the slots of Ben were idle 50% of the time"
    ),
    timing.OnlyOneWorker("Ada", BOTH): "Ada processed every task, while Ben and Cy got none",
    timing.LongTasksTogether(2, ADA, Idleness(BOTH, 0.8)): (
        "the 2 longest tasks all went to Ada, so Ben and Cy were idle 80% of the time"
    ),
    timing.SlowWorkers(ADA, 3, "b", 1): "Ada got 3 tasks despite being slower; “b” gave it 1",
    timing.SlowWorkers(BOTH, 1, "b", 0): "Ben and Cy got 1 task despite being slower; “b” gave them none",
    timing.SlowDeliveries(
        "Ada", 0.05
    ): "Ada spent an average of 50 ms waiting for RabbitMQ to deliver each task",
    timing.SlowDeliveries("Ada", 0.05, True): "Ada spent an average of 50 ms polling for each task",
    timing.LittleLeftToJoin("Ben", 0, 0, "b", 3): (
        "no tasks were left in the queue when Ben joined, so it finished none, versus 3 with “b”"
    ),
    timing.LittleLeftToJoin("Ben", 1, 1, "b", 3): (
        "only 1 task was left in the queue when Ben joined, so it finished 1, versus 3 with “b”"
    ),
    timing.UnusedSlots("Ada", 1, 4): "Ada never used more than 1 of its 4 slots",
    timing.IdleElsewhere(WAIT, "Ada", True, "Ben", 3.0): (
        "task 7 waited 4.0 s in the prefetch buffer of Ada, while Ben was idle for 3.0 s of that time"
    ),
    timing.IdleElsewhere(WAIT, "Ada", False, "Ben", 4.0, True): (
        "task 7 waited 4.0 s in the queue for Ada, while Ben had a free slot the whole time"
    ),
    timing.PausedWorker(
        WAIT, "Ada", 3.0
    ): "task 7 waited 4.0 s for Ada, which was paused for 3.0 s of that time",
    timing.LatePoll(WAIT, "Ada", 5.0): "task 7 waited 4.0 s because Ada polled only every 5.0 s",
    timing.BehindOtherGroups(Wait("7", 4.0, "short"), 8, ("long",), True): (
        "task 7, one of the short tasks, waited 4.0 s while the workers were mostly busy with 8 long tasks"
    ),
    timing.BehindOtherGroups(WAIT, 1, ("",), True): (
        "task 7 waited 4.0 s while the workers were mostly busy with 1 unlabeled task"
    ),
    timing.BehindOtherGroups(WAIT, 2, ("x", "y"), True): (
        "task 7 waited 4.0 s while the workers were mostly busy with 2 tasks of other classes"
    ),
    timing.BehindOtherGroups(Wait("7", 4.0, customer="z"), 2, ("x\n", ""), False): (
        "task 7 from z waited 4.0 s while the workers were mostly busy with 2 tasks from x and no customer"
    ),
    timing.BehindLaterTasks(WAIT, 2): "task 7 waited 4.0 s while 2 newer tasks went first",
    timing.BehindLaterTasks(WAIT, 1, "Ada"): (
        "task 7 waited 4.0 s in the prefetch buffer of Ada, while 1 newer task went first"
    ),
    timing.LateRetry("7", 1, 8.0): "task 7 failed once, and waited 8.0 s to be retried",
    timing.LateRetry("7", 3, 8.0): "task 7 failed 3 times, and waited a total of 8.0 s to be retried",
    timing.NoWaiting(): "Every task started almost immediately, so there was no waiting to reduce",
    timing.NoIdleTime(): "The workers were almost always busy in each run, so there was little idle time to use",
    timing.StaleLoads(12): (
        "the producer's loads were out of date, so it published 12 tasks in a row to the same worker's queue"
    ),
    failure.AcknowledgedEarly(ADA, True): (
        "tasks were acknowledged on delivery, so RabbitMQ couldn't redeliver the ones that Ada left unfinished"
    ),
    failure.AcknowledgedEarly(ADA, False): (
        "tasks were acknowledged before the work was done, so RabbitMQ couldn't redeliver the ones that Ada left"
        " unfinished"
    ),
    failure.NeverAcknowledged(): "the workers never acknowledged their tasks",
    failure.NoConsumerLeft(): "no worker was left to process the remaining tasks",
    failure.NoConsumerLeft(BOTH, 1): "no worker was left to consume from the queue of Ben and Cy",
    failure.NoConsumerLeft(BOTH, 2): "no worker was left to consume from the queues of Ben and Cy",
    failure.LostAcknowledgements(2, 0): (
        "the broker hadn't yet stored 2 acknowledgements when it went down, so RabbitMQ redelivered those tasks"
    ),
    failure.LostAcknowledgements(0, 1): (
        "1 task couldn't be acknowledged because a worker's connection had ended, so RabbitMQ redelivered that task"
    ),
    failure.LostAcknowledgements(1, 2): (
        "1 acknowledgement was lost when the broker went down, and 2 couldn't be sent because a worker's connection"
        " had ended"
    ),
    failure.OvertakenOnRedelivery("1", "2"): (
        "task 1 had to be redelivered, and task 2, which has the same key, finished first"
    ),
    failure.OvertakenElsewhere("1", "2", "Ada", "Ben"): (
        "tasks with the same key went to different workers, so Ben finished task 2 before Ada finished task 1"
    ),
    failure.OvertakenInPool("1", "2", "Ada"): (
        "Ada processed tasks with the same key at the same time, and finished task 2 before task 1"
    ),
    scaling.BusyWorkersRemoved(1, 1): "the scaler removed a busy worker and interrupted 1 task",
    scaling.BusyWorkersRemoved(1, 2, 4.0, True): (
        "a running task isn't counted as ready, so the scaler removed busy workers and interrupted 1 task, wasting"
        " 4.0 s of work"
    ),
    scaling.BusyWorkersRemoved(2, 2, 0.0, True, True): (
        "a running task isn't counted as ready, so the scaler removed busy workers and interrupted 2 tasks; your"
        " workers exit on SIGTERM without finishing"
    ),
    scaling.NoProgress(False, False): (
        "no task was finishing, so the lab ended the run; try a longer grace period or min_workers=1"
    ),
    scaling.NoProgress(True, True): (
        "a running task isn't counted as ready and your workers exit on SIGTERM without finishing, so the lab ended"
        " the run; try min_workers=1"
    ),
    scaling.NoWorkerAndNoApi(): (
        "the scaler had no worker running and got no answer from the management API, so the lab ended the run"
    ),
    scaling.NoCounts(
        4.0
    ): "the scaler got no counts from the management API for about 4.0 s, and held the team's size",
    scaling.UnusedWorkers(2, ADA): (
        "the scaler added 2 workers that processed nothing, while tasks waited in the prefetch buffer of Ada"
    ),
    scaling.HiddenBacklog(7.0, BOTH): (
        "the queue looked empty to the scaler for 7.0 s, while tasks waited in the prefetch buffers of Ben and Cy"
    ),
    scaling.RunningTasksUncounted(7.0): (
        "a running task isn't counted as ready, so the scaler had too few workers for 7.0 s"
    ),
}


@pytest.mark.parametrize("finding", WORDS, ids=lambda finding: type(finding).__name__)
def test_the_words_for_a_finding(finding):
    assert finding.text() == WORDS[finding]
    assert len(finding.text().split()) <= MAX_WORDS


def test_every_kind_is_listed():
    modules = {module.__name__ for module in (failure, scaling, timing)}
    kinds = {kind for kind in Finding.__subclasses__() if kind.__module__ in modules}
    assert kinds <= set(map(type, WORDS))
