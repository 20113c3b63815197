"""How the judge is called, and what it prints; ``test_workers.py`` tests its verdicts."""

import contextlib
import json
import sys
from dataclasses import replace
from pathlib import Path
from xml.etree import ElementTree

import pytest
from support.runner.threads import new_threads

from labkit import brokers, management
from labkit.brokers.remote_broker import RemoteBroker
from labkit.commands.cli import main
from labkit.commands.tools import judge_command
from labkit.errors import ForeignQueueError, UsageError
from labkit.judge import TRIALS, Finding, Judgement, Verdict, judge
from labkit.tools.judge import trial_schedule
from labkit.tools.judge.judged_program.program_arguments import program_name, split_command
from labkit.tools.judge.running import trial_runner
from labkit.tools.judge.running.tapped_program import TappedProgram, last_message
from labkit.tools.judge.trials import ack_timing, fault_trials

WORKERS = Path(__file__).parent / "workers"
WORKER = WORKERS / "main_thread.py"


def finding_of(program, *trials, broker, **more):
    """Return the first finding."""
    return judge(program, trials, broker=broker, on_progress=str, **more).findings[0]


@pytest.fixture
def program(tmp_path):
    """Return a function that writes a program: a right worker with these lines in its class."""

    def write(lines, before=""):
        file = tmp_path / "program.py"
        imports = f"import json, os, sys, time; sys.path.insert(0, {str(WORKERS)!r}); from main_thread import Worker"
        file.write_text(
            f"{imports}\n{before}\nclass Changed(Worker):{lines}\nChanged().run()\n", encoding="utf-8"
        )
        return file

    return write


@pytest.mark.parametrize(
    ("command", "name"),
    [
        (WORKER, "main_thread.py"),
        ("node src/worker.js", "worker.js"),
        ("java -cp .:amqp-client.jar:slf4j-simple.jar Worker", "Worker"),
        ([sys.executable, "worker.py", "--fast"], "worker.py"),
    ],
)
def test_a_judgement_is_named_after_the_program(command, name):
    assert program_name(command) == name


def test_a_path_keeps_its_backslashes_on_windows(monkeypatch):
    monkeypatch.setattr("labkit.base.words.ESCAPE", "")
    command = f'"{sys.executable}" src\\worker.py'
    words = split_command(command, r"{queue} --config 'my conf\dev.json'")
    assert words == [sys.executable, r"src\worker.py", "{queue}", "--config", r"my conf\dev.json"]


JAVA = """Exception in thread "main" java.io.IOException: no such queue
\tat com.rabbitmq.client.impl.AMQChannel.wrap(AMQChannel.java:129)
\t... 3 more"""
RUBY = """worker.rb:8:in `<main>': undefined method `quorum_queue' (NoMethodError)

queue = channel.quorum_queue(ENV['QUEUE'])
               ^^^^^^^^^^^^^"""


@pytest.mark.parametrize(
    ("output", "last"),
    [
        (JAVA, 'Exception in thread "main" java.io.IOException: no such queue'),
        (RUBY, "worker.rb:8:in `<main>': undefined method `quorum_queue' (NoMethodError)"),
        ("Traceback …\nOSError: the disk is full\n\n", "OSError: the disk is full"),
        ("job 1 done at last\n", "job 1 done at last"),
        ("begun\nat 12:00 job 1 was done", "at 12:00 job 1 was done"),
        ("", ""),
        ("\x1b[31m[Nest] \x1b[38;5;3mERROR\x1b[39m no handler\x1b[0m\n\x1b[0m\n", "[Nest] ERROR no handler"),
    ],
)
def test_the_last_message_of_a_program_is_found_above_its_stack_trace(output, last):
    assert last_message(output) == last


OPTIONS = """
import argparse
options = argparse.ArgumentParser()
options.add_argument("--broker"); options.add_argument("--queue"); options.add_argument("--set", type=json.loads)
given = options.parse_args()
assert given.set == {"a": 1}
os.environ["AMQP_URL"] = given.broker
sys.argv[1:] = ["Ada", given.queue]
"""


def test_the_judge_does_not_search_the_machines_sockets_for_its_own_program(broker, program, monkeypatch):
    lookups = []
    monkeypatch.setattr("labkit.tap.tap.program_on_port", lambda *ports: lookups.append(ports))
    assert finding_of(program(" pass"), "works", broker=broker).verdict is Verdict.PASSED
    assert lookups == []


def test_arguments_may_contain_the_address_and_json(broker, program):
    arguments = """--broker {url} --queue {queue} --set '{"a": 1}'"""
    finding = finding_of(program(" pass", OPTIONS), "works", broker=broker, arguments=arguments)
    assert finding.verdict is Verdict.PASSED, finding


DECLARES = """
    def consume(self, connection):
        connection.channel().queue_declare(self.queue, durable=True, %s)
        super().consume(connection)
"""


