"""The judge's verdicts on real workers, which are those that workers/README.md has in its tables.

By default one right worker is tried, and a wrong one for each trial; ``--night`` tries all of them in all trials.
"""

import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from support.setup.node_packages import install_amqplib

from labkit.base.paths import FILES
from labkit.brokers.faults import can_alarm
from labkit.judge import TRIALS, Verdict, judge
from labkit.tools.judge import trial_schedule
from labkit.tools.judge.running import trial_runner
from labkit.tools.judge.trials import deadly_task, hanging_task, kill_trial, task_trials

pytestmark = pytest.mark.realtime  # the judge compares how long tasks take with when they are acknowledged

WORKERS = Path(__file__).parent / "workers"
SLOW = [name for name, trial in TRIALS.items() if trial.slow]
TOGETHER = [name for name, trial in TRIALS.items() if not trial.slow and not trial.disturbs]
LIMITED = {"x-queue-type": "quorum", "x-delivery-limit": 3}  # for workers that do not declare their queue
LINUX = sys.platform == "linux"  # only there can the judge see what a program does after acknowledging

# How to find out if a language has a client, and what it needs to find it. They are Debian's packages.
JAVA, GO = "/usr/share/java", "/usr/share/gocode"
CLIENTS = {
    ".rb": ["ruby", "-e", "require 'bunny'"],
    ".php": ["php", "-r", "require 'PhpAmqpLib/autoload.php'; new ReflectionClass('AMQPQueue');"],
    ".java": ["ls", f"{JAVA}/amqp-client.jar"],
    ".go": ["ls", f"{GO}/src/github.com/rabbitmq/amqp091-go"],
    ".sh": ["sh", "-c", "command -v amqp-consume"],
}
DEBIAN_PACKAGES = {
    ".rb": "ruby-bunny",
    ".php": "php-cli php-amqplib php-amqp",
    ".java": "default-jdk-headless librabbitmq-client-java",
    ".go": "golang-go golang-github-rabbitmq-amqp091-go-dev",
    ".sh": "amqp-tools",
}
FOUND_BY = {"CLASSPATH": f"{JAVA}/amqp-client.jar:{JAVA}/slf4j-api.jar", "GOPATH": GO, "GO111MODULE": "off"}


def read_rows(columns):
    """Return the rows of the table in README.md that has this many columns."""
    lines = (WORKERS / "README.md").read_text(encoding="utf-8").splitlines()
    rows = [line.replace("`", "").strip("| ").split(" | ") for line in lines if line.startswith("| `")]
    return [row for row in rows if len(row) == columns]


def expand(trials):
    names = set(trials.strip("– ").replace("`", "").split(", ")) - {""}
    return frozenset(TOGETHER if names == {"all"} else names)


TABLE = {
    name: (expand(fails), expand(warnings), expand(not_shown), says)
    for name, _, _, fails, warnings, not_shown, says in read_rows(7)
}
QUICK_SINGLE_TRIALS = {"IgnoresExitStatus", "StopsAfterBadTask"}
SINGLE_TRIALS = [
    pytest.param(
        name,
        trial,
        verdict,
        says,
        id=f"{name}-{trial}",
        marks=() if name in QUICK_SINGLE_TRIALS else pytest.mark.night,
    )
    for name, _, trial, verdict, says in read_rows(5)
]
VERDICTS = {
    "passed": Verdict.PASSED,
    "warning": Verdict.WARNING,
    "failed": Verdict.FAILED,
    "skipped": Verdict.LEFT_OUT,
}
# By default: a program and one trial of it.
QUICK = (
    ("EarlyAck", "kill"),
    ("LocksSlowly", "kill"),
    ("OwnDeadLetters", "works"),
    ("RequeuesForever", "impossible"),
    ("RemembersTexts", "kill"),
    ("Unlimited", "deadly"),
    ("LimitedMany", "deadly"),
    ("IgnoresSeconds", "works"),
    ("tutorial_blocking.py", "long"),
    ("ZombieCancelled", "cancelled"),
    ("ZombieClosed", "closed"),
    ("DropsKnownIds", "repeated"),
    ("DropsKnownMessages", "repeated"),
    ("Polling", "cut"),
    ("BreaksDown", "kill"),
    ("PublishesAgain", "impossible"),
    ("RequeuesOtherTasks", "works"),
    ("TriesTenTimes", "impossible"),
)


