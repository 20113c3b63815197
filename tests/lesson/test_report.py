"""``labkit report`` writes a page with the outputs of a lesson, which plays its runs and loads nothing."""

import asyncio
import io
import re
import shutil
import sys
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from datetime import datetime

import nbformat
import psutil
import pytest
from axe_playwright_python.sync_playwright import Axe
from jupyter_core.utils import ensure_event_loop
from support.base.full_disk import full_disk
from support.commands.command_line import labkit_here
from support.commands.terminal import Program, labkit
from support.notebooks import kernels
from support.setup.checkouts import called, fake
from support.waiting import until

from labkit import live
from labkit.lesson import handout
from labkit.lesson.claims import AS_DESCRIBED, CHECKS_KEY
from labkit.lesson.handout import ExecutedNotebook, for_readers
from labkit.lesson.handout.executed_notebook import run_notebooks
from labkit.lesson.handout.page import page as report_page
from labkit.lesson.handout.saved_work import SavedWork, saved_work

RUN = """from labkit import charts, lesson, live, tasks
from labkit.lab import Lab
lab = Lab("report", seconds_per_dot=0.05)
guess = lesson.predict("Who does more?", options=["Ada", "Ben"])
{answer}
queue = lab.queue("work")
lab.workers(2, queue, names=["Ada", "Ben"])
with live.watch(lab, title="Two workers"):
    run = lab.run(tasks.equal(10), queue)
guess.reveal("neither")
lesson.claims(lab, {{"nothing is lost": (run.counts.lost, 0)}})
charts.loads(run)"""


@pytest.fixture
def notebook(tmp_path):
    """Return a function that saves a notebook with these cells, and returns its path."""

    def save(*sources, name="mine", title="A short lesson"):
        cells = [nbformat.v4.new_markdown_cell(f"# {title}"), *map(nbformat.v4.new_code_cell, sources)]
        path = tmp_path / f"{name}.ipynb"
        nbformat.write(nbformat.v4.new_notebook(cells=cells), path)
        return path

    return save


def test_a_report_needs_no_network_plays_the_run_and_names_a_failed_lesson(broker, notebook, tmp_path, page):
    good = notebook(RUN.format(answer="guess.answer = 'Ben'"))
    bad = notebook("1 / 0", name="bad", title="Another one")
    answer = labkit("report", good, bad, "--to", tmp_path, "--name", "Ada <3", timeout=240)
    assert "Running 2 lessons. This takes about 2 minutes." in answer.stdout
    assert answer.returncode == 1, answer.stdout + answer.stderr
    assert "A short lesson · 1 check passed on RabbitMQ" in answer.stdout
    assert "✘ Another one · stopped early: ZeroDivisionError" in answer.stdout
    assert "ZeroDivisionError" in (tmp_path / "bad.html").read_text(encoding="utf-8")
    asked = []
    page.on("request", lambda request: asked.append(request.url))
    page.goto((tmp_path / "index.html").as_uri())
    assert page.get_by_text("stopped early").count() == 1
    page.get_by_role("link", name="A short lesson").click()
    page.wait_for_url("**/mine.html")  # until the whole page has loaded, because count() doesn't wait
    assert page.get_by_text("Ada <3 · ").count() == 1 and not page.get_by_text("1 check").count()
    assert page.get_by_text("You predicted").count() and page.get_by_text("Ben", exact=True).count()
    assert page.locator(".jp-OutputArea img:visible").count() == 1, "the chart, light or dark"
    plays(page)
    assert {url.partition(":")[0] for url in asked} <= {"file", "data", "blob"}


def plays(page):
    """Play the run from its beginning to its end, and go back by the slider."""
    picture, frames = page.locator(".lk-caption"), page.locator(".lk-live[data-frames]")
    last = until(lambda: "10" in picture.text_content() and picture.text_content(), "the last picture")
    before = int(frames.get_attribute("data-frames"))
    page.get_by_role("button", name="Replay").click()
    until(lambda: int(frames.get_attribute("data-frames")) > before + 2, "pictures that follow each other")
    page.get_by_role("button", name="Replay").wait_for()
    page.get_by_label("Position in the run").fill("0")
    until(lambda: picture.text_content() != last, "the beginning")


