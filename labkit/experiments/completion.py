"""When an experiment is over: every task is finished, or nothing more can happen to the rest."""

import math
import time
from collections.abc import Sequence
from datetime import UTC, datetime
from typing import Any

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.machine_load import MIN_PAUSE
from labkit.base.progress import waiting
from labkit.base.waiting import POLL_INTERVAL
from labkit.base.words import plural
from labkit.errors import BrokerError, QueueMissingError, WaitTimeoutError
from labkit.experiments.experiment import Experiment
from labkit.experiments.fault_schedule import faults_that_hit
from labkit.experiments.lab_session import LabSession
from labkit.experiments.missing_tasks import METRICS_POLL_INTERVAL
from labkit.experiments.stalls import Stall, describe_holders, describe_loop
from labkit.ledger.lab_actions import Action
from labkit.loads import Loads
from labkit.programs.suspicions import show_warning
from labkit.results.explanation.ending import Place
from labkit.results.one_run.run import Run
from labkit.results.run_facts.conditions import Conditions

IDLE_TIME = 0.5  # seconds without any change after which nothing more will happen
# Seconds without a finished task, on top of the time that a task is meant to take
STALL_WARNING = 10.0
STALL_TIMEOUT = 60.0
ENDLESS_REQUEUES = 25  # of one task, which is more than a quorum queue allows by default


def finish(
    session: LabSession,
    experiment: Experiment,
    name: str,
    timeout: float | None,
    *,
    progress: bool,
    seconds_per_dot: float,
) -> Run:
    """Wait until nothing more can happen to any task, stop the experiment, and return the run."""
    if timeout is not None:
        checks.seconds("timeout", timeout)
    with session.reuse_connections():
        supervisor = experiment.supervisor
        patience = experiment.failure_delay
        if supervisor is not None:
            patience += supervisor.patience
        stall = Stall(experiment.ledger, _slowest_pace(experiment, seconds_per_dot), patience)
        notes = _wait(session, experiment, timeout, stall, name or "Processing tasks", progress=progress)
        if supervisor is not None:
            supervisor.stop()
        experiment.programs.record_ending()
        notes += experiment.programs.notes()
        # From here on the run is complete, so a cancellation only cuts the wait for the broker's metrics short.
        experiment.raise_if_ended()
        conditions = Conditions(
            seconds_per_dot=seconds_per_dot,
            queues=tuple(experiment.queues),
            program_notes=tuple(notes),
            team=tuple(experiment.ledger.routing.roster),
        )
        about = _provenance(session) | conditions.to_about()
        run = Run(name or session.lesson, experiment.ledger, Loads(), about)
        if experiment.sampler is not None:
            # Before the workers' channels, and their metrics, are gone.
            run.loads = experiment.sampler.final()
            run.loads.origin = run.ledger.first_task_time()
            experiment.raise_if_abandoned()
            seen = {load.worker for sample in experiment.sampler.samples[-1:] for load in sample.loads}
            if not seen <= {*experiment.ledger.workers}:
                experiment.missing.others = True
        experiment.stop()
        experiment.record_leftovers()
    if experiment.faults:
        run.about["faults"] = faults_that_hit(list(experiment.faults), run)
    return run


def _provenance(session: LabSession) -> dict[str, Any]:
    return {
        "lesson": session.lesson,
        "date": datetime.now(UTC).isoformat(timespec="seconds"),
        "broker": session.broker.kind,
        "rabbitmq": session.overview.rabbitmq_version,
        "erlang": session.overview.erlang_version,
    }


def _slowest_pace(experiment: Experiment, seconds_per_dot: float) -> float:
    """Return the most seconds that any worker is meant to spend on a dot."""
    return max([seconds_per_dot, *(worker.seconds_per_dot / worker.speed for worker in experiment.workers)])


