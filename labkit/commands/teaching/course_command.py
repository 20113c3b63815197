"""Create or check a course: a folder of notebooks that you adapt and hand out.

The check first records your version of each lesson, so that only your students' edits count as changes. It then runs
the lessons, and reports what a student would trip over. Your cells and outputs are never changed.
See docs/teaching/courses.md.
"""

import argparse
import os
import tempfile
from pathlib import Path
from urllib.parse import quote

import labkit.setup.fast_jupyter  # noqa: F401 (before Jupyter's packages)
from labkit.base.paths import state_directory
from labkit.base.progress import say
from labkit.base.typed_commands import shell_word
from labkit.base.words import plural
from labkit.commands.broker.temporary_brokers import temporary_brokers
from labkit.commands.lessons import presentation, start_command
from labkit.commands.shared import arguments
from labkit.errors import LabError
from labkit.setup import course_folder
from labkit.setup.lesson_copies import Copies
lazy from labkit.compare.course_file import load_course
lazy from labkit.teaching.course.new_course import create_course, is_unused
lazy from labkit.teaching.course.originals import make_original
lazy from labkit.teaching.course.review import CellFinding, findings_in, write_trial


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit course``."""
    parser.add_argument(
        "folder", type=arguments.folder, metavar="FOLDER", help="the course; it's created if it doesn't exist"
    )
    parser.add_argument(
        "lessons", nargs="*", metavar="LESSON", help="run only these lessons, such as 01 (default: all)"
    )
    parser.add_argument(
        "--edit", action="store_true", help="open the folder in JupyterLab instead of checking it"
    )
    start_command.add_server_arguments(parser, course=False)


def run(args: argparse.Namespace) -> int:
    """Create, open or check the course. Return 1 if a student would trip over something."""
    arguments.ensure_environment(args)
    is_new = is_unused(args.folder)
    if is_new:
        create_course(args.folder)
    course_folder.select_course(args.folder)
    if args.edit and not is_new:
        return _edit(args)
    failures = _make_originals(args.folder)
    if not is_new:
        return _check(args, failures)
    command = f"python3 -m labkit course {shell_word(str(args.folder))}"
    say(f"Created a course in {args.folder}, with the core lessons, an example of a new one, and course.py.")
    say(f"  Edit it            {command} --edit")
    say(f"  Then check it      {command}")
    say(f"  More lessons       copy them from {course_folder.NOTEBOOKS}")
    return _edit(args) if args.edit else 0


def _edit(args: argparse.Namespace) -> int:
    page = f"lab/tree/{quote(Copies().file_names('all')[0])}"
    options = [start_command.WITHOUT_VOILA, presentation.LASTING_EDITS]
    return start_command.serve(args, "JupyterLab", page, options, root=args.folder.resolve())


def _make_originals(folder: Path) -> dict[str, LabError]:
    """Update every notebook's metadata, and load ``course.py``. Return the errors by the name of the file."""
    failures = {}
    for path in course_folder.notebooks_in(folder):
        try:
            make_original(path)
        except LabError as error:
            failures[path.name] = error
    try:
        load_course()
    except LabError as error:
        failures["course.py"] = error
    return failures


def _check(args: argparse.Namespace, failures: dict[str, LabError]) -> int:
    """Report the files that can't be used, or else run the lessons."""
    names = [name for lesson in args.lessons or ["all"] for name in Copies().file_names(lesson)]
    for name, error in failures.items():
        say(f"✘ {name}\n    {error.what}\n      → {error.do}")
    if failures:
        say("\nThe lessons weren't run. Fix that first, and run this command again.")
        return 1
    course_folder.supporting_files(args.folder)  # refuses a folder that is too large
    say(
        f"Your version is now the original. Running {plural(len(set(names)), 'notebook')}, about a minute each.\n"
    )
    findings = _run_lessons([args.folder / name for name in dict.fromkeys(names)], yes=args.yes)
    contents = load_course()
    offered = [f"scenario {name}" for name in contents.scenarios]
    offered += [f"strategy {name}" for name in contents.strategies]
    if offered:
        say(f"✔ course.py: {', '.join(offered)}")
    return _summarize(findings, args.folder)


def _summarize(findings: list[tuple[str, CellFinding]], folder: Path) -> int:
    """Print the unconfirmed answers and the verdict. Return 1 if there are problems."""
    verdict = "No problems found."
    unconfirmed = [(name, finding) for name, finding in findings if finding.is_unconfirmed]
    if unconfirmed:
        verdict = f"The lessons run, but you still need to confirm {plural(len(unconfirmed), 'answer')}."
        say(
            "\nCheck the answer key. If you reordered these options, students who are right will be marked wrong:"
        )
    for name, finding in unconfirmed:
        say(name)
        _print_finding(finding)
    problems = sum(bool(finding.advice) for _, finding in findings)
    if problems:
        say(f"\nStudents would trip over {plural(problems, 'problem')}. Cell numbers include text cells.")
        return 1
    say(
        f"\n{verdict} To see the course as a student: python3 -m labkit start --course {shell_word(str(folder))}"
    )
    return 0


def _run_lessons(paths: list[Path], *, yes: bool) -> list[tuple[str, CellFinding]]:
    """Run these notebooks on temporary brokers, print the findings, and return each with its file's name."""
    from labkit.lesson.handout import run_notebooks

    all_findings = []
    with (
        tempfile.TemporaryDirectory(prefix="course-", dir=state_directory()) as folder,
        temporary_brokers(Path(folder), min(len(paths), os.cpu_count() or 1), yes=yes) as homes,
    ):
        for trial in run_notebooks([write_trial(path, Path(folder)) for path in paths], homes):
            findings = findings_in(trial, paths[0].parent)
            say(f"{_mark(findings) or '✔'} {trial.path.name}")
            for finding in findings:
                _print_finding(finding)
                all_findings.append((trial.path.name, finding))
    return all_findings


def _mark(findings: list[CellFinding]) -> str:
    """Return the symbol for the most serious of these findings, or "" if they're only notes."""
    if any(finding.advice for finding in findings):
        return "✘"
    if any(finding.is_unconfirmed for finding in findings):
        return "?"
    return ""


def _print_finding(finding: CellFinding) -> None:
    place = f", under “{finding.heading}”" if finding.heading else ""
    say(f"  {_mark([finding]):1} Cell {finding.cell}{place}")
    for line in finding.text.splitlines():
        say(f"      {line}")
    if finding.advice:
        say(f"      → {finding.advice}")
