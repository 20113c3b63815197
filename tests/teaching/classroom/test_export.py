"""``labkit class --export`` updates the teacher's table week by week, and loses nothing that's in it."""

import csv
import io
import json
import random

import pytest
from support.commands.command_line import labkit_here
from support.teaching.class_course import use_course

from labkit.commands.teaching import class_command
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import Roster

ADA = "learner-01"
BEN = "learner-02"


class Course:
    """A class of two learners, and the teacher's file."""

    def __init__(self, home):
        self.roster = Roster(home)
        self.roster.grow(2)
        self.file = home / "results.csv"

    def check(self, learner, lesson, exercise, mark):
        message = {"who": learner, "lesson": lesson, "question": exercise, "answer": mark}
        Results(self.roster, {learner: learner}).add("check", message)

    def export(self):
        return labkit_here("class", "--export", str(self.file))

    def rows(self, encoding="utf-8-sig", delimiter=","):
        with self.file.open(encoding=encoding, newline="") as table:
            return list(csv.reader(table, delimiter=delimiter))

    def save(self, rows, encoding="utf-8-sig", delimiter=","):
        text = io.StringIO()
        csv.writer(text, delimiter=delimiter).writerows(rows)
        self.file.write_bytes(text.getvalue().encode(encoding))


@pytest.fixture
def course(tmp_path, monkeypatch):
    monkeypatch.setattr(class_command, "HOME", tmp_path)
    monkeypatch.setattr("labkit.setup.bootstrap.ensure_environment", lambda *_: None)
    use_course(
        monkeypatch, tmp_path / "course", {"00_start": ["work"], "01_round": ["share"], "02_lost": ["risky"]}
    )
    return Course(tmp_path)


@pytest.mark.parametrize(("encoding", "delimiter"), [("utf-8-sig", ","), ("cp1252", ";"), ("utf-8", "\t")])
def test_the_second_week_is_added_to_what_the_teacher_saved(course, encoding, delimiter, capsys):
    course.check(ADA, "00_start", "work", "right")
    course.check(BEN, "00_start", "work", "wrong")
    assert course.export() == 0
    edited = [
        ["name", "learner", "solved", "00: work", "notes"],
        ["Müller, Ben", BEN, "0", "wrong", "ill;\nask again"],
        ["Zoë", ADA, "1", "right"],
        ["A guest", "", "", "right", "=1+1", "beyond the headings"],
    ]
    course.save(edited, encoding, delimiter)
    course.roster.grow(3)
    course.check(BEN, "00_start", "work", "right")
    course.check(BEN, "02_lost", "risky", "right")
    assert course.export() == 0
    assert course.rows(encoding, delimiter) == [
        ["name", "learner", "solved", "00: work", "notes", "", "02: risky"],
        ["Müller, Ben", BEN, "2", "right", "ill;\nask again", "", "right"],
        ["Zoë", ADA, "1", "right", "", "", ""],
        ["A guest", "", "", "right", "=1+1", "beyond the headings", ""],
        ["", "learner-03", "0", "", "", "", ""],
    ]
    assert f"{BEN}, 00: work: 'wrong' is now 'right'" in capsys.readouterr().out


def test_a_teachers_own_marks_and_results_that_the_class_has_forgotten_stay(course, capsys):
    course.check(ADA, "01_round", "share", "wrong")
    course.check(BEN, "01_round", "share", "right")
    header = ["learner", "solved", "00: work", "01: share"]
    course.save([header, [ADA, "1", "right", "right"], [BEN, "see notes", "wrong", "copied"]])
    assert course.export() == 0
    assert course.rows() == [header, [ADA, "2", "right", "right"], [BEN, "see notes", "wrong", "copied"]]
    said = capsys.readouterr().out
    assert f"{BEN}, 01: share: kept 'copied'" in said
    assert f"{ADA}, solved: '1' is now '2'" in said


@pytest.mark.parametrize(
    "content",
    [
        b"name,grade\r\nBen,B\r\n",
        b"PK\x03\x04\x00\xff",
        b'learner,name\r\nlearner-01,"Ada\r\nlearner-02,Ben\r\n',
        b"learner,code\r\nlearner-01,nobodyss\r\n",
    ],
    ids=["another table", "a workbook", "an open quote", "another class"],
)
def test_a_file_that_is_not_this_classs_table_is_left_alone(course, content):
    course.file.write_bytes(content)
    assert course.export() == 1
    assert course.file.read_bytes() == content


def test_the_results_and_the_table_of_release_0_8_are_updated_under_the_same_headings(course):
    share = "01: Share the tasks evenly"
    renamed = "mine: Share the tasks evenly"
    marks = {ADA: {share: "wrong", "on: On call": "wrong"}, BEN: {renamed: "right"}}
    (course.roster.home / "results.json").write_text(json.dumps(marks))
    header = ["learner", "solved", share, renamed, "on: On call"]
    course.save([header, [ADA, "0", "wrong", "", "wrong"], [BEN, "1", "", "right", ""]])
    course.check(ADA, "Ada's copy", "Share the tasks evenly", "right")
    course.check(ADA, "on_call", "On call", "right")
    assert course.export() == 0
    assert course.rows() == [header, [ADA, "2", "right", "", "right"], [BEN, "1", "", "right", ""]]


def test_there_is_nothing_to_export_before_the_first_class(course):
    (course.roster.home / "codes.json").unlink()
    assert course.export() == 1
    assert not course.file.exists()


def test_any_text_of_the_teachers_survives_and_a_repeated_export_changes_nothing(course):
    course.check(ADA, "00_start", "work", "right")
    for seed in range(20):
        generator = random.Random(seed)
        delimiter = generator.choice(",;\t")
        texts = ["".join(generator.choices("a é,;\t\"'\r\n=", k=generator.randrange(6))) for _ in range(3)]
        rows = [[texts[0], "learner"], [texts[1], BEN], [texts[2], ADA]]
        course.save(rows, delimiter=delimiter)
        Results(course.roster).export(course.file)
        first = course.file.read_bytes()
        assert [row[:2] for row in course.rows(delimiter=delimiter)] == rows, seed
        assert Results(course.roster).export(course.file) == []
        assert course.file.read_bytes() == first, seed
