"""The parts of ``labkit test --wine`` that need no Wine: its arguments, its copy of the checkout, and its verdicts."""

import subprocess
import sys
from pathlib import Path

import pytest

from labkit.base.paths import ROOT
from labkit.errors import UsageError
from wine import checkout_copy, limits, outcome, pytest_report, selection

SAMPLE_TESTS = """
import pytest

@pytest.fixture
def cleanup(name):
    yield
    assert name != "05", "the cleanup failed"

@pytest.mark.parametrize("name", ["03", "03b", "04", "05", "06"])
def test_core(name, cleanup):
    if name == "04":
        pytest.skip("Wine limitation: a reason.")
    if name == "06":
        pytest.skip("There is no broker to test with: it is down.")
    assert name != "03b", "a cell failed"
"""


def test_without_arguments_everything_runs_that_can() -> None:
    selected = selection.parse([])
    assert selected.start and selected.tests
    assert {"00", "03b", "14", "on_call", "playground"} <= set(selected.lessons)
    assert "09" not in selected.lessons


def test_words_after_the_first_option_belong_to_pytest() -> None:
    selected = selection.parse(["02", "02", "-k", "start"])
    assert selected == selection.Selection(tests=True, lessons=["02"], pytest_arguments=["-k", "start"])


@pytest.mark.parametrize(("word", "reason"), [("09", "starts a cluster"), ("lesson", "is not a step")])
def test_what_cannot_run_is_refused_with_the_reason(word: str, reason: str) -> None:
    with pytest.raises(UsageError, match=reason):
        selection.parse([word])


def test_every_skipped_test_still_exists() -> None:
    for node_id in limits.TESTS:
        path, _, name = node_id.partition("::")
        assert name.partition("[")[0] in (ROOT / path).read_text(encoding="utf-8"), node_id


@pytest.mark.parametrize("fresh", [False, True])
def test_the_copy_matches_a_checkout_on_windows(fresh: bool, tmp_path: Path) -> None:
    files = {
        "source/a.py": b"1\n2\r\n",
        "source/a.ipynb": b"1\n",
        "source/a.png": b"\0\n",
        "source/.venv/linux": b"",
        "copy/.venv/windows": b"",
        "copy/deleted.py": b"",
    }
    for name, content in files.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_bytes(content)
    checkout_copy.update(tmp_path / "source", tmp_path / "copy", fresh=fresh)
    expected = {"a.py": b"1\r\n2\r\n", "a.ipynb": b"1\n", "a.png": b"\0\n"}
    if not fresh:
        expected["windows"] = b""
    copied = {path.name: path.read_bytes() for path in (tmp_path / "copy").rglob("*") if path.is_file()}
    assert copied == expected


def test_only_what_pytest_reports_as_passed_counts_as_passed(tmp_path: Path) -> None:
    (tmp_path / "test_sample.py").write_text(SAMPLE_TESTS, encoding="utf-8")
    command = [sys.executable, "-m", "pytest", "--disable-plugin-autoload", "--junitxml=report.xml"]
    status = subprocess.run(command, cwd=tmp_path, capture_output=True).returncode
    cases = pytest_report.read(tmp_path / "report.xml")
    lessons = [pytest_report.outcome_of_lesson(cases, name) for name in ("03", "03b", "04", "05", "06", "07")]
    assert [lesson.step for lesson in lessons if lesson.result == "passed"] == ["lesson 03"]
    assert "a cell failed" in lessons[1].details
    assert outcome.exit_status(lessons) == 1
    assert outcome.exit_status(lessons[:1]) == 0
    tests = pytest_report.outcome_of_tests(cases, status)
    assert (tests.result, tests.details) == ("FAILED", "1 passed, 3 failed, 1 skipped (1 because of Wine)")


def test_a_run_without_a_report_fails(tmp_path: Path) -> None:
    cases = pytest_report.read(tmp_path / "missing.xml")
    assert pytest_report.outcome_of_tests(cases, status=0).result == "FAILED"