def test_saved_outputs_are_used_without_a_run(notebook, tmp_path, monkeypatch):
    path = notebook("raise SystemExit('this must not be run')")
    saved = nbformat.read(path, as_version=4)
    saved.cells[1].outputs = [nbformat.v4.new_output("stream", text="what I found")]
    nbformat.write(saved, path)
    monkeypatch.setenv("LABKIT_BROKER", "nothing of the kind")
    assert labkit_here("report", str(path), "--to", str(tmp_path)) == 0
    assert "what I found" in (tmp_path / "mine.html").read_text()


@pytest.fixture
def saved_copy(notebook):
    path = notebook("print('what I found')")
    saved = nbformat.read(path, as_version=4)
    saved.cells[1].outputs = [nbformat.v4.new_output("stream", text="what I found")]
    nbformat.write(saved, path)
    return path


@pytest.mark.parametrize(("hub_user", "flags"), [("", []), ("learner-01", ["--yes"])])
def test_without_a_browser_the_pages_are_saved_and_nothing_is_installed(
    saved_copy, tmp_path, monkeypatch, capsys, hub_user, flags
):
    monkeypatch.setenv("PATH", fake(tmp_path, "apt-get", "sudo"))
    monkeypatch.setenv("CI", "true")
    monkeypatch.setattr("sys.stdin", io.StringIO())
    monkeypatch.setattr("labkit.commands.lessons.report_command.hub_user", lambda: hub_user)
    monkeypatch.setattr("labkit.setup.system_packages.browser", lambda: None)
    assert labkit_here("report", str(saved_copy), "--to", str(tmp_path), "--pdf", *flags) == 1
    assert (tmp_path / "mine.html").exists() and (tmp_path / "index.html").exists()
    assert called(tmp_path) == []
    error = capsys.readouterr().err
    assert "PDF" in error.splitlines()[0]
    assert ("apt-get" in error) == (not hub_user)


