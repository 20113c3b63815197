"""``labkit compare``: its options, what it prints and saves, and what it refuses."""

import sys
from types import SimpleNamespace

import pytest
from command_line import labkit_here
from terminal import labkit

from labkit import tasks
from labkit.commands import arguments
from labkit.errors import UsageError

LIMIT = 120  # seconds for a command on a busy machine


def test_the_command_prints_the_table_and_saves_the_results(broker, tmp_path):
    done = labkit(
        "compare", "--speeds", "1,3", "--workload", "equal:count=6,cost=1", "--strategy", "default", "--strategy",
        "prefetch=1", "--seconds-per-dot", "0.02", "--save", str(tmp_path / "results"), timeout=LIMIT,
    )  # fmt: skip
    assert done.returncode == 0, done.stderr
    assert "no prefetch limit" in done.stdout
    assert "6 of 6" in done.stdout
    assert sorted(path.name for path in (tmp_path / "results").iterdir()) == [
        "1-no-prefetch-limit.jsonl",
        "2-prefetch-1.jsonl",
        "comparison.csv",
        "comparison.png",
    ]


@pytest.mark.parametrize(
    ("answer", "said"),
    [
        (None, ["takes about 5.0 h (2 runs)", "--yes", "--speed-up"]),  # not in a terminal
        ("", ["Nothing was started", "--yes", "--speed-up"]),
        ("y", ["the broker starts"]),
    ],
)
def test_the_command_starts_hours_of_work_only_after_a_yes(tmp_path, monkeypatch, capsys, answer, said):
    def start(**_):
        raise UsageError("the broker starts")

    path = tmp_path / "jobs.csv"
    path.write_text("arrived,took\n0,1\n9000,1\n")
    monkeypatch.setattr(sys, "stdin", SimpleNamespace(isatty=lambda: answer is not None))
    monkeypatch.setattr("builtins.input", lambda question: answer)
    monkeypatch.setattr(arguments, "find_broker", start)
    assert labkit_here("compare", "--workload", str(path)) == 1
    printed = capsys.readouterr().err
    assert all(text in printed for text in said)


@pytest.mark.parametrize(
    ("options", "said"),
    [
        (["--workload", "huge"], "alternating"),
        (["--workload", "missing.csv"], "missing.csv cannot be read"),
        (["--workload", "equal:size=3"], "count, cost"),
        (["--workload", "equal:count=many"], "count=5"),
        (["--workload", "equal:count=0"], "from 1 to"),
        (["--workers", "two"], "Give a number"),
        (["--workers", "1,3"], "--speeds 1,1,2"),
        (["--workers", "0"], "from 1 to"),
        (["--workers", "3", "--speeds", "1,2"], "one for each of 3"),
        (["--speeds", "1,-1"], "more than 0"),
        (["--speeds", "fast"], "1,1,1,0.5"),
        (["--strategy", "prefetch=0.5"], "65535"),
        (["--strategy", "prefetch"], "prefetch=1"),
    ],
)
def test_the_command_refuses_invalid_arguments_with_advice(options, said, capsys):
    assert labkit_here("compare", *options) == 1
    assert said in capsys.readouterr().err


@pytest.mark.parametrize("name", ["comparison.csv", "2-prefetch-1.jsonl"])
def test_the_command_does_not_overwrite_its_workload(tmp_path, monkeypatch, capsys, name):
    workload = tmp_path / name
    workload.write_text("arrived,took\n" + "".join(f"{second},1\n" for second in range(9)))
    monkeypatch.setattr(tasks, "read", lambda *_, **__: SimpleNamespace(understood="nine tasks"))
    assert labkit_here("compare", "--workload", str(workload), "--save", str(tmp_path)) == 1
    assert "would be overwritten" in capsys.readouterr().err


def test_the_command_takes_the_options_that_say_how_to_read_a_file(broker, tmp_path, capsys):
    path = tmp_path / "jobs.csv"
    path.write_text("arrived,size\n0,1\n1,2\n")
    assert labkit_here("compare", "--workload", str(path), "--took", "sizes") == 1
    assert "no column 'sizes'" in capsys.readouterr().err
