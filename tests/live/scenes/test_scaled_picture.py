"""The animated picture of runs in which a scaler starts and removes the workers."""

import pytest
from support.charts.live_frames import statuses
from support.results.made_up_shifts import CRASHED, SIGTERM, flapping, graceful, returning

from labkit import live, tasks
from labkit.live.races.race_film import lane_film, last_lane
from labkit.live.scenes.played_run import PlayedRun


def scene_at(run, second):
    played = PlayedRun(run)
    played.seek(second)
    return played.picture().scene()


@pytest.mark.parametrize(
    ("second", "expected"),
    [
        (0.5, []),
        (1.5, ["starting"] * 3),
        (7, ["working", "killed", "idle"]),
        (9, ["working", "killed", "removed"]),
        (10.5, ["working", "starting", "removed"]),
        (12, ["working", "working", "removed"]),
    ],
)
def test_a_film_shows_workers_come_go_and_return(second, expected):
    run = returning()
    lane = [scene for scene in lane_film(run)["scenes"] if scene["now"] <= second][-1]
    assert statuses(lane) == expected
    assert lane["running"]
    scene = scene_at(run, second)
    assert statuses(scene) == expected
    assert "lab" not in scene["caption"]


@pytest.mark.parametrize(
    ("how", "status"), [("stopped", "removed"), (SIGTERM, "removed"), (CRASHED, "killed")]
)
def test_a_scale_down_does_not_look_like_a_fault(how, status):
    for second in (8, 99):
        scene = scene_at(graceful(how), second)
        assert statuses(scene)[1] == status
        assert ("worker-2 was killed" in scene["caption"]) == (how == CRASHED)


def test_the_clock_keeps_the_time_of_a_run_in_which_nothing_finished():
    assert last_lane(flapping(2, 3))["now"] == 15


def test_a_live_lane_runs_before_it_has_a_worker(lab):
    view = live.RaceView()
    lanes = []
    draw = view._draw

    def keep(scene):
        lanes.extend(scene["lanes"])
        draw(scene)

    view._draw = keep
    lab.compare(["autoscale,min_workers=0,startup=1.5"], [tasks.timed(0.1)], observers=[view], loads=False)
    assert view.problem is None
    assert any(lane["running"] and statuses(lane) == ["starting"] for lane in lanes)
