"""Lesson 05a's check passes correct programs of any structure, and fails each missing safeguard with evidence."""

import re
import subprocess
import sys
from pathlib import Path

import nbformat
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.notebooks.exercise_answers import written
from support.notebooks.lessons import FINALE, NOTEBOOKS
from support.notebooks.program_pairs import Pair, random_pair
from support.waiting import until

from labkit import Lab, tasks
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import BrokerDownError
from labkit.exercises import Mark, lesson_05a
from labkit.exercises.lesson_05a import checklist_card, workbench
from labkit.exercises.lesson_05a.checklist import ITEMS, ItemResult, Tick, run_checklist
from labkit.exercises.lesson_05a.specification import MALFORMED, QUEUE, Calculation
from labkit.exercises.shared.solution_files import solution_files
from labkit.lesson import votes
from labkit.programs.program_environment import plain_environment
from labkit.setup.course_folder import KEEPS
from labkit.tap.trial import TrialQueues
from labkit.tasks import handlers

SOLUTION = solution_files(lesson_05a.programs.solution_code)
PRODUCER, WORKER = SOLUTION
QOS = "channel.basic_qos(prefetch_count=1)\n"
CONSUME = 'channel.basic_consume("calculations", work)\n'
ACK = "channel.basic_ack(method.delivery_tag)"
RETRY = "channel.basic_reject(method.delivery_tag, requeue=True)"
DISCARD = "channel.basic_reject(method.delivery_tag, requeue=False)"
WAIT = 'input("Waiting for tasks. Press Enter to stop.\\n")'
DELAY_QUEUE = (
    'channel.queue_declare("calculations.wait", durable=True,'
    ' arguments={"x-message-ttl": 60_000, "x-dead-letter-exchange": "amq.direct"})\n'
)
NO_ANSWERS = {ACK: "pass", RETRY: "pass", DISCARD: "pass"}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


@pytest.fixture(scope="module")
def remote_lab(broker):
    """A lab that sees the broker as a shared one, which it can't restart."""
    user, password = broker.management_credentials
    management_url = broker.management_url.replace("://", f"://{user}:{password}@")
    with Lab("05a-shared", broker=RemoteBroker(broker.amqp_url, management_url), progress=False) as opened:
        yield opened


def save(producer, worker):
    Path(PRODUCER).write_text(producer, "utf-8")
    Path(WORKER).write_text(worker, "utf-8")
    return workbench.ProgramFiles(Path(PRODUCER).absolute(), Path(WORKER).absolute())


def changed(changes):
    """Save the solution with these changes to its text, {old: new}, in whichever program has that text."""
    sources = list(SOLUTION.values())
    for old, new in changes.items():
        assert any(old in source for source in sources), old
        sources = [source.replace(old, new) for source in sources]
    return save(*sources)


def items_with(tick, results):
    return {name for name, result in results.items() if result.tick is tick}


@pytest.mark.quick
@pytest.mark.restarts_broker
def test_the_solution_gets_every_tick_and_the_class_is_told(broker, monkeypatch):
    sent = []
    monkeypatch.setattr(votes, "send", lambda *message, **facts: sent.append((*message, facts)))
    changed({})
    result = lesson_05a.programs.check([PRODUCER, WORKER])
    assert result.mark is Mark.RIGHT, result.message
    assert result.message.count("✔") == 6
    assert sent == [("check", lesson_05a.programs.title, {"answer": "right"})]
    assert {path.name for path in Path().iterdir()} == {PRODUCER, WORKER}


@pytest.mark.restarts_broker
def test_a_real_restart_loses_transient_messages(lab):
    if not lab.broker.can_restart:
        pytest.skip("Only the lab's own broker may be restarted.")
    (result,) = run_checklist(lab, changed({"delivery_mode=2": "delivery_mode=1"}), ["restart"]).values()
    assert result.tick is Tick.FAILED
    assert re.findall(r"\d+", result.evidence) == ["2", "0"]


