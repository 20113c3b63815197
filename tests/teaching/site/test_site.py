"""``labkit site`` writes a website of all lessons and the manual, which works from a sub-folder of a web server."""

import functools
import http.server
import re
import threading
from html.parser import HTMLParser
from urllib.parse import unquote, urljoin, urlsplit

import pytest
from support.browser.accessibility import violations
from support.commands.terminal import labkit
from support.notebooks.lessons import NOTEBOOKS
from support.teaching.notebook_wording import notebook_wording

from labkit.compare import SCENARIOS
from labkit.teaching.site import PLAYGROUND, public_names
from labkit.teaching.site.opening_recorder import find_opening
from labkit.teaching.site.playground.recording import other_strategies

# Seconds. With other tests running on two cores, building the whole site takes about an hour.
BUILD_TIMEOUT = 7200
QUICK_BUILD_TIMEOUT = 2900
pytestmark = pytest.mark.timeout(BUILD_TIMEOUT + 100)  # all lessons run in the first test
QUICK = "02"  # the lesson that runs by day; at night all do
PUBLISHED = "https://example.org/queues/"
# Every lesson's page. Without --night, only one of them has outputs.
LESSON_PAGES = [
    pytest.param(path.stem, marks=() if path.name.startswith(QUICK) else pytest.mark.night)
    for path in NOTEBOOKS
    if path.stem != PLAYGROUND
]
# An opening is optional. The page of On call starts with its recorded incident.
ANIMATED_PAGES = [page for page in LESSON_PAGES if find_opening(*page.values) or "on_call" in page.values]
# Temporary folders, and addresses with a port other than the usual ones that the lessons mention.
BUILD_MACHINE = re.compile(
    r"labkit-\w{8}\b|\.labkit[/\\]|site-packages|(?:127\.0\.0\.1|localhost)\W{1,3}(?!(?:5672|15672|8080|9100)\b)\d{4,}"
)


class Page(HTMLParser):
    """What a page links to, what it loads, and the anchors and link-preview tags that it has."""

    def __init__(self, path):
        super().__init__()
        self.links, self.loaded, self.anchors = [], [], set()
        self.preview = {}
        self.feed(path.read_text(encoding="utf-8"))

    def handle_starttag(self, tag, attributes):
        found = dict(attributes)
        self.anchors |= {found.get("id"), found.get("name")}
        if "property" in found:
            self.preview[found["property"]] = found["content"]
        if found.get("rel") == "canonical":
            return
        if address := found.get("href") or found.get("src"):
            (self.links if tag == "a" else self.loaded).append(address)


@pytest.fixture(scope="module")
def site(broker, request, tmp_path_factory):
    """A website in a folder of a web server: its own folder, and its address."""
    root = tmp_path_factory.mktemp("www")
    lessons = [] if request.config.getoption("--night") else [QUICK]
    # The build's brokers must not try to use the port of the one that is running.
    ports = {"LABKIT_AMQP_PORT": broker.address().rpartition(":")[2]} if broker.kind == "node" else {}
    answer = labkit(
        "site",
        *lessons,
        "--to",
        root / "queues",
        "--repository",
        "https://github.com/owner/lab",
        "--url",
        PUBLISHED.removesuffix("/"),
        timeout=QUICK_BUILD_TIMEOUT if lessons else BUILD_TIMEOUT,
        **ports,
    )
    assert answer.returncode == 0, answer.stdout + answer.stderr  # a Sphinx warning also fails the build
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