@pytest.fixture
def short_timeout(monkeypatch):
    """Give up sooner on a program that does nothing more."""
    for module in (trial_runner, task_trials):
        monkeypatch.setattr(module, "STUCK_AFTER", 4.0)
    monkeypatch.setattr(trial_runner, "AWAY_TIMEOUT", 6.0)


@pytest.fixture(scope="session")
def amqplib(tmp_path_factory):
    """Return the folder in which Node.js finds amqplib."""
    return install_amqplib(tmp_path_factory.mktemp("node"))


@pytest.fixture
def command(request, monkeypatch, tmp_path):
    """Return a function that returns the command of a worker, or skips the test if its client is not installed."""

    def find(worker):
        file, kind = WORKERS / worker, Path(worker).suffix
        if not kind:
            (module,) = (
                path for path in WORKERS.glob("*.py") if f"class {worker}(" in path.read_text("utf-8")
            )
            return [sys.executable, module, worker]
        if kind == ".js":
            monkeypatch.setenv("NODE_PATH", str(request.getfixturevalue("amqplib")))
        for name, value in FOUND_BY.items() if kind in CLIENTS else ():
            monkeypatch.setenv(name, value)
        needed = CLIENTS.get(kind, [sys.executable, "--version"])
        if shutil.which(needed[0]) is None or subprocess.run(needed, capture_output=True).returncode:
            pytest.skip(
                f"No AMQP client for {kind} files. On Debian, run: sudo apt-get install {DEBIAN_PACKAGES[kind]}"
            )
        if kind == ".go":
            subprocess.run(["go", "build", "-o", tmp_path / "worker", file], check=True, cwd=tmp_path)
            return tmp_path / "worker"
        if kind == ".java":
            subprocess.run(["javac", "-d", tmp_path, file], check=True)
            monkeypatch.setenv("CLASSPATH", f"{tmp_path}:{FOUND_BY['CLASSPATH']}")
            return ["java", file.stem]
        return file

    return find


def findings_of(worker, command, trials, broker):
    """Return the findings by trial."""
    tasks = WORKERS / f"{Path(worker).stem}_tasks.txt"
    found = judge(
        command,
        trials,
        texts=worker.lower().startswith("tutorial"),
        tasks=tasks if tasks.exists() else None,
        queue=LIMITED if "deadly" in trials else None,
        broker=broker,
        on_progress=lambda _: None,
    )
    return {finding.name: finding for finding in found.findings}


def trials_with(verdict, findings):
    return {name for name, one in findings.items() if one.verdict is verdict}


def test_a_right_worker_passes_every_trial(broker, command):
    findings = findings_of("main_thread.py", command("main_thread.py"), TOGETHER, broker)
    assert trials_with(Verdict.PASSED, findings) >= set(TOGETHER) - {"stop"}, findings
    assert findings["kill"].evidence["acknowledged"] == findings["kill"].evidence["tasks"] == 8
    assert findings["kill"].evidence["redelivered"] >= 1
    assert "may have run twice" in findings["cut"].what
    assert findings["cut"].evidence["possibly done twice"] >= 1
    assert "redelivered" not in findings["works"].what
    assert "finished its task" in findings["stop"].what


@pytest.mark.parametrize(("worker", "trial"), QUICK)
def test_a_worker_gets_the_expected_verdict_in_one_trial(worker, trial, command, broker, short_timeout):
    fails, _, not_shown, _ = TABLE[worker]
    verdict = (
        Verdict.FAILED if trial in fails else Verdict.NOT_SHOWN if trial in not_shown else Verdict.PASSED
    )
    (finding,) = findings_of(worker, command(worker), [trial], broker).values()
    assert finding.verdict is verdict, finding