@pytest.mark.parametrize("settings", ["arguments={'x-max-priority': 5}", "auto_delete=True"])
def test_a_program_may_declare_its_queue_with_other_settings(settings, broker, program):
    finding = finding_of(program(DECLARES % settings), "cancelled", broker=broker)
    assert finding.verdict is Verdict.PASSED, finding


def test_a_queue_that_is_deleted_with_its_last_consumer_is_named_as_the_cause(broker, program, monkeypatch):
    monkeypatch.setattr(trial_runner, "STUCK_AFTER", 4.0)
    finding = finding_of(program(DECLARES % "auto_delete=True"), "cut", broker=broker)
    assert finding.verdict is Verdict.FAILED
    assert "RabbitMQ deleted the queue" in finding.what and "auto-delete" in finding.do, finding


def test_a_program_that_publishes_a_task_again_and_gives_up_has_rejected_it(broker, program):
    lines = """
    attempts = 0
    def handle(self, channel, method, properties, body):
        self.delivery = properties, body
        super().handle(channel, method, properties, body)
    def fail(self, channel, method):
        self.attempts += 1
        if self.attempts == 3:
            return super().fail(channel, method)
        properties, body = self.delivery
        channel.basic_publish("", self.queue, body, properties)
        channel.basic_ack(method.delivery_tag)
"""
    finding = finding_of(program(lines), "impossible", broker=broker)
    assert finding.verdict is Verdict.PASSED and "rejected" in finding.what, finding


@pytest.mark.parametrize("trials", [["works", "kill"], ["restart"]])
def test_a_program_that_ends_before_it_consumes_is_quoted_once(trials, broker):
    command = [sys.executable, "-c", "raise SystemExit('no such host')"]
    found = judge(command, trials, broker=broker, on_progress=str)
    (finding,) = found.findings
    assert finding.verdict is Verdict.NOT_SHOWN and "no such host" in finding.what
    assert not found.passed


def test_no_report_has_a_secret_that_the_worker_prints(own_user):
    code = (
        "import os, sys; sys.exit(' '.join([os.environ['AMQP_URL'], os.environ['DB_PASS'], *sys.argv[2:]]))"
    )
    command = [sys.executable, "-c", code, "--token", "hunter2"]
    found = judge(
        command, ["works"], arguments="", env={"DB_PASS": "hunter3"}, broker=own_user, on_progress=str
    )
    for report in (repr(found), json.dumps(found.as_json()), found.as_junit()):
        assert ":***@" in report and "*** ***" in report
        assert f":{own_user.password}@" not in report and "hunter" not in report


@pytest.mark.parametrize("declares", [True, False])
def test_a_program_may_have_a_fixed_queue(declares, broker, program):
    lines = f"""
    def consume(self, connection):
        self.queue = "mails"
        if {declares}:
            connection.channel().queue_declare(self.queue, durable=True)
        super().consume(connection)
"""
    found = judge(program(lines), ["works", "cancelled"], broker=broker, on_progress=str)
    assert found.passed, found


@pytest.mark.parametrize("exists", [False, True])
def test_without_virtual_hosts_a_fixed_queue_is_used_and_deleted_only_if_it_is_new(exists, own_user, program):
    lines = """
    def consume(self, connection):
        self.queue = "mails"
        for queue in ("mails", "failed", "orders"):
            connection.channel().queue_declare(queue, durable=True)
        super().consume(connection)
"""
    with management.of(own_user) as api, brokers.connect(own_user.parameters("company")) as connection:
        if exists:
            connection.channel().queue_declare("mails", durable=True)
        before = {queue.name for queue in api.queues()}
        with pytest.raises(ForeignQueueError, match="'mails'") if exists else contextlib.nullcontext():
            found = judge(program(lines), ["works", "cancelled"], broker=own_user, on_progress=str)
            assert found.passed, found
        assert {queue.name for queue in api.queues()} == before


@pytest.mark.night
def test_a_missing_retry_queue_of_a_framework_is_not_taken_for_the_task_queue(broker, program):
    lines = """
    asked = False
    def consume(self, connection):
        if not self.asked:
            self.asked = True
            connection.channel().queue_declare(f"{self.queue}.DQ", passive=True)
        super().consume(connection)
"""
    finding = finding_of(program(lines), "works", broker=broker)
    assert finding.verdict is Verdict.PASSED, finding


def test_a_program_may_count_dots(broker, program):
    lines = """
    def work(self, body):
        time.sleep(body.count(b".") / 10)
"""
    finding = finding_of(program(lines), "kill", broker=broker)
    assert finding.verdict is Verdict.PASSED, finding


