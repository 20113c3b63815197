"""A large plan searches in other processes, and gets the same results as in one."""

import gc
import os
import pickle
import signal
import sys
import threading
from types import SimpleNamespace

import joblib
import pytest
from joblib.externals.loky import get_reusable_executor

from labkit import Strategy
from labkit.base.progress import Wait
from labkit.bench.model import busy_day
from labkit.compare.model.cores import in_processes
from labkit.errors import UsageError
from labkit.plan import plan
from labkit.tools.plan import parallel_searches, strategy_trials
from labkit.tools.plan.strategy_trials import StrategyTrials

BUILT_IN = ["round-robin", "prefetch", "reserved-workers,reserved=2", "random", "prefetch=2,concurrency=2"]
DAY = busy_day(600, 5)


def planned(strategies=BUILT_IN):
    return plan(DAY, strategies=strategies, wait="90% < 2min", speeds=[1, 0.5], progress=False)


def numbers(result):
    options = [
        (option.compared, option.fewest, option.largest_tried, option.replayed.started.tolist())
        for option in result.options
    ]
    return options, result.is_exhaustive, str(result)


@pytest.fixture(scope="module")
def expected():
    return numbers(planned())


@pytest.fixture
def searched_here(monkeypatch):
    """The labels of the strategies that are searched in this process, on a computer with two cores."""
    labels = []
    search = StrategyTrials.search

    def record(trials, guess):
        labels.append(trials.strategy.label)
        search(trials, guess)

    monkeypatch.setattr(StrategyTrials, "search", record)
    monkeypatch.setattr(joblib, "effective_n_jobs", lambda _: 2)
    return labels


@pytest.fixture
def large(monkeypatch):
    """Make the four searches besides that of prefetch 1 just large enough for other processes."""
    monkeypatch.setattr(parallel_searches, "PARALLEL_FROM", 4 * len(DAY))


@pytest.mark.skipif(sys.platform == "win32", reason="Windows doesn't pass signal handlers on")
def test_only_this_process_reacts_to_ctrl_c():
    handler = signal.getsignal(signal.SIGINT)
    get_reusable_executor().shutdown()  # another test may have started processes in its own way
    with in_processes(signal.getsignal, [[signal.SIGINT]], 2) as results:
        assert signal.getsignal(signal.SIGINT) is handler
        assert list(results) == [signal.SIG_IGN]


def test_a_large_plan_gets_the_same_results_from_other_processes(expected, searched_here, large, monkeypatch):
    counts = []
    monkeypatch.setattr(Wait, "__call__", lambda _, done, total, more: counts.append((done, total)))
    assert numbers(planned()) == expected
    assert searched_here == ["prefetch 1"]
    assert list(dict.fromkeys(counts)) == [(done, 5) for done in range(6)]
    assert gc.isenabled()


def test_a_user_s_strategy_is_searched_here_even_if_it_can_t_be_pickled(expected, searched_here, large):
    lock = threading.Lock()

    class Locking(Strategy):
        def queue_for(self, task, workers):
            with lock:
                return "tasks"

    result = planned([*BUILT_IN, Locking(prefetch=1)])
    assert searched_here == ["prefetch 1", "Locking"]
    assert numbers(result)[0][:5] == expected[0]
    assert result.options[5].fewest_workers == result.options[1].fewest_workers


@pytest.mark.parametrize("obstacle", ["small", "no joblib", "one core", "no memory"])
def test_a_plan_stays_in_this_process(expected, searched_here, large, monkeypatch, obstacle):
    monkeypatch.setattr(parallel_searches, "in_processes", None)
    if obstacle == "small":
        monkeypatch.setattr(parallel_searches, "PARALLEL_FROM", 4 * len(DAY) + 1)
    elif obstacle == "no joblib":
        monkeypatch.setitem(sys.modules, "joblib", None)
    elif obstacle == "one core":
        monkeypatch.setattr(joblib, "effective_n_jobs", lambda _: 1)
    else:
        memory = SimpleNamespace(available=2 * parallel_searches.BYTES_PER_PROCESS)
        monkeypatch.setattr(parallel_searches.psutil, "virtual_memory", lambda: memory)
    assert numbers(planned()) == expected
    assert len(searched_here) == 5


@pytest.mark.parametrize("error", [OSError, pickle.PicklingError])
def test_the_searches_run_here_if_processes_can_t_start(expected, searched_here, large, monkeypatch, error):
    def refuse(*_):
        raise error

    monkeypatch.setattr(joblib.Parallel, "__call__", refuse)
    assert numbers(planned()) == expected
    assert len(searched_here) == 5


def test_the_searches_run_here_if_a_process_dies(expected, searched_here, large, monkeypatch):
    this_process = os.getpid()
    monkeypatch.setattr(parallel_searches, "_search", lambda *_: os.getpid() == this_process or os._exit(1))
    assert numbers(planned()) == expected
    assert len(searched_here) == 5


def test_a_mistake_in_a_user_s_strategy_stops_the_other_searches_and_keeps_its_cause(searched_here, large):
    class OnlyTwo(Strategy):
        def choose_queue(self, task, loads, random):
            return {2: 0}[len(loads)]

    with pytest.raises(UsageError, match="OnlyTwo.* failed with KeyError") as raised:
        planned([*BUILT_IN, OnlyTwo()])
    assert isinstance(raised.value.__cause__, KeyError)
    assert searched_here == ["prefetch 1", "OnlyTwo, no prefetch limit"]


def test_the_team_that_a_search_starts_with_isn_t_replayed_for_the_comparison(monkeypatch):
    teams = []
    replay = strategy_trials.replay

    def record(strategy, layout, speeds, workload):
        teams.append((strategy.label, len(speeds)))
        return replay(strategy, layout, speeds, workload)

    monkeypatch.setattr(strategy_trials, "replay", record)
    team = planned(["prefetch", "random"]).options[1].compared.workers
    assert team > 2
    assert teams.count(("random", team)) == 1
