"""Rewording a prediction never changes which option is right, and a doubtful option is never called right."""

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st

from labkit.exercises.lesson_05.answers import TOTAL_TIMES
from labkit.exercises.shared.total_times import nearest_option
from labkit.lesson.reworded_options import option_for
from labkit.teaching.course import originals

LATE = ["10 each", "Ada 11, Ben 9", "Ada 20, Ben none", "Ada none, Ben 20"]
WHO = ["both get all eight", "Ada 1 2 3 4, Ben 5 6 7 8", "Ada 1 3 5 7, Ben 2 4 6 8"]
OUR_LISTS = [
    labels
    for lesson, cell in originals._our_answers().values()
    for labels in originals._wording(originals._prediction(lesson, cell)).values()
]


def translated(text):
    return re.sub("[a-zA-Z]", lambda letter: chr(ord(letter[0]) + 0x3D0), text) + " ¿"


def test_the_labs_own_predictions_are_all_found():
    assert len(OUR_LISTS) > 100
    assert LATE in OUR_LISTS


@given(labels=st.sampled_from(OUR_LISTS), data=st.data())
def test_each_of_our_outcomes_keeps_its_place_when_any_options_are_translated(labels, data):
    chosen = data.draw(st.sets(st.sampled_from(labels)))
    options = [translated(label) if label in chosen else label for label in labels]
    assert [option_for(label, options, labels) for label in labels] == options


@given(labels=st.sampled_from(OUR_LISTS), data=st.data())
def test_options_that_are_only_reordered_stand_for_themselves(labels, data):
    options = data.draw(st.permutations(labels))
    assert [option_for(label, options, labels) for label in labels] == labels


@given(run=st.integers(1, 40), offered=st.integers(1, 40))
def test_an_outcome_with_new_numbers_only_matches_an_option_with_those_numbers(run, offered):
    options = ["gleich viele", "Ada etwas mehr", f"Ada {offered}, Ben keine", f"Ada keine, Ben {offered}"]
    outcome = f"Ada {run}, Ben none"
    assert option_for(outcome, options, LATE) == (options[2] if run == offered else outcome)


@pytest.mark.parametrize(
    ("outcome", "options", "ours"),
    [
        ("Ada 20, Ben none", ["Ada 20, Ben keine", "Ada 11, Ben 9", "je 10", "Ada keine, Ben 20"], LATE),
        ("Ada 20, Ben none", ["je 10", "Ada alle", "Ben alle"], LATE),
        ("Ada 1 3 5, Ben 2 4 6", ["beide", "Ada: 1 2 3 4; Ben: 5 6 7 8", "Ada: 1 3 5 7; Ben: 2 4 6 8"], WHO),
        ("none", ["0", "3", "4"], ["8: the rest", "7: not started", "none"]),
        ("tasks 3 to 10", ["de la 3 a la 10", "la tarea 5", "ninguna"], ["none", "task 3", "tasks 3 to 10"]),
        ("everything", ["de la 3 a la 10", "todo", "la 3"], ["task 3", "tasks 3 to 10", "everything"]),
        ("Ada 12, Ben none", ["je 6", "Ada 7, Ben 5", "Ada 0, Ben 12", "Ada 12, Ben 0"], LATE),
        ("Ada 20, Ben none", ["по 10", "Ада 11, Бен 9", "Ада жодного, Бен 20", "Ада 20, Бен жодного"], LATE),
        ("durable queue", ["file non durable", "file durable"], ["durable queue", "non-durable queue"]),
    ],
    ids=[
        "reordered and translated",
        "one option fewer",
        "the old numbers",
        "sorted",
        "moved",
        "shuffled",
        "swapped",
        "mirrored",
        "rows",
    ],
)
def test_an_outcome_stays_unmatched_if_the_evidence_is_against_its_position(outcome, options, ours):
    assert option_for(outcome, options, ours) == outcome


@pytest.mark.parametrize(
    ("seconds", "options", "outcome"),
    [
        (7.2, ["etwa 12 s", "etwa 7,5 s", "etwa 4 s"], "etwa 7,5 s"),
        (5.3, ["etwa acht Sekunden", "etwa fünf Sekunden", "etwa 3 s"], "about 5 seconds"),
        (20.0, ["etwa 12 s", "etwa 7,5 s"], "20.0 seconds"),
    ],
)
def test_lesson_05_compares_its_time_with_the_teachers_options(seconds, options, outcome):
    assert nearest_option(seconds, options, TOTAL_TIMES) == outcome
