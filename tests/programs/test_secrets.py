"""Nothing that the lab takes from a program contains the program's secrets."""

import json
import os
import sys

import pytest

from labkit import tasks
from labkit.base.redaction import Secrets
from labkit.errors import UsageError
from labkit.programs.output_reader import MAX_OUTPUT, OutputReader
from labkit.programs.probe_reports import MAX_ERROR_LENGTH, ProbeReports
from labkit.programs.program import Program
from labkit.programs.program_lookup import command_line

WORKER = """
import os, sys, pika

def work(channel, method, properties, body):
    raise ValueError(f"can't log in with {sys.argv[2]}")

channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
channel.basic_consume("emails", work)
channel.start_consuming()
"""


def test_a_program_gets_its_secret_and_the_lab_does_not():
    code = "import sys; print(sys.argv[2][::-1], sys.argv[2]); sys.exit(sys.argv[2])"
    program = Program("Ada", [sys.executable, "-c", code, "--token", "hunter2"], os.environ)
    program.wait_for("2retnuh hunter2")
    program.wait(60)
    assert program.output == "2retnuh ***\n***\n"
    assert program.command[-1] == "***"


@pytest.mark.skipif(sys.platform == "win32", reason="Windows can't poll a pipe.")
def test_no_part_of_a_secret_is_left_by_a_split_write_or_a_long_line():
    read_end, write_end = os.pipe()
    with os.fdopen(read_end, "rb", buffering=0) as pipe, os.fdopen(write_end, "wb", buffering=0) as program:
        reader = OutputReader(pipe, "Ada", Secrets(["huntér2"]))
        for byte in "huntér2".encode():
            program.write(bytes([byte]))
            reader.text()
        assert reader.text() == "***"
        for _ in range(4):
            program.write(b"." * (MAX_OUTPUT // 4 - 1))
            reader.text()
        assert reader.text().rstrip(".") == "***"


def test_an_error_is_shortened_after_its_secret_is_hidden(tmp_path):
    start = "." * (MAX_ERROR_LENGTH - 4)
    reports = ProbeReports(tmp_path / "reports")
    reports.secrets = Secrets(["hunter2"])
    reports.file.write_text(json.dumps({"kind": "ended", "error": f"{start}hunter2 is wrong"}) + "\n")
    reports.read()
    assert reports.first["ended"]["error"] == f"{start}*** "


def test_a_saved_run_has_the_workers_error_without_its_secret(lab, tmp_path):
    (tmp_path / "failing.py").write_text(WORKER, encoding="utf-8")
    lab.queue("emails")
    (worker,) = lab.program(tmp_path / "failing.py", arguments=["--password", "hunter2"], consumers="emails")
    lab.publish("emails", tasks.equal(1))
    worker.wait(60)
    lab.finish().save(tmp_path / "run.jsonl")
    saved = (tmp_path / "run.jsonl").read_text(encoding="utf-8")
    assert "log in with ***" in saved and "hunter2" not in saved


@pytest.mark.parametrize("command", ["python worker.py --password=hunter2", ["TOKEN=hunter2", "python"]])
def test_a_refused_command_is_quoted_without_its_secret(command):
    with pytest.raises(UsageError, match=r"=\*\*\*") as refusal:
        command_line(command, ())
    assert "hunter2" not in str(refusal.value)
