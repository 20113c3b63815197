"""The exercises of lesson 02 refuse typical mistakes and accept right answers; its recorded run fits its question."""

import sys

import nbformat
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant
from support.notebooks.lessons import FOLDER
from support.waiting import until

from labkit import management, tasks
from labkit.exercises import Mark, lesson_02
from labkit.exercises.shared import recorded_runs
from labkit.ledger import Kind, Ledger
from labkit.results.one_run.run import Run

# ---------------------------------------------------------------- what the experiments measure


@pytest.mark.parametrize(
    ("lost", "said"),
    [("", "none"), ("2", "task 2"), ("23", "tasks 2 and 3"), ("124", "tasks 1, 2 and 4")],
)
def test_lost_tasks_are_only_described_as_a_range_if_they_are_one(lost, said):
    events = [(0.0, Kind.PUBLISHED, task_id, None, None) for task_id in "1234"]
    events += [(1.0, Kind.LOST, task_id, None, None) for task_id in lost]
    assert lesson_02.lost_tasks(Run("crash", Ledger.from_events(events))) == said


# ---------------------------------------------------------------- risky


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ([2], "Which line loses the emails?"),
        ([13], "Which line loses the letters?"),
        ([3], "before it's sent"),
        ([2, 6], "before it's sent"),
        ([12, 13], "subscribes correctly"),
        ([2, 10, 13], "too early"),
        ([2, 15], "no line"),
        ("2, 13", "list of line numbers"),
        ([True], "only line numbers"),
    ],
)
def test_lines_that_lose_nothing_or_an_incomplete_list_are_refused(wrong, said):
    result = lesson_02.risky.check(wrong)
    assert result.mark is Mark.WRONG
    assert said in result.message


@pytest.mark.parametrize("stub", [[...], ..., None])
def test_the_stub_is_not_attempted(stub):
    assert lesson_02.risky.check(stub).mark is Mark.NOT_ATTEMPTED
    assert lesson_02.gone.check(stub).mark is Mark.NOT_ATTEMPTED
    assert lesson_02.peek.check(stub).mark is Mark.NOT_ATTEMPTED


@pytest.mark.parametrize("right", [[2, 13], (13, 2), {2, 13}, [2, 13, 13]])
def test_the_two_lines_may_be_given_in_any_order(right):
    assert lesson_02.risky.check(right).mark is Mark.RIGHT


def test_the_lesson_shows_the_program_that_the_checker_means():
    cells = nbformat.read(FOLDER / "02_lost_messages.ipynb", as_version=4).cells
    (question,) = (cell.source for cell in cells if cell.id == "turn")
    assert "\n".join(line.rstrip() for line in lesson_02.program.splitlines()) in question


def test_the_given_program_loses_letters_and_emails_by_exactly_the_two_lines(lab):
    """Kill the program while it sends its first letter and its first email, as it is, and with both lines repaired."""
    assert _left_when_killed(lab, lesson_02.PROGRAM, acknowledges_first=True) == (0, 0)
    lines = lesson_02.PROGRAM.splitlines()
    lines[12] = lines[12].replace(", True", "")
    lines[1], lines[2] = lines[2], lines[1]
    assert _left_when_killed(lab, "\n".join(lines)) == (1, 1)


def _left_when_killed(lab, program: str, acknowledges_first: bool = False) -> tuple[int, int]:
    """Return how many letters and emails are in their queues after the program was killed while it sent one of each."""
    before = """\
import os, time, pika

def send_letter(body):
    print("sends", body)
    time.sleep(60)

send_email = send_letter
"""
    program = program.replace('channel.basic_consume("emails"', 'connection.channel().basic_consume("emails"')
    queues = {name: lab.queue(name) for name in ("letters", "emails")}
    for name, queue in queues.items():
        program = program.replace(f'"{name}"', repr(queue))
        lab.publish(queue, tasks.equal(1))
    (worker,) = lab.program([sys.executable, "-c", before + program])
    until(lambda: worker.output.count("sends") == 2, lambda: f"a letter and a email: {worker.output}")
    if acknowledges_first:
        until(lambda: lab.management.queue(queues["letters"]).acknowledged, "RabbitMQ to count the ack")
    worker.kill()
    until(lambda: not any(lab.depth(queue)[1] for queue in queues.values()), "RabbitMQ has noticed")
    return lab.depth(queues["letters"])[0], lab.depth(queues["emails"])[0]