def test_the_reference_documents_every_public_name_and_method_once(site):
    modules = public_names.public_modules()
    pages = {module: Page(site[0] / "api" / f"{module}.html") for module in modules}
    missing = []
    for module in modules:
        for name, value in public_names.exports(module).items():
            home = public_names.home_module(name, value, modules)
            anchors = [f"{home}.{name}"]
            if isinstance(value, type) and not issubclass(value, Exception):
                anchors += [f"{home}.{name}.{method}" for method in public_names.methods(value)]
            missing += [anchor for anchor in anchors if anchor not in pages[home].anchors]
            if home != module:
                assert f"{module}.{name}" not in pages[module].anchors
    assert missing == []
    # Sphinx prints a signature that it can't parse as it is, with types such as "~collections.abc.Sequence".
    assert [
        path.name for path in site[0].glob("api/*.html") if re.search(r">~\w+\.", path.read_text("utf-8"))
    ] == []
    assert "labkit.lab.html#labkit.lab.Lab" in pages["labkit"].links
    assert "api/labkit.html" in Page(site[0] / "index.html").links


def test_the_manual_links_to_the_reference_the_measurements_and_the_repository(site):
    docs = site[0] / "docs"
    assert "../../api/labkit.lab.html" in Page(docs / "comparing" / "python.html").links
    assert "reference/measurements.html" in Page(docs / "index.html").links
    workflow = "https://github.com/owner/lab/blob/HEAD/.github/workflows/pages.yml"
    assert workflow in Page(docs / "teaching" / "courses.html").links


def test_the_navigation_has_a_group_for_each_folder_of_the_manual(site):
    home = (site[0] / "index.html").read_text("utf-8")
    groups = home.partition("<article")[0].split('class="caption-text"')[1:]
    folders = [set(re.findall(r'href="docs/([\w-]+)/', group)) for group in groups]
    expected = [[path.name] for path in sorted((site[0] / "docs").iterdir()) if path.is_dir()]
    assert sorted(list(names) for names in folders if names) == expected


def test_the_search_finds_a_method_whose_signature_fits_the_screen(site, page):
    page.goto(f"{site[1]}search.html?q=Lab.workers")
    page.get_by_role("link", name="labkit.lab.Lab.workers", exact=True).click()
    page.wait_for_url("**/api/**")
    signature = page.locator('[id="labkit.lab.Lab.workers"]')
    assert "count: int," in signature.inner_text().splitlines()
    assert signature.evaluate("element => element.scrollWidth <= element.clientWidth")
    assert page.evaluate("document.documentElement.scrollWidth") <= 1280


@pytest.fixture
def lesson(site, page):
    """The browser on the page of the lesson that always runs."""
    page.goto(f"{site[1]}notebooks/02_lost_messages.html")
    return page


def show_all(page):
    page.get_by_label("Show all results").check()


def test_a_result_is_hidden_behind_a_notice_until_the_reader_predicts(site, lesson):
    requests = []
    lesson.on("request", lambda request: requests.append(request.url))
    outcome = lesson.locator(".lk-outcome").first
    notice = lesson.locator(".lk-curtain").first
    assert not outcome.is_visible()
    assert not lesson.locator(".lk-chart").first.is_visible()
    assert re.search(r"including .*\d charts?, is hidden", notice.inner_text())
    assert lesson.locator(".cell_input", has_text="lab.program(").first.is_visible()
    option = lesson.locator(".lk-predict label").first
    option.click()
    lesson.get_by_role("button", name="Check my prediction").first.click()
    for _ in ("after the click", "after a reload"):
        assert outcome.is_visible() and not notice.is_visible()
        assert option.get_by_role("radio").is_checked()
        assert lesson.locator(".lk-echo").first.inner_text() == f"You predicted: {option.inner_text()}"
        lesson.reload()
    lesson.get_by_role("button", name="Clear my answers").click()
    assert not outcome.is_visible()
    assert all(url.startswith((site[1], "data:", "blob:")) for url in requests)


