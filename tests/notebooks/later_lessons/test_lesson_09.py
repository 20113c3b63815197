"""The checks of lesson 09 refuse typical mistakes and accept right answers."""

import random

import pika
import pytest
from pika.adapters.utils.connection_workflow import AMQPConnectorException
from support.notebooks.exercise_answers import accepted, refused, variant
from support.notebooks.lesson_programs import run_program, write_program

from labkit.exercises import Mark, lesson_09
from labkit.exercises.shared.closed_port import closed_port

RIGHT = {2: 0, 3: 1, 4: 1, 5: 2}

WITHOUT_TLS = "pika.ConnectionParameters(node.host, node.port, node.virtual_host, stack_timeout=0.3)"


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({**RIGHT, 2: 1}, "a majority is more than half"),
        ({**RIGHT, 4: 2}, "a majority is more than half"),
        ({**RIGHT, 3: 2}, "still a majority?"),
        ({**RIGHT, 5: 1}, "afford more failures"),
        ({**RIGHT, 5: 6}, "between 0 and 5"),
        ({**RIGHT, 2: 0.5}, "whole number"),
        ({**RIGHT, 3: "one"}, "3 should be a number"),
        ({3: 1}, "a number for each key: {2: …,"),
    ],
)
def test_a_wrong_majority_is_refused_with_the_reason(wrong, said):
    refused(lesson_09.may_die, wrong, said, only=[True])


def test_a_majority_may_be_calculated_and_has_to_be_complete():
    assert lesson_09.may_die.check({n: (n - 1) // 2 for n in (5, 4, 3, 2)}).mark is Mark.RIGHT
    assert lesson_09.may_die.check({2: ..., 3: ..., 4: ..., 5: ...}).mark is Mark.NOT_ATTEMPTED


CATCH = "except Exception as"
GAVE_UP = "gave up after trying 1 of them"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"len(nodes))": "1)"}, GAVE_UP),
        ({CATCH: "except ConnectionError as"}, f"frozen nodes, your function {GAVE_UP}"),
        ({CATCH: "except pika.exceptions.AMQPError as"}, f"use TLS, your function {GAVE_UP}"),
        ({"raise last_error": "return None"}, "Its caller would think"),
        ({"raise last_error": "return last_error"}, "Its caller would think"),
        ({"raise last_error": "raise error"}, "UnboundLocalError"),
        (
            {"return pika.Connection(node)": "return pika.Connection(node).channel"},
            "instead of an open connection",
        ),
        (
            {"return pika.Connection(node)": "with pika.Connection(node) as opened: return opened"},
            "an open connection",
        ),
        ({"random.sample(nodes, len(nodes))": "nodes[:2]"}, "When node 3 of 3 was the only one running"),
        ({"Connection(node)": f"Connection({WITHOUT_TLS})"}, "without TLS"),
    ],
)
def test_the_solution_without_one_of_its_safeguards_is_refused(changes, said, broker):
    refused(lesson_09.reach, variant(lesson_09.reach, changes), said, only=[False])


def with_its_own_error(nodes):
    random.shuffle(nodes)
    while nodes:
        try:
            return pika.Connection(nodes.pop())
        except pika.exceptions.AMQPError, AMQPConnectorException, OSError:
            continue
    raise ConnectionError("No node is running.")


def recursively(nodes):
    try:
        return pika.Connection(nodes[0])
    except Exception:
        if len(nodes) == 1:
            raise
        return recursively(nodes[1:])


@pytest.mark.parametrize("reach", [with_its_own_error, recursively])
def test_another_way_to_try_every_node_is_accepted(reach, broker):
    accepted(lesson_09.reach, reach, only=[False])


def test_a_blocking_connection_is_accepted_with_a_warning(broker):
    accepted(lesson_09.reach, lambda nodes: pika.BlockingConnection(nodes), "For steady.py", only=[True])


def test_the_solution_works_in_the_steady_producer(lab, tmp_path):
    lab.queue("emails", arguments={"x-max-length": 1, "x-overflow": "reject-publish"})
    with closed_port() as port:
        nodes = f'[pika.ConnectionParameters("127.0.0.1", {port}), node]'
        changes = {
            "def connect():": f"{lesson_09.reach.solution_code}\n\n\ndef connect():",
            "random.sample(nodes, len(nodes))": "nodes",
            "    return pika.Connection(node)\n\n": f"    return reach({nodes})\n\n",
            "failures < 20": "failures < 1",
            "get(timeout=5)": "get(timeout=30)",
        }
        producer = run_program(lab, write_program("09", "steady.py", tmp_path, changes))
    assert "confirmed email 1" in producer.stdout
    assert lab.depth("emails")[0] == 1


def test_a_section_that_runs_again_gives_its_queue_another_name():
    """Otherwise the management API would show the leader of the earlier queue for a while."""
    assert len({lesson_09.new_name("paid") for _ in range(3)}) == 3
