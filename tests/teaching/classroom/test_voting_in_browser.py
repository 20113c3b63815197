"""``--present --vote`` in Chromium: one presentation without a broker, and two phones."""

import json
import re

import nbformat
import pytest
import urllib3
from conftest import opened_page
from playwright.sync_api import expect
from support.browser.accessibility import violations
from support.browser.browsing import EXPOSED, READY, keep_notebooks_as_they_are, stored
from support.waiting import until

from labkit.commands.lessons import jupyter_servers, presentation
from labkit.teaching.classroom.voting import relay
from labkit.teaching.classroom.voting.server import voting_server

pytestmark = pytest.mark.timeout(600)

PANEL = "jupyterapp.shell.currentWidget"
LONG = (
    "Ada and Ben are both running when eight tasks are published, and Ada's tasks take longer. Who gets more?"
)
OPTIONS = [
    "Ada, because she subscribed first",
    "Ben, because he's free sooner",
    "Each gets four",
    "<b>Nobody</b>",
]
CHANGE = "lesson.changes.current.changes = ['changed the experiment']"
# By name: the arguments of the prediction, and the outcome cell.
TOPICS = {
    "options": (f"{LONG!r}, options={OPTIONS}", "guess.reveal('Each gets four')"),
    "number": ("'How many are lost?', number=True, unit='tasks'", "guess.reveal(1200)"),
    "grid": (
        "'What survives?', grid=(['durable'], ['persistent', 'transient'])",
        "guess.reveal({('durable', 'persistent'): 'kept', ('durable', 'transient'): 'lost'})",
    ),
    "changed": ("'Changed?', options=['yes', 'no']", f"{CHANGE}\nguess.reveal('yes')"),
    "early": ("'Run early?', options=['yes', 'no']", "guess.reveal('no')"),
    "windows": ("'Here?', options=['yes', 'no']", "guess.reveal('yes')"),
    "restart": ("'Restarted?', options=['yes', 'no']", "guess.reveal('yes')"),
}
EXPERIMENT = "import os, time\nwhile os.path.exists({!r}):\n    time.sleep(0.02)"
FAST_POLLS = (
    "const wait = setTimeout; window.setTimeout = (action, ms) => wait(action, ms === 2000 ? 300 : ms)"
)
SMALLEST_TEXT = """(panel) => Math.min(...[...panel.querySelectorAll("p, span, b, th, td, code")].map(
    (element) => parseFloat(getComputedStyle(element).fontSize) * element.currentCSSZoom))"""


def lecture(hold):
    """Return a title, and three slides per topic. An experiment runs for as long as the file ``hold`` exists."""
    slide = {"slideshow": {"slide_type": "slide"}}
    folded = {"jupyter": {"source_hidden": True}}
    code = nbformat.v4.new_code_cell
    cells = [nbformat.v4.new_markdown_cell("# Title")]
    for name, (arguments, outcome) in TOPICS.items():
        cells += [
            nbformat.v4.new_markdown_cell(f"## {name}\n\nOne line,<br>and another.", metadata=slide),
            code(f"from labkit import lesson\nguess = lesson.predict({arguments})", id=name, metadata=folded),
            code(EXPERIMENT.format(str(hold)), metadata=slide),
            code(outcome, metadata=slide | folded),
        ]
    return nbformat.v4.new_notebook(cells=cells, metadata={"labkit": {"lecture": True}})


@pytest.fixture(scope="module")
def hold(tmp_path_factory):
    return tmp_path_factory.mktemp("voting") / "hold"


@pytest.fixture(scope="module")
def voting():
    with voting_server() as server:
        yield server


@pytest.fixture(scope="module")
def page(browser, request, voting, hold):
    options = [*presentation.options(), EXPOSED]
    keep_notebooks_as_they_are(presentation.SETTINGS)
    with (
        stored(lecture(hold)) as path,
        jupyter_servers.jupyterlab(None, f"lab/tree/{path}", options, voting_url=voting.slides_url) as server,
        opened_page(browser, request) as page,
    ):
        page.goto(jupyter_servers.wait_until_ready(server, f"lab/tree/{path}"), timeout=READY)
        hints(page, "Space: next slide")
        yield page


@pytest.fixture(scope="module")
def phones(browser, voting):
    pages = []
    for width, height in ((390, 664), (320, 568)):
        phone = browser.new_page(viewport={"width": width, "height": height}, is_mobile=True, has_touch=True)
        phone.set_default_timeout(READY)
        phone.add_init_script(FAST_POLLS)
        phone.goto(voting.phone_url)
        pages.append(phone)
    yield pages
    for phone in pages:
        phone.close()