@pytest.mark.usefixtures("browser")
def test_a_pdf_is_saved_in_a_folder_with_a_relative_path(saved_copy, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    assert labkit_here("report", str(saved_copy), "--to", "pages", "--pdf") == 0
    assert (tmp_path / "pages" / "mine.pdf").read_bytes().startswith(b"%PDF")


EXERCISES = """from labkit import lesson
from labkit.exercises import Exercise
first, second, third = (Exercise(title, lambda n: n == 1, hints=[], solution="n = 1") for title in ("A1", "B2", "C3"))
guess = lesson.predict("D4", options=["Ada", "Ben"])"""


def test_a_report_names_the_solved_exercises_and_the_answers_that_were_not_saved(
    notebook, tmp_path, monkeypatch, capsys
):
    def report(file):
        """Return the titles in each line of the report, after checking that the page has the same lines."""
        assert labkit_here("report", str(file), "--to", str(tmp_path / "report")) == 0
        lines = [
            line.strip() for line in capsys.readouterr().out.splitlines() if "“" in line or "Last" in line
        ]
        text = (tmp_path / "report" / f"{file.stem}.html").read_text("utf-8")
        assert all(line in text for line in lines)
        assert f"{datetime.fromtimestamp(file.stat().st_mtime):%Y at %H:%M}" in lines[0]
        return [re.findall(r"“(\w+)”", line) for line in lines[1:]]

    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    cells = [
        "lab = Lab('mine')",
        EXERCISES,
        "first.check(1)",
        "second.check(2)",
        "third.check(1)",
        "guess.reveal('Ben')",
    ]
    learners = nbformat.read(notebook(*cells), as_version=4)
    _, _, define, first, second, third, reveal = learners.cells
    path = tmp_path / kernels.NOTEBOOK
    with kernels.kernel_of(kernels.client_of(learners, tmp_path)) as client:
        # A lesson that opens no lab, and therefore needs no broker.
        kernels.run_silently(client, "from labkit.lab import open_labs; open_labs.is_open = lambda lab: True")
        for cell in (define, first, second):
            kernels.run(client, cell)
        nbformat.write(learners, path)
        assert report(path) == [["A1"], ["B2"]]
        for cell in (third, reveal):
            kernels.run(client, cell)
    assert report(path) == [["A1"], ["B2"], ["C3", "D4"]]
    duplicate = shutil.copy2(path, tmp_path / "duplicate.ipynb")
    assert report(duplicate) == [["A1"], ["B2"]]
    renamed = path.rename(tmp_path / "renamed.ipynb")
    assert report(renamed) == [["A1"], ["B2"], ["C3", "D4"]]
    nbformat.write(learners, renamed)
    assert report(renamed) == [["A1", "C3"], ["B2"]]


def test_running_a_notebook_for_its_report_is_not_a_newer_answer(notebook, tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    path = notebook(EXERCISES, "first.check(1)")
    with ThreadPoolExecutor() as pool:  # Playwright may be running an event loop in this thread
        (executed,) = pool.submit(lambda: list(run_notebooks([path]))).result()
    work = saved_work(executed, path.stat().st_mtime)
    assert (work.solved, work.missing) == (["A1"], [])


def test_a_page_with_code_a_traceback_and_a_warning_meets_wcag_aa(tmp_path, page):
    code = (
        f"@cache\ndef half(n):  # {'a long comment ' * 12}\n    return n / 2.0 if n in (1, 'two') else None ?"
    )
    colors = [*range(31, 38), "38;5;250", "30;43"]
    traceback = [f"\x1b[{color}mcolored text\x1b[0m" for color in colors]
    error = nbformat.v4.new_output("error", ename="TypeError", evalue="", traceback=traceback)
    cells = [
        nbformat.v4.new_markdown_cell(
            f"# Title\nWords that are new to you are in the [glossary](#Title).\n```python\n{code}\n```"
        ),
        nbformat.v4.new_code_cell(code, outputs=[error]),
        nbformat.v4.new_code_cell(code, metadata={"jupyter": {"source_hidden": True}}),
    ]
    executed = ExecutedNotebook(nbformat.v4.new_notebook(cells=cells), tmp_path)
    page.set_content(report_page(executed, work=SavedWork(datetime.now(), ["A1"], ["B2"], ["C3"])))
    rules = {"resultTypes": ["violations"], "runOnly": ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"]}
    violations = Axe().run(page, options=rules).response["violations"]
    assert [(rule["id"], node["html"]) for rule in violations for node in rule["nodes"]] == []


def test_self_checks_are_counted_but_not_shown_whichever_release_saved_them(tmp_path):
    metadata = {CHECKS_KEY: {"passed": 3, "rabbitmq": "4.2.0"}}
    outputs = [
        nbformat.v4.new_output("display_data", {"text/plain": AS_DESCRIBED}, metadata=metadata),
        nbformat.v4.new_output("display_data", {"text/plain": "✔ 2 checks passed on RabbitMQ 4.2.0"}),
    ]
    saved = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(outputs=outputs)])
    assert ExecutedNotebook(saved, tmp_path).claims == {"4.2.0": 5}
    assert for_readers(saved).cells[0].outputs == []


def test_what_a_cell_prints_bit_by_bit_stays_on_one_line():
    outputs = [nbformat.v4.new_output("stream", text=text) for text in ("1 ", "2 ", "3 ", "4 ")]
    outputs.insert(3, nbformat.v4.new_output("display_data", {"text/plain": "a chart"}))
    saved = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(outputs=outputs)])
    assert [output.get("text") for output in for_readers(saved).cells[0].outputs] == ["1 2 3 ", None, "4 "]


def test_links_lead_to_other_pages_or_are_plain_text(notebook, tmp_path):
    target = "/user/ada/labkit/management/127.0.0.1:15672/?vhost=lab#/queues"
    path, other = notebook(name="one"), notebook(name="other")
    saved = nbformat.read(path, as_version=4)
    saved.cells[0].source += (
        "\n[up](#A-short-lesson) [word](other.ipynb#Glossary) [gone](missing.ipynb#Glossary) [out](https://x.example)"
        f"\n[Management page]({target}) [Queues](http://127.0.0.1:15672/#/queues)"
    )
    saved.cells.append(nbformat.v4.new_code_cell(outputs=[nbformat.v4.new_output("stream", text="done")]))
    for file in (path, other):
        nbformat.write(saved, file)
    assert labkit_here("report", str(path), str(other), "--to", str(tmp_path)) == 0
    text = (tmp_path / "one.html").read_text(encoding="utf-8").partition("</head>")[2]
    links = set(re.findall(r'<a [^>]*href="([^"]*)"', text))
    assert links == {"#A-short-lesson", "other.html#Glossary", "https://x.example"}
    assert "gone" in text and "Management page" in text and "Queues" in text


