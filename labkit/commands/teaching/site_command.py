"""Run all lessons, and build the course, the manual and the API reference as a static website.

The lesson pages include their outputs, charts for light and dark themes, and playable recordings. The
Playground page races recordings of every scenario. The site loads nothing from other servers.
With --course, it contains only that course's README.md, lessons and scenarios.

You can leave your own lab running during the build. If a lesson or a recording fails, or a link is broken, the pages
are still written, but the exit status is 1. To publish the site, see docs/teaching/courses.md.
"""

import argparse
import gc
import hashlib
import os
import re
from collections.abc import Sequence
from pathlib import Path

lazy import nbformat

import labkit.setup.fast_jupyter  # noqa: F401 (before Jupyter's packages)
from labkit.base.paths import INSTALLED
from labkit.base.progress import say
from labkit.base.words import plural
from labkit.commands.broker.temporary_brokers import temporary_brokers
from labkit.commands.shared import arguments
from labkit.errors import LabError, SetupError, UsageError
from labkit.setup import bootstrap
from labkit.setup.course_folder import current_course, lesson_folder
from labkit.setup.lesson_copies import Copies
lazy from labkit.brokers.private_broker import PrivateBroker
lazy from labkit.teaching import site
lazy from labkit.teaching.site import playground
lazy from labkit.teaching.site.opening_recorder import find_opening, record_opening
lazy from labkit.teaching.site.playground import site_scenarios
lazy from labkit.teaching.site.site_files import check_folder

MEASURES = "12_"  # the lesson that compares threads with processes, and needs all cores for that
SECONDS_EACH = 45  # that a lesson takes
SECONDS_PER_SCENARIO = 105  # to record it with every strategy, and to draw its charts
GC_THRESHOLD = 50_000  # with Python's default, Sphinx spends a fifth of its time collecting garbage


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit site``."""
    parser.add_argument(
        "lessons",
        nargs="*",
        metavar="LESSON",
        help="run only these lessons (such as 03 or playground); the rest keep their outputs from the last build",
    )
    parser.add_argument("--to", type=Path, metavar="DIR", help="output folder (default: site)")
    arguments.add_course(parser)
    parser.add_argument(
        "--repository",
        default="",
        metavar="URL",
        help="the repository's URL (https://github.com/OWNER/NAME), for links to Binder and Codespaces",
    )
    parser.add_argument(
        "--url",
        type=_web_address,
        default="",
        metavar="URL",
        help="the address at which the website will be published, so that link previews can show a picture",
    )
    parser.add_argument("--yes", action="store_true", help="install anything that's missing without asking")


def _web_address(text: str) -> str:
    """Return the address of a folder on the web, ending in a slash. An empty string stays empty."""
    if not text:
        return text
    if not re.fullmatch(r"https?://[^\s/?#]+[^\s?#]*", text):
        raise argparse.ArgumentTypeError(
            f"{text!r} isn't a website's address. Use the form https://example.org/queues/"
        )
    return text.rstrip("/") + "/"


def run(args: argparse.Namespace) -> int:
    """Write the website. Return 1 if a lesson or a scenario failed or Sphinx printed a warning, and 0 otherwise."""
    course = current_course()
    if INSTALLED and not course:
        raise SetupError(
            "The website needs the manual, which isn't part of the installed package.",
            do="Run this command in a clone of the repository, or build a course's website with --course FOLDER.",
        )
    target = args.to or Path("site")
    if course and not args.to and target.resolve().is_relative_to(course):
        raise UsageError(
            "The website would end up inside the course's folder.",
            do="Choose a folder for it, for example with: --to ../site",
        )
    # The Playground page doesn't need a playground.ipynb.
    wanted = args.lessons or ["all"]
    wants_playground = any(Path(lesson).stem in ("all", "playground") for lesson in wanted)
    chosen = [
        name
        for lesson in wanted
        if lesson != "playground"
        for name in Copies(lesson_folder()).file_names(lesson)
    ]
    also = [bootstrap.SITE_REQUIREMENTS]
    bootstrap.ensure_environment(args.argv, also=also, beside=lambda: arguments.install_rabbitmq(args.yes))

    scenarios = site_scenarios()
    check_folder(target)
    executed = _cache()
    executed.mkdir(parents=True, exist_ok=True)
    lessons = [name for name in chosen if Path(name).stem != site.PLAYGROUND]
    failures = 0
    with temporary_brokers(executed, min(len(lessons), os.cpu_count() or 1) or 1, yes=args.yes) as homes:
        if lessons:
            failures += _run_and_retry(lessons, homes)
        # The recordings need the machine to themselves.
        failures += _record_openings([Path(name).stem for name in lessons], homes[0])
        if scenarios and wants_playground:
            failures += _record_scenarios(executed / site.PLAYGROUND, homes[0])
    say("Writing the pages…")
    gc.set_threshold(GC_THRESHOLD)
    repository = args.repository.removesuffix("/").removesuffix(".git")
    if not site.write_website(executed, target, repository, args.url):
        say("  ✘ Sphinx printed warnings (see above), so some links or pages may be broken.")
        failures += 1
    say(f"\n{target / 'index.html'}")
    return 1 if failures else 0


def _cache() -> Path:
    """Return the folder that keeps the lessons with their outputs. Each course has its own."""
    if course := current_course():
        return bootstrap.STATE / f"site-{hashlib.sha256(bytes(course)).hexdigest()[:8]}"
    return bootstrap.STATE / "site"


def _run_and_retry(names: Sequence[str], homes: Sequence[Path | None]) -> int:
    """Run the lessons with these file names, and return how many failed."""
    minutes = max(1, round(len(names) * SECONDS_EACH / len(homes) / 60))
    say(f"Running {plural(len(names), 'lesson')}. This takes about {plural(minutes, 'minute')}.")
    alone = [_runnable(name) for name in names if name.startswith(MEASURES)]
    together = [_runnable(name) for name in names if not name.startswith(MEASURES)]
    failed = _run_lessons(together, homes) + _run_lessons(alone, homes[:1])
    if failed and len(homes) > 1:  # some lessons measure time, and the others were running, too
        say("Retrying the lessons that failed, one at a time.")
        failed = _run_lessons(failed, homes[:1])
    return len(failed)


def _record_openings(lessons: Sequence[str], home: Path | None) -> int:
    """Record the run at the top of each lesson's page, using the broker in ``home``. Return how many failed."""
    lessons = [lesson for lesson in lessons if find_opening(lesson)]
    if lessons:
        say(f"Recording {plural(len(lessons), 'opening animation')}.")
    failures = 0
    for lesson in lessons:
        try:
            record_opening(lesson, _cache(), home)
        except LabError as error:
            say(f"  ✘ {lesson} · {error.what}")
            failures += 1
    return failures