# The item, the changes to the solution, the lesson to revisit, and a pattern for the evidence
MISTAKES = {
    "end left out": (
        "results",
        {'task["end"] + 1': 'task["end"]'},
        "05a",
        r"saved `\d+` instead of `\d+`.*left out `end`",
    ),
    "numbers as strings": ("results", {"int(start)": "start"}, "05a", r'"start": "\d+"'),
    "zero taken for missing": (
        "results",
        {'    if task["task"] == "sum"': '    assert task["start"]\n    if task["task"] == "sum"'},
        "05a",
        "rejected the task `multiply 0 ",
    ),
    "no ack": ("results", {ACK: "pass"}, "03", "never acknowledged"),
    "only the worker is transient": (
        "results",
        {f"durable=True)\n{QOS}": f"durable=False)\n{QOS}"},
        "04",
        "inequivalent arg 'durable'|isn't durable",
    ),
    "producer never closes": (
        "results",
        {'print("published", body)': "", "body, persistent)": "body, persistent); os._exit(0)"},
        "00",
        "without closing",
    ),
    "producer doesn't declare": (
        "results",
        {'    channel.queue_declare("calculations", durable=True)\n': ""},
        "00",
        "didn't declare",
    ),
    "worker doesn't declare": (
        "results",
        {f'channel.queue_declare("calculations", durable=True)\n{QOS}': QOS},
        "04",
        "doesn't declare",
    ),
    "passive for durable": ("results", {"durable=True": "True"}, "04", "`passive`"),
    "swallowed typo": ("results", {"json.loads": "jsn.loads"}, "05a", "NameError"),
    "crash after subscribing": ("kill", {WAIT: "1 / 0"}, "03", r"(?s)crashed.*ZeroDivisionError"),
    "no prefetch": ("fair", {QOS: ""}, "05", "4 tasks waited.*no prefetch limit"),
    "prefetch too late": (
        "fair",
        {QOS + CONSUME: CONSUME + QOS},
        "05",
        "4 tasks waited.*before `basic_consume`",
    ),
    "early ack": (
        "kill",
        {**NO_ANSWERS, "    try:": f"    {ACK}\n    try:"},
        "03",
        "3 tasks unfinished.* 1 task never",
    ),
    "auto_ack": (
        "kill",
        {**NO_ANSWERS, ", work)": ", work, auto_ack=True)"},
        "02",
        "3 tasks unfinished.* 3 tasks never",
    ),
    "auto_delete": (
        "kill",
        {"durable=True": "durable=True, auto_delete=True"},
        "04",
        "3 tasks never.*auto_delete",
    ),
    "purge at the start": ("restart", {QOS: f'channel.queue_purge("calculations")\n{QOS}'}, "04", "purges"),
    "transient queue": ("restart", {"durable=True": "durable=False"}, "04", "isn't durable"),
    "transient messages": ("restart", {"body, persistent)": "body)"}, "04", "aren't persistent"),
    "expiring messages": ("restart", {"mode=2": 'mode=2, expiration="60000"'}, "04", "expiration"),
    "requeues everything": ("malformed", {DISCARD: RETRY}, "03b", r"`sum 1 to 100`.* [\d,]{2,} times"),
    "catches too little": (
        "malformed",
        {"except Exception": "except ValueError"},
        "03b",
        r'(?s)"start": 1}`.* 4 tasks waiting.*KeyError',
    ),
    "a thread dies": (
        "malformed",
        {
            "except Exception": "except ValueError",
            CONSUME: "import threading\n"
            + CONSUME.replace("work", "lambda *task: threading.Thread(target=work, args=task).start()"),
        },
        "03b",
        r"(?s)never acknowledged.*line \d+, in calculate.*KeyError",
    ),
    "guesses the operation": (
        "malformed",
        {'raise ValueError("unknown operation")': "return 0"},
        "03b",
        "divide",
    ),
    "discards everything": ("retry", {RETRY: DISCARD}, "03b", "requeue=False"),
    "answers twice": ("retry", {"    else:": "    finally:"}, "03b", "unknown delivery tag"),
    "ack before the retry": (
        "retry",
        {RETRY: f"{ACK}; save_result(task, calculate(task))"},
        "03",
        "already deleted the task",
    ),
    "long pause": ("retry", {RETRY: f"__import__('time').sleep(10); {RETRY}"}, "03b", r"After 6\.5 s"),
    "long delay queue": (
        "retry",
        {QOS: DELAY_QUEUE + QOS, RETRY: f'channel.basic_publish("", "calculations.wait", body); {ACK}'},
        "03b",
        r"`calculations\.wait`.* 5 seconds",
    ),
    "transient copy": (
        "retry",
        {RETRY: f'channel.basic_publish("", "calculations", body); {ACK}'},
        "04",
        "copy that isn't persistent",
    ),
    "copy after the ack": (
        "retry",
        {RETRY: f'{ACK}; channel.basic_publish("", "calculations", body, properties)'},
        "03",
        "before it published a copy",
    ),
}


