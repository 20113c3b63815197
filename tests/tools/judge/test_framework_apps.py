"""Real Celery, dramatiq and other apps get a verdict without a hand-written message."""

import os
import re
import shlex
import shutil
import socket
import subprocess
import sys
import sysconfig
from pathlib import Path

import pika
import pytest
from support.runner.needs import needs_program
from support.waiting import until

from labkit.base.log import ignoring
from labkit.commands.cli import main
from labkit.errors import ForeignQueueError, UsageError
from labkit.experiments import virtual_host
from labkit.judge import Verdict, judge
from labkit.tap.trial import TrialQueues
from labkit.tools.judge.messages.task_file import read_tasks
from labkit.tools.judge.running import trial_queue

APPS = Path(__file__).parent / "apps"
MANUAL = Path(__file__).parents[3] / "docs" / "own-system" / "judge.md"
ENVELOPE = [sys.executable, "envelope.py"]


@pytest.fixture
def other_broker(monkeypatch):
    """Yield the URL of a socket that stands for the app's production broker. Nothing may connect to it."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        url = f"amqp://shop:secret@127.0.0.1:{server.getsockname()[1]}/%2F"
        monkeypatch.setenv("OTHER_BROKER", url)
        monkeypatch.setenv("MAIL_BROKER", url)
        yield url
        server.setblocking(False)
        with pytest.raises(BlockingIOError):
            server.accept()


@pytest.fixture
def findings(broker, other_broker, monkeypatch):
    """Return a function that judges a command in the folder of the apps, and returns the findings by trial."""
    monkeypatch.chdir(APPS)
    monkeypatch.setenv("PYTHONDONTWRITEBYTECODE", "1")

    def run(command, trials, **options):
        judgement = judge(command, trials.split(), broker=broker, on_progress=str, **options)
        return {finding.name: finding for finding in judgement.findings}

    return run


@pytest.fixture(scope="session")
def async_frameworks_folder(tmp_path_factory):
    """Return the folder with the commands of a virtual environment that has both frameworks."""
    environment = tmp_path_factory.mktemp("frameworks")
    commands = environment / Path(sysconfig.get_path("scripts")).name
    for command in (
        [sys.executable, "-m", "venv", environment],
        [
            commands / "python",
            "-m",
            "pip",
            "install",
            "-q",
            "taskiq",
            "taskiq-aio-pika",
            "faststream[rabbit,cli]",
        ],
    ):
        if subprocess.run(command).returncode:
            pytest.skip("pip cannot install taskiq and FastStream here.")
    return commands


@pytest.fixture
def async_frameworks(async_frameworks_folder, monkeypatch):
    """Activate that environment."""
    monkeypatch.setenv("PATH", str(async_frameworks_folder), prepend=os.pathsep)


def assert_passed(findings):
    for finding in findings.values():
        assert finding.verdict in (Verdict.PASSED, Verdict.WARNING), f"{finding.name}: {finding.what}"


def test_a_command_without_a_task_lists_the_apps_tasks(findings):
    with pytest.raises(UsageError) as raised:
        findings("celery -A reports worker -P solo", "works")
    assert "reports.archive(), reports.build(month, pages) and" in raised.value.what
    assert "--task reports.archive --args" in raised.value.do


def test_a_worker_with_another_address_is_stopped_before_it_connects(findings):
    with pytest.raises(UsageError) as raised:
        findings("dramatiq mailer -p 1", "works", task="welcome", args=["ada@example.com"])
    assert "configured for the broker at 127.0.0.1:" in raised.value.what
    assert "--env NAME={url}" in raised.value.do
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("command", "options"),
    [
        ("dramatiq mailer -p 1", {"task": "clean_up", "env": {"MAIL_BROKER": "{url}"}}),
        ([*ENVELOPE, "work"], {"sender": [*ENVELOPE, "send", "1"]}),
    ],
)
def test_real_tasks_in_a_shared_virtual_host_are_left_alone(command, options, findings, broker, monkeypatch):
    monkeypatch.setattr(trial_queue, "_open_vhost", lambda *_: virtual_host.SharedVirtualHost(broker))
    with TrialQueues(broker.parameters("test")) as queues:
        queues.declare("outgoing", {})
        queues.publish("outgoing", [(b"a real task", pika.BasicProperties())])
        with pytest.raises((ForeignQueueError, UsageError), match="'outgoing'|real queues"):
            findings(command, "works", **options)
        method, _, body = queues.channel.basic_get("outgoing", auto_ack=True)
        assert (body, method.redelivered, method.message_count) == (b"a real task", False, 0)


def test_arguments_with_which_the_task_fails_are_refused(findings):
    """Celery acknowledges a failed task, so the judge would otherwise pass a worker that never did any work."""
    with pytest.raises(UsageError, match="reports.build failed .* ValueError: There is no month 13"):
        findings("celery -A reports worker -P solo", "works", task="build", args=[13])


def test_tasks_are_recorded_with_their_envelope_and_routing(findings, tmp_path):
    saved = tmp_path / "tasks.jsonl"
    assert_passed(
        findings([*ENVELOPE, "work"], "early", sender=[*ENVELOPE, "send", "{seconds}"], save_tasks=saved)
    )
    (task,) = read_tasks(saved)
    assert (task.queue, task.exchange, task.routing_key) == ("photos", "media", "photo.resize")
    assert task.ids == (task.properties.headers["trace"],)


@pytest.mark.night
def test_binary_tasks_are_recorded_once_per_duration_and_can_be_reused(findings, tmp_path):
    saved = tmp_path / "tasks.jsonl"
    options = {"env": {"BINARY": "1"}, "sender": [*ENVELOPE, "send", "{seconds}"], "save_tasks": saved}
    assert_passed(findings([*ENVELOPE, "work"], "kill", failing_sender=[*ENVELOPE, "send", "-1"], **options))
    assert [task.seconds for task in read_tasks(saved)] == [0.5, 1, 5, 15, 600, None]
    assert_passed(findings([*ENVELOPE, "work"], "works impossible", env={"BINARY": "1"}, tasks=saved))


@pytest.mark.night
@pytest.mark.parametrize(
    ("options", "message"),
    [
        ({"sender": [sys.executable, "-c", "pass"]}, "never connected to the judge's address"),
        ({"sender": [*ENVELOPE, "send"]}, "failed with exit status 1.*IndexError"),
        (
            {"sender": [*ENVELOPE, "send", "1"], "env": {"KEY": "video"}},
            "'video', but the worker consumes from 'photos'",
        ),
    ],
)
def test_a_sender_that_does_not_reach_the_worker_is_explained(options, message, findings):
    with pytest.raises(UsageError, match=message):
        findings([*ENVELOPE, "work"], "works", **options)


@pytest.mark.night
@pytest.mark.parametrize(
    ("command", "options", "message"),
    [
        ("-Q archive", {"task": "build", "args": [1]}, "routed to the queue 'monthly'"),
        ("", {"task": "bild"}, "no task named 'bild'. Available tasks: reports.archive"),
        ("", {"task": "build"}, "missing 1 required positional argument: 'month'"),
        ("", {"task": "build", "args": [1], "failing_args": [2]}, "didn't raise an exception"),
        ("", {"task": "build", "args": [1], "kwargs": {"pages": "{seconds}"}}, "finished sooner than"),
        ("-I nowhere", {"task": "build"}, "exited before it could load the app.*nowhere"),
    ],
)
def test_a_call_that_cannot_work_is_explained(command, options, message, findings):
    with pytest.raises(UsageError, match=message):
        findings(f"celery -A reports worker -P solo {command}", "works", **options)


@pytest.mark.night
def test_celery_with_a_configuration_module_a_routed_task_and_threads(findings, other_broker):
    command = f"celery -A reports -b {other_broker} worker -P threads -c 2 -n fixed@host"
    results = findings(
        command, "works kill long impossible late hang", task="build", args=[3], kwargs={"pages": 2}
    )
    assert_passed(results)
    assert "--pool prefork" in results["hang"].do


@pytest.mark.night
def test_a_task_that_starts_another_task_is_not_taken_for_a_retry(findings):
    assert_passed(
        findings("celery -A reports worker -P threads", "works cut", task="close_year", args=[2026])
    )


@pytest.mark.night
def test_celery_with_the_solo_pool_is_told_to_change_its_pool(findings):
    results = findings("celery -A reports worker --pool=solo", "long", task="build", args=[3])
    assert "the solo pool can't send heartbeats" in results["long"].do, results


@pytest.mark.night
def test_celery_with_late_acks_alone_is_told_only_what_is_missing(findings):
    (finding,) = findings("celery -A reports worker -c 1", "kill", task="build", args=[3]).values()
    assert finding.verdict is Verdict.FAILED, finding
    assert "task_reject_on_worker_lost = True" in finding.do and "task_acks_late" not in finding.do


@pytest.mark.night
@pytest.mark.parametrize(("seconds", "option"), [("{seconds}", ""), (0, "--pool-start-method spawn")])
def test_celery_with_pickle_a_result_backend_and_options_on_the_task(seconds, option, findings):
    command = [sys.executable, "-m", "celery", "-A", "videos", "worker", "-c", "1", *option.split()]
    results = findings(
        command, "works kill impossible hang", task="videos.encode", args=["v{number}", seconds]
    )
    assert_passed(results)
    assert "acknowledged the unfinished task" in results["hang"].what
    assert "task_time_limit" not in results["hang"].do and "task_reject" not in results["kill"].do


@pytest.mark.night
def test_dramatiq_with_its_own_variable_two_queues_and_pickle(findings):
    results = findings(
        "dramatiq -t 2 -p 2 mailer",
        "works kill impossible hang",
        env={"MAIL_BROKER": "{url}"},
        task="mailer.welcome",
        kwargs={"address": "user{number}@example.com"},
        failing_kwargs={"address": "nobody"},
    )
    assert_passed(results)
    assert "rejected" in results["impossible"].what


@pytest.mark.night
@pytest.mark.parametrize(
    ("worker", "sender", "setting"),
    [
        ("taskiq worker taskiq_app:broker --workers 1", "python taskiq_app.py", "@broker.task(timeout="),
        ("faststream run faststream_app:app", "python faststream_app.py", "asyncio.wait_for"),
    ],
)
def test_other_python_frameworks_are_judged_with_recorded_tasks(
    worker, sender, setting, findings, async_frameworks
):
    options = {"sender": f"{sender} {{seconds}}", "failing_sender": f"{sender} -1"}
    results = findings(worker, "works kill impossible hang late", **options)
    assert_passed(results)
    assert setting in results["hang"].do or results["hang"].verdict is Verdict.PASSED


@pytest.mark.night
@needs_program("npm")
def test_nestjs_is_judged_with_recorded_tasks(findings, tmp_path):
    packages = "@nestjs/core @nestjs/common @nestjs/microservices reflect-metadata rxjs amqplib amqp-connection-manager"
    npm = shutil.which("npm")
    if subprocess.run([npm, "install", "--silent", *packages.split()], cwd=tmp_path).returncode:
        pytest.skip("npm cannot install NestJS here.")
    env = {"RMQ_URL": "{url}", "NODE_PATH": os.fspath(tmp_path / "node_modules")}
    sender = "node nest_app.js send {seconds}"
    (finding,) = findings("nest_app.js", "kill", env=env, sender=sender).values()
    assert finding.verdict is Verdict.FAILED and "noAck: false" in finding.do, finding
    assert_passed(findings("nest_app.js", "works kill", env=env | {"MANUAL_ACK": "1"}, sender=sender))


# --- the recipes in the manual ---------------------------------------------------------------


@pytest.fixture
def recipe(broker, tmp_path, monkeypatch):
    """Write the manual's files into the current folder. Return a function that returns a framework's command."""
    text = MANUAL.read_text(encoding="utf-8")
    for code, name in re.findall(r"```python\n(# (\S+)\n.*?)```", text, re.DOTALL):
        (tmp_path / name).write_text(code, encoding="utf-8")
    monkeypatch.chdir(tmp_path)

    def command(framework):
        (line,) = re.findall(rf'^labkit (judge "{framework} .*)$', text, re.MULTILINE)
        return shlex.split(line)

    return command


def test_the_celery_recipe_passes_its_first_trial(recipe, capsys):
    assert main([*recipe("celery"), "--trials", "early"]) == 0, capsys.readouterr()


CRASHING_TASK = """
import os
from shop import app