def test_a_program_that_needs_other_tasks_is_not_failed_and_can_get_a_task_file(broker, program, tmp_path):
    orders = """
    def work(self, body):
        time.sleep(json.loads(body)["order"])
"""
    finding = finding_of(program(orders), "works", broker=broker)
    assert finding.verdict is Verdict.NOT_SHOWN and "--tasks" in finding.do, finding
    assert finding.what.count("last output was \"cannot do it: 'order'\"") == 1
    tasks = tmp_path / "tasks.txt"
    tasks.write_bytes(b'\xef\xbb\xbf{"body": {"order": 0.4}, "seconds": 0.4}\r\n\r\n{"order": 0.6}\r\n')
    finding = finding_of(program(orders), "works", broker=broker, tasks=tasks)
    assert finding.verdict is Verdict.PASSED, finding


def test_a_broker_that_was_given_by_its_url_is_not_restarted(broker):
    remote = RemoteBroker(broker.amqp_url, broker.management_url)
    found = judge(WORKER, ["works", "restart"], broker=remote, on_progress=str)
    assert found.findings[1].verdict is Verdict.LEFT_OUT and "specified by URL" in found.findings[1].what
    assert found.passed
    assert broker.running()


def test_a_queue_that_only_the_user_knows_does_not_fail_a_worker(broker):
    found = judge(WORKER, ["works", "deadly"], broker=broker, on_progress=str)
    assert found.findings[1].verdict is Verdict.LEFT_OUT and "--queue" in found.findings[1].do
    assert found.passed


def test_heartbeats_that_are_late_once_do_not_fail_a_worker(broker, monkeypatch):
    publish = trial_runner.TrialRunner.publish_new

    def publish_and_disturb(runner, count, seconds, **wishes):
        histories = publish(runner, count, seconds, **wishes)
        if seconds == fault_trials.LONG_TASK:
            (program,) = runner.programs
            assert runner.wait_for_held_task()
            program.tap.silence()
            runner.wait_until(lambda: histories[0].deliveries[0].answer, 10)
            program.tap.release()
        return histories

    monkeypatch.setattr(trial_runner.TrialRunner, "publish_new", publish_and_disturb)
    finding = finding_of(WORKER, "long", broker=broker)
    assert finding.verdict is Verdict.PASSED, finding
    assert finding.evidence["redelivered"] == 1, "RabbitMQ had missed the heartbeats"


@pytest.mark.parametrize(
    ("late", "order"),
    [(None, ["works", "timed"]), (1, ["timed", "works"]), (2, ["works", "timed", "timed"])],
)
def test_beside_other_trials_only_an_exact_timing_counts(late, order, broker, program, monkeypatch):
    lines = f"""
    done = 0
    def work(self, body):
        self.done += 1
        time.sleep(json.loads(body)["payload"]["seconds"] + (2 if self.done == {late} else 0))
"""
    seen, measure, run = [], trial_schedule._measure, trial_schedule._run_trial
    monkeypatch.setattr(trial_schedule, "_measure", lambda *args: (measure(*args), seen.append("timed"))[0])
    monkeypatch.setattr(trial_schedule, "_run_trial", lambda *args: seen.append("works") or run(*args))
    for tolerance in ("CLOCK_ERROR", "ROUND_TRIP"):  # for a busy machine
        monkeypatch.setattr(ack_timing, tolerance, 1.9)
    finding_of(program(lines), "works", broker=broker)
    assert seen == order


@pytest.mark.parametrize("at", [1, 2])  # the first trial is always that of the timing
def test_an_interrupted_judge_leaves_no_program(at, broker, monkeypatch):
    started, finish = [], trial_runner.TrialRunner.finish

    def remember(*args, **more):
        started.append(TappedProgram(*args, **more))
        return started[-1]

    def interrupt(runner, *args):
        if len(started) == at:
            raise KeyboardInterrupt
        return finish(runner, *args)

    monkeypatch.setattr(trial_runner, "TappedProgram", remember)
    monkeypatch.setattr(trial_runner.TrialRunner, "finish", interrupt)
    with pytest.raises(KeyboardInterrupt):
        finding_of(WORKER, "works", broker=broker)
    assert len(started) == at and all(one.ended for one in started)
    assert not new_threads("trial")


@pytest.mark.parametrize(
    ("program", "trials", "more", "said"),
    [
        (WORKER, ["explode"], {}, "trial"),
        (WORKER, [], {}, "trials"),
        ("nothing.py", ["works"], {}, r"nothing\.py"),
        (WORKER, ["works"], {"arguments": "it's"}, "quotation"),
    ],
)
def test_an_unknown_trial_program_or_argument_is_refused(program, trials, more, said, broker):
    with pytest.raises(UsageError, match=said):
        judge(program, trials, broker=broker, on_progress=str, **more)


