"""What a learner can and can't reach from a sandbox, tried on files and processes that these tests create."""

import json
import os
import random
import subprocess
import sys
from pathlib import Path

import pytest
from support.waiting import PATIENCE

from labkit.commands.teaching import class_command
from labkit.errors import SetupError
from labkit.setup.course_folder import COURSE_VARIABLE, NOTEBOOKS
from labkit.setup.lesson_copies import FIRST, ORIGINALS
from labkit.teaching.classroom import member_server, sandbox, sandbox_files
from labkit.teaching.classroom.hub import end_leftover_nodes
from labkit.teaching.classroom.roster import Roster

pytestmark = pytest.mark.skipif(sys.platform == "win32", reason="a class doesn't run on Windows")

SECRET = "the teacher's own"
ACCESS = """
import json, sys
def access(path):
    modes = ""
    for mode in "ra":
        try:
            with open(path, mode) as file:
                if mode == "a" or file.read():
                    modes += mode
        except OSError:
            pass
    return modes
print(json.dumps([access(path) for path in sys.argv[1:]]))
"""
HIDDEN, READABLE, WRITABLE = "", "r", "ra"


def create(file):
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(SECRET)
    return file


def output_of(command):
    return subprocess.run(command, capture_output=True, text=True, timeout=PATIENCE, check=True).stdout


def test_a_learner_writes_only_their_own_folder_and_reads_only_what_they_need(
    bubblewrap, tmp_path, monkeypatch
):
    # The worst layout: the class is inside the course, and the course is inside the teacher's home folder.
    course = tmp_path / "teacher's home" / "Kurs für alle"
    home = course / "state" / ".labkit" / "class"
    own = home / "work" / "learner-01"
    expected = {
        own / "answer.py": WRITABLE,
        course / "01_lesson.ipynb": READABLE,
        course / "data" / "orders.csv": READABLE,
        course / ".env": HIDDEN,
        course / ".git" / "config": HIDDEN,
        course / "mine" / "01_lesson.ipynb": HIDDEN,
        course.parent / "grades.csv": HIDDEN,
        course.parent / ".ssh" / "id_ed25519": HIDDEN,
        home / "work" / "learner-02" / "answer.py": HIDDEN,
        home / "work" / "teacher" / "login-slips.html": HIDDEN,
        **{home / name: HIDDEN for name in ("codes.json", "results.json", "cookie", "hub.sqlite")},
    }
    for file in expected:
        create(file)
    (own / "shortcut").symlink_to(home / "codes.json")
    (course / "shortcut").symlink_to(course.parent / "grades.csv")
    expected |= {own / "shortcut": HIDDEN, course / "shortcut": HIDDEN, NOTEBOOKS / FIRST: READABLE}
    monkeypatch.setenv("HOME", str(course.parent))
    monkeypatch.setenv(COURSE_VARIABLE, str(course))
    probe = [sys.executable, "-c", ACCESS, *map(str, expected)]
    assert set(json.loads(output_of(probe))) == {WRITABLE}, "outside the sandbox, everything is open"

    inside = json.loads(output_of(sandbox.Sandbox(bubblewrap, home).command(own, probe)))

    # Opening a hidden file for writing can create one in the sandbox's own /tmp, which nobody else sees.
    found = {file: modes if "r" in modes else HIDDEN for file, modes in zip(expected, inside, strict=True)}
    assert found == expected


@pytest.mark.parametrize("seed", range(10))
def test_the_deepest_rule_decides_whether_a_file_is_visible(seed, bubblewrap, tmp_path):
    dice = random.Random(seed)
    tree = tmp_path / "tree"
    folders = [tree]
    for number in range(12):
        folders.append(dice.choice(folders) / f"folder {number}")
    files = [create(folder / "file") for folder in folders]
    rules = {folder: dice.random() < 0.5 for folder in dice.sample(folders, 7)}
    link = tmp_path / "link"
    link.symlink_to("second link")
    (tmp_path / "second link").symlink_to(tree)
    (own := tmp_path / "own").mkdir()

    def through_link(path):
        return link / path.relative_to(tree)

    readable = [through_link(folder) for folder, visible in rules.items() if visible]
    private = [folder for folder, visible in rules.items() if not visible]
    mounts = sandbox_files.mount_options([*sandbox_files.readable_paths(), *readable], private, own)
    probe = [sys.executable, "-I", "-S", "-c", ACCESS, *map(through_link, files)]
    inside = json.loads(output_of([bubblewrap, *sandbox.ISOLATION, *mounts, *probe]))

    for file, modes in zip(files, inside, strict=True):
        visible = next((rules[folder] for folder in file.parents if folder in rules), False)
        assert (modes == READABLE) if visible else ("r" not in modes), file


