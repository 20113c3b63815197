"""The scrolling load chart: what a frame holds, and how a browser draws it."""

import json

import pytest
from PIL import ImageColor
from support.sampled_runs import crash, crowd, no_limit, sampled, swamped

from labkit.charts.loads_panel import OWN, UNACKED
from labkit.errors import UsageError
from labkit.live import front_end
from labkit.live.live_loads import LiveLoads, loads_frame
from labkit.loads import Load, Loads, Sample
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
        assert lane["top"] == 8


def test_a_frame_has_only_the_window_however_long_the_history_is():
    loads = sampled(Ada=[1 + second % 3 for second in range(1000)]).loads
    (lane,) = loads_frame(loads, window=20, max_lanes=8)["workers"]
    assert 20 <= loads.samples[-1].time - lane["steps"][0][0] <= 23
    assert lane["current"] == 1


def test_a_worker_that_left_keeps_its_lane_until_it_has_scrolled_out():
    ben = loads_frame(crash().loads, window=30, max_lanes=8)["workers"][1]
    assert ben["gone"] >= ben["steps"][-1][1] and ben["current"] is None
    assert names(loads_frame(crash().loads, window=2, max_lanes=8)) == ["Ada"]


def test_of_200_workers_the_busiest_get_lanes_and_the_rest_are_added_up():
    frame = loads_frame(crowd(200).loads, window=30, max_lanes=8)
    assert names(frame)[:-1] == [f"worker-{number}" for number in range(192, 200)]
    assert frame["workers"][-1]["top"] == sum(range(192))


def test_equally_busy_workers_keep_their_lanes():
    loads = sampled(Ada=[1] * 9, Ben=[1] * 9, Cy=[1] * 9).loads
    assert names(loads_frame(loads, window=30, max_lanes=1, shown=["Cy"]))[0] == "Cy"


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
    page.evaluate("(frame) => new LoadsChart(document.body).show(frame)", json.loads(json.dumps(frame)))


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