@pytest.mark.parametrize(("worker", "trial", "verdict", "says"), SINGLE_TRIALS)
def test_a_worker_gets_the_verdict_in_the_table_of_single_trials(
    worker, trial, verdict, says, command, broker, request
):
    if worker == "StopsAfterBadTask":
        request.getfixturevalue("short_timeout")
    if trial == "alarm" and not can_alarm(broker):
        pytest.skip("This broker may serve others.")
    if worker.endswith(".js") and os.name == "nt":
        pytest.skip("Its command needs a POSIX shell.")
    (finding,) = findings_of(worker, command(worker), [trial], broker).values()
    assert finding.verdict is VERDICTS[verdict], finding
    assert says in finding.what


def test_a_worker_without_a_time_limit_is_warned_about_a_long_stop_and_a_hanging_task(
    broker, tmp_path, monkeypatch
):
    monkeypatch.setattr(hanging_task, "DEFAULT_WAIT", 12.0)  # over by the time that the other trial is
    worker = shutil.copy(WORKERS / "no_time_limit.py", tmp_path / "worker.py")
    judgement = judge(worker, ["deploy", "hang"], broker=broker, on_progress=str)
    deploy, hang = judgement.findings
    assert (deploy.verdict, hang.verdict) == (Verdict.WARNING, Verdict.WARNING), judgement
    assert "started it over" in deploy.what and "still holding the task" in hang.what
    assert judgement.passed


@pytest.mark.night
def test_the_production_worker_passes_the_long_trials_without_a_warning(broker):
    findings = findings_of("worker.py", FILES / "notebooks" / "production" / "worker.py", SLOW, broker)
    assert trials_with(Verdict.PASSED, findings) == set(SLOW), findings


@pytest.mark.night
def test_the_judge_waits_for_a_time_limit_that_the_user_names(broker, command, monkeypatch):
    monkeypatch.setattr(hanging_task, "DEFAULT_WAIT", 1.0)
    (finding,) = judge(
        command("ShortLimit"), ["hang"], time_limit=10, broker=broker, on_progress=str
    ).findings
    assert finding.verdict is Verdict.PASSED, finding


@pytest.mark.night
def test_a_file_without_long_tasks_leaves_the_long_trials_out_and_still_passes(broker, command):
    tasks = WORKERS / "StopsAfterBadTask_tasks.txt"
    judgement = judge(
        command("StopsAfterBadTask"), ["early", *SLOW], tasks=tasks, broker=broker, on_progress=str
    )
    assert [finding.verdict for finding in judgement.findings[1:]] == [Verdict.LEFT_OUT] * len(SLOW)
    assert judgement.passed and all('"seconds"' in finding.do for finding in judgement.findings[1:])


@pytest.mark.night
@pytest.mark.skipif(os.name == "nt", reason="The wrapper is a POSIX shell.")
@pytest.mark.parametrize(
    ("worker", "verdict"), [("IgnoresExitStatus", Verdict.FAILED), ("InCallback", Verdict.PASSED)]
)
def test_the_working_process_is_found_behind_a_wrapper(worker, verdict, broker, command):
    wrapped = ["sh", "-c", '"$@"; exit', "wrapper", *command(worker)]
    (finding,) = findings_of(worker, wrapped, ["kill"], broker).values()
    assert finding.verdict is verdict, finding
    assert ("child process" in finding.what) is (verdict is Verdict.FAILED)


@pytest.mark.night
def test_a_deadly_task_that_finishes_before_the_kill_does_not_count_as_given_up(broker, command, monkeypatch):
    """A busy machine once let a worker pass like this: killed the first time, and too late the second time."""
    at_work_on = deadly_task._at_work_on
    monkeypatch.setattr(trial_schedule, "ATTEMPTS", 1)
    monkeypatch.setattr(
        deadly_task,
        "_at_work_on",
        lambda runner, task: at_work_on(runner, task) if len(task.deliveries) == 1 else None,
    )
    (finding,) = findings_of("LimitedMany", command("LimitedMany"), ["deadly"], broker).values()
    assert finding.verdict is Verdict.NOT_SHOWN and "before the judge could kill it" in finding.what, finding