def shows(page, selector, text):
    expect(page.locator(selector)).to_contain_text(text, timeout=READY)


def hints(page, text):
    shows(page, ".labkit-slide-bar span", text)


def press(page, key, hint):
    page.keyboard.press(key)
    hints(page, hint)


def ask(page, topic):
    """Skip to a topic's question, run it, and wait for the QR code."""
    wanted = 2 + 3 * list(TOPICS).index(topic)
    distance = wanted - int(page.locator(".labkit-slide-bar span").inner_text().split()[0])
    for _ in range(abs(distance)):
        page.keyboard.press("ArrowRight" if distance > 0 else "ArrowLeft")
    hints(page, re.compile(f"^{wanted} / .*run"))
    page.keyboard.press("Space")
    shows(page, ".labkit-vote .count", "0 votes")
    hints(page, "next slide")


def run_to_outcome(page):
    press(page, "Space", "Space: run")
    press(page, "Space", "next slide")
    press(page, "Space", re.compile("next slide|leave the slides"))


def tap(phone, label):
    phone.get_by_role("button", name=label, exact=True).tap()


def counts(page, *numbers):
    cells = page.locator(".labkit-vote :is(.histogram b, td)")
    expect(cells).to_have_text([str(number) for number in numbers], timeout=READY)


def assert_readable(page):
    panel = page.locator(".labkit-vote")
    box = panel.locator("..").bounding_box()
    assert box["y"] + box["height"] <= 720 and box["x"] + box["width"] <= 1280
    assert panel.evaluate(SMALLEST_TEXT) >= 22


def test_the_space_bar_leads_from_a_question_through_its_bars_to_the_outcome(page, phones, hold):
    ada, ben = phones
    ask(page, "options")
    ada.get_by_role("group", name=LONG).get_by_role("button", name=OPTIONS[0]).press("Enter")
    tap(ben, OPTIONS[3])
    shows(page, ".labkit-vote .count", "2 votes")
    assert_readable(page)
    assert page.locator(".labkit-vote svg").bounding_box()["height"] >= 420
    counts(page)
    hints(page, "show the votes")
    press(page, "Space", "next slide")
    counts(page, 1, 0, 0, 1)
    shows(page, ".labkit-announcement", re.compile(rf"{OPTIONS[0]}\s*1"))
    assert_readable(page)
    page.get_by_role("button", name="Back").press("Enter")
    expect(page.get_by_role("status").filter(has_text="show the votes")).to_be_visible(timeout=READY)
    press(page, "Space", "next slide")

    ada.reload()
    shows(ada, "[aria-pressed=true]", OPTIONS[0])
    ada.context.set_offline(True)
    tap(ada, OPTIONS[2])
    shows(ada, "#problem", "Retrying")
    ada.context.set_offline(False)
    counts(page, 0, 0, 1, 1)

    ada.get_by_role("button", name=OPTIONS[2]).focus()
    ben.context.set_offline(True)
    tap(ben, OPTIONS[2])
    hold.touch()
    press(page, "Space", "Space: run")
    press(page, "Space", "Running")
    press(page, "Space", re.compile("^3 / .*Running"))
    shows(ada, "#outcome", "closed")
    expect(ada.get_by_role("heading")).to_be_focused()  # the buttons are disabled now
    ben.context.set_offline(False)
    shows(ben, "#problem", "closed")
    shows(ben, "[aria-pressed=true]", OPTIONS[3])
    hold.unlink()
    hints(page, "next slide")
    page.keyboard.press("Space")
    for phone in phones:
        shows(phone, ".happened", OPTIONS[2])
        assert phone.evaluate("document.documentElement.scrollWidth") == phone.viewport_size["width"]
    press(page, "PageUp", "3 / ")
    press(page, "PageUp", "2 / ")
    shows(page, ".labkit-vote", f"✔ {OPTIONS[2]}")
    counts(page, 0, 0, 1, 1)
    assert_readable(page)


def test_a_number_counts_the_same_however_it_is_typed(page, phones):
    ask(page, "number")
    for phone, text in zip(phones, ("1,200", "1200.0"), strict=True):
        phone.get_by_role("textbox").fill("many")
        tap(phone, "Vote")
        shows(phone, "#problem", "Enter a number")
        phone.get_by_role("textbox").fill(text)
        tap(phone, "Vote")
    hints(page, "show the votes")
    press(page, "Space", "next slide")
    counts(page, 2)
    run_to_outcome(page)
    shows(phones[0], "#outcome", "1,200 tasks")


