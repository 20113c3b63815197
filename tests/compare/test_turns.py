"""Strategies take turns if a race would overload the broker."""

from labkit import tasks
from labkit.compare.turns import reason_for_turns


def test_every_slot_adds_to_the_rate_of_a_race():
    teams = [[1.0], [1.0]]
    assert reason_for_turns(tasks.equal(1), teams, 0.1) == ""
    assert "1,010 tasks per second" in reason_for_turns(tasks.equal(1), teams, 0.1, [[100], [1]])
