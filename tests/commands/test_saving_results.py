"""Each way to save a result replaces its own files, wherever they were saved, and nobody else's."""

import contextlib
import itertools
import shutil
from types import SimpleNamespace

import nbformat
import pytest
from support.base.full_disk import contents_of, full_disk
from support.commands.command_line import labkit_here
from support.tools.recorded_api import made_up_broker, replay

from labkit import Run, charts, live, tasks
from labkit.base.paths import ROOT
from labkit.base.user_files import SaveError
from labkit.bench import report as bench_report
from labkit.commands.tap import tap_files
from labkit.commands.tools import judge_command, plan_files, plan_notebook
from labkit.compare import Comparison, Study, save, simulate, study
from labkit.judge import Finding, Judgement, Verdict
from labkit.plan import plan
from labkit.playground.saved_comparison import SavedComparison
from labkit.playground.settings import Settings
from labkit.teaching.site.site_files import check_folder, save_website
from labkit.tools.diagnosis.output import report_files
from labkit.tools.diagnosis.output.watch_folder import WatchFolder

JOBS = ROOT / "docs" / "jobs.csv"
PNG = b"\x89PNG Matplotlib v3"


@pytest.fixture(autouse=True)
def quick_pictures(monkeypatch):
    """Replace each chart with a few bytes that are different every time."""
    numbers = itertools.count()

    def picture(*_):
        return PNG + str(next(numbers)).encode()

    titles = ("Verdict", "Timeline")
    monkeypatch.setattr(charts, "comparison_charts", lambda _: dict.fromkeys(titles, lambda: None))
    monkeypatch.setattr(charts, "to_bytes", picture)
    monkeypatch.setattr(charts, "plan", lambda _: None)
    monkeypatch.setattr(charts, "timeline", lambda _: SimpleNamespace(png=picture))
    monkeypatch.setattr(Study, "chart", lambda _: None)
    monkeypatch.setattr(report_files, "can_draw", lambda: False)


def comparison(workers, strategies=("round-robin", "prefetch=1")):
    return simulate(strategies, [2, 1] * 3, workers=workers)


def planned(workers, **options):
    return plan(tasks.read(JOBS), [workers], **options)


def save_tap(workers, folder):
    run = Run("tap", comparison(workers).runs[0].ledger)
    tap_files.check_path(folder / "seen.jsonl")
    tap_files.save_timeline(run, run.save(folder / "seen.jsonl"))


def save_plan(workers, folder):
    result = planned(workers, strategies=["prefetch", "round-robin"])
    notebook = plan_notebook.notebook_text(result, folder / "jobs.csv", {}, {"workers": [workers]})
    plan_files.save_plan(result, notebook, folder)


def save_watch(workers, folder):
    watched = WatchFolder(folder)
    broker = made_up_broker(["jobs"], ["Ada", "Ben", "Cy"][:workers])
    (sampler,) = replay(broker, "jobs", "/", csv_path=watched.growing_file)
    watched.save(sampler)


def save_judgement(option):
    def write(workers, folder):
        judgement = Judgement("worker.py", (Finding("t", Verdict.FAILED, str(workers), {}),))
        paths = {"junit": None, "json": None, option: folder / "judge"}
        judge_command._save_reports(judgement, SimpleNamespace(**paths))

    return write


def save_site(workers, folder):
    built = folder.with_name("built")
    (built / "notebooks").mkdir(parents=True, exist_ok=True)
    for name in ("index.html", "notebooks/01.html"):
        (built / name).write_text(f'{workers}<aside class="run-it" id="run-it-yourself">')
    check_folder(folder)
    save_website(built, folder)


# Each saves a result that depends on the number of workers.
WRITERS = {
    "run": lambda workers, folder: comparison(workers).runs[0].save(folder / "run.jsonl"),
    "replay": lambda workers, folder: live.export(comparison(workers).runs[0], folder / "run.html"),
    "table": lambda workers, folder: comparison(workers).to_csv(folder / "table.csv"),
    "comparison": lambda workers, folder: save(comparison(workers), folder),
    "playground": lambda workers, folder: SavedComparison(
        comparison(workers), Settings(speeds=(1.0,) * workers), ()
    ).write(folder),
    "study": lambda workers, folder: study(["prefetch=1"], "poisson:count=50", workers=workers, seeds=2).save(
        folder
    ),
    "plan's table": lambda workers, folder: planned(workers).to_csv(folder / "table.csv"),
    "plan's waits": lambda workers, folder: planned(
        workers, strategies=["prefetch", "round-robin"]
    ).groups_to_csv(folder / "table.csv"),
    "benchmark": lambda workers, folder: bench_report._save(
        folder / "bench.json", {"cores": workers, "labkit": "0.10.0"}, {}, as_list=False
    ),
    "plan": save_plan,
    "tap": save_tap,
    "loads": save_watch,
    "junit": save_judgement("junit"),
    "json": save_judgement("json"),
    "site": save_site,
}


