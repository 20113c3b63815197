"""Turn the arguments of ``labkit test --wine`` into the steps to run."""

from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path

from labkit.base.paths import ROOT
from labkit.errors import UsageError
from wine import limits


@dataclass
class Selection:
    """The steps to run. Without ``pytest_arguments`` that name other tests, ``tests`` means the quick ones."""

    start: bool = False
    tests: bool = False
    lessons: list[str] = field(default_factory=list)
    all_lessons: bool = False
    pytest_arguments: list[str] = field(default_factory=list)


def notebooks() -> dict[str, Path]:
    """Return every notebook by the name that selects it, such as 03b or on_call."""
    paths = sorted((ROOT / "notebooks").glob("*.ipynb"))
    return {path.stem.partition("_")[0] if path.stem[0].isdigit() else path.stem: path for path in paths}


def parse(arguments: Sequence[str]) -> Selection:
    """Return what the arguments select, or everything if there are none. Raises UsageError.

    The first option or path, and everything after it, is for pytest.
    """
    runnable = [name for name in notebooks() if name not in limits.LESSONS]
    words = list(arguments) or ["start", "tests", "lessons"]
    selection = Selection()
    for position, word in enumerate(words):
        if word == "start":
            selection.start = True
        elif word == "tests":
            selection.tests = True
        elif word == "lessons":
            selection.lessons += runnable
            selection.all_lessons = True
        elif word in runnable:
            selection.lessons.append(word)
        elif word in limits.LESSONS:
            raise UsageError(
                f"Lesson {word} can't run under Wine: {limits.LESSONS[word]}.", do="Choose another lesson."
            )
        elif word.startswith("-") or (ROOT / word.partition("::")[0]).exists():
            selection.tests = True
            selection.pytest_arguments = words[position:]
            break
        else:
            raise UsageError(
                f"{word!r} is not a step, a lesson or a test file.",
                do=f"Use start, tests, lessons, the path of a test, or any of: {', '.join(runnable)}.",
            )
    selection.lessons = list(dict.fromkeys(selection.lessons))
    return selection
