"""An autoscaler follows its rule with any settings and any sequence of faults, or the lab refuses them by name."""

import uuid
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from random import Random

import pytest
from support.compare.pairs import scaling
from support.compare.pairs.objections import Objection
from support.compare.pairs.recipe import flaky
from support.runner import undecided

from labkit import Lab
from labkit.base.machine_load import LoadWatch
from labkit.errors import UsageError
from labkit.results import Result, Run
from labkit.tasks.handlers import HANDLERS

STORMS = 1
CASES = 10  # per seed; they run at the same time, and mostly sleep
# Few drawn cases remove a busy worker, so these always run too.
HASTY = {
    "min_workers": 1,
    "max_workers": 5,
    "target": 0.5,
    "metric": "ready",
    "interval": 0.1,
    "startup": 0,
    "cooldown": 0,
}
WITH_BUSY_WORKERS = [
    scaling.ScaledCase({**HASTY, "grace": grace}, {"strategy": "autoscale"}, (), False, dot=0.6)
    for grace in (0.3, 30)
]


def check(broker, case, folder):
    """Return how the case ended, its mistakes, and what is wrong unless the computer was busy."""
    witness = scaling.Witness()
    name = f"scaling-{uuid.uuid4().hex[:8]}"
    try:
        with Lab(name, broker=broker, progress=False) as lab:
            comparison = lab.compare(**case.arguments(), observers=[witness], on_progress=str)
    except UsageError as error:
        is_named = Objection("refused", error.what).names_a_setting_of(case.names())
        return "refused", [] if is_named else [f"This names no setting: {error.what}"], []
    (result,) = comparison
    print(f"\n{case}\n{comparison.text}")
    mistakes = list(scaling.mistakes(case, result, witness))
    loaded = Result.from_run(Run.load(result.run.save(folder / f"{name}.jsonl")))
    for measure in ("makespan", "worker_seconds", "peak_workers", "interrupted"):
        if getattr(loaded, measure) != pytest.approx(getattr(result, measure), abs=0.001):
            mistakes.append(f"Saving changed {measure}")
    assert witness.consumers
    was_resized = len(result.facts.scaling.shifts) > case.settings["min_workers"]
    return "scaled" if was_resized else "steady", mistakes, list(scaling.delays(case, result, witness))


@pytest.mark.realtime
@pytest.mark.timeout(600)
def test_the_record_agrees_with_the_rule_and_with_the_broker(broker, seed, tmp_path, monkeypatch):
    monkeypatch.setitem(HANDLERS, "flaky", flaky)
    dice = Random(seed)
    cases = [scaling.ScaledCase.drawn(dice) for _ in range(CASES)] + WITH_BUSY_WORKERS
    with LoadWatch() as load, ThreadPoolExecutor(len(cases)) as pool:
        findings = list(pool.map(lambda case: check(broker, case, tmp_path), cases))
    endings = Counter(ending for ending, _, _ in findings)
    print("Checked:", dict(endings))
    problems = []
    for case, (_, mistakes, delays) in zip(cases, findings, strict=True):
        if delays and load.busy:
            undecided.note(f"{case}: {delays[0]}")
            delays = []
        problems += [f"{case}: {problem}" for problem in [*mistakes, *delays][:3]]
    assert not problems, "\n".join(problems)
    assert endings["scaled"]