# ---------------------------------------------------------------- gone


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ([6], "already delivered to him"),
        ([8, 10, 12], "the one he was working on"),
        ([2, 4, 6, 8, 10, 12], "Not all"),
        ([5, 6, 8], "Ada's"),
        ([4, 6, 8, 10, 12], "Add up"),
        ([8], "Add up"),
        ("6, 8, 10, 12", "list of task numbers"),
        (["6", "8"], "only task numbers"),
    ],
)
def test_a_wrong_list_of_lost_tasks_is_refused(wrong, said):
    result = lesson_02.gone.check(wrong)
    assert result.mark is Mark.WRONG
    assert said in result.message


@pytest.mark.parametrize("right", [[6, 8, 10, 12], (12, 10, 8, 6), {6, 8, 10, 12}, range(6, 13, 2)])
def test_the_lost_tasks_may_be_given_in_any_order(right):
    assert lesson_02.gone.check(right).mark is Mark.RIGHT


# ---------------------------------------------------------------- peek


NACK, GET = "channel.basic_nack(method.delivery_tag, requeue=True)", "channel.basic_get(queue)"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({NACK: "", GET: "channel.basic_get(queue, auto_ack=True)"}, "gone for good"),
        ({NACK: "channel.basic_ack(method.delivery_tag)"}, "gone for good"),
        ({"requeue=True": "requeue=False"}, "gone for good"),
        ({NACK: ""}, "still holds one"),
        ({NACK: 'channel.basic_ack(1); channel.basic_publish("", queue, body)'}, "republished"),
        ({"return": "print", "print body": "print(body)"}, "returned nothing"),
        ({"return body": "return 3"}, "The first message is"),
    ],
)
def test_a_peek_that_changes_the_queue_is_refused(changes, said, broker):
    refused(lesson_02.peek, variant(lesson_02.peek, changes), said)


@pytest.mark.parametrize(
    "changes",
    [
        {", requeue=True": ""},
        {"basic_nack": "basic_reject", "return body": "return body.decode()"},
        {NACK: "channel.close()"},
    ],
)
def test_a_peek_that_requeues_the_message_is_accepted(changes, broker):
    accepted(lesson_02.peek, variant(lesson_02.peek, changes))


def test_the_check_leaves_no_queue_behind(broker):
    lesson_02.peek.check(variant(lesson_02.peek, {NACK: ""}))
    assert not management.of(broker).queues("lab.check.")


# ---------------------------------------------------------------- the management page, and the on-call question


def test_the_broker_shows_which_of_two_workers_acknowledges_automatically(lab):
    queue = lab.queue("look")
    found = lesson_02.start_two(lab, queue)
    careless = [worker.name for worker in lab.active if worker.ack == "automatic"]
    assert len(careless) == 1
    until(lambda: found() == careless, lambda: f"the careless one: {found()}")
    until(lambda: lab.management.queue(queue).unacknowledged == 50, "the page counts the other's tasks")
    assert lab.depth(queue) == (0, 2)


def test_in_the_recorded_run_only_the_worker_with_automatic_acknowledgement_lost_tasks():
    run = recorded_runs.recorded("02-pager")
    ledger, modes = run.ledger, {one["name"]: one["ack"] for one in run.about["workers"]}
    assert modes == {"Ada": "manual", "Ben": "automatic", "Cleo": "manual"}
    assert ledger.lost() and set(ledger.lost()) <= set(ledger.delivered_to("Ben"))
    given_to_ada = set(ledger.delivered_to("Ada")) - set(ledger.finished_by("Ada"))
    assert given_to_ada == set(ledger.finished_by("Cleo"))
