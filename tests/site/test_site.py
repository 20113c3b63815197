"""``labkit site`` writes a website of all lessons and the manual, which works from a sub-folder of a web server."""

import functools
import http.server
import re
import threading
from html.parser import HTMLParser
from urllib.parse import unquote, urljoin, urlsplit

import pytest
from terminal import labkit

pytestmark = pytest.mark.timeout(2400)  # all lessons run in the first test
QUICK = "02"  # the lesson that runs by day; at night all do


class Page(HTMLParser):
    """What a page links to, what it loads, and the anchors that it has."""

    def __init__(self, path):
        super().__init__()
        self.links, self.loaded, self.anchors = [], [], set()
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag, attributes):
        found = dict(attributes)
        self.anchors |= {found.get("id"), found.get("name")}
        if address := found.get("href") or found.get("src"):
            (self.links if tag == "a" else self.loaded).append(address)


@pytest.fixture(scope="module")
def site(broker, request, tmp_path_factory):
    """A website in a folder of a web server: its own folder, and its address."""
    root = tmp_path_factory.mktemp("www")
    lessons = [] if request.config.getoption("--night") else [QUICK]
    answer = labkit(
        "site",
        *lessons,
        "--to",
        root / "queues",
        "--repository",
        "https://github.com/owner/lab",
        timeout=2300,
    )
    assert answer.returncode == 0, answer.stdout + answer.stderr
    assert "WARNING" not in answer.stderr, answer.stderr  # Sphinx names links that lead nowhere
    handler = functools.partial(http.server.SimpleHTTPRequestHandler, directory=root)
    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield root / "queues", f"http://127.0.0.1:{server.server_port}/queues/"
        server.shutdown()


def test_every_link_leads_somewhere_and_nothing_comes_from_other_servers(site):
    folder, _ = site
    pages = {path.relative_to(folder).as_posix(): Page(path) for path in folder.rglob("*.html")}
    assert len(pages) > 30
    broken = []
    for name, page in pages.items():
        for address in page.links + page.loaded:
            target = urlsplit(urljoin(name, address))
            if target.scheme and address in page.links and target.hostname not in ("127.0.0.1", "localhost"):
                continue
            if target.scheme == "data":
                continue
            path, anchor = unquote(target.path) or name, unquote(target.fragment)
            known = pages[path].anchors if path in pages else ()
            if target.scheme or not (folder / path).is_file() or (anchor and anchor not in known):
                broken.append(f"{name}: {address}")
    assert broken == []


def test_a_prediction_is_answered_on_the_page(site, page):
    asked = []
    page.add_init_script("delete Crypto.prototype.randomUUID")  # as on a web server without HTTPS
    page.on("request", lambda request: asked.append(request.url))
    page.goto(f"{site[1]}notebooks/02_lost_messages.html")
    outcome = page.locator(".cell_output").get_by_text("deletes a message as soon as it has delivered it")
    assert not outcome.is_visible()
    page.get_by_label("7: the tasks he hadn't started").check()
    outcome.wait_for()
    assert (
        page.get_by_text("You predicted")
        .locator("..")
        .inner_text()
        .endswith("7: the tasks he hadn't started")
    )
    text = page.locator("article").inner_text()
    assert not re.search(r"checks? passed|Not attempted|made a prediction yet", text)
    assert all(url.startswith((site[1], "data:", "blob:")) for url in asked)


def test_the_run_of_a_timeline_can_be_played(site, page):
    page.goto(f"{site[1]}notebooks/02_lost_messages.html")
    page.evaluate(
        "document.querySelectorAll('.lk-unseen').forEach((one) => one.classList.remove('lk-unseen'))"
    )
    player = page.locator("details", has=page.locator("> summary", has_text="Play")).first
    player.locator("> summary").click()
    player.get_by_role("button", name="Again").click()
    player.locator(".lk-task.work").first.wait_for()


def test_the_home_page_plays_a_run_and_the_search_finds_a_lesson(site, page):
    page.goto(site[1])
    page.get_by_role("button", name="Pause").wait_for()
    page.get_by_role("textbox", name="Search").fill("redelivered")
    page.keyboard.press("Enter")
    page.get_by_role("link", name="Manual acknowledgement").first.click()
    page.get_by_role("heading", name="03 · Manual acknowledgement").wait_for()


def test_charts_follow_the_theme_and_keep_their_size_on_a_phone(site, page):
    page.set_viewport_size({"width": 390, "height": 800})
    page.emulate_media(color_scheme="dark")
    page.goto(f"{site[1]}notebooks/02_lost_messages.html")
    page.get_by_label("7: the tasks he hadn't started").check()
    shown = page.locator(".lk-chart img:visible").first
    assert "lk-dark" in shown.get_attribute("class")
    assert shown.bounding_box()["width"] >= 600
    assert page.evaluate("document.documentElement.scrollWidth") <= 390