@pytest.mark.parametrize("name", WRITERS)
def test_a_result_replaces_only_its_own_files_and_survives_a_full_disk(name, tmp_path):
    write = WRITERS[name]
    folder = tmp_path / "results"
    folder.mkdir()
    write(2, folder)
    old = contents_of(folder)
    files = [file for file in old if old[file]]
    assert files

    with full_disk(folder), pytest.raises(SaveError, match="the disk is full"):
        write(3, folder)
    assert contents_of(folder) == old

    # The copy has no record, like a result from another machine or an earlier release.
    for place in (shutil.copytree(folder, tmp_path / "copy"), folder):
        write(3, place)
        assert contents_of(place).keys() == old.keys()
        assert all((place / file).read_bytes() != old[file] for file in files)

    for number, file in enumerate(files):
        place = tmp_path / f"mine-{number}"
        (place / file).parent.mkdir(parents=True)
        (place / file).write_text("mine")
        before = contents_of(place)
        with pytest.raises(SaveError) as error:
            write(2, place)
        assert str(place / file) in error.value.what
        assert contents_of(place) == before


@pytest.mark.parametrize("is_recorded", [True, False])
def test_a_comparison_leaves_nothing_of_the_one_before(tmp_path, monkeypatch, is_recorded):
    folder = tmp_path / "results"
    with monkeypatch.context() as patch:
        patch.setattr(charts, "comparison_charts", lambda _: {"Worker load": lambda: None})
        WRITERS["playground"](2, folder)
    assert (folder / "worker-load.png").exists()
    if not is_recorded:
        folder = folder.rename(tmp_path / "moved")
    (folder / "3-notes.jsonl").write_text("mine")
    save(comparison(3, ["random"]), folder)
    pictures = {f"{stem}.{ending}" for stem in ("comparison", "timeline") for ending in ("png", "svg")}
    assert contents_of(folder).keys() == {"1-random.jsonl", "comparison.csv", "3-notes.jsonl", *pictures}
    assert len(Comparison.load(folder)) == 1


@pytest.mark.parametrize("name", ["junit", "json"])
def test_ci_jobs_with_different_state_folders_can_share_a_report_file(name, tmp_path, monkeypatch):
    reports = set()
    for number, job in enumerate(["first", "second", "first"]):
        monkeypatch.setenv("LABKIT_HOME", str(tmp_path / job))
        WRITERS[name](number, tmp_path)
        reports.add((tmp_path / "judge").read_bytes())
    assert len(reports) == 3


def test_an_earlier_watch_stays_until_the_new_one_is_saved(tmp_path):
    save_watch(2, tmp_path)
    old = contents_of(tmp_path)
    # One file to check the folder, and two for the heading and the sample.
    with full_disk(tmp_path, room=3), pytest.raises(SaveError, match="samples-unfinished"):
        save_watch(3, tmp_path)
    (unfinished,) = tmp_path.glob("samples-unfinished-*")
    assert "Cy" in unfinished.read_text()
    unfinished.unlink()
    assert contents_of(tmp_path) == old


def test_a_recording_goes_elsewhere_if_its_disk_is_full(tmp_path):
    run = comparison(2).runs[0]
    (tmp_path / "full").mkdir()
    with full_disk(tmp_path / "full"):
        saved = tap_files.save_recording(run, tmp_path / "full" / "seen.jsonl", tmp_path / "spare")
    assert saved.is_relative_to(tmp_path / "spare")
    assert Run.load(saved).counts == run.counts


def test_a_recording_waits_for_space_if_every_disk_is_full(tmp_path, monkeypatch):
    run = comparison(2).runs[0]
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    with contextlib.ExitStack() as disk:
        disk.enter_context(full_disk(tmp_path))
        monkeypatch.setattr(
            tap_files, "time", SimpleNamespace(monotonic=lambda: 0, sleep=lambda _: disk.close())
        )
        saved = tap_files.save_recording(run, tmp_path / "seen.jsonl", tmp_path / "spare")
    assert contents_of(tmp_path).keys() == {"seen.jsonl", "spare"}
    assert Run.load(saved).counts == run.counts


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("tap --save notes.jsonl", "notes.jsonl"),
        ("tap --save notes.jsonl", "notes.png"),
        ("report 01 --to .", "index.html"),
        ("report 01 --to .", "01_round_robin.html"),
        ("report 01 --to . --pdf", "01_round_robin.pdf"),
        ("compare --save .", "worker-load.svg"),
        ("compare --seeds 2 --save .", "study.json"),
        ("loads --save .", "report.html"),
        ("judge worker.py --junit mine", "mine"),
        ("judge worker.py --json mine", "mine"),
    ],
)
def test_a_command_refuses_before_it_uses_a_broker(tmp_path, monkeypatch, capsys, command, name):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("labkit.commands.shared.arguments.install_rabbitmq", lambda *_: None)
    (tmp_path / "worker.py").write_text("import pika")
    (tmp_path / name).write_text("mine")
    assert labkit_here(*command.split()) in (1, 2)
    assert f"{name} would be overwritten" in capsys.readouterr().err
    assert contents_of(tmp_path) == {"worker.py": b"import pika", name: b"mine"}


def test_a_report_replaces_its_own_page_and_keeps_those_of_other_lessons(tmp_path):
    def report(name, folder, output):
        cell = nbformat.v4.new_code_cell("print()", outputs=[nbformat.v4.new_output("stream", text=output)])
        nbformat.write(nbformat.v4.new_notebook(cells=[cell]), tmp_path / f"{name}.ipynb")
        assert labkit_here("report", str(tmp_path / f"{name}.ipynb"), "--to", str(folder)) == 0

    report("first", tmp_path / "pages", "an early answer")
    report("second", tmp_path / "pages", "an answer")
    moved = (tmp_path / "pages").rename(tmp_path / "moved")
    report("first", moved, "a late answer")
    assert contents_of(moved).keys() == {"first.html", "second.html", "index.html"}
    assert b"a late answer" in (moved / "first.html").read_bytes()
