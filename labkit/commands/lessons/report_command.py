"""Run lessons from top to bottom, and save each one as an HTML page that you can read, print or hand in.

If you pass the path of your own copy, the page shows the answers and outputs that you saved. It says when you saved
them and which exercises are solved, and warns if newer answers are missing. A copy without any outputs is run first.
The pages come with an index, and work without a kernel, a broker or a network connection.
"""

import argparse
import contextlib
import getpass
import os
import sys
import tempfile
from pathlib import Path

import labkit.setup.fast_jupyter  # noqa: F401 (before Jupyter's packages)
from labkit.base import run_command
from labkit.base.file_owners import FileKind, has_signature
from labkit.base.paths import hub_user
from labkit.base.progress import say
from labkit.base.words import plural
from labkit.commands.lessons import start_command
from labkit.commands.shared import arguments
from labkit.commands.shared.interrupts import single_interrupt
from labkit.errors import SetupError, UsageError
from labkit.setup import system_packages
from labkit.setup.course_folder import NOTEBOOKS, lesson_folder
from labkit.setup.lesson_copies import Copies, copies_folder
lazy from labkit.base.user_files import check_destination, save_files
lazy from labkit.lesson import handout
lazy from labkit.lesson.handout import ExecutedNotebook
lazy from labkit.lesson.handout.saved_work import SavedWork, saved_work
lazy from labkit.setup.kernel_leftovers import stopping_leftovers

SECONDS_EACH = 45  # that a lesson takes on two cores
PRINT_IT_YOURSELF = (
    "The HTML pages have been saved, so you can open them in any browser and print them to PDF."
)
REPORT_INDEX = FileKind("report", rb"<h1>The work-queue lab</h1><ul><li><a href=", has_folder=True)
# Each page is a result of its own, so that a report of one lesson leaves the pages of the others alone.
REPORT_PAGE = FileKind(
    "report",
    rb"\.lk-said \{ font: ",
    companions=lambda page, _: _earlier_pdf(page),
    has_folder=True,
)


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """Declare the arguments of ``labkit report``."""
    parser.add_argument(
        "lessons",
        nargs="*",
        metavar="LESSON",
        help="a lesson number such as 03, or a file such as mine/03_manual_acknowledgement.ipynb (default: all)",
    )
    parser.add_argument(
        "--name",
        help="the name to show at the top of each page (default: your login name, if the notebook is your own copy)",
    )
    parser.add_argument(
        "--pdf", action="store_true", help="also save each page as a PDF (needs Chrome, Chromium or Edge)"
    )
    parser.add_argument(
        "--to", type=Path, metavar="DIR", help="output folder (default: report, next to your copies)"
    )
    arguments.add_course(parser)
    parser.add_argument("--yes", action="store_true", help="install anything that's missing without asking")


def run(args: argparse.Namespace) -> int:
    """Write the pages. Return 0 if every lesson ran to its end without a failure, else 1."""
    paths = [path for lesson in args.lessons or ["all"] for path in _files(lesson)]
    arguments.ensure_environment(args)
    start_command.inspect_course()
    args.to = args.to or copies_folder() / "report"
    index = args.to / "index.html"
    check_destination(index, REPORT_INDEX)
    for path in paths:
        pdfs = [f"{path.stem}.pdf"] if args.pdf else []
        check_destination(args.to / f"{path.stem}.html", REPORT_PAGE, pdfs)
    saved, notebooks = {path: _saved(path) for path in paths}, []
    # A notebook can be saved again while another one runs.
    saved_at = {path: path.stat().st_mtime for path in paths}
    with single_interrupt(), contextlib.ExitStack() as undo:
        if unrun := [path for path in paths if saved[path] is None]:
            minutes = max(1, round(len(unrun) * SECONDS_EACH / 60))
            say(f"Running {plural(len(unrun), 'lesson')}. This takes about {plural(minutes, 'minute')}.")
            undo.enter_context(arguments.broker_meanwhile(yes=args.yes))
            undo.enter_context(stopping_leftovers())
        for path in paths:
            if path in unrun:
                say(f"Running {path.stem}…")
            notebooks.append(notebook := saved[path] or next(handout.run_notebooks([path])))
            page = args.to / f"{notebook.name}.html"
            names = {other.stem for other in (*paths, *args.to.glob("*.html"))}
            work = None if path.parent == lesson_folder() else saved_work(notebook, saved_at[path])
            markup = handout.page(notebook, names, _author(args.name, path), work=work)
            save_files(page, REPORT_PAGE, markup)
            _say_summary(notebook, work)
    save_files(index, REPORT_INDEX, handout.index(notebooks))
    say(f"\n{index}")
    if args.pdf:
        browser = _browser(yes=args.yes)
        for notebook in notebooks:
            page = args.to / f"{notebook.name}.html"
            save_files(page, REPORT_PAGE, page, {f"{notebook.name}.pdf": _print(page, browser)})
    return 0 if all(one.good for one in notebooks) else 1


