"""The trial ``alarm``: whom it warns, and where it refuses to raise an alarm."""

import contextlib
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from labkit.base.paths import FILES
from labkit.brokers.faults import can_alarm
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import ResourceAlarmError
from labkit.judge import TRIALS, Verdict, judge
from labkit.tools.judge import failing_work
from labkit.tools.judge.messages.sample_tasks import TaskSource
from labkit.tools.judge.trials import alarm_trial
from labkit.tools.judge.trials.catalog import DEFAULT_TRIALS

PRODUCTION_WORKER = "notebooks/production/worker.py"
ONLY_CONSUMES = Path(__file__).parents[1] / "workers" / "main_thread.py"


@pytest.fixture
def own_broker(broker):
    if not can_alarm(broker):
        pytest.skip("This broker is not the lab's own.")
    return broker


@pytest.fixture
def spare_broker(own_broker, monkeypatch):
    """Let the tests' broker stand in for the temporary one, which saves a start."""
    monkeypatch.setattr(sys.modules[judge.__module__], "temporary_broker", contextlib.nullcontext)
    return own_broker


@pytest.fixture
def no_alarm(monkeypatch):
    monkeypatch.setattr(alarm_trial, "memory_alarm", lambda *_: pytest.fail("The judge raised an alarm."))


def finding_of(worker, broker):
    (finding,) = judge(worker, ["alarm"], broker=broker, on_progress=str).findings
    return finding


@pytest.mark.realtime
@pytest.mark.timeout(300)
def test_a_worker_that_reconnects_when_blocked_is_warned_that_a_task_can_run_twice(
    spare_broker, tmp_path, monkeypatch
):
    monkeypatch.setattr(
        alarm_trial, "BLOCKED_SECONDS", 50.0
    )  # for a busy machine; the worker gives up sooner
    worker = shutil.copy(ONLY_CONSUMES.with_name("reconnects_when_blocked.py"), tmp_path / "worker.py")
    finding = finding_of(worker, spare_broker)
    assert finding.verdict is Verdict.WARNING, finding
    assert "old one was still open" in finding.what and "republished 1 task" in finding.what


@pytest.mark.realtime
@pytest.mark.timeout(300)
def test_the_production_worker_waits_for_the_alarm_to_end(spare_broker):
    finding = finding_of(FILES / PRODUCTION_WORKER, spare_broker)
    assert finding.verdict is Verdict.PASSED and "weren't tested" not in finding.what, finding
    assert finding.evidence["acknowledged"] == finding.evidence["tasks"] == 5
    assert "redelivered" not in finding.evidence


@pytest.mark.timeout(300)
def test_the_alarm_is_on_a_temporary_broker_which_an_interrupt_removes(own_broker, monkeypatch):
    alarmed = []

    def interrupt(runner, _):
        alarmed.append(runner.queue.broker)
        with pytest.raises(ResourceAlarmError):
            runner.queue.broker.wait_ready()
        own_broker.wait_ready()
        raise KeyboardInterrupt

    monkeypatch.setattr(alarm_trial, "_will_not_publish", interrupt)
    with pytest.raises(KeyboardInterrupt):
        finding_of(ONLY_CONSUMES, own_broker)
    (temporary,) = alarmed
    assert not temporary.running() and not temporary.directory.exists()


def test_a_broker_that_was_given_by_its_url_gets_no_alarm(broker, no_alarm):
    finding = finding_of(ONLY_CONSUMES, RemoteBroker(broker.amqp_url, broker.management_url))
    assert finding.verdict is Verdict.LEFT_OUT and broker.address() in finding.what, finding


def test_only_the_alarm_has_to_be_asked_for():
    assert set(TRIALS) - set(DEFAULT_TRIALS) == {"alarm"}


COUNTS_DOTS = """
import sys, time

def work(body):
    time.sleep(body.count(b".") / 1000)

time.sleep(0)
for line in sys.stdin.buffer:
    try:
        work(line)
        print("done")
    except RuntimeError:
        time.sleep(0)
        print("failed")
"""


def test_only_the_impossible_task_fails_in_a_worker_that_counts_dots(tmp_path):
    (tmp_path / "sitecustomize.py").write_text("print('customized')", encoding="utf-8")
    source = TaskSource()
    bodies = [source.impossible().body, source.make(1, 0.3)[0].body, b"no dots"]
    folders = os.pathsep.join([str(Path(failing_work.__file__).parent), str(tmp_path)])
    worker = subprocess.run(
        [sys.executable, "-c", COUNTS_DOTS],
        input=b"\n".join(bodies),
        env=os.environ | {"PYTHONPATH": folders},
        capture_output=True,
    )
    assert worker.stdout.split() == [b"customized", b"failed", b"done", b"done"], worker.stderr
