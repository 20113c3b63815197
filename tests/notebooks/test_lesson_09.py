"""The checks of lesson 09 refuse typical mistakes and accept right answers."""

import pika
import pytest
from support.exercise_answers import accepted, refused

from labkit.exercises import Mark, lesson_09

RIGHT = {2: 0, 3: 1, 4: 1, 5: 2}


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        ({**RIGHT, 2: 1}, "a majority is more than half"),
        ({**RIGHT, 4: 2}, "a majority is more than half"),
        ({**RIGHT, 3: 2}, "still a majority?"),
        ({**RIGHT, 5: 1}, "afford more failures"),
        ({**RIGHT, 5: 6}, "between 0 and 5"),
        ({**RIGHT, 3: "one"}, "3 should be a number"),
        ({3: 1}, "a number for each key: {2: …,"),
    ],
)
def test_a_wrong_majority_is_refused_with_the_reason(wrong, said):
    refused(lesson_09.may_die, wrong, said, only=[True])


def test_a_majority_may_be_calculated_and_has_to_be_complete():
    assert lesson_09.may_die.check({n: (n - 1) // 2 for n in (5, 4, 3, 2)}).mark is Mark.RIGHT
    assert lesson_09.may_die.check({2: ..., 3: ..., 4: ..., 5: ...}).mark is Mark.NOT_ATTEMPTED


def never_complains(nodes):
    try:
        return pika.BlockingConnection(nodes)
    except pika.exceptions.AMQPConnectionError:
        return None


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (lambda nodes: pika.Connection(nodes[0]), "raised"),
        (lambda nodes: pika.BlockingConnection(nodes[-1]), "raised"),
        (never_complains, "Its caller would think"),
        (lambda nodes: nodes, "instead of an open connection"),
    ],
)
def test_a_function_that_does_not_reach_the_running_node_is_refused(wrong, said, broker):
    refused(lesson_09.reach, wrong, said, only=[True])


def test_a_loop_that_raises_the_last_error_is_accepted(broker):
    def reach(nodes):
        for node in nodes:
            try:
                return pika.BlockingConnection(node)
            except pika.exceptions.AMQPConnectionError as error:
                last = error
        raise last

    accepted(lesson_09.reach, reach, only=[True])


def test_a_section_that_runs_again_gives_its_queue_another_name():
    """Otherwise the management API would show the leader of the earlier queue for a while."""
    assert len({lesson_09.new_name("paid") for _ in range(3)}) == 3
