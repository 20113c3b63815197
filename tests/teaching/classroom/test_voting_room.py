"""Whatever a teacher and the phones do, the bars agree with a count that is kept separately."""

import re
from collections import Counter
from dataclasses import replace

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from labkit.teaching.classroom.voting.room import MAX_VOTERS, Room, RoomFullError, Slide, VotingClosedError
from labkit.teaching.classroom.voting.slide_panel import slide_state

OPTIONS = {"text": "Who?", "options": ["Ada", "Ben"]}
NUMBER = {"text": "How many?", "unit": "tasks"}
GRID = {"text": "What survives?", "cells": ["a, x", "a, y"], "states": ["kept", "lost"]}
# The same question in two lessons, and once more with edited options.
QUESTIONS = [("01", OPTIONS), ("02", OPTIONS), ("02", {"text": "Who?", "options": ["Ben", "Ada"]})]
VOTERS = ["p", "q", "r"]
URL = "http://127.0.0.1:8700/key"


def room_asking(question):
    room = Room()
    room.show(Slide("01", question, "first"))
    return room


def shown_counts(room):
    return [int(count) for count in re.findall(r"<(?:b|td)>(\d+)<", slide_state(room.current, URL)["bars"])]


@seed(109)
@settings(max_examples=60, stateful_step_count=40)
class Lecture(RuleBasedStateMachine):
    """The witness is a log of the votes that were cast in time, by question and round."""

    @initialize()
    def start(self):
        self.room = Room()
        self.slides = {}
        self.runs = 0
        self.rounds = Counter()
        self.log = []
        self.started = set()
        self.revealed = set()
        self.screens = {}  # by voter: the round on the phone, which may be out of date, and its ballot
        self.go_to(0)

    @property
    def round(self):
        return self.number, self.rounds[self.number]

    @property
    def votes(self):
        return {voter: choice for cast_in, voter, choice in self.log if cast_in == self.round}

    def show(self, **changes):
        self.room.show(replace(self.slides[self.number], **changes))

    def reopen(self):
        self.started.discard(self.number)
        self.revealed.discard(self.number)

    @rule(number=st.integers(0, 2))
    def go_to(self, number):
        self.number = number
        self.slides.setdefault(number, Slide(*QUESTIONS[number], asked=f"first {number}"))
        self.show()
        if not self.votes:
            self.reopen()

    @rule()
    def rerun_the_question(self):
        self.runs += 1
        self.slides[self.number] = replace(self.slides[self.number], asked=str(self.runs))
        self.show()
        self.rounds[self.number] += self.number in self.revealed
        self.reopen()

    @rule()
    def start_over(self):
        self.room.start_over()
        assert self.room.phone_state("p") == {"ballot": None}
        self.rounds.update(range(len(QUESTIONS)))
        self.started.clear()
        self.revealed.clear()
        self.slides.clear()
        self.go_to(0)

    @rule(stage=st.sampled_from(["running", "experiment"]))
    def run_the_experiment(self, stage):
        self.runs += 1
        self.slides[self.number] = replace(self.slides[self.number], steps=[str(self.runs)])
        self.show(stage=stage)
        self.started.add(self.number)
        self.revealed.discard(self.number)

    @precondition(lambda self: self.votes)
    @rule()
    def run_the_experiment_outside_the_slides(self):
        self.room.leave(self.room.current.id)
        self.run_the_experiment("question")

    @rule()
    def reveal(self):
        self.show(stage="outcome", outcome="Ben")
        self.started.add(self.number)
        self.revealed.add(self.number)

    @rule(voter=st.sampled_from(VOTERS), choice=st.integers(0, 1), was_asleep=st.booleans())
    def vote(self, voter, choice, was_asleep):
        if not was_asleep or voter not in self.screens:
            self.screens[voter] = (self.round, self.room.phone_state(voter)["ballot"])
        seen, ballot = self.screens[voter]
        if seen == self.round and self.number not in self.started:
            self.room.vote(voter, ballot, choice)
            self.log.append((seen, voter, choice))
        else:
            with pytest.raises(VotingClosedError):
                self.room.vote(voter, ballot, choice)

    @invariant()
    def the_slide_and_the_phones_agree_with_the_log(self):
        choices = list(self.votes.values())
        assert shown_counts(self.room) == [choices.count(0), choices.count(1)]
        result = slide_state(self.room.current, URL)["result"]
        expected = shown_counts(self.room) if choices and self.number in self.revealed else []
        assert [int(count) for count in re.findall(r"<b>(\d+)<", result)] == expected
        for voter in VOTERS:
            phone = self.room.phone_state(voter)
            assert phone["question"] == QUESTIONS[self.number][1]
            assert phone["choice"] == self.votes.get(voter)
            assert phone["open"] == (self.number not in self.started)
            assert phone["outcome"] == ("Ben" if self.number in self.revealed else None)


TestLecture = Lecture.TestCase
TABLES = [[first, second] for first in (0, 1, None) for second in (0, 1, None)][:-1]


@seed(109)
@given(st.lists(st.tuples(st.sampled_from(VOTERS), st.sampled_from(TABLES))))
def test_a_table_counts_each_voters_last_answer(votes):
    room = room_asking(GRID)
    for voter, table in votes:
        room.vote(voter, room.current.id, table)
    filled = Counter(pair for table in dict(votes).values() for pair in enumerate(table))
    assert shown_counts(room) == [filled[0, 0], filled[0, 1], filled[1, 0], filled[1, 1]]


@pytest.mark.parametrize(
    ("question", "choices"),
    [
        (OPTIONS, [-1, 2, 1.0, "Ada", [0]]),
        (NUMBER, [float("nan"), float("inf"), 10**400, "12", [1]]),
        (GRID, [0, [0], [0, 0, 0], [0, 2], [None, None], ["kept", 0], [True, 0]]),
    ],
)
def test_only_a_listed_option_or_a_number_is_counted(question, choices):
    room = room_asking(question)
    for choice in [*choices, None, True, {}, [], "<b>hello</b>"]:
        with pytest.raises(ValueError):
            room.vote("p", room.current.id, choice)
    assert slide_state(room.current, URL)["votes"] == 0


def test_a_full_room_still_lets_its_voters_change_their_minds():
    room = room_asking(OPTIONS)
    for voter in range(MAX_VOTERS):
        room.vote(str(voter), room.current.id, 0)
    with pytest.raises(RoomFullError):
        room.vote("late", room.current.id, 0)
    room.vote("0", room.current.id, 1)
    assert shown_counts(room) == [MAX_VOTERS - 1, 1]


def test_a_window_takes_only_its_own_unanswered_question_off_the_phones():
    room = room_asking(OPTIONS)
    first = room.current.id
    room.show(Slide("02", NUMBER, "first"))
    room.leave(first)
    assert room.phone_state("p")["question"] == NUMBER
    room.leave(room.current.id)
    assert room.phone_state("p") == {"ballot": None}
    room.show(Slide("01", OPTIONS, "first", stage="outcome", outcome="Ada"))
    room.leave(first)
    assert room.phone_state("p")["outcome"] == "Ada"


def test_the_slide_mentions_lan_only_on_loopback():
    ballot = room_asking(OPTIONS).current
    assert "--lan" in slide_state(ballot, URL)["invitation"]
    assert "--lan" not in slide_state(ballot, "http://192.0.2.1:8700/key")["invitation"]
