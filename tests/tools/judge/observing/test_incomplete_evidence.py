"""The judge gives no verdict on traffic that its tap could not record."""

from pathlib import Path

import pytest

from labkit.judge import Verdict, judge
from labkit.tap.traffic_recorder import TrafficRecorder
from labkit.tools.judge.running.task_log import TaskLog

WORKER = Path(__file__).parents[1] / "workers" / "main_thread.py"
OTHER_PROTOCOL = """
import os, socket, time
client = socket.create_connection((os.environ["AMQP_HOST"], int(os.environ["AMQP_PORT"])))
client.sendall(b"AMQP\\x00\\x01\\x00\\x00")
time.sleep(600)
"""


@pytest.mark.filterwarnings("ignore::RuntimeWarning")
@pytest.mark.parametrize(("owner", "method"), [(TrafficRecorder, "add_task"), (TaskLog, "_answer")])
def test_a_correct_worker_neither_passes_nor_fails_if_recording_fails(broker, monkeypatch, owner, method):
    def fail(*_):
        raise RuntimeError("injected")

    monkeypatch.setattr(owner, method, fail)
    judgement = judge(WORKER, ["works"], broker=broker, on_progress=str)
    (finding,) = judgement.findings
    assert (finding.verdict, judgement.passed) == (Verdict.NOT_SHOWN, False)
    assert "RuntimeError: injected" in finding.what
    assert not finding.evidence


def test_a_program_that_speaks_another_protocol_is_told_so(broker, tmp_path):
    program = tmp_path / "program.py"
    program.write_text(OTHER_PROTOCOL, encoding="utf-8")
    (finding,) = judge(program, ["works"], broker=broker, on_progress=str).findings
    assert finding.verdict is Verdict.NOT_SHOWN
    assert "not AMQP 1.0" in finding.what