def test_a_learner_sees_no_other_process_and_has_no_privileges(bubblewrap, tmp_path):
    code = """
import psutil, sys
status = dict(line.split(":") for line in open("/proc/self/status") if line.startswith("Cap"))
commands = [process.info["cmdline"] or [] for process in psutil.process_iter(["cmdline"])]
print(sum(sys.argv[1][::-1] in command for command in commands), int(status["CapEff"], 16))
"""
    marker = f"the teacher's {os.getpid()}"
    probe = [sys.executable, "-c", code, marker[::-1]]
    with subprocess.Popen([sys.executable, "-c", "input()", marker], stdin=subprocess.PIPE) as teachers:
        assert output_of(probe).split()[0] == "1"
        assert output_of(sandbox.Sandbox(bubblewrap, tmp_path).command(tmp_path, probe)).split() == ["0", "0"]
        teachers.communicate(b"\n")


def test_a_link_in_place_of_a_learners_folder_is_refused(tmp_path):
    (tmp_path / "learner-01").symlink_to(tmp_path)
    with pytest.raises(SetupError, match="learner-01 is a symbolic link"):
        sandbox.Sandbox(Path("bwrap"), tmp_path).command(tmp_path / "learner-01", ["true"])


@pytest.mark.parametrize("target", ["file", "folder", "nothing"])
def test_updating_a_folder_follows_no_link_wherever_it_is(target, tmp_path):
    folder = tmp_path / "learner"
    folder.mkdir()
    member_server.update_folder(folder, for_teacher=True)
    written = {path.relative_to(folder) for path in folder.rglob("*")}
    assert {Path(FIRST), Path(ORIGINALS, FIRST), Path("overview.md"), Path("images")} < written
    elsewhere = tmp_path / "elsewhere"
    create(elsewhere / "file")
    create(elsewhere / "folder" / FIRST)
    before = {path: path.is_file() and path.read_bytes() for path in elsewhere.rglob("*")}

    # The deepest first, because a link in place of a folder hides the links inside it.
    for depth in sorted({len(path.parts) for path in written}, reverse=True):
        links = [folder / path for path in written if len(path.parts) == depth]
        for link in links:
            link.rename(tmp_path / f"old-{depth}-{links.index(link)}")
            link.symlink_to(elsewhere / target)
        member_server.update_folder(folder, for_teacher=True)
        assert {path: path.is_file() and path.read_bytes() for path in elsewhere.rglob("*")} == before
        assert all(link.exists() and not link.is_symlink() for link in links)
        assert sum(path.is_symlink() for path in folder.rglob("*")) == len(links), "no link is deleted"


@pytest.mark.skipif(sys.platform != "linux", reason="a link doesn't give a process its name on macOS")
def test_only_the_nodes_of_this_class_are_ended_as_leftovers(tmp_path):
    roster = Roster(tmp_path / "class")
    roster.grow(1)
    own = roster.folder(roster["learner-01"])
    (beam := tmp_path / "beam.smp").symlink_to("/bin/sh")
    (own / ".labkit").mkdir(parents=True)
    (own / ".labkit" / "node").symlink_to(tmp_path / "node")

    def start_node(folder):
        variables = {"RABBITMQ_MNESIA_BASE": str(folder / "db")}
        return subprocess.Popen([beam, "-c", "read line"], env=variables, stdin=subprocess.PIPE)

    with start_node(own / ".labkit" / "cluster") as leftover, start_node(tmp_path / "node") as teachers:
        end_leftover_nodes(roster)
        assert leftover.poll() is not None
        assert teachers.poll() is None


@pytest.mark.parametrize(
    ("platform", "reason"), [("darwin", "need Linux"), ("linux", "No permissions to create new namespace")]
)
def test_without_sandboxes_the_class_says_why_and_goes_on(platform, reason, tmp_path, monkeypatch, capsys):
    refusing = tmp_path / "bwrap"
    refusing.write_text("#!/bin/sh\necho 'bwrap: No permissions to create new namespace.' >&2\nexit 1\n")
    refusing.chmod(0o755)
    monkeypatch.setenv("PATH", str(tmp_path))
    monkeypatch.setattr(sandbox.sys, "platform", platform)
    monkeypatch.setattr(class_command, "HOME", tmp_path)
    assert class_command._available_sandbox() is None
    assert reason in "".join(capsys.readouterr())