def _record_scenarios(recordings: Path, home: Path | None) -> int:
    """Replace the Playground page's recordings, using the broker in ``home``. Return how many scenarios failed."""
    from labkit.lab import Lab

    scenarios = playground.site_scenarios()
    minutes = max(1, round(len(scenarios) * SECONDS_PER_SCENARIO / 60))
    say(f"Recording {plural(len(scenarios), 'scenario')}. This takes about {plural(minutes, 'minute')}.")
    failures = 0
    broker = None if home is None else PrivateBroker(root=home)
    with Lab("site", broker=broker, progress=False, on_progress=say) as lab:
        for scenario in scenarios.values():
            try:
                recording = playground.record(lab, scenario)
            except LabError as error:
                say(f"  ✘ {scenario.title} · {error.what}")
                failures += 1
            else:
                playground.write_scenario(recording, recordings)
                say(f"  ✔ {scenario.title} · {plural(len(recording.results), 'strategy', 'strategies')}")
    return failures


def _runnable(name: str) -> Path:
    """Return the notebook to run: the lesson itself, or for an interactive notebook, a copy with an example."""

    if name[0].isdigit():
        return lesson_folder() / name
    example = _cache() / "examples" / name
    example.parent.mkdir(exist_ok=True)
    nbformat.write(site.with_example(lesson_folder() / name), example)
    return example


def _run_lessons(paths: Sequence[Path], homes: Sequence[Path | None]) -> list[Path]:
    """Run the lessons, keep them with their outputs, and return those that failed."""

    from labkit.lesson.handout import run_notebooks

    failed = []
    for lesson in run_notebooks(paths, homes):
        say(f"  {'✔' if lesson.good else '✘'} {lesson.summary}")
        nbformat.write(lesson.notebook, _cache() / lesson.path.name)
        if not lesson.good:
            failed.append(lesson.path)
    return failed
