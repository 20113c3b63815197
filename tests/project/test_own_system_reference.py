"""The pages of the judge, plan and loads have the names and the thresholds that the code uses."""

import csv
import itertools
import json
import re
import shlex
from typing import get_args
from xml.etree import ElementTree

import pytest
from support.commands.terminal import ROOT
from support.project.manual import block, page
from support.tools.recorded_api import recording, replay

from labkit import tasks
from labkit.alerts import rules
from labkit.alerts.queue_activity import FAMILIES
from labkit.commands.cli import main
from labkit.compare.model_check import agreement, trial_race
from labkit.exercises.lesson_08.real_prometheus import rule_file
from labkit.judge import TRIALS, Finding, Judgement, Verdict
from labkit.plan import plan
from labkit.results.ranking import measures
from labkit.tasks.reading.attributes import USUAL_NAMES
from labkit.tasks.reading.column_names import NAMES, Role
from labkit.tools.diagnosis.measuring import windows
from labkit.tools.diagnosis.output import report_files
from labkit.tools.diagnosis.sample_file import SAMPLE_FILE
from labkit.tools.diagnosis.symptoms import diagnosis, flow_symptoms, loss_symptoms, setting_symptoms
from labkit.tools.diagnosis.symptoms.findings import Problem
from labkit.tools.judge.messages import task_file
from labkit.tools.judge.observing.evidence import MEASURABLE
from labkit.tools.judge.running import task_log, trial_runner
from labkit.tools.judge.trials import (
    alarm_trial,
    deadly_task,
    fault_trials,
    hanging_task,
    kill_trial,
    stop_trials,
)
from labkit.tools.plan import broker_check, recommendation, stretch, worker_counts

JUDGE = "judge.md"
PLAN = "plan.md"
LOADS = "loads.md"
THRESHOLDS = {
    JUDGE: [
        f"isn't consuming after {trial_runner.START_TIMEOUT:g} s",
        f"no progress for {trial_runner.STUCK_AFTER:g} s",
        f"it gets {trial_runner.AWAY_TIMEOUT:g} s",
        f"less than {task_log.WHOLE_WORK:.0%} of its duration ({stop_trials.FINISHED_SHARE:.0%} in",
        f"more than {task_log.ENDLESS} times, over more than {task_log.ENDLESS_SECONDS:g} s",
        f"after {kill_trial.MAX_SECONDS_BEFORE_KILL:g} s at the latest",
        f"unknown, the worker is killed after {kill_trial.SHARE_BEFORE_KILL * MEASURABLE:g} s",
        f"still running after {stop_trials.SIGTERM_TIMEOUT:g} s",
        f"SIGTERM during a {stop_trials.LONG_SECONDS:g} s task",
        f"{stop_trials.MIN_LONG_SECONDS:g} to {stop_trials.MAX_LONG_SECONDS:g} seconds, for `deploy`",
        f"takes {fault_trials.LONG_TASK:g} s, and the heartbeat timeout is {fault_trials.SHORT_HEARTBEAT} s",
        f"after {deadly_task.KILLS} kills ({deadly_task.COUNTED_KILLS} in",
        f"still holds the task after {hanging_task.DEFAULT_WAIT:g} s",
        f"sets it to {hanging_task.SHORT_LIMIT},",
        f"blocks publishing for {alarm_trial.BLOCKED_SECONDS:g} s",
    ],
    PLAN: [
        f"saving of less than {recommendation.SMALL_SAVING:.0%}",
        f"up to {recommendation.NEGLIGIBLE:.0%} of the target's time",
        f"more than {worker_counts.SAFE_TO_HOLD / 60:g} minutes",
        f"more than {worker_counts.MAX_STAND_INS:.0%} of the tasks",
        f"more than {agreement.MAX_LONGER:.0%} longer",
        f"| {broker_check.MAX_WORKERS}; a larger plan isn't checked | {stretch.MAX_WORKERS} per strategy",
        f"within {measures.WAIT_95.noise:.0%} of the prediction ({measures.TOTAL_TIME.noise:.0%} for",
        f"within {measures.NOISE_SECONDS:g} s",
        f"or {trial_race.JITTER * 1000:g} ms more",
    ],
    LOADS: [
        f"takes at least {diagnosis.MIN_WATCH:g} seconds",
        f"At least {loss_symptoms.MIN_LOST} are missing",
        f"make up {loss_symptoms.LOSS_SHARE:.0%} of the first deliveries",
        f"requeue {loss_symptoms.LOOP_SHARE:.0%} of",
        f"lasted {flow_symptoms.LONGEST_BATCH:g} seconds. The limit is {windows.SUSTAINED:g} seconds",
        f"and {flow_symptoms.NEVER_CONSUMED:g} if the queue has never",
        f"at least {flow_symptoms.MIN_GROWTH} over {flow_symptoms.STANDSTILL:g} seconds",
        f"for {windows.TREND:g} seconds if workers have lost",
        f"at least {setting_symptoms.MIN_DELETED} waiting",
        f"at least {setting_symptoms.MIN_LEAK} and at least {setting_symptoms.LEAK_SHARE:.0%}",
        f"at least {rules.LOOP_REDELIVERIES} redeliveries",
        f"peak by more than {rules.BACKLOG_NOISE}.",
    ],
}