def test_the_arrow_keys_move_through_a_predictions_options_and_enter_submits_one(lesson):
    radios = lesson.locator(".lk-predict").first.get_by_role("radio")
    outcome = lesson.locator(".lk-outcome").first
    radios.first.focus()
    for key in ("Enter", "ArrowDown", "ArrowDown"):
        lesson.keyboard.press(key)
        assert not outcome.is_visible()
    assert lesson.evaluate("Object.keys(localStorage).filter(key => key.startsWith('labkit:'))") == []
    lesson.keyboard.press("Enter")
    assert outcome.is_visible()
    assert lesson.locator(".lk-echo b").first.inner_text() == radios.nth(2).get_attribute("value")


@pytest.mark.parametrize("name", ANIMATED_PAGES)
def test_a_lesson_shows_something_moving_within_two_screens(site, page, name):
    page.goto(f"{site[1]}notebooks/{name}.html")
    film = page.locator(".lk-film").first
    film.locator(".lk-live").wait_for()
    box = film.bounding_box()
    assert box["y"] + box["height"] <= 2 * 720
    film.scroll_into_view_if_needed()
    film.get_by_role("button", name="Pause").wait_for()
    places = (
        "film => [...film.querySelectorAll('[data-task]')].map(task => task.getAttribute('style')).join()"
    )
    before = film.evaluate(places)
    page.wait_for_function(
        f"([film, before]) => ({places})(film) !== before", arg=[film.element_handle(), before]
    )


def test_nothing_plays_by_itself_for_a_reader_who_prefers_reduced_motion(site, page):
    page.emulate_media(reduced_motion="reduce")
    page.goto(f"{site[1]}notebooks/02_lost_messages.html")
    film = page.locator(".lk-film").first
    film.locator(".lk-live").wait_for()
    # An observer that starts later is notified later, so by then the page would have pressed Replay.
    film.evaluate("film => new Promise(done => new IntersectionObserver(() => done()).observe(film))")
    page.evaluate("new Promise(done => requestAnimationFrame(() => done()))")
    assert film.locator(".lk-play").inner_text() == "Replay"


@pytest.mark.parametrize("name", LESSON_PAGES)
def test_a_lesson_is_accessible_and_written_for_the_web(site, page, name):
    page.goto(f"{site[1]}notebooks/{name}.html")
    if page.locator(".lk-film").count():
        page.locator(".lk-live").first.wait_for(state="attached")
    assert violations(page) == []
    if page.locator(".lk-predict").count():
        show_all(page)
    page.evaluate("document.querySelectorAll('article details').forEach(fold => fold.open = true)")
    assert violations(page) == []
    text = page.locator("article").inner_text()
    assert notebook_wording(text) == []
    assert BUILD_MACHINE.findall(text) == []


@pytest.mark.parametrize(
    "name", ["index", "docs/index", "docs/reference/commands", "docs/teaching/courses", "api/labkit.live"]
)
def test_the_home_page_the_manual_and_the_reference_are_accessible(site, page, name):
    page.goto(f"{site[1]}{name}.html")
    assert violations(page) == []


def test_pages_have_link_previews_with_absolute_addresses(site):
    previews = {
        name: Page(site[0] / name).preview for name in ("index.html", "notebooks/02_lost_messages.html")
    }
    for name, preview in previews.items():
        assert preview["og:url"] == PUBLISHED + name
        assert (site[0] / preview["og:image"].removeprefix(PUBLISHED)).is_file()
    for tag in ("og:title", "og:description"):
        assert len({preview[tag] for preview in previews.values()} - {""}) == 2


def test_every_prediction_can_be_skipped(site, page):
    folder, address = site
    lessons = [path for path in folder.glob("notebooks/*.html") if "lk-prediction" in path.read_text("utf-8")]
    assert lessons
    for path in lessons:
        page.goto(f"{address}notebooks/{path.name}")
        assert page.get_by_text("Predict: ").count() == page.locator(".lk-predict").count()
        for form in page.locator(".lk-predict").all():
            form.get_by_role("button", name="Just show me").click()
        assert page.locator(".lk-unseen, .lk-curtain:visible").count() == 0


