"""The teacher's page and the login slips in Chromium, with a keyboard and without a hub or a broker."""

from pathlib import Path
from urllib.parse import parse_qsl

from playwright.sync_api import expect
from support.browser.accessibility import violations
from support.browser.browsing import READY

from labkit.teaching.classroom import dashboard, teacher_page
from labkit.teaching.classroom.dashboard_markup import ANSWERS_STYLE
from labkit.teaching.classroom.login_slips import write_slips
from labkit.teaching.classroom.roster import Roster

ADDRESS = (
    f"http://127.0.0.1/{teacher_page.PATH}"  # the test answers every request, so none leaves the browser
)
ASKED = {"lesson": "01_round_robin", "question": "Who gets more?", "options": ["Ada", "Ben"]}


def open_teacher_page(page, board):
    def answer(route):
        if route.request.url == ADDRESS:
            markup = Path(teacher_page.__file__).with_suffix(".html").read_text(encoding="utf-8")
            route.fulfill(body=markup.replace("/* answers.css */", ANSWERS_STYLE), content_type="text/html")
            return
        if route.request.method == "POST":
            board.act(dict(parse_qsl(route.request.post_data))["action"])
        route.fulfill(json=board.state())

    page.route("**/*", answer)
    page.goto(ADDRESS)


def test_the_teacher_keeps_the_focus_and_hears_the_votes(page, monkeypatch):
    monkeypatch.setattr(dashboard, "VoteListener", lambda *_: None)
    board = dashboard.Dashboard("")
    for kind in ("vote", "outcome"):
        board.tally.add(kind, ASKED | {"who": "a", "answer": "Ben"})
    open_teacher_page(page, board)
    expect(page.get_by_role("status")).to_have_text("1 of 1 answered", timeout=READY)
    for button, news in (("Show the answers", "Ben1"), ("Show what happened", "What happened: Ben")):
        page.get_by_role("button", name=button).press("Enter")
        expect(page.locator("[aria-live=polite]")).to_contain_text(news, timeout=READY)
        expect(page.get_by_role("button", name="Hide the answers")).to_be_focused()

    # A window of 1280x720 at 400% zoom, with the warning about a lost connection.
    page.set_viewport_size({"width": 320, "height": 180})
    page.route("**/state", lambda route: route.abort())
    page.get_by_role("alert").wait_for(timeout=READY)
    assert page.locator("main").evaluate("(main) => parseFloat(getComputedStyle(main).fontSize)") >= 16
    assert page.evaluate("document.documentElement.scrollWidth") == 320
    assert violations(page) == []


def test_a_long_address_stays_on_one_line_of_the_projector(page, monkeypatch):
    address = "https://rabbitmq-lab.cs.example.edu:8000"
    monkeypatch.setattr(dashboard, "VoteListener", lambda *_: None)
    page.set_viewport_size({"width": 1280, "height": 720})
    open_teacher_page(page, dashboard.Dashboard("", dashboard.Invitation(address, "")))
    page.add_style_tag(content=teacher_page.address_style(address))
    lines = (
        "(p) => { const text = new Range(); text.selectNodeContents(p); return text.getClientRects().length }"
    )
    assert page.get_by_text(address).evaluate(lines) == 1


def test_the_login_slips_fit_a_narrow_screen(page, tmp_path):
    roster = Roster(tmp_path)
    roster.grow(2)
    page.set_viewport_size({"width": 320, "height": 568})
    page.goto(write_slips(roster, "https://class.example:8000", "AB:" * 31 + "AB").as_uri())
    assert len(page.locator("code").first.evaluate("(code) => [...code.getClientRects()]")) == 1
    assert violations(page) == []
