"""Results can be pickled, copied, saved and loaded, and have a short repr."""

import copy
import pickle
import re
import shutil
from dataclasses import replace

import pandas as pd
import pytest
from IPython.lib.pretty import pretty
from support.commands.terminal import ROOT

from labkit import Strategy, charts
from labkit.compare import Comparison, Study, save, simulate, study
from labkit.errors import SavedRunError, UsageError
from labkit.ledger import Kind
from labkit.results.curves.curves import Dot

STORED = ROOT / "tests" / "stored"
RACE = STORED / "comparison-format-4"
RESULTS = {
    "race": lambda: Comparison.load(RACE),
    "simulation": lambda: simulate(scenario="flood"),
    "run": lambda: Comparison.load(RACE).runs[0],
    "simulated run": lambda: simulate(scenario="flood").runs[0],
    "loads": lambda: Comparison.load(RACE).runs[0].loads,
    "study": lambda: small_study(),
}


def small_study():
    strategies = ["random", Strategy(prefetch=1, name="=Größe, 1")]
    return study(
        strategies, "poisson:count=300", vary="utilization=0.5,0.8", seeds=4, measure="wait-p95", title="Zeit"
    )


@pytest.fixture(autouse=True)
def without_pictures(monkeypatch):
    monkeypatch.setattr(charts, "comparison_charts", lambda comparison: {})
    monkeypatch.setattr(charts, "to_bytes", lambda chart, extension: b"")


@pytest.mark.parametrize("name", RESULTS)
def test_a_result_survives_pickling_and_copying(name):
    result = RESULTS[name]()
    # This fills the caches, which hold functions and locks.
    text = pretty(result) + str(result)
    frame = result.to_dataframe()
    for twin in (pickle.loads(pickle.dumps(result)), copy.copy(result), copy.deepcopy(result)):
        assert pretty(twin) + str(twin) == text
        assert twin.to_dataframe().equals(frame)
    assert len(repr(result)) < 100 and "\n" not in repr(result)


def test_a_strategy_s_result_is_short_and_a_comparison_still_displays_its_table():
    comparison = Comparison.load(RACE)
    assert len(repr(comparison.winners)) < 200
    assert pretty(comparison) == str(comparison)
    assert repr(pickle.loads(pickle.dumps(comparison.verdict)).winners) == repr(comparison.winners)
    assert pd.DataFrame(comparison).done.tolist() == [28] * 3


def test_a_deep_copy_is_independent():
    run = Comparison.load(RACE).runs[0]
    twin = copy.deepcopy(run)
    twin.ledger.record(Kind.PUBLISHED, "another")
    assert (run.counts.published, twin.counts.published) == (28, 29)


@pytest.mark.parametrize("folder", sorted(STORED.glob("comparison-*")), ids=lambda path: path.name)
def test_a_released_comparison_reopens_with_its_numbers(folder):
    # The load balance now allows for the time that a crashed worker was gone.
    saved = pd.read_csv(folder / "comparison.csv").drop(columns=["spread_jain", "winner"])
    frame = Comparison.load(folder).to_dataframe()[saved.columns]
    # The saved tables lack most times of an incomplete run.
    frame = frame.mask(saved.isna() & (saved.done < saved.published).to_numpy()[:, None])
    pd.testing.assert_frame_equal(frame, saved.astype(frame.dtypes), atol=1e-4)


def test_a_comparison_reopens_in_order_and_without_the_runs_of_an_earlier_one(tmp_path):
    save(simulate(["random", "polling"], [1, 2]), tmp_path)
    names = ["=1+1", "日本", 'a,"b"\nc', "x" * 200, *"abcdefg"]
    comparison = simulate([Strategy(prefetch=n, name=name) for n, name in enumerate(names, 1)], [5, 1] * 4)
    save(comparison, tmp_path)
    loaded = Comparison.load(str(tmp_path))
    assert loaded.text == comparison.text
    pd.testing.assert_frame_equal(loaded.to_dataframe(), comparison.to_dataframe(), atol=1e-5)


def test_a_table_that_a_spreadsheet_saved_and_the_first_playground_s_file_names_work(tmp_path):
    table = pd.read_csv(RACE / "comparison.csv")
    table.to_csv(tmp_path / "comparison.csv", sep=";", decimal=",", index=False, encoding="utf-8-sig")
    for path in RACE.glob("*.jsonl"):
        shutil.copy(path, tmp_path / f"{path.name[0]}.jsonl")
    assert Comparison.load(tmp_path).to_dataframe().equals(Comparison.load(RACE).to_dataframe())


def test_a_study_reopens_with_every_seed(tmp_path):
    original = replace(small_study(), dots=(Dot(0, 1, 0.2, 0.21, 50, True),))
    original.save(tmp_path)
    loaded = Study.load(tmp_path)
    assert (str(loaded), loaded.title, loaded.kinds) == (str(original), "Zeit", original.kinds)
    assert loaded.to_dataframe("seed").equals(original.to_dataframe("seed"))


def test_a_study_reopens_from_its_table_alone_as_release_0_7_saved_it(tmp_path):
    original = small_study()
    table, *_ = original.save(tmp_path)
    (tmp_path / "study.json").unlink()
    loaded = Study.load(tmp_path)
    pd.testing.assert_frame_equal(loaded.to_dataframe(), original.to_dataframe(), atol=1e-6)
    assert loaded.save(tmp_path / "again")[0].read_bytes() == table.read_bytes()
    with pytest.raises(UsageError, match="seeds"):
        loaded.to_dataframe("seed")


@pytest.mark.parametrize("name", ["comparison.csv", "2-prefetch-4.jsonl", "curves.csv", "study.json"])
def test_a_damaged_or_missing_file_is_refused_by_name(name, tmp_path):
    kind = Comparison if (RACE / name).exists() else Study
    if kind is Comparison:
        shutil.copytree(RACE, tmp_path, dirs_exist_ok=True)
    else:
        small_study().save(tmp_path)
    path = tmp_path / name
    content = path.read_bytes()
    for damaged in (b"", content[:30], content[:-60], bytes(range(256)), b"[]", b'{"study": 1}'):
        path.write_bytes(damaged)
        with pytest.raises(SavedRunError, match=re.escape(str(path))):
            kind.load(tmp_path)
    if name != "study.json":
        path.unlink()
        with pytest.raises(SavedRunError, match=name):
            kind.load(tmp_path)