def test_a_program_has_its_name_colors_and_a_copy_button(lesson):
    lesson.context.grant_permissions(["clipboard-read", "clipboard-write"])
    listing = lesson.locator(".literal-block-wrapper", has_text="worker_auto.py").first
    assert listing.locator(".kn").first.inner_text() == "import"
    listing.get_by_role("button", name="Copy").click()
    listing.get_by_role("button", name="Copied").wait_for()
    program = lesson.evaluate("navigator.clipboard.readText()")
    assert "basic_consume" in program
    compile(program, "worker_auto.py", "exec")


def test_a_picture_plays_when_it_comes_into_view(lesson):
    assert "function playFilm" not in lesson.content(), "the pictures share one script"
    show_all(lesson)
    picture = lesson.locator(".cell_output .lk-film").first
    picture.scroll_into_view_if_needed()
    picture.get_by_role("button", name="Pause").wait_for()


def test_the_home_page_plays_a_run_and_the_search_finds_a_lesson(site, page):
    page.goto(site[1])
    page.get_by_role("button", name="Pause").wait_for()
    page.get_by_role("textbox", name="Search").fill("redelivered")
    page.keyboard.press("Enter")
    page.get_by_role("link", name="03 · ").first.click()
    page.get_by_role("heading", name="03 · ").wait_for()


def test_charts_follow_the_theme_and_fit_a_phone(lesson):
    lesson.set_viewport_size({"width": 390, "height": 800})
    lesson.emulate_media(color_scheme="dark")
    show_all(lesson)
    images = lesson.locator(".lk-chart img:visible").all()
    assert images
    for image in images:
        box = image.bounding_box()
        assert "lk-dark" in image.get_attribute("class")
        assert box["x"] + box["width"] <= 390
    lesson.get_by_role("button", name="Enlarge chart").first.click()
    assert images[0].bounding_box()["width"] >= 600
    assert lesson.evaluate("document.documentElement.scrollWidth") <= 390


def test_on_call_shows_an_example_and_how_to_run_it(site, request):
    text = (site[0] / "notebooks" / "on_call.html").read_text(encoding="utf-8")
    assert "This page shows" in text and "installing.html" in text
    if request.config.getoption("--night"):
        assert 'class="lk-film' in text


def test_the_home_page_leads_to_the_playground(site, page):
    page.goto(site[1])
    page.get_by_role("link", name="in the Playground").click()
    page.get_by_role("heading", name="Playground").wait_for()
    page.get_by_text(SCENARIOS["flood"].title).wait_for()


@pytest.mark.night
@pytest.mark.parametrize("scenario", SCENARIOS.values(), ids=SCENARIOS)
def test_the_playground_races_every_scenario_on_one_screen(site, page, scenario):
    page.goto(f"{site[1]}notebooks/playground.html#{scenario.name}")
    page.get_by_role("button", name="Run", exact=True).click()
    verdict = page.locator(".playground .pg-verdict")
    verdict.wait_for(timeout=120_000)
    assert page.locator(".pg-choices :checked").count() == len(scenario.strategies)
    offered = page.locator(".pg-choices").inner_text()
    assert all(strategy.label in offered for strategy in other_strategies(scenario))
    for part in (verdict, page.locator(".pg-controls"), page.locator(".pg-race")):
        box = part.bounding_box()
        assert box["y"] >= 0 and box["y"] + box["height"] <= 720


def test_a_lesson_that_opens_the_playground_links_to_its_scenario(site):
    links = Page(site[0] / "notebooks" / "05b_dispatch_strategies.html").links
    assert "playground.html#latency" in links


@pytest.mark.night
def test_the_lesson_on_strategies_plays_its_races(site, page):
    page.goto(f"{site[1]}notebooks/05b_dispatch_strategies.html")
    show_all(page)
    races = page.locator(".lk-film:has(.lk-live.race):visible")
    races.first.scroll_into_view_if_needed()
    races.first.get_by_role("button", name="Pause").wait_for()
    assert races.count() >= 3
