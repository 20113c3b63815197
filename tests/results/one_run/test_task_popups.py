"""Each task in a picture gets a place to click, which opens the task's history."""

import pytest
from support.results.markup import parse, style_of, text_of

from labkit.ledger import Kind, Ledger
from labkit.results.one_run.task_popups import task_popups

pytestmark = pytest.mark.quick


def published(*task_ids):
    return Ledger.from_events([(0.0, Kind.PUBLISHED, task_id, None, None) for task_id in task_ids])


def numbered(count):
    return published(*(f"message#{number}" for number in range(1, count + 1)))


def test_every_task_of_every_run_has_a_button_with_its_history_behind_it():
    page = parse(task_popups([(published("pay", '<"ship">'), {}), (published("refund"), {})]))
    popups = page.findall("div/details")
    assert [text_of(popup.find("summary")) for popup in popups] == ["pay", '<"ship">', "refund"]
    titles = ["Task pay", 'Task <"ship">', "Task refund"]
    assert [popup.find("summary").get("aria-label") for popup in popups] == titles
    assert [text_of(popup.find("div/b")) for popup in popups] == titles
    assert not any(popup.tail and popup.tail.strip() for popup in popups)


def test_a_task_can_be_clicked_wherever_the_picture_shows_it():
    page = parse(task_popups([(published("pay", "ship"), {"ship": [(1, 2, 3, 4), (50, 6.5, 7, 8)]})]))
    pay, ship = page.iter("summary")
    assert pay.findall("i") == []
    assert text_of(ship) == "ship"
    assert [style_of(spot) for spot in ship.iter("i")] == [
        {"left": "1.00cqw", "top": "2.00cqw", "width": "3.00cqw", "height": "4.00cqw"},
        {"left": "50.00cqw", "top": "6.50cqw", "width": "7.00cqw", "height": "8.00cqw"},
    ]


@pytest.mark.parametrize(("counts", "popups"), [([0], 0), ([1], 1), ([30, 30], 60), ([30, 31], 0)])
def test_only_a_picture_of_1_to_60_tasks_gets_histories(counts, popups):
    markup = task_popups([(numbered(count), {}) for count in counts])
    assert len(parse(markup).findall("div/details")) == popups
    assert bool(markup) == bool(popups)


def test_the_histories_bring_their_own_style_sheet_so_that_they_work_in_an_exported_page():
    page = parse(task_popups([(published("pay"), {})]))
    classes = {element.get("class") for element in page.iterfind(".//*[@class]")}
    assert len(classes) == 2
    assert all(f".{name} {{" in page.find("div/style").text for name in classes)