@app.task
def crash():
    os._exit(1)

if __name__ == "__main__":
    app.send_task("crashing.crash")
"""


@pytest.mark.skipif(os.name == "nt", reason="Celery's prefork pool doesn't run on Windows.")
def test_the_celery_recipe_keeps_a_task_that_always_crashes(recipe, lab):
    Path("crashing.py").write_text(CRASHING_TASK, encoding="utf-8")
    environment = os.environ | {"CELERY_BROKER_URL": lab.broker.amqp_url, "C_FORCE_ROOT": "1"}
    command = [sys.executable, "-m", "celery", "-A", "crashing", "worker", "-c", "1", "--without-mingle"]
    with TrialQueues(lab.broker.parameters("test")) as queues:

        def dead_letter():
            with ignoring(pika.exceptions.ChannelClosedByBroker):  # the worker hasn't declared the queue yet
                return queues.channel.basic_get("emails.failed", auto_ack=True)[1]

        with subprocess.Popen(command, env=environment) as worker:
            try:
                subprocess.run([sys.executable, "crashing.py"], env=environment, check=True)
                headers = until(dead_letter, "the task in emails.failed", timeout=120).headers
            finally:
                worker.terminate()
    assert headers["task"] == "crashing.crash"
    assert headers["x-death"][0]["reason"] == "delivery_limit"


def test_the_dramatiq_recipe_retries_a_task_that_fails(recipe, capsys):
    status = main([*recipe("dramatiq"), "--trials", "impossible"])
    output = capsys.readouterr()
    assert status == 0 and "moved to invoices.DQ to be retried" in output.out, output


@pytest.mark.night
@pytest.mark.timeout(900)
@pytest.mark.parametrize("framework", ["celery", "dramatiq", "taskiq"])
def test_each_recipe_passes_as_written(framework, recipe, request, capsys):
    if framework == "taskiq":
        request.getfixturevalue("async_frameworks")
    status = main(recipe(framework))
    output = capsys.readouterr()
    assert status == 0, output.out + output.err


@pytest.mark.night
@pytest.mark.timeout(900)
def test_the_pytest_recipe_passes_as_written(recipe):
    command = [
        sys.executable,
        "-m",
        "pytest",
        "--disable-plugin-autoload",
        "-p",
        "labkit.pytest_plugin",
        "test_shop.py",
    ]
    result = subprocess.run(command, capture_output=True, text=True)
    assert result.returncode == 0, result.stdout + result.stderr