def _wait(
    session: LabSession,
    experiment: Experiment,
    timeout: float | None,
    stall: Stall,
    label: str,
    *,
    progress: bool,
) -> list[str]:
    """Return when every task is finished, or when neither workers nor other consumers do anything any more.

    ``progress`` shows the ``label`` and how many are done. WaitTimeoutError after ``timeout`` seconds, or
    without one, once the ``stall`` has lasted too long. A learner's stalled run is ended instead, and the
    result then has a sentence that says so.
    """
    deadline = math.inf if timeout is None else time.monotonic() + timeout
    last = None
    since = 0.0
    warned = False
    last_check = time.monotonic()
    ledger, missing = experiment.ledger, experiment.missing
    with waiting(label, shown=progress) as show:
        while True:
            experiment.raise_if_ended()
            session.ownership.raise_refusal()
            for producer in experiment.producers:
                producer.raise_if_stuck()
            # A stalled broker answers late, and before it catches up, so only a check that begins later proves quiet.
            check_began = time.monotonic()
            counts = ledger.counts()
            left, taken = counts.waiting + counts.in_flight, missing.taken
            done = counts.published - max(0, left - taken)
            show(
                done,
                max(counts.published, 1),
                f"{plural(taken, 'task')} taken by other consumers" if taken else "",
            )
            working = _any_work(session, experiment, left)
            # After the count: a program reports its mistake before it exits.
            experiment.programs.probes.warn_about_mistakes(grace=0)
            if not working and left == 0 and not _has_extra_messages(experiment):
                # A producer may have published a task and ended since the count.
                latest = ledger.counts()
                if latest.waiting + latest.in_flight == 0:
                    return []
                continue
            ready = 0 if working else missing.ready_messages()
            state, now = (working, len(ledger), ready), time.monotonic()
            if working or state != last:
                last, since = state, now
            elif check_began - since >= IDLE_TIME and not _consumer_expected(session, experiment):
                # A polling worker may have fetched the last message since it was counted.
                if missing.ready_messages() == ready and missing.settled(counts.waiting - ready):
                    return []
                time.sleep(METRICS_POLL_INTERVAL)
            published = sum(producer.published for producer in experiment.producers)
            # Finishing the second copy of a task is progress too, but an endless loop isn't.
            records = ledger.worker_records().values() if published > counts.published else ()
            finished = sum(record.done for record in records)
            stall.update((done, published, min(finished, published)))
            if time.monotonic() - last_check >= MIN_PAUSE:
                stall.excuse_pause()
            last_check = time.monotonic()
            if _only_loops(session, experiment):
                ledger.record_action(Action.END_LOOP)
                return []
            if _has_played_out(experiment, stall, timeout):
                if describe_loop(ledger):
                    ledger.record_action(Action.END_LOOP)
                    return []
                return [f"The lab ended the run after {stall.seconds:.0f} s in which it saw no task finish"]
            queued = f"{plural(counts.waiting, 'task')} still {Place.WAITING.value}"
            remaining = f"{queued} and {counts.in_flight:,} {Place.IN_FLIGHT.value}"
            if timeout is not None and now > deadline:
                advice = "To wait for as long as tasks keep finishing, leave out the timeout."
                what = f"Timed out after {timeout:g} s with {remaining}."
                raise WaitTimeoutError(what, do=f"{experiment.state()}\n{advice}", limit=timeout)
            if timeout is None and stall.exceeds(STALL_TIMEOUT):
                advice = "If a task really takes that long, pass a timeout in seconds, such as timeout=600."
                if describe_loop(ledger):
                    advice = "To end the loop, acknowledge the message, or reject it with requeue=False."
                what = f"No task has finished for {stall.seconds:.0f} s, with {remaining}."
                raise WaitTimeoutError(what, do=f"{experiment.state()}\n{advice}", limit=STALL_TIMEOUT)
            if progress and not warned and stall.exceeds(STALL_WARNING):
                warned = True
                holders = "\n".join(describe_holders(ledger, experiment.programs, experiment.workers))
                if holders:
                    what = f"No task has finished for {stall.seconds:.0f} s."
                    show_warning(what, f"{holders}\nThe lab is still waiting. You can interrupt the run.")
            time.sleep(POLL_INTERVAL)


