"""The website's Playground page replays recorded scenarios without a broker, even from a file:// address."""

import html
import shutil
from dataclasses import replace
from pathlib import Path

import pytest
from playwright.sync_api import expect
from support.browser.accessibility import violations

from labkit import tasks
from labkit.compare import SCENARIOS, STRATEGIES, RaceObserver, Strategy
from labkit.teaching.site.playground import record, write_scenario
from labkit.teaching.site.playground.recording import other_strategies
from labkit.teaching.site.website import build_pages

PATIENCE = 60_000  # milliseconds
MARKUP_IN_NAME = Strategy(prefetch=2, name="<i>two</i> at a time")
TINY = replace(
    SCENARIOS["uneven"],
    title="Tiny <b>&</b> $quick$",
    question='Who is "first" <here>?',
    description="4 tasks arrive at once for 2 workers.",
    make_tasks=lambda: [tasks.timed(0.5, key=key) for key in "abab"],
    strategies=(STRATEGIES["round-robin"], MARKUP_IN_NAME),
    speeds=(1.0, 1.0),
)
SECOND = replace(TINY, name="flood", title="Second", question="Another?", strategies=(MARKUP_IN_NAME,))
REFUSED = [STRATEGIES["priority-queue"], STRATEGIES["reserved-workers"]]  # because all tasks are alike


class RaceSizes(RaceObserver):
    def __init__(self):
        self.sizes = []

    def race_begins(self, race):
        self.sizes.append(len(race.lanes))


@pytest.fixture(scope="module")
def races(shared_lab):
    observer = RaceSizes()
    shared_lab.race_observers.append(observer)
    return observer


@pytest.fixture(scope="module")
def recording(shared_lab, races):
    return record(shared_lab, TINY)


@pytest.fixture(scope="module")
def website(recording, tmp_path_factory):
    """The folder of a website that has only the Playground page, with two scenarios."""
    root = tmp_path_factory.mktemp("playground")
    write_scenario(recording, root / "recordings")
    write_scenario(replace(recording, scenario=SECOND), root / "recordings")
    (root / "source" / "notebooks").mkdir(parents=True)
    (root / "source" / "index.md").write_text("# Home\n```{toctree}\nnotebooks/playground\n```", "utf-8")
    assert build_pages(root / "source", root / "recordings", root / "site")
    return root / "site"


def address(website):
    return (website / "notebooks" / "playground.html").as_uri()


@pytest.fixture
def playground(website, page):
    """The browser on the Playground page, with its first scenario loaded."""
    errors = []
    page.on("pageerror", lambda error: errors.append(error))
    page.goto(address(website))
    expect(run_button(page)).to_be_enabled(timeout=PATIENCE)
    yield page
    assert errors == []


def run_button(page):
    return page.get_by_role("button", name="Run", exact=True)


def checkbox(page, strategy):
    return page.get_by_role("checkbox", name=strategy.label, exact=True)


def verdict(page):
    return page.locator(".playground .pg-verdict")


def test_every_strategy_is_recorded_or_refused_and_at_most_four_race(recording, races):
    assert list(recording.results)[:2] == list(TINY.strategies)
    assert list(recording.refusals) == REFUSED
    assert {*recording.results, *recording.refusals} == {*STRATEGIES.values(), MARKUP_IN_NAME}
    assert races.sizes == [2, 4, 4, 1]
    for strategy, result in recording.results.items():
        assert (result.name, result.done) == (strategy.label, 4)


def test_scalers_are_recorded_next_to_two_fixed_teams():
    assert other_strategies(SCENARIOS["autoscale"]) == [STRATEGIES["round-robin"], STRATEGIES["prefetch"]]


@pytest.mark.night
def test_a_note_about_one_strategy_stays_out_of_the_others_verdicts(lab):
    # These tasks differ but have no priorities, so the priority queue makes some up.
    uneven = replace(TINY, make_tasks=lambda: [tasks.timed(cost, key="a") for cost in (0.5, 1)])
    recording = record(lab, uneven)
    assert "had no priorities" in recording.comparison([STRATEGIES["priority-queue"]]).table(1000)
    others = [strategy for strategy in recording.results if strategy not in REFUSED]
    assert "had no priorities" not in recording.comparison(others).table(1000)


def test_the_race_the_verdict_and_the_numbers_are_those_of_the_picked_strategies(playground, recording):
    page = playground
    assert page.locator(".pg-question").inner_text() == TINY.question
    assert page.locator(".pg-choices label:has(:checked)").all_inner_texts() == [
        strategy.label for strategy in TINY.strategies
    ]
    picked = [MARKUP_IN_NAME, STRATEGIES["single-active-consumer"], STRATEGIES["polling"]]
    checkbox(page, STRATEGIES["round-robin"]).uncheck()
    for strategy in reversed(picked):
        checkbox(page, strategy).check()
    assert not verdict(page).is_visible()

    run_button(page).click()
    verdict(page).wait_for(timeout=PATIENCE)

    comparison = recording.comparison(picked)
    assert verdict(page).text_content() == comparison.text
    assert "focus argument" not in verdict(page).text_content()
    pictures = page.locator(".pg-race").inner_text()
    assert [strategy for strategy in recording.results if strategy.label in pictures] == picked
    for row, line in zip(comparison.rows, page.locator(".pg-numbers tbody tr").all(), strict=True):
        assert line.locator("th, td").all_inner_texts() == [row.heading, *row.texts]
    assert page.locator(".pg-bar").first.is_visible()
    script = page.locator(".pg-code").inner_text()
    compile(script, "race.py", "exec")
    assert all(strategy.code() in script for strategy in picked)
    for part in (verdict(page), page.locator(".pg-controls"), page.locator(".pg-race")):
        box = part.bounding_box()
        assert box["y"] >= 0 and box["y"] + box["height"] <= 720

    checkbox(page, STRATEGIES["polling"]).uncheck()
    assert not verdict(page).is_visible()
    assert not page.locator(".pg-numbers").is_visible()


