"""A class's accounts and grades, and a learner's work, still open whole as release 0.10 has stored them."""

import csv
import json
import shutil
from types import SimpleNamespace

import pytest
from support.project.release_0_10 import run_with_0_10

from labkit.lesson.outbox import Outbox
from labkit.setup.lesson_copies import Copies
from labkit.teaching.classroom.accounts import create_accounts
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import Roster

pytestmark = pytest.mark.slow

ADDRESS = "amqp://learner-01:not-a-real-code@broker.invalid/class"  # nothing connects to it
LEARNERS = {name: name for name in ("learner-01", "learner-02")}
EDITED = "01_round_robin.ipynb"
ONLY_RUN = "02_lost_messages.ipynb"
STORE = f"""
import json
from pathlib import Path
from types import SimpleNamespace

from labkit.lesson.outbox import Outbox
from labkit.setup.lesson_copies import Copies
from labkit.teaching.classroom.accounts import create_accounts
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import Roster

roster = Roster(Path("class"))
roster.grow(2)
created = {{}}
create_accounts(roster, SimpleNamespace(kind="remote"), SimpleNamespace(put=created.__setitem__))
Path("broker.json").write_text(json.dumps(created))

results = Results(roster, {LEARNERS})
for who, lesson, question, answer in [
    ("learner-01", "01_round_robin", "Share the tasks evenly", "right"),
    ("learner-01", "02_lost_messages", "Peek at a message", "right"),
    ("learner-02", "01_round_robin", "Share the tasks evenly", "wrong"),
    ("learner-02", "01_round_robin", "An exercise that isn't in the course", "right"),
]:
    results.add("check", dict(who=who, lesson=lesson, question=question, answer=answer))
results.export(Path("grades.csv"))

Outbox._run = lambda self: None
Outbox({ADDRESS!r}).put("check", "an unsent result")

Copies(Path("notebooks"), Path("mine")).refresh()
for name in ({EDITED!r}, {ONLY_RUN!r}):
    notebook = json.loads(Path("mine", name).read_bytes())
    cell = next(cell for cell in notebook["cells"] if cell["cell_type"] == "code")
    cell["outputs"] = [dict(output_type="stream", name="stdout", text="my answer")]
    if name == {EDITED!r}:
        cell["source"] = "print('my own code')"
    Path("mine", name).write_text(json.dumps(notebook))
"""


@pytest.fixture(scope="module")
def stored(tmp_path_factory):
    """The folder in which 0.10 has stored everything. The login codes are generated there."""
    folder = tmp_path_factory.mktemp("release")
    run_with_0_10(STORE, folder)
    return folder


def rows(path):
    return list(csv.DictReader(path.read_text(encoding="utf-8-sig").splitlines()))


def test_the_members_keep_their_codes_and_their_accounts_on_the_broker(stored):
    roster = Roster(stored / "class")
    roster.grow(2)
    before = json.loads((stored / "broker.json").read_text())

    def tenants(kind):
        return {path.split("/")[1]: value for path, value in before.items() if path.startswith(f"{kind}/")}

    descriptions = {name: vhost["description"] for name, vhost in tenants("vhosts").items()}
    created = {}
    management = SimpleNamespace(put=created.__setitem__, tenants=tenants, vhosts=lambda: descriptions)
    create_accounts(roster, SimpleNamespace(kind="remote"), management)
    assert len(tenants("users")) == 3
    assert created == before


@pytest.mark.parametrize("has_table", [False, True])
def test_the_grades_are_exported_as_before(stored, has_table, tmp_path):
    table = tmp_path / "grades.csv"
    if has_table:
        shutil.copy(stored / "grades.csv", table)
    (note,) = Results(Roster(stored / "class"), LEARNERS).export(table)
    assert note.startswith("learner-02")
    assert [row["solved"] for row in rows(table)] == ["2", "0"]
    assert rows(table) == rows(stored / "grades.csv")


def test_an_unsent_result_is_still_waiting_to_be_sent(stored, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(stored))
    monkeypatch.setattr(Outbox, "_run", lambda self: None)
    assert [file.read_text() for file in Outbox(ADDRESS)._saved_results()] == ["an unsent result"]


def test_an_update_keeps_an_edited_lesson_and_the_answers_in_one_that_was_only_run(stored):
    mine = stored / "mine"
    before = {name: (mine / name).read_bytes() for name in (EDITED, ONLY_RUN)}
    Copies(mine=mine).refresh()
    assert (mine / EDITED).read_bytes() == before[EDITED]
    assert before[ONLY_RUN] in [file.read_bytes() for file in mine.glob("*.ipynb")]