def _only_loops(session: LabSession, experiment: Experiment) -> bool:
    """Return True if the experiment watches for requeue loops, and nothing else is going to happen."""
    if experiment.loop_watch is None or not experiment.loop_watch.is_endless():
        return False
    if any(producer.is_alive() for producer in experiment.producers):
        return False
    return not any(_has_messages(session, queue) for queue in experiment.delay_queues)


def _has_played_out(experiment: Experiment, stall: Stall, timeout: float | None) -> bool:
    """Return True if a run of a learner's programs has stalled for long enough to end it and explain it."""
    probes = experiment.programs.probes
    if not (probes.diagnoses_any and stall.exceeds(STALL_WARNING)):
        return False
    if probes.first_error() and not probes.work.is_in_callback():
        return True
    if timeout is not None:
        return False
    return stall.exceeds(STALL_TIMEOUT) or bool(describe_loop(experiment.ledger, ENDLESS_REQUEUES))


def _any_work(session: LabSession, experiment: Experiment, left: int) -> bool:
    """Return True if a producer or a worker still has something to do; ``left`` tasks are not finished.

    A paused worker counts as long as it may hold one of them. If no task is left, another worker has finished
    what the paused one holds.
    """
    if left > 0 and experiment.programs.holds_work():
        return True
    probes = experiment.programs.probes
    if probes.work.is_busy() or probes.may_be_working(tasks_remain=left > 0):
        return True
    if any(worker.is_alive() and worker.republishing for worker in experiment.workers):
        return True
    if any(producer.is_alive() for producer in experiment.producers):
        return True
    connecting = []
    for worker in experiment.workers:
        if not worker.is_alive() or worker.has_ended:
            continue
        if worker.current is not None or worker.buffered > 0:
            if left > 0 or not worker.paused:
                return True
        elif not (worker.consuming or worker.paused):
            connecting.append(worker)
    # This comes late because it asks the broker, and a strategy can have a few retry queues for each worker.
    if any(_has_messages(session, queue) for queue in experiment.delay_queues):
        return True
    return any(_can_subscribe(session, queues) for queues in {worker.queues for worker in connecting})


def _can_subscribe(session: LabSession, queues: Sequence[str]) -> bool:
    """Return False if one of a worker's queues is gone, because the worker then reconnects forever."""
    try:
        for queue in queues:
            session.depth(queue)
    except BrokerError as error:
        return not isinstance(error, QueueMissingError)
    return True


def _has_extra_messages(experiment: Experiment) -> bool:
    """Return True if workers may still get messages that no unfinished task stands for.

    Those are left from an earlier experiment, or are the copies of a task that was published more than once.
    """
    ledger = experiment.ledger
    extra = sum(experiment.depths.leftovers.values())
    if len(experiment.producers) > 1:
        task_ids = [task.id for producer in experiment.producers for task in producer.workload]
        extra += len(task_ids) - len(set(task_ids))
    if not extra:
        return False
    removed = sum(record.acknowledged + record.automatic for record in ledger.worker_records().values())
    return removed < ledger.counts().published + extra


def _consumer_expected(session: LabSession, experiment: Experiment) -> bool:
    """Return True if the quiet is temporary: a queue has no leader, or its workers are asleep or yet to connect."""
    if experiment.missing.without_leader():
        return True
    supervisor = experiment.supervisor
    may_grow = supervisor is not None and supervisor.may_add_workers()
    if may_grow and any(_has_messages(session, queue) for queue in experiment.queues):
        return True
    polled = {worker.queues for worker in experiment.workers if worker.polls and worker.is_alive()}
    for queues in polled:
        if any(_has_messages(session, queue) for queue in queues) and _can_subscribe(session, queues):
            return True
    for queue in {
        queue for process, queue in experiment.process_queues.items() if process.state == "running"
    }:
        with ignoring(BrokerError):
            ready, consumers = session.depth(queue)
            if ready and not consumers:
                return True
    return False


def _has_messages(session: LabSession, queue: str) -> bool:
    """Return True if messages are in the queue, or may be: the broker is down."""
    try:
        return session.depth(queue)[0] > 0
    except BrokerError as error:
        return not isinstance(error, QueueMissingError)