def test_ctrl_c_ends_it_with_one_line(broker, notebook, tmp_path):
    begun = tmp_path / "begun"
    path = notebook(f"import pathlib, time\npathlib.Path({str(begun)!r}).touch()\ntime.sleep(60)")
    with Program(sys.executable, "-m", "labkit", "report", path, "--to", tmp_path) as report:
        until(begun.exists, "a cell that runs")
        (kernel,) = psutil.Process(report.process.pid).children()
        report.interrupt()
        assert report.end() == 130
        assert report.lines[-1] == "Interrupted." and report.lines[-2] == "Running mine…"
        until(lambda: not kernel.is_running(), "the kernel's end")


def test_an_interrupted_run_leaves_no_task_that_could_fail_later(notebook, tmp_path):
    begun = tmp_path / "begun"
    path = notebook(f"import pathlib, time\npathlib.Path({str(begun)!r}).touch()\ntime.sleep(60)")
    tasks = set()

    def interrupt_the_cell(loop):
        if begun.exists():
            tasks.update(asyncio.all_tasks(loop))
            raise KeyboardInterrupt
        loop.call_later(0.01, interrupt_the_cell, loop)

    def run_until_interrupted():
        with closing(ensure_event_loop(prefer_selector_loop=True)) as loop, pytest.raises(KeyboardInterrupt):
            loop.call_soon(interrupt_the_cell, loop)
            list(run_notebooks([path]))

    with ThreadPoolExecutor() as pool:  # Playwright may be running an event loop in this thread
        pool.submit(run_until_interrupted).result()
    assert len(tasks) > 1 and all(task.done() for task in tasks)
    assert sum(not task.cancelled() for task in tasks) <= 1, (
        "only the notebook's own task catches the cancellation"
    )


@pytest.mark.parametrize("text", ["", '{"cells": [\n<<<<<<< HEAD\n', "[]"])
def test_a_damaged_notebook_is_named(notebook, tmp_path, capsys, text):
    path = notebook()
    path.write_text(text)
    assert labkit_here("report", str(path), "--to", str(tmp_path)) == 1
    assert f"{path} is not a valid notebook" in capsys.readouterr().err


def test_a_full_disk_is_reported_before_a_lesson_runs(notebook, tmp_path, capsys):
    path = notebook("1 / 0")
    with full_disk(tmp_path):
        assert labkit_here("report", str(path), "--to", str(tmp_path)) == 1
    assert f"{tmp_path}: the disk is full" in capsys.readouterr().err


def test_a_run_is_exported_as_one_page_that_plays(tmp_path, page):
    from labkit.exercises.shared import recorded_runs

    saved = recorded_runs.FOLDER / "lesson_01" / "pager.jsonl"
    page.goto(live.export(saved, tmp_path / "run.html").as_uri())
    page.get_by_role("button", name="Replay").click()
    page.get_by_role("button", name="Pause").click()
    page.get_by_role("button", name="Play", exact=True).wait_for()


def test_code_in_a_markdown_output_has_a_fixed_width(tmp_path, page):
    output = nbformat.v4.new_output("display_data", {"text/markdown": "```python\niiii\n+\nWWWW\n```"})
    saved = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(outputs=[output])])
    path = tmp_path / "listing.ipynb"
    nbformat.write(saved, path)
    page.set_content(report_page(ExecutedNotebook(saved, path)))
    narrow, wide = (page.get_by_text(text).bounding_box()["width"] for text in ("iiii", "WWWW"))
    assert narrow == pytest.approx(wide, abs=0.1)


def test_run_notebook_returns_the_outputs_even_inside_an_event_loop(tmp_path):
    cells = [nbformat.v4.new_code_cell(source) for source in ("6 * 7", "1 / 0")]
    nbformat.write(nbformat.v4.new_notebook(cells=cells), path := tmp_path / "sums.ipynb")

    async def as_in_a_notebook():
        return handout.run_notebook(path)

    # In another thread, because a browser's driver may have a loop running in this one.
    with ThreadPoolExecutor() as pool:
        executed = pool.submit(asyncio.run, as_in_a_notebook()).result()
    assert handout.plain_text(executed.notebook.cells[0].outputs[0]) == "42"
    assert executed.problem == "ZeroDivisionError: division by zero"
    assert 'href="sums.html"' in handout.index(notebooks=[executed])