@pytest.mark.night
def test_a_trial_that_shows_nothing_quotes_the_worker_and_does_not_ask_for_known_seconds(broker, program):
    lines = """
    def work(self, body):
        print("\\x1b[31mno handler for this task\\x1b[0m")
"""
    tasks = WORKERS / "StopsAfterBadTask_tasks.txt"
    finding = finding_of(program(lines), "early", broker=broker, tasks=tasks)
    assert finding.verdict is Verdict.NOT_SHOWN, finding
    assert finding.what.endswith('last output was "no handler for this task".')
    assert "seconds" not in finding.do


def test_the_help_names_all_trials():
    assert judge_command.TRIALS.split(", ") == list(TRIALS)


@pytest.mark.parametrize(
    ("verdicts", "allow", "status"),
    [
        ("✔✔", "", judge_command.PASSED),
        ("✔–", "", judge_command.PASSED),
        ("✔!", "", judge_command.PASSED),
        ("!✘", "", judge_command.LOSES_TASKS),
        ("✔✘", "", judge_command.LOSES_TASKS),
        ("?✘", "", judge_command.LOSES_TASKS),
        ("✔?", "", judge_command.NOT_SHOWN),
        ("✔✘", "2", judge_command.PASSED),
        ("✘✘", "2", judge_command.LOSES_TASKS),
    ],
)
def test_the_exit_status_tells_lost_tasks_from_missing_evidence(verdicts, allow, status):
    findings = [
        Finding(f"trial {name}", Verdict(sign), "so", {}, name=name, allowed=name in allow)
        for name, sign in zip("12", verdicts, strict=True)
    ]
    found = Judgement("worker.py", tuple(findings))
    assert judge_command.status(found) == status
    assert found.passed == (status == judge_command.PASSED)


def test_what_could_not_be_tried_has_an_exit_status_of_its_own(capfd):
    assert main(["judge", "missing.py"]) == judge_command.COULD_NOT_RUN
    never = Judgement("worker.py", (Finding("t", Verdict.NOT_SHOWN, "it ended", {}),), consumed=False)
    assert judge_command.status(never) == judge_command.COULD_NOT_RUN


def test_a_build_can_read_the_results():
    findings = [
        Finding("t", Verdict(sign), f"<{sign}>\x1b[31m", {"tasks": 1}, "do this", name=name)
        for name, sign in zip(("works", "kill", "long", "restart"), "✔✘?–", strict=True)
    ]
    found = Judgement("worker.py", tuple(findings))
    suite = ElementTree.fromstring(found.as_junit())
    assert {key: suite.get(key) for key in ("tests", "failures", "errors", "skipped")} == {
        "tests": "4", "failures": "1", "errors": "1", "skipped": "1"
    }  # fmt: skip
    assert [[child.tag for child in case] for case in suite] == [[], ["failure"], ["error"], ["skipped"]]
    assert [each.partition("::t. ")[0] for each in found.as_annotations()] == [
        "::error title=worker.py",
        "::warning title=worker.py",
    ]
    written = json.loads(json.dumps(found.as_json()))
    assert not written["passed"]
    assert [trial["verdict"] for trial in written["trials"]] == ["passed", "failed", "not shown", "left out"]


def test_a_warning_is_shown_everywhere_and_breaks_no_build():
    finding = Finding("One task hangs", Verdict.WARNING, "It kept the task.", {}, "Set a limit.", name="hang")
    judgement = Judgement("worker.py", (finding,))
    assert judgement.passed
    assert repr(judgement).splitlines() == [
        "! One task hangs",
        "    Warning: It kept the task.",
        "    → Set a limit.",
        "worker.py passed 1 of 1 trial, with 1 warning.",
    ]
    assert "Warning: It kept the task." in judgement._repr_html_()
    assert judgement.as_json()["trials"][0]["verdict"] == "warning"
    suite = ElementTree.fromstring(judgement.as_junit())
    assert [suite.get(key) for key in ("failures", "errors", "skipped")] == ["0", "0", "0"]
    assert "Set a limit." in suite.findtext("testcase/system-out")
    assert [line.split()[0] for line in judgement.as_annotations()] == ["::warning"]
    assert Judgement("worker.py", (replace(finding, allowed=True),)).as_annotations() == []


def test_html_in_a_judgement_is_escaped_for_notebooks():
    markup = Judgement("<b>", (Finding("t", Verdict.NOT_SHOWN, "<i>", {"tasks": 1}),))._repr_html_()
    assert "<i>" not in markup and "&lt;b&gt;" in markup


def test_three_verdicts_are_counted():
    verdicts = (Verdict.PASSED, Verdict.FAILED, Verdict.NOT_SHOWN, Verdict.PASSED)
    judgement = Judgement("worker.py", tuple(Finding("t", one, "so", {}) for one in verdicts))
    assert judgement.sentence == "worker.py passed 2 of 4 trials; 1 failed and 1 was inconclusive."
    assert "? t\n    Inconclusive: so" in repr(judgement)
    assert not judgement.passed
