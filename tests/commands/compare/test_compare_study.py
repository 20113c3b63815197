"""``labkit compare --vary`` and ``--seeds``."""

import csv
import sys

import joblib
import pytest
from support.commands.in_process import labkit

from labkit.commands.compare.strategy_option import parse_strategies
from labkit.commands.shared import arguments
from labkit.compare import Study
from labkit.compare.studies import checking, study

OWN_STRATEGY = """
from labkit import Strategy

class First(Strategy):
    def choose_queue(self, task, loads, random):
        return 0
"""


@pytest.fixture
def no_broker(monkeypatch, tmp_path):
    monkeypatch.delattr(arguments, "find_broker")
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path / "home"))
    monkeypatch.setenv("COLUMNS", "80")


def rows(folder):
    return list(csv.DictReader((folder / "curves.csv").read_text("utf-8").splitlines()))


def test_the_curves_fit_a_screen_and_are_saved(no_broker, tmp_path):
    done = labkit("compare", "--vary", "utilization=30%,50%,70%,80%,90%", "--simulate", "--save", tmp_path)
    assert done.returncode == 0 and len(done.stdout.splitlines()) <= 24
    assert [(row["seeds"], row["winner"]) for row in rows(tmp_path)] == [("10", "0"), ("10", "1")] * 5
    assert int(rows(tmp_path)[0]["done"]) > 5000
    assert {path.name for path in tmp_path.iterdir()} >= {
        "curves.csv",
        "curves.png",
        "curves.svg",
        "study.json",
    }


def test_the_measure_and_the_overhead_reach_the_saved_study(no_broker, tmp_path):
    options = ["--workload", "1s,1s", "--workers", 1, "--measure", "wait-max", "--overhead", "100ms"]
    assert labkit("compare", *options, "--seeds", 1, "--simulate", "--save", tmp_path).returncode == 0
    saved = Study.load(tmp_path)
    assert saved.to_dataframe()[saved.quantity.column].tolist() == pytest.approx([1.05, 1.15])


def test_seeds_work_without_vary_and_details_add_the_other_measures(no_broker, tmp_path):
    command = ["compare", "--workload", "random", "--seeds", 4, "--simulate"]
    brief = labkit(*command)
    detailed = labkit(*command, "--details", "--save", tmp_path)
    assert (brief.stdout.count("95% confidence"), detailed.stdout.count("95% confidence")) == (1, 4)
    assert [row["seeds"] for row in rows(tmp_path)] == ["4", "4"]


@pytest.mark.parametrize(
    "options",
    [
        "--vary workers=1,2 --vary latency=0,1",
        "--vary workers=1,2 --repeat 2",
        "--vary workers",
        "--measure wait-p99",
        "--overhead 0",
        "--seeds 2 --scenario crash --simulate",
        "--seeds 500 --scenario crash",
    ],
)
def test_what_can_t_be_done_or_takes_too_long_is_refused_before_the_broker_starts(no_broker, options):
    done = labkit("compare", *options.split())
    assert done.returncode == 2 and "→" in done.stderr


def test_a_strategy_from_a_file_can_be_sent_to_other_processes(monkeypatch, tmp_path):
    monkeypatch.setattr(sys, "path", list(sys.path))
    (tmp_path / "mine.py").write_text(OWN_STRATEGY)
    (strategy,) = parse_strategies([str(tmp_path / "mine.py")])
    job = joblib.delayed(strategy.choose_queue)(None, [0], None)
    assert joblib.Parallel(n_jobs=2)([job]) == [0]


def test_by_default_the_broker_checks_the_curves(broker, monkeypatch):
    monkeypatch.setattr(checking, "SECONDS", 4)
    studies = []
    run = study.run
    monkeypatch.setattr(study, "run", lambda *given: studies.append(run(*given)) or studies[0])
    assert labkit("compare", "--seeds", 3, "--workload", "poisson:count=300").returncode == 0
    assert len(studies[0].dots) == 2