def test_the_verdict_waits_for_the_end_of_the_race_unless_the_reader_skips_it(playground):
    page = playground
    # With its clock stopped, the race can't end on its own.
    page.clock.install(time=0)
    page.clock.pause_at(3600)
    run_button(page).press("Enter")
    skip = page.get_by_role("button", name="Skip to the result")
    skip.wait_for()
    assert not verdict(page).is_visible()
    skip.press("Enter")
    assert verdict(page).is_visible()
    assert page.get_by_role("status").last.text_content() == verdict(page).text_content()
    expect(run_button(page)).to_be_focused()


def test_one_to_four_strategies_can_be_picked_and_a_refused_one_says_why(playground, recording):
    page = playground
    checkbox(page, STRATEGIES["prefetch"]).check()
    checkbox(page, STRATEGIES["polling"]).check()
    assert checkbox(page, STRATEGIES["queue-per-worker"]).is_disabled()
    for strategy in (*TINY.strategies, STRATEGIES["prefetch"], STRATEGIES["polling"]):
        checkbox(page, strategy).uncheck()
    assert checkbox(page, STRATEGIES["queue-per-worker"]).is_enabled()
    assert run_button(page).is_disabled()
    assert page.locator(".pg-status").inner_text() == "Pick at least one strategy."
    refusal = page.locator(".pg-refused", has_text=REFUSED[0].label)
    refusal.locator("summary").click()
    assert recording.refusals[REFUSED[0]] in refusal.inner_text()


def test_a_link_picks_a_scenario_and_only_that_one_is_loaded(website, page):
    requests = []
    page.on("request", lambda request: requests.append(request.url))
    page.goto(f"{address(website)}#flood")
    expect(run_button(page)).to_be_enabled(timeout=PATIENCE)
    assert page.locator(".pg-question").inner_text() == SECOND.question
    assert not any("/uneven/" in url for url in requests)

    page.get_by_role("radio", name=SECOND.title).press("ArrowUp")
    expect(checkbox(page, STRATEGIES["round-robin"])).to_be_checked(timeout=PATIENCE)
    assert page.url.endswith("#uneven")
    assert all(url.startswith((website.as_uri(), "data:", "blob:")) for url in requests)


def test_charts_can_be_downloaded_and_the_pika_lines_are_one_click_away(playground, recording):
    page = playground
    chart = page.locator(".pg-saved-chart").first
    chart.locator("summary").click()
    downloads = {}
    for suffix in ("PNG", "SVG"):
        with page.expect_download(timeout=PATIENCE) as download:
            chart.get_by_text(f"Download {suffix}").click()
        assert download.value.suggested_filename == f"uneven-verdict.{suffix.lower()}"
        downloads[suffix] = Path(download.value.path()).read_bytes()
    assert downloads["PNG"].startswith(b"\x89PNG")
    assert TINY.title in html.unescape(downloads["SVG"].decode())

    polling = STRATEGIES["polling"]
    details = page.locator(".pg-strategy", has=page.get_by_text(polling.label, exact=True))
    details.locator("summary").click()
    assert polling.summary in details.inner_text()
    assert details.locator("pre").inner_text().strip() == polling.pika_code().strip()
    assert f"Recorded on RabbitMQ {recording.version}" in page.locator(".pg-details").inner_text()


def test_it_works_on_a_phone_in_the_dark_theme_with_reduced_motion(playground):
    page = playground
    page.set_viewport_size({"width": 360, "height": 740})
    page.emulate_media(color_scheme="dark", reduced_motion="reduce")
    run_button(page).press("Enter")
    verdict(page).wait_for(timeout=PATIENCE)
    page.locator(".pg-saved-chart summary").first.click()
    expect(page.locator(".lk-chart .lk-dark").first).to_be_visible(timeout=PATIENCE)
    assert not page.locator(".lk-chart .lk-light").first.is_visible()
    assert page.evaluate("document.documentElement.scrollWidth") <= 360


def test_it_is_accessible_before_and_after_a_race(playground):
    page = playground
    assert violations(page) == []
    run_button(page).click()
    verdict(page).wait_for(timeout=PATIENCE)
    page.evaluate("document.querySelectorAll('article details').forEach(fold => fold.open = true)")
    assert violations(page) == []


def test_a_missing_recording_is_reported_and_the_other_scenarios_still_work(website, page, tmp_path):
    copy = shutil.copytree(website, tmp_path / "site", ignore=shutil.ignore_patterns("uneven"))
    page.goto(address(copy))
    expect(page.locator(".pg-status")).to_contain_text("couldn't be loaded", timeout=PATIENCE)
    page.get_by_role("radio", name=SECOND.title).check()
    expect(run_button(page)).to_be_enabled(timeout=PATIENCE)


def test_without_javascript_each_verdict_is_text(website, browser, recording):
    with browser.new_context(java_script_enabled=False) as context:
        page = context.new_page()
        page.goto(address(website))
        assert not run_button(page).is_visible()
        for scenario in (TINY, SECOND):
            text = page.locator(f"#{scenario.name}").inner_text()
            assert scenario.title in text
            assert recording.comparison(scenario.strategies).text in text