def table(text, heading):
    """Return the rows of the first table whose first column has this heading."""
    lines = text[text.index(f"\n\n| {heading} |") :].strip().partition("\n\n")[0].splitlines()
    return [line.strip("| ").split(" | ") for line in lines[2:]]


def code_in(cell):
    return re.findall(r"`(.+?)`", cell)


def documented(name, heading):
    return {code for row in table(page(name), heading) for code in code_in(row[0])}


def header(path):
    return set(next(csv.reader(path.read_text(encoding="utf-8").splitlines())))


def judgement(verdict):
    return Judgement("worker.py", (Finding("A trial", verdict, "It happened.", {}, name="cut"),))


@pytest.mark.parametrize("name", THRESHOLDS)
def test_the_thresholds_are_those_of_the_code(name):
    text = " ".join(page(name).split())
    assert [phrase for phrase in THRESHOLDS[name] if phrase not in text] == []


def test_every_trial_is_documented():
    assert documented(JUDGE, "Trial") == set(TRIALS)


def test_the_tasks_file_has_the_documented_keys_and_its_example_can_be_read(tmp_path):
    assert documented(JUDGE, "Key") == task_file.TASK_KEYS
    path = tmp_path / "tasks.jsonl"
    path.write_text(block(JUDGE, '"fails"'), encoding="utf-8")
    described = [(task.seconds, task.fails) for task in task_file.read_tasks(path)]
    assert described == [(2, False), (None, False), (None, True)]


def test_the_judge_writes_the_documented_fields():
    report = judgement(Verdict.PASSED).as_json()
    assert documented(JUDGE, "Field") == set(report)
    assert documented(JUDGE, "Trial field") == set(report["trials"][0])


@pytest.mark.parametrize("verdict", Verdict)
def test_each_verdict_is_written_as_documented(verdict):
    result = judgement(verdict)
    written = [
        [result.as_json()["trials"][0]["verdict"]],
        [element.tag for element in ElementTree.fromstring(result.as_junit())[0]],
        [line.split()[0].lstrip(":") for line in result.as_annotations()],
    ]
    assert written in [list(map(code_in, row[1:])) for row in table(page(JUDGE), "Trial verdict")]


def test_the_typical_verdicts_are_those_that_the_nightly_tests_expect():
    readme = (ROOT / "tests" / "tools" / "judge" / "workers" / "README.md").read_text(encoding="utf-8")
    expected = {row[0].strip("`"): row[3:5] for row in table(readme, "Worker")}
    workers_by_row = [
        ["tutorial.py"],
        ["tutorial.js", "tutorial.rb", "tutorial.php", "tutorial.go"],
        ["Tutorial.java"],
        ["with_celery.py"],
        ["with_dramatiq.py"],
        ["AutoAck"],
        ["NoPrefetch"],
        ["RequeuesForever"],
    ]
    for row, workers in zip(table(page(JUDGE), "Worker"), workers_by_row, strict=True):
        for worker in workers:
            assert [cell.replace("`", "").lower() for cell in row[1:]] == expected[worker]