@pytest.mark.parametrize(("item", "changes", "lesson", "evidence"), MISTAKES.values(), ids=MISTAKES)
def test_a_missing_safeguard_fails_the_item_that_it_protects(item, changes, lesson, evidence, remote_lab):
    (result,) = run_checklist(remote_lab, changed(changes), [item]).values()
    assert result.tick is Tick.FAILED, result
    assert re.search(evidence, f"{result.evidence}\n{result.output}"), result
    assert result.lesson == lesson


PAIRS = [
    Pair(style="blocking", call="basic_nack", timeout="republish", malformed="acknowledge"),
    Pair(style="threads", prefetch=3, queue="quorum", mode=1, timeout="in place"),
    Pair(style="polling", ack="before", malformed="raise"),
    *(pytest.param(random_pair(seed), marks=pytest.mark.night) for seed in range(60)),
]


@pytest.mark.parametrize("pair", PAIRS, ids=lambda pair: "-".join(map(str, vars(pair).values())))
def test_a_pair_fails_exactly_the_items_that_its_choices_break(pair, remote_lab):
    results = run_checklist(remote_lab, save(*pair.sources()))
    assert items_with(Tick.PASSED, results) == ITEMS.keys() - pair.failing_items(), results


def test_a_retry_through_a_second_queue_passes(remote_lab):
    retries = remote_lab.queue("retries", durable=True)
    changes = {
        RETRY: f'channel.basic_publish("", "{retries}", body, properties); {ACK}',
        CONSUME: f'{CONSUME}channel.basic_consume("{retries}", work)\n',
    }
    results = run_checklist(remote_lab, changed(changes), ["retry"])
    assert items_with(Tick.PASSED, results) == {"retry"}, results


def test_a_producer_alone_gets_its_tick(remote_lab):
    results = run_checklist(remote_lab, save(SOLUTION[PRODUCER], "# Write your worker here.\n"))
    assert items_with(Tick.PASSED, results) == {"restart"}
    assert len(items_with(Tick.NOT_CHECKED, results)) == 5


def test_a_worker_with_its_own_module_gets_ticks_without_a_producer(remote_lab):
    Path("jobs.py").write_text(SOLUTION[WORKER], "utf-8")
    Path("result_store.py").write_text("raise SystemExit('the check must use its own store')", "utf-8")
    results = run_checklist(remote_lab, save("", "import jobs"), ["results", "restart", "retry"])
    assert items_with(Tick.PASSED, results) == {"retry"}
    assert items_with(Tick.NOT_CHECKED, results) == {"results", "restart"}


