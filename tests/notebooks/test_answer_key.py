"""The answer key in the lesson plans agrees with the lecture and the core lessons."""

import importlib
import re

import nbformat
import pytest
from support.project.manual import page

from labkit.setup.course_folder import CORE_LESSONS, NOTEBOOKS

QUESTION = re.compile(r'lesson\.predict\(\s*"(.+?)",')
RESULT = re.compile(r"original experiment's result</b></summary>\s*(.+)")
SPEAKERS_ANSWER = re.compile(r"\*\*Answer:\*\* (.+)")
EXERCISE = re.compile(r"(lesson_\w+)\.(\w+)\.solution\(\)")


def key(heading, lesson):
    """Return the other two cells of a lesson's rows in the table below this heading."""
    section = page("lesson-plans.md").partition(f"\n### {heading}\n")[2].partition("\n#")[0]
    return re.findall(rf"^\| {lesson} \| (.+?) \| (.+) \|$", section, re.MULTILINE)


def main_part(pattern):
    """Return the source of the only notebook that matches, without its optional sections."""
    (path,) = NOTEBOOKS.glob(pattern)
    source = "\n".join(cell.source for cell in nbformat.read(path, as_version=4).cells)
    return source.partition("\n## Deeper")[0]


def test_the_key_has_the_answers_in_the_speaker_notes():
    source = main_part("lecture.ipynb")
    answers = [answer[0].upper() + answer[1:] for answer in SPEAKERS_ANSWER.findall(source)]
    assert answers
    expected = list(zip(QUESTION.findall(source), answers, strict=True))
    assert key("Answers to the predictions", "Lecture") == expected


@pytest.mark.parametrize("lesson", CORE_LESSONS)
def test_the_key_has_the_result_of_every_prediction(lesson):
    source = main_part(f"{lesson}_*.ipynb")
    expected = list(zip(QUESTION.findall(source), RESULT.findall(source), strict=True))
    assert len(expected) == source.count("lesson.predict(")
    assert key("Answers to the predictions", lesson) == expected


@pytest.mark.parametrize("lesson", CORE_LESSONS)
def test_the_key_quotes_each_solution_in_the_order_of_its_code(lesson):
    ((module, name),) = EXERCISE.findall(main_part(f"{lesson}_*.ipynb"))
    exercise = getattr(importlib.import_module(f"labkit.exercises.{module}"), name)
    ((title, solution),) = key("Solutions to the exercises", lesson)
    quotes = re.findall(r"`(.+?)`", solution)
    assert title == exercise.title
    assert quotes
    assert re.search(".*".join(map(re.escape, quotes)), exercise.solution_code, re.DOTALL)
