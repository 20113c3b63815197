"""A race in a real browser: its lanes share one clock, fit their room, and can be chosen by a static page."""

import pytest
from support.results.race_runs import steady_run

from labkit import live
from labkit.live import front_end

# Labels and tasks that stick out of their lane, and lanes that stick out of the picture
OUTSIDE = """() => {
  const sticksOut = (inner, outer) => {
    const [a, b] = [inner.getBoundingClientRect(), outer.getBoundingClientRect()];
    return a.left < b.left - 1 || a.right > b.right + 1 || a.top < b.top - 1 || a.bottom > b.bottom + 1;
  };
  const parts = [...document.querySelectorAll(".lk-lane .lk-stage > div > *")];
  const lanes = [...document.querySelectorAll(".lk-lane")];
  return [
    ...parts.filter((part) => sticksOut(part, part.closest(".lk-lane"))),
    ...lanes.filter((lane) => sticksOut(lane, lane.closest(".lk-picture"))),
  ].map((element) => element.className);
}"""
TWO_FRAMES = "() => new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)))"


def scrub(page, seconds):
    move = "(scrubber, seconds) => { scrubber.value = seconds; scrubber.dispatchEvent(new Event('input')); }"
    page.evaluate(TWO_FRAMES)
    page.get_by_label("Position in the run").evaluate(move, seconds)
    page.evaluate(TWO_FRAMES)


def texts(page, selector):
    return page.locator(selector).all_inner_texts()


def test_runs_from_different_times_play_on_one_clock_and_keep_their_own_histories(page, tmp_path):
    name = "<img src=x onerror=alert(1)>"
    runs = [steady_run(name, 1, start=1), steady_run("slow", 3, start=40)]
    page.goto(live.export(runs, tmp_path / "race.html").as_uri())
    page.get_by_role("button", name="Replay").wait_for()
    assert texts(page, ".lk-lane-header b") == [name, "slow"]
    assert texts(page, ".lk-status") == ["Done in 2.0 s", "Done in 6.0 s"]

    scrub(page, 3.8)
    assert texts(page, ".lk-status") == ["Done in 2.0 s", "1 of 2 done"]
    assert texts(page, ".lk-player time") == ["3.5 s"]
    page.get_by_role("group", name="slow").locator(".lk-task.done").click()
    assert "3.0 s" in page.inner_text(".lk-task-history")


def test_the_clock_of_a_sped_up_race_shows_the_workloads_own_time(page):
    page.emulate_media(reduced_motion="reduce")
    page.set_content(live.race_html([steady_run(name, 3, speed_up=3600) for name in "ab"]))
    page.locator(".lk-lane").first.wait_for()
    scrub(page, 3.8)
    assert texts(page, ".lk-player time") == ["3.5 h (sped up 3,600×)"]


@pytest.mark.parametrize(("lanes", "count"), [(3, 20), (4, 100)])
def test_lanes_with_five_workers_and_four_queues_fit_a_projector_and_a_phone(page, lanes, count):
    run = steady_run("per customer", 1, count=count, workers=5, queues=4, focus="key")
    page.emulate_media(reduced_motion="reduce")
    page.set_content(f'<body style="margin:0">{live.race_html([run] * lanes)}')
    page.locator(".lk-lane").first.wait_for()
    assert texts(page, ".lk-legend span") == ["key 0", "key 1", "key 2", "key 3"]
    for width in (840, 360):
        page.set_viewport_size({"width": width, "height": 720})
        for seconds in (1.5, 99):
            scrub(page, seconds)
            assert page.evaluate(OUTSIDE) == []
            assert page.locator(".lk-lane .lk-queue").count() == 4 * lanes
            assert width < 840 or page.locator(".lk-live").bounding_box()["height"] <= 400
        assert page.evaluate("document.documentElement.scrollWidth") <= width


def test_finished_tasks_stay_visible_in_four_lanes(page):
    page.set_viewport_size({"width": 850, "height": 720})
    page.set_content(live.race_html([steady_run("busy", 0.2, count=120, workers=4)] * 4))
    page.locator(".lk-lane").first.wait_for()
    for seconds in (0.6, 99):
        scrub(page, seconds)
        widths = page.locator(".lk-strip.tray").evaluate_all("(rows) => rows.map((row) => row.offsetWidth)")
        assert min(widths) >= (4 if seconds < 1 else 60)


def test_a_static_page_can_race_any_of_the_recorded_runs(page):
    films = live.race_films([steady_run(name, 0.1) for name in "abc"])
    page.set_content(
        f"<style>{front_end.style()}</style><script>{front_end.script('page.js')}</script>"
        '<div id="holder" style="height:500px"></div>'
    )
    start = "async ([films, options]) => { window.race = await playRace(holder, films, options); }"
    page.evaluate(start, [films, {}])
    page.evaluate(start, [[films[2], films[0]], {"start": "paused", "height": "100%"}])
    assert texts(page, ".lk-lane-header b") == ["c", "a"]
    assert texts(page, ".lk-status") == ["0 of 2 done", "0 of 2 done"]
    assert page.locator(".lk-live").bounding_box()["height"] == 500

    page.evaluate("() => { holder.addEventListener('lk-end', () => { window.ended = true; }); race.play(); }")
    page.wait_for_function("window.ended")
    assert texts(page, ".lk-status") == ["Done in 0.20 s", "Done in 0.20 s"]