def _earlier_pdf(page: Path) -> list[str]:
    """Return the name of the PDF that a browser has printed from this page, if there is one."""
    pdf = page.with_suffix(".pdf")
    is_printed = has_signature(pdf, rb"/Creator \([^\n]*HeadlessChrome")
    return [pdf.name] if is_printed else []


def _say_summary(notebook: ExecutedNotebook, work: SavedWork | None) -> None:
    """Print how a notebook ran and, for a learner's own, what its page has and lacks."""
    symbol = "!" if work and work.missing else "✔"
    say(f"  {symbol if notebook.good else '✘'} {notebook.summary}")
    if work is None:
        return
    for line in work.lines:
        say(f"    {line}")
    if work.missing:
        say(f"    {work.warning}")
        say("    → Save the notebook, and run this command again.")


def _saved(path: Path) -> ExecutedNotebook | None:
    """Return the notebook if it's a copy with outputs. Raises UsageError for a file that is no notebook."""
    try:
        return None if path.parent == lesson_folder() else handout.saved_notebook(path)
    except (ValueError, AttributeError) as error:  # it is empty, or has the marks of a merge conflict
        raise UsageError(
            f"{path} is not a valid notebook.", do="Restore it, or choose another file."
        ) from error


def _author(given: str | None, path: Path) -> str:
    """Return the name for the top of a page: in a class the learner's, elsewhere only for the learner's own copy."""
    own = path.parent != lesson_folder()
    return given or os.environ.get("LABKIT_NAME") or (getpass.getuser() if own else "")


def _files(lesson: str) -> list[Path]:
    """Return the notebooks for a lesson's number or name, for "all", or for a file."""
    if lesson.endswith(".ipynb") and Path(lesson).is_file():
        return [Path(lesson).resolve()]
    names = Copies().file_names(lesson)
    if lesson == "all":
        # The lab's own notebooks without a number, such as the playground, do nothing without a learner.
        names = [name for name in names if name[0].isdigit() or not (NOTEBOOKS / name).exists()]
    return [lesson_folder() / name for name in names]


def _browser(*, yes: bool) -> str:
    """Return a browser that can print PDFs, and offer to install one if necessary. Raises SetupError."""
    # On a hub, a learner can't install anything.
    if system_packages.browser() is None and not hub_user():
        try:
            system_packages.install_browser(yes=yes, needed_for="PDFs")
        except SetupError as error:
            raise SetupError(error.what, do=f"{error.do}\n    {PRINT_IT_YOURSELF}") from error
    if browser := system_packages.browser():
        return browser
    raise SetupError("PDFs need Chrome, Chromium or Edge, and none of them was found.", do=PRINT_IT_YOURSELF)


def _print(page: Path, browser: str) -> bytes:
    """Return the page as a PDF."""
    # A browser that is installed as a snap has a /tmp of its own, and can't write to hidden folders in the home folder.
    with tempfile.TemporaryDirectory(prefix="printing-", dir=page.parent) as folder:
        target = Path(folder).resolve() / f"{page.stem}.pdf"
        options = ["--headless", "--no-pdf-header-footer", f"--print-to-pdf={target}"]
        if sys.platform != "win32" and os.geteuid() == 0:
            options.append("--no-sandbox")  # Chromium refuses to run as root otherwise; the page is our own
        code, output = run_command.run(
            [browser, *options, page.resolve().as_uri()], f"Printing {target.name}"
        )
        if code or not target.exists():
            raise SetupError(
                f"The browser couldn't create {target.name}: {output.strip()[-200:]}",
                do=PRINT_IT_YOURSELF,
            )
        return target.read_bytes()