def test_every_listed_column_name_matches_the_pattern_that_it_stands_for():
    patterns_of_rows = [
        NAMES[Role.ENQUEUED] + NAMES[Role.CREATED],
        NAMES[Role.SENT] + NAMES[Role.RECEIVED],
        NAMES[Role.DUE] + NAMES[Role.RUN_AT],
        NAMES[Role.RUNTIME],
        NAMES[Role.DURATION],
        NAMES[Role.START],
        NAMES[Role.END] + NAMES[Role.FAILED],
        *(USUAL_NAMES[name] for name in ("key", "task_class", "priority")),
    ]
    for row, patterns in zip(table(page(PLAN), "Purpose"), patterns_of_rows, strict=True):
        for name, pattern in zip(code_in(row[2]), patterns, strict=True):
            choices = [part.split(", ") for part in re.split("[{}]", name)]
            for words in itertools.product(*choices):
                assert re.fullmatch(pattern, "".join(words))


def test_the_rows_on_the_page_are_the_first_of_the_sample():
    sample = (ROOT / "docs" / "jobs.csv").read_text(encoding="utf-8")
    assert sample.startswith(block(PLAN, "enqueued_at,runtime"))


@pytest.mark.parametrize(("command", "output"), [("csv --wait", "Simulated:"), ("--strategy all", "Why:")])
def test_plan_prints_the_output_on_the_page(command, output, capsys, monkeypatch):
    monkeypatch.chdir(ROOT)
    arguments = shlex.split(block(PLAN, command).partition("labkit")[2])
    assert main([*arguments, "--no-check"]) == 0
    assert " ".join(block(PLAN, output).split()) in " ".join(capsys.readouterr().out.split())


def test_plan_writes_the_documented_columns(tmp_path):
    path = tmp_path / "plan.csv"
    rows = table(page(PLAN), "Column of `plan.csv`")
    always = {column for row in rows if row[2] == "Always" for column in code_in(row[0])}
    workload = tasks.read([{"arrived": second, "runtime": 2} for second in (0, 0.5, 3)])
    assert header(plan(workload, 2).to_csv(path)) == always
    assert header(plan(tasks.read([5, 1]), 2).to_csv(path)) == always | {"total_time"}
    uncertain = tasks.read([{"arrived": second, "latency": 2} for second in (0, 0.5, 3)])
    result = plan(uncertain, 2, strategies=["prefetch"], progress=False)
    assert header(result.to_csv(path)) == documented(PLAN, "Column of `plan.csv`")
    assert header(result.groups_to_csv(tmp_path / "waits.csv")) == documented(PLAN, "Column of `waits.csv`")


def test_every_finding_and_state_is_documented():
    assert documented(LOADS, "Finding") == set(get_args(Problem))
    assert documented(LOADS, "State") == set(get_args(diagnosis.Health))


def test_loads_writes_the_documented_fields_and_columns(tmp_path):
    path = tmp_path / SAMPLE_FILE
    *_, sampler = replay(recording("uneven", "4.2"), vhost="slow_worker", seconds=61, csv_path=path)
    report = json.loads(report_files.as_json(sampler))
    (queue,) = report["queues"]
    finding = queue["findings"][0]
    assert documented(LOADS, "Field") == set(report)
    assert documented(LOADS, "Queue field") == set(queue)
    assert documented(LOADS, "Balance field") == set(queue["balance"])
    assert documented(LOADS, "Finding field") == set(finding)
    assert documented(LOADS, "Worker field") == set(queue["workers"][0])
    uneven_load = dict(table(page(LOADS), "Queue field"))["`uneven_load`"]
    assert code_in(uneven_load) == [*queue["uneven_load"], "null"]
    assert code_in(dict(table(page(LOADS), "Finding field"))["`causes`"]) == list(finding["causes"][0])
    assert documented(LOADS, "Column of `samples.csv`") == header(path)
    files = {SAMPLE_FILE, report_files.REPORT_FILE, *report_files.CHART_FILES}
    assert documented(LOADS, "File from `--save DIR`") == files


def test_the_export_writes_the_kind_of_rule_file_that_promtool_tests(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    exec(block(LOADS, "rules_for"), {})
    written = json.loads((tmp_path / "rabbitmq-rules.yml").read_text(encoding="utf-8"))
    assert written == rule_file(rules.rules_for(longest_task=300, longest_wait=60))
    assert f"[{', '.join(FAMILIES)}]" in block(LOADS, "scrape_configs")
