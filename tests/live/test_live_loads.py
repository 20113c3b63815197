"""The scrolling load chart: what a frame holds, and how a browser draws it."""

import io
import itertools
import json

import pytest
from PIL import Image, ImageColor
from support.loads.sampled_runs import GONE, SILENT, crash, crowd, no_limit, sampled, swamped

from labkit.charts.worker_loads.loads_panel import OWN, UNACKED
from labkit.errors import UsageError
from labkit.live import front_end
from labkit.live.live_loads import HEAT_MAP_HOLD, LiveLoads, loads_frame
from labkit.loads import Load, Loads, Sample
from labkit.loads.levels import level_limits, level_shades
from labkit.loads.series import LoadSeries


def names(frame):
    return [lane["name"] for lane in frame["workers"]]


def test_the_lanes_are_the_curves_of_the_series():
    loads = no_limit().loads
    frame = loads_frame(loads, window=30, max_lanes=8)
    series = LoadSeries(loads, loads.samples[0].time, scrolls=True)
    assert names(frame) == ["Ada", "Ben"]
    for lane in frame["workers"]:
        curve = series.workers[lane["name"]]
        durations = [(pytest.approx(step.end - step.start), step.value) for step in curve.steps]
        assert [(end - start, value) for start, end, value in lane["steps"]] == durations
        assert lane["steps"][-1][1] == loads.samples[-1].time
    assert frame["top"] == 8 and not frame["levels"]


def test_a_frame_has_only_the_window_however_long_the_history_is():
    loads = sampled(Ada=[1 + second % 3 for second in range(1000)]).loads
    (lane,) = loads_frame(loads, window=20, max_lanes=8)["workers"]
    assert 20 <= loads.samples[-1].time - lane["steps"][0][0] <= 23
    assert lane["current"] == 1


def test_a_worker_that_left_keeps_its_lane_until_it_has_scrolled_out():
    ben = loads_frame(crash().loads, window=30, max_lanes=8)["workers"][1]
    assert ben["gone"] >= ben["steps"][-1][1] and ben["current"] is None
    assert names(loads_frame(crash().loads, window=2, max_lanes=8)) == ["Ada"]


@pytest.mark.parametrize(("workers", "is_heat_map"), [(8, False), (9, True), (200, True)])
def test_every_worker_has_a_row_and_a_large_team_is_a_heat_map(workers, is_heat_map):
    frame = loads_frame(crowd(workers).loads, window=30, max_lanes=8)
    assert names(frame) == [f"worker-{number}" for number in range(workers)]
    limits = [level["limit"] for level in frame["levels"]]
    assert limits == (level_limits(workers - 1) if is_heat_map else [])


@pytest.mark.parametrize(
    ("load", "ready", "top", "is_heat_map"),
    [(1, 20, 20, False), (1, 21, 21, True), (50, 200, 200, False), (50, 201, 201, True), (50, 3, 50, False)],
)
def test_a_queue_that_would_flatten_the_workers_makes_a_heat_map(load, ready, top, is_heat_map):
    frame = loads_frame(sampled(Ada=[load] * 5, Ben=[1] * 5, ready=[ready] * 5).loads, window=30, max_lanes=8)
    assert (frame["top"], bool(frame["levels"])) == (top, is_heat_map)


def test_the_form_does_not_flicker_while_the_queue_hovers_around_the_limit():
    ready = [21, 20, 20, 20, 20, 20] * 4 + [0] * 20
    chart = LiveLoads(window=1)
    forms = []
    for seconds in range(1, len(ready)):
        chart.update(sampled(Ada=[1] * seconds, Ben=[1] * seconds, ready=ready).loads)
        forms.append(bool(chart.frame["levels"]))
    chart.close()
    assert [form for form, _ in itertools.groupby(forms)] == [True, False]
    assert sum(forms) <= 24 + HEAT_MAP_HOLD


def test_a_lane_is_marked_while_an_automatic_delivery_is_in_the_window():
    counts = [0, 0, 4, 4, 9, *[9] * 20]
    samples = [
        Sample(second, (Load("Ada", count, automatic=count),), 0, 0) for second, count in enumerate(counts)
    ]
    assert loads_frame(Loads(samples=samples), window=30, max_lanes=8)["workers"][0]["automatic"] == 4
    assert loads_frame(Loads(samples=samples), window=10, max_lanes=8)["workers"][0]["automatic"] is None


def test_it_starts_empty_and_ignores_updates_once_closed():
    chart = LiveLoads()
    chart.update(Loads())
    chart.close()
    chart.close()
    chart.update(no_limit().loads)
    assert chart.frame["workers"] == []
    with pytest.raises(UsageError):
        LiveLoads(window=0)


def show(page, frame):
    script = front_end.script("loads_chart.js")
    style = front_end.style() + front_end.read("loads_chart.css")
    page.set_content(f"<style>{style}</style><script>{script}</script>")
    page.evaluate("window.chart = new LoadsChart(document.body)")
    page.evaluate("(frame) => chart.show(frame)", json.loads(json.dumps(frame)))


