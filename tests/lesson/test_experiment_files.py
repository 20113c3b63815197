"""A lesson that needs a fresh start loses no file that may be the learner's."""

from pathlib import Path
from unittest.mock import Mock

import pytest
from support.base.full_disk import files_in, filling_disk

from labkit.errors import SetupError
from labkit.exercises import lesson_07, lesson_14, on_call
from labkit.exercises.lesson_05b.example_day import FILE_NAME, write_example_day
from labkit.exercises.lesson_11.shop_effects import Shop


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def backups():
    return sorted(content for name, content in files_in(Path()).items() if "backups/" in name)


def test_lesson_14_deletes_only_a_database_that_it_has_started(monkeypatch):
    monkeypatch.setattr(lesson_14, "start_server", Mock())
    lesson_14.OUTAGE_FILE.write_text("my notes")
    for content in ("my data", "the first experiment's"):
        lesson_14.DATABASE.write_text(content)
        lesson_14.serve(Mock())
        assert not lesson_14.DATABASE.exists()
    assert backups() == [b"my data", b"my notes"]


def test_lesson_11_backs_up_an_unknown_shop_and_the_learners_photo():
    Path("shop").mkdir()
    Path("shop/photo.jpg").write_text("my photo")
    for content in ("my books", "the first experiment's"):
        Path("shop/books.db").write_text(content)
        Shop(Path(), photo_size=(8, 8)).close()
        assert content.encode() != files_in(Path("shop")).get("books.db")
    assert backups() == [b"my books", b"my photo"]


def test_a_new_incident_backs_up_only_the_learners_fix():
    first, second, third, *_ = on_call.CAUSES.values()
    on_call.FOLDER.mkdir()
    for name, text in first.broken().items():  # as release 0.10 left them
        (on_call.FOLDER / name).write_text(text, encoding="utf-8")
    on_call._write_programs(second)
    (on_call.FOLDER / "worker.py").write_text("my fix")
    on_call._write_programs(third)
    assert backups() == [b"my fix"]
    assert (on_call.FOLDER / "worker.py").read_text("utf-8") == third.broken()["worker.py"]


def test_two_databases_that_are_set_aside_within_a_second_are_both_kept():
    for content in ("first", "second"):
        Path("orders.db").write_text(content)
        lesson_07.set_aside("orders.db")
    assert sorted(files_in(Path()).values()) == [b"first", b"second"]


def test_an_edited_example_day_stays_on_a_full_disk():
    Path(FILE_NAME).write_text("my day")
    with filling_disk(), pytest.raises(SetupError, match="disk is full"):
        write_example_day()
    assert files_in(Path()) == {FILE_NAME: b"my day"}
