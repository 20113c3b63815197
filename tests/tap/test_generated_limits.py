"""What the lab says that generated programs can hold, against what they hold when they stop acknowledging.

Set LABKIT_TEST_SEEDS for more programs, and pass ``-s`` to see how many got a number.
"""

import contextlib
import math
import os
import random
import time
from collections import Counter

import pika
import pytest
from support.tap.limit_programs import LABELS, MAX_SHARED, LimitProgram
from support.waiting import PATIENCE, until

from labkit import tasks
from labkit.ledger import ledger_file
from labkit.ledger.windows import window_at
from labkit.loads.sampler import LoadSampler
from labkit.results import Run
from labkit.results.explanation import dispatch, leftovers
from labkit.results.explanation.dispatch import WaitedForRoom
from labkit.results.explanation.limits import Capacity
from labkit.results.run_facts.worker_windows import final_window

SEEDS = int(os.environ.get("LABKIT_TEST_SEEDS", 50))
BATCH = 25
API_EVERY = 12  # seeds, because the API's numbers lag by a second or more
PER_CONSUMER = MAX_SHARED + 1  # tasks in a round, which is more than any limit allows

pytestmark = pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated")


class Trial:
    """Two or three generated workers on one queue, which is filled once or twice, with calls before each time."""

    def __init__(self, lab, parameters, seed, stack):
        self.lab = lab
        self.rng = random.Random(seed)
        is_quorum = self.rng.random() < 0.35
        self.queue = lab.queue(f"jobs-{seed}", **({"type": "quorum"} if is_quorum else {}))
        self.admin = stack.enter_context(pika.BlockingConnection(parameters)).channel()
        self.programs = {}
        labels = Counter()
        for label in self.rng.choices(LABELS, k=self.rng.randint(2, 3)):
            labels[label] += 1
            name = label if labels[label] == 1 else f"{label} {labels[label]}"
            self.programs[name] = LimitProgram(self.rng, parameters, label, self.queue, is_quorum=is_quorum)
            stack.enter_context(self.programs[name].connection)
        self.rounds = 0
        self.ready = 0
        self.gained = {}

    def play_round(self):
        if self.rounds:
            self.admin.queue_purge(self.queue)
        self.rounds += 1
        for program in self.programs.values():
            program.make_calls()
        before = {name: len(program.received) for name, program in self.programs.items()}
        count = PER_CONSUMER * sum(len(program.consumers) for program in self.programs.values())
        workload = [tasks.Task(f"{self.queue}-{self.rounds}-{number}", b".") for number in range(count)]
        self.lab.publish(self.queue, workload, confirms=count, persistent=False)
        deadline = time.monotonic() + PATIENCE
        while True:
            self.ready = self.admin.queue_declare(self.queue, passive=True).method.message_count
            for name, program in self.programs.items():
                program.read()
                self.gained[name] = len(program.received) - before[name]
            if self.ready + sum(self.gained.values()) == count:
                return
            assert time.monotonic() < deadline, "the deliveries never added up"

    def saved_facts(self):
        with self.lab.ledger.locked():
            lines = list(ledger_file.to_lines(self.lab.ledger))
        return Run("generated", ledger_file.from_lines(lines)).facts


def check_window(trial, facts, name, excuses):
    """Check one worker's window, and return what came of that."""
    program = trial.programs[name]
    window = final_window(facts, name)
    assert sorted(facts.ledger.delivered_to(name)) == sorted(program.received)
    if window.capacity is None:
        assert program.doubts & excuses, "there is no reason to give no number"
        return f"no number: {min(program.doubts & excuses)}"
    if window.capacity == math.inf:
        assert trial.ready == 0 and trial.gained[name] >= PER_CONSUMER
        return "agreed: no limit"
    assert window.capacity == len(program.held)
    assert window_at(facts.ledger.routing, name, math.inf, len(program.held)) == window
    return "agreed: a number"


def check_explanation(trial, facts):
    held = {name: len(program.held) for name, program in trial.programs.items()}
    named = set()
    for finding in dispatch.dispatch(facts):
        if isinstance(finding, Capacity):
            named.update(finding.workers)
            for name in finding.workers:
                assert held[name] == finding.window.limit or (
                    not finding.is_steady and held[name] < finding.window.limit
                )
        elif isinstance(finding, WaitedForRoom):
            assert set(held.values()) == {finding.limit}
    windows = [final_window(facts, name) for name in held]
    if all(window.capacity is not None for window in windows):
        assert bool(list(leftovers.backlog(facts))) == bool(trial.ready)
    return len(named)


def check_loads(trial):
    sampler = LoadSampler(trial.lab.management, [trial.queue], trial.lab.ledger)
    held = {name: len(program.held) for name, program in trial.programs.items()}

    def agrees():
        sample = sampler.sample()
        return sample and {load.worker: load.unacknowledged for load in sample.loads} == held

    until(agrees, f"the API's loads to be {held}", PATIENCE)
    sampler.stop()


@pytest.mark.parametrize("first", range(0, SEEDS, BATCH))
def test_the_lab_knows_what_generated_programs_can_hold(lab, first):
    applies_shared_limits = lab.broker.kind != "remote" and lab.workspace.session.version < (4, 3)
    excuses = {"reused tag"} if applies_shared_limits else {"reused tag", "channel-wide limit"}
    outcomes = Counter()
    explained = 0
    seeds = range(first, min(first + BATCH, SEEDS))
    for seed in seeds:
        lab.begin()
        with lab.tap() as parameters, contextlib.ExitStack() as stack:
            trial = Trial(lab, parameters, seed, stack)
            try:
                for _ in range(trial.rng.randint(1, 2)):
                    trial.play_round()
                    facts = trial.saved_facts()
                    outcomes.update(check_window(trial, facts, name, excuses) for name in trial.programs)
                    explained += check_explanation(trial, facts)
                if seed % API_EVERY == 0:
                    check_loads(trial)
            except AssertionError as error:
                calls = {name: program.calls for name, program in trial.programs.items()}
                raise AssertionError(f"seed {seed}: {calls}") from error
    print(f"\n{len(seeds)} programs: {dict(outcomes)}; {explained} capacities explained")
    if len(seeds) == BATCH:
        least = 0.6 if applies_shared_limits else 0.3
        assert outcomes["agreed: a number"] >= least * outcomes.total() and explained >= 5
