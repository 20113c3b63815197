"""Search for several strategies' smallest teams, on all cores if the plan is large."""

import contextlib
import pickle
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import fields
from operator import attrgetter

import psutil

from labkit.base.garbage import collector_paused
from labkit.compare.model.cores import in_processes, usable_cores
from labkit.compare.strategies.strategy import Strategy
from labkit.results.one_run.simulated import SimulatedWorkload
from labkit.tasks import Task
from labkit.tools.plan.strategy_trials import Searched, StrategyTrials, is_repeatable
from labkit.tools.plan.target import Target

PARALLEL_FROM = 200_000  # tasks times strategies; fewer don't make up for starting other processes
BYTES_PER_PROCESS = 300_000_000  # for Python and the largest team
BYTES_PER_TASK = 1000  # in each process


def process_count(strategies: Sequence[Strategy], tasks: int) -> int:
    """Return how many other processes should share these strategies' searches, or 0 if they aren't worth starting."""
    searches = sum(map(is_repeatable, strategies))
    if searches * tasks < PARALLEL_FROM:
        return 0
    fit_in_memory = int(psutil.virtual_memory().available) // (BYTES_PER_PROCESS + BYTES_PER_TASK * tasks)
    count = min(searches, fit_in_memory, usable_cores())
    return count if count > 1 else 0


@contextlib.contextmanager
def warming_up(processes: int) -> Iterator[None]:
    """Let that many other processes start and import the lab during this block."""
    if not processes:
        yield
        return
    with in_processes(_load_module, [()] * processes, processes) as results:
        yield
        list(results)


def _load_module() -> None:
    """Do nothing. To call this function, another process has to import its module."""


def search_all(
    guesses: Mapping[StrategyTrials, int],
    workload: SimulatedWorkload,
    processes: int,
    on_wait: Callable[[Strategy], object],
) -> Iterator[StrategyTrials]:
    """Search from each guess at the number of workers, and yield the trials whose search has finished.

    A user's strategy is always searched in this process, because a copy in another one could have different state or
    code. ``on_wait`` is told which strategy's search in another process is being waited for.
    """
    remote = [trials for trials in guesses if processes and is_repeatable(trials.strategy)]
    remote.sort(key=_effort, reverse=True)
    with _started(remote, guesses, workload, processes) as results:
        for trials, guess in guesses.items():
            if trials not in remote:
                trials.search(guess)
                yield trials
        for trials in remote:
            on_wait(trials.strategy)
            if searched := next(results, None):
                trials.adopt(searched)
            else:
                trials.search(guesses[trials])
            yield trials


def _effort(trials: StrategyTrials) -> tuple[int, ...]:
    """Return a key by which long searches can start first. Strategies with several queues need the most trials."""
    return max((trial.complexity for trial in trials.trials.values()), default=())


def _started(
    remote: Sequence[StrategyTrials],
    guesses: Mapping[StrategyTrials, int],
    workload: SimulatedWorkload,
    processes: int,
) -> contextlib.AbstractContextManager[Iterator[Searched]]:
    if not remote:
        return contextlib.nullcontext(iter(()))
    # Columns are several times as quick to pickle and unpickle as tasks.
    columns = pickle.dumps([list(map(attrgetter(field.name), workload.tasks)) for field in fields(Task)])
    jobs = [
        (
            columns,
            workload.pace,
            trials.strategy,
            trials.given_speeds,
            trials.target,
            trials.searched(),
            guesses[trials],
        )
        for trials in remote
    ]
    return in_processes(_search, jobs, processes)


@collector_paused()
def _search(
    columns: bytes,
    pace: float,
    strategy: Strategy,
    speeds: Sequence[float],
    target: Target | None,
    so_far: Searched,
    guess: int,
) -> Searched:
    workload = SimulatedWorkload(list(map(Task, *pickle.loads(columns), strict=False)), pace)
    trials = StrategyTrials(strategy, workload, speeds, target, lambda *_: None)
    trials.adopt(so_far)
    trials.search(guess)
    return trials.searched()
