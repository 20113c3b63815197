"""A click on a task in a picture, or Enter, opens its history: in a real browser, without a kernel or a script."""

import pytest

from labkit import charts, tasks
from labkit.ledger import Kind, Ledger
from labkit.live.scenes.histories import history
from labkit.results.one_run import task_popups


@pytest.fixture
def ledger():
    """Ada has done task 1, and failed at task 2, which Ben did then; task 3 still waits."""
    done, failed = (
        (Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED),
        (Kind.STARTED, Kind.FAILED, Kind.REQUEUED),
    )
    said = [
        *((Kind.CONNECTED, None, name, "manual") for name in ("Ada", "Ben")),
        *((Kind.PUBLISHED, f"message#{number}", None, None) for number in (1, 2, 3)),
        (Kind.DELIVERED, "message#1", "Ada", None),
        *((kind, "message#1", "Ada", None) for kind in done),
        (Kind.DELIVERED, "message#2", "Ada", None),
        *((kind, "message#2", "Ada", None) for kind in failed),
        (Kind.REDELIVERED, "message#2", "Ben", "x-delivery-count: 1"),
        *((kind, "message#2", "Ben", None) for kind in done),
    ]
    return Ledger.from_events([(at / 10, *event, 0) for at, event in enumerate(said)])


def histories(page):
    """The histories that are open."""
    return [each.inner_text() for each in page.locator(".lk-task-history").all() if each.is_visible()]


def test_a_click_on_a_bar_opens_the_history_of_its_task_and_a_second_click_closes_it(page, ledger):
    page.set_content(charts.timeline(ledger)._repr_mimebundle_()["text/html"])
    assert histories(page) == []
    bars = page.get_by_title("Task #2").locator("i")
    assert bars.count() == 2, "both attempts lead to it"
    bars.last.click()
    (told,) = histories(page)
    assert "Ada fails to process it" in told and "x-delivery-count: 1" in told and "Ben finishes it" in told
    picture, below = page.locator(".lk-light").bounding_box(), page.locator("details[open]").bounding_box()
    assert below["y"] >= picture["y"] + picture["height"], "it covers nothing"
    bars.first.click()
    assert histories(page) == []


def test_with_the_keyboard_alone_every_task_can_be_opened_those_without_a_bar_too(page, ledger):
    page.set_content(charts.timeline(ledger)._repr_mimebundle_()["text/html"])
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    assert histories(page)[0].startswith("Task #1")
    for _ in range(2):
        page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    assert histories(page)[1].startswith("Task #3") and histories(page)[1].endswith("Status: queued.")


def test_an_unknown_task_number_is_refused_and_markup_in_a_name_stays_text(ledger):
    assert "There is no task" in history(ledger, "<b>17</b>") and "<b>17" not in history(ledger, "<b>17</b>")
    assert history(ledger, " ") == ""


def test_a_picture_of_many_tasks_stays_light():
    ledger = Ledger()
    ledger.add(tasks.equal(task_popups.MOST_TASKS + 1))
    assert task_popups.task_popups([(ledger, {})]) == ""