def test_a_browser_scrolls_the_lanes_and_hatches_the_time_without_samples(page):
    chart = LiveLoads(window=20)
    chart.update(sampled(**{"<i>Ada</i>": [3] * 30}).loads)
    chart.close()
    show(page, {**chart.frame, "overdue": 3600})
    lane = page.locator(".lk-load-lane").last
    assert lane.locator(".lk-load-name").inner_text() == "<i>Ada</i>"
    assert lane.locator(".lk-load-current").inner_text() == "3"
    assert lane.locator(".lk-load-gaps div").count() == 0

    page.goto("about:blank")
    show(page, {**chart.frame, "age": 5})
    assert lane.locator(".lk-load-current").inner_text() == "?"
    width = lane.locator(".lk-load-gaps div").bounding_box()["width"]
    page.wait_for_function(
        "(was) => document.querySelector('.lk-load-gaps div').offsetWidth > was + 2", arg=width
    )


def test_a_browser_draws_an_own_queue_as_the_still_chart_does(page):
    chart = LiveLoads(window=6)
    chart.update(swamped().loads, final=True)
    chart.close()
    show(page, chart.frame)
    ada, ben = page.locator(".lk-load-lane").all()
    measure = "(path) => [path.getBBox().height, getComputedStyle(path).fill]"
    held, amber = ada.locator("path.unacked").evaluate(measure)
    load, blue = ada.locator("path.own").evaluate(measure)
    assert load / held == pytest.approx(9, rel=0.02)
    assert list(map(ImageColor.getrgb, (amber, blue))) == list(
        map(ImageColor.getrgb, (UNACKED.colour, OWN.colour))
    )
    assert ada.locator(".lk-load-scale span").all_inner_texts() == ["9", "0"]
    assert ben.locator(".zero").inner_text() == "no load"


@pytest.mark.parametrize("workers", [16, 200])
def test_a_browser_tells_loads_zero_missing_data_and_absence_apart_in_a_heat_map(page, workers):
    courses = {f"worker-{number}": [1] * 12 for number in range(workers)}
    courses["worker-4"] = [3] * 12
    courses["worker-6"] = [0] * 12
    courses["worker-8"] = [SILENT] * 12
    courses["worker-10"] = [1] * 4 + [GONE] * 8
    chart = LiveLoads(window=10)
    chart.update(sampled(ready=[500] * 12, **courses).loads, final=True)
    chart.close()
    page.set_viewport_size({"width": 1280, "height": 720})
    show(page, chart.frame)
    picture = Image.open(io.BytesIO(page.screenshot())).convert("RGB")
    rows = page.locator(".heat .lk-load-plot")

    def colors(row):
        box = rows.nth(row).bounding_box()
        return {picture.getpixel((x, int(box["y"] + box["height"] / 2))) for x in range(900, 920)}

    lightest, _, darkest = map(ImageColor.getrgb, level_shades(level_limits(3)))
    assert rows.count() == workers
    assert (colors(2), colors(4)) == ({lightest}, {darkest})
    assert {(0, 0, 0), (255, 255, 255)} <= colors(10)
    # The browser dithers a mixed color.
    assert all(230 < min(color) <= max(color) < 240 for color in colors(6))
    assert min(colors(8))[0] < 220 and max(colors(8)) == (255, 255, 255)
    assert page.locator(".heat .lk-load-absences div").count() == 1
    assert page.locator(".lk-load-scale span").all_inner_texts() == ["500", "0"]
    assert page.locator(".lk-loads").bounding_box()["height"] < 600
    boxes = [name.bounding_box() for name in page.locator(".heat:not(.unlabeled) .lk-load-name").all()]
    assert len(boxes) >= 16
    assert all(upper["y"] + upper["height"] <= lower["y"] for upper, lower in itertools.pairwise(boxes))


@pytest.mark.parametrize(("afterward", "absent_seconds"), [(GONE, 8), (1, 5)])
def test_a_browser_marks_and_explains_the_time_in_which_a_worker_was_away(page, afterward, absent_seconds):
    chart = LiveLoads(window=10)
    chart.update(sampled(Ada=[1] * 4 + [GONE] * 5 + [afterward] * 3).loads, final=True)
    chart.close()
    show(page, chart.frame)
    lane = page.locator(".lk-load-lane").last
    mark, plot = (lane.locator(part).bounding_box() for part in (".lk-load-absences div", ".lk-load-plot"))
    assert 10 * mark["width"] / plot["width"] == pytest.approx(absent_seconds, abs=0.1)
    assert lane.locator(".lk-load-gaps div").count() == 0 and "✕" not in lane.inner_text()
    assert page.locator(".lk-load-legend .absent").is_visible()


def test_a_browser_changes_the_form_and_back(page):
    show(page, {})
    for workers, heat_rows in [(2, 0), (12, 12), (9, 9), (3, 0)]:
        frame = {**loads_frame(crowd(workers).loads, window=10, max_lanes=8), "age": 0, "final": True}
        page.evaluate("(frame) => chart.show(frame)", frame)
        assert page.locator(".lk-load-name").all_inner_texts()[1:] == names(frame)
        assert page.locator(".heat").count() == heat_rows


@pytest.mark.parametrize("bands", [0, 1])
def test_the_legend_has_brief_tasks_only_if_the_chart_does(page, bands):
    loads = sampled(Ada=[0] * 10).loads
    chart = LiveLoads(window=20)
    chart.update(loads, final=True)
    chart.close()
    end = loads.samples[-1].time
    (lane,) = chart.frame["workers"]
    show(page, {**chart.frame, "workers": [{**lane, "brief": [[end - 3, end - 1]] * bands}]})
    assert page.locator(".lk-load-brief div").count() == bands
    assert page.locator(".lk-load-legend .brief:visible").count() == bands