def test_a_worker_that_cannot_start_fails_once_with_its_error(remote_lab):
    results = run_checklist(remote_lab, changed({"def calculate(task):": "def calculate(task)"}))
    assert items_with(Tick.FAILED, results) == {"results"}
    assert items_with(Tick.PASSED, results) == {"restart"}
    assert f'File "{WORKER}", line 13' in results["results"].output


def test_a_worker_that_reaches_the_end_of_its_file_is_told_once_how_to_keep_running(remote_lab):
    results = run_checklist(remote_lab, changed({WAIT: ""}), ["fair", "kill"])
    assert items_with(Tick.NOT_CHECKED, results) == {"kill"}
    assert re.search(r"exited normally.*`input\(", results["fair"].evidence)


def test_an_outage_during_a_trial_is_not_blamed_on_the_programs(remote_lab, monkeypatch):
    monkeypatch.setattr(TrialQueues, "was_disconnected", lambda queues: True)
    with pytest.raises(BrokerDownError):
        run_checklist(remote_lab, changed({RETRY: DISCARD}), ["retry"])


def test_the_notebooks_empty_files_are_not_attempted():
    save(*(written(FINALE, name)[0] for name in SOLUTION))
    assert lesson_05a.programs.check([PRODUCER, WORKER]).mark is Mark.NOT_ATTEMPTED


@pytest.mark.parametrize("answer", [WORKER, [WORKER], [WORKER, WORKER], [1, 2]])
def test_anything_but_two_file_names_is_refused(answer):
    assert lesson_05a.programs.check(answer).mark is Mark.WRONG


def test_the_solution_runs_in_a_terminal_without_labkit(lab):
    changed({"import pika": "import sys; sys.modules['labkit'] = None; import pika"})
    Path("result_store.py").write_text(written(FINALE, "result_store.py")[0], "utf-8")
    lab.name(QUEUE)
    environment = plain_environment() | {"AMQP_URL": lab.amqp_url}
    subprocess.run([sys.executable, PRODUCER, "multiply", "1", "20"], env=environment, check=True)
    with subprocess.Popen([sys.executable, WORKER], env=environment, stdin=subprocess.PIPE) as worker:
        try:
            results = Path("results.txt")
            until(lambda: results.exists() and results.read_text().endswith("\n"), "a result")
        finally:
            worker.kill()
    assert results.read_text().split()[-1] == "2432902008176640000"


def test_no_other_lesson_writes_the_learners_files():
    for path in {*NOTEBOOKS} - {FINALE}:
        cells = nbformat.read(path, as_version=4).cells
        names = {match[1] for cell in cells if (match := KEEPS.match(cell.source))}
        assert not names & {*SOLUTION, "result_store.py"}, path


def test_every_lesson_to_revisit_exists():
    files = {file for file, _ in checklist_card.LESSONS.values() if file}
    assert files <= {path.name for path in NOTEBOOKS}
    assert {item.lesson for item in ITEMS.values()} <= checklist_card.LESSONS.keys()


@settings(max_examples=50, derandomize=True, deadline=None)
@given(st.sampled_from(["sum", "multiply"]), st.integers(1000, 90_000), st.integers(2, 4))
def test_a_calculation_agrees_with_the_labs_own_tasks(operation, start, length):
    calculation = Calculation(operation, start, start + length)
    task = tasks.arithmetic(operation, start, start + length)
    assert calculation.is_body(task.body)
    assert calculation.is_result(str(handlers.perform(task)))
    assert not any(map(calculation.is_body, MALFORMED))


@settings(max_examples=50, derandomize=True, deadline=None)
@given(st.text("<>&`script\x1b ", max_size=20))
def test_a_programs_text_stays_text_in_the_checklist(text):
    passage = checklist_card.checklist_passage([ItemResult("Title", Tick.FAILED, text, text, "04")])
    assert set(re.findall(r"</?(\w*)", passage.markup)) <= {"div", "b", "span", "code", "pre", "a"}
    assert "\x1b" not in passage.text