def test_each_cell_of_a_table_is_counted(page, phones):
    ada, ben = phones
    ask(page, "grid")
    tap(ada.get_by_role("group", name="persistent"), "kept")
    tap(ada.get_by_role("group", name="transient"), "lost")
    tap(ben.get_by_role("group", name="persistent"), "kept")
    hints(page, "show the votes")
    press(page, "Space", "next slide")
    counts(page, 2, 0, 0, 1)
    assert violations(page, within=".labkit-vote, .labkit-slide-bar") == []
    assert_readable(page)
    run_to_outcome(page)
    expect(ben.locator(".happened")).to_have_text(["kept", "lost"], timeout=READY)
    assert violations(ben) == []


def test_there_are_no_bars_without_votes_and_no_answer_for_a_changed_experiment(page, phones):
    ask(page, "changed")
    run_to_outcome(page)
    page.locator(".jp-OutputArea").get_by_text("What happened in your experiment").wait_for(timeout=READY)
    shows(phones[0], "#outcome", "can't be compared")
    assert phones[0].locator(".happened").count() == 0


def test_cells_that_ran_before_class_give_nothing_away_until_they_are_on_screen(page, phones):
    ada = phones[0]
    ask(page, "early")
    run_to_outcome(page)
    page.keyboard.press("PageUp")
    page.keyboard.press("PageUp")
    shows(page, ".labkit-vote .count", "0 votes")
    ada.reload()
    shows(ada, "h1", "early")
    tap(ada, "yes")
    shows(page, ".labkit-vote .count", "1 vote")
    assert ada.evaluate("state.outcome") is None
    page.keyboard.press("ArrowRight")
    shows(ada, "#outcome", "closed")
    assert ada.evaluate("state.outcome") is None
    page.keyboard.press("ArrowRight")
    shows(ada, ".happened", "no")


def test_votes_survive_a_reload_and_a_kernel_restart_and_no_secret_is_saved(page, phones, voting):
    ada, ben = phones
    ask(page, "restart")
    shows(ada, "h1", "Restarted?")
    tap(ada, "yes")
    shows(page, ".labkit-vote .count", "1 vote")
    page.evaluate(f"{PANEL}.context.save()")
    saved = json.dumps(page.evaluate(f"{PANEL}.model.toJSON()"))
    page.reload(timeout=READY)
    hints(page, "show the votes")
    page.evaluate(f"{PANEL}.sessionContext.restartKernel()")
    shows(ben, "h1", "Restarted?")
    tap(ben, "no")
    shows(page, ".labkit-vote .count", "2 votes")
    hints(page, "show the votes")
    page.keyboard.press("Control+Enter")
    count = f"{PANEL}.content.activeCell.model.executionCount"
    until(lambda: page.evaluate(count) == 1, "the question to run in the new kernel")
    hints(page, "show the votes")
    page.keyboard.press("Space")
    counts(page, 1, 1)
    press(page, "PageUp", "show the votes")

    assert "labkit_question" in saved
    for url in (voting.phone_url, voting.slides_url):
        assert url.rpartition("/")[2] not in saved + jupyter_servers.log().read_text(encoding="utf-8")


def test_an_idle_window_leaves_the_phones_to_another_until_it_is_clicked(page, phones, voting):
    ask(page, "windows")
    other = {"place": "other", "question": {"text": "Elsewhere?", "unit": ""}, "asked": "once"}
    urllib3.request("POST", voting.slides_url, json={"show": other})
    shows(phones[0], "h1", "Elsewhere?")
    page.get_by_text("Another window").click(timeout=READY)
    shows(phones[0], "h1", "Here?")
    page.keyboard.press("Escape")
    shows(phones[0], "h1", "next question")
    assert page.locator(".labkit-vote").count() == 0
    page.keyboard.press("Alt+p")
    shows(page, ".labkit-vote .count", "0 votes")


def test_the_slides_route_needs_jupyters_login(page):
    url = f"{page.evaluate('location.origin')}/{relay.PATH}"
    reply = urllib3.request("POST", url, json={}, headers={"Cookie": "_xsrf=ab", "X-XSRFToken": "ab"})
    assert reply.status == 403