def test_a_kill_that_comes_at_the_end_of_a_task_proves_nothing(broker, command, monkeypatch):
    """On a busy machine, the judge may be late. The worker could have finished, so skipping the task looks right."""
    monkeypatch.setattr(trial_schedule, "ATTEMPTS", 1)
    monkeypatch.setattr(kill_trial, "SHARE_BEFORE_KILL", 0.85)
    (finding,) = findings_of("LocksTasks", command("LocksTasks"), ["kill"], broker).values()
    assert finding.verdict is Verdict.NOT_SHOWN and "nearly finished" in finding.what, finding


def test_work_in_another_thread_after_an_early_acknowledgement_is_found(broker, command):
    (finding,) = findings_of("EarlyAckThread", command("EarlyAckThread"), ["early"], broker).values()
    assert finding.verdict is (Verdict.FAILED if LINUX else Verdict.NOT_SHOWN), finding


@pytest.mark.night
@pytest.mark.parametrize("worker", TABLE)
def test_the_table_of_workers_has_what_the_judge_says(worker, command, broker):
    fails, warnings, not_shown, says = TABLE[worker]
    if worker in ("EarlyAckProcess", "EarlyAckThread") and not LINUX:
        pytest.skip("Only Linux shows what a process does after its acknowledgement.")
    findings = findings_of(worker, command(worker), TOGETHER, broker)
    windows = {"stop"} if os.name == "nt" else set()  # where the judge imitates SIGTERM
    failed, undecided = (trials_with(verdict, findings) for verdict in (Verdict.FAILED, Verdict.NOT_SHOWN))
    assert failed <= fails and fails - failed <= undecided, findings
    assert undecided <= not_shown | windows, findings
    warned = trials_with(Verdict.WARNING, findings)
    # Whether a task is left unacknowledged at SIGTERM can depend on the moment.
    assert warnings - undecided <= warned | {"stop"} and warned <= warnings | windows, findings
    assert all(one.do for one in findings.values() if one.verdict is Verdict.FAILED)
    assert any(
        says.strip(" …–") in one.what
        for one in findings.values()
        if one.name in fails | not_shown or not fails
    )


@pytest.mark.parametrize("supervised", [True, False])
def test_a_worker_that_ends_may_be_started_again(supervised, broker, command):
    found = judge(command("NoReconnect"), ["cut"], supervised=supervised, broker=broker, on_progress=str)
    assert found.findings[0].verdict is (Verdict.PASSED if supervised else Verdict.FAILED), found


@pytest.mark.night
def test_celery_needs_late_acknowledgements(broker, command, monkeypatch):
    findings = findings_of("with_celery.py", command("with_celery.py"), ["kill"], broker)
    assert "task_acks_late" in findings["kill"].do
    monkeypatch.setenv("LATE_ACK", "1")
    findings = findings_of("with_celery.py", command("with_celery.py"), ["early", "kill", "closed"], broker)
    assert trials_with(Verdict.FAILED, findings) == {"closed"}, findings
    assert "requeued and completed" in findings["kill"].what
    monkeypatch.setenv("ACKS_LOST_TASKS", "1")
    findings = findings_of("with_celery.py", command("with_celery.py"), ["kill"], broker)
    assert findings["kill"].verdict is Verdict.FAILED and "task_reject_on_worker_lost" in findings["kill"].do


@pytest.mark.night
@pytest.mark.parametrize(
    ("worker", "said"),
    [
        ("main_thread.py", ""),
        ("NoReconnect", "The worker exited"),
        ("TransientQueue", "RabbitMQ deleted the queue"),
    ],
)
def test_a_restart_shows_who_loses_a_connection_or_a_queue(worker, said, broker, command):
    if not broker.can_restart:
        pytest.skip("This broker may serve others.")
    (finding,) = findings_of(worker, command(worker), ["restart"], broker).values()
    assert finding.verdict is (Verdict.FAILED if said else Verdict.PASSED) and said in finding.what, finding
