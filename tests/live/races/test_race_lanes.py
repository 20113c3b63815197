"""A recorded lane shows how its strategy works and how its run ended."""

import pytest
from support.charts.live_frames import labels, statuses, workers
from support.results.race_runs import steady_run, strategy_run, team, work

from labkit import live
from labkit.charts.drawing import colours
from labkit.errors import UsageError
from labkit.ledger import Kind
from labkit.ledger.routing import Subscription
from labkit.live import front_end
from labkit.live.html_player import scenes_of
from labkit.live.races.lane_picture import LanePicture
from labkit.live.races.race_film import MAX_LANE_SCENES, lane_film, last_lane, recorded_race
from labkit.live.scenes.film import LEAD_IN
from labkit.live.scenes.scene_text import scene_text
from labkit.live.state.dispatch import MAX_COLORS, Workload
from labkit.live.state.run_state import RunState
from labkit.results.one_run.run import Run
from labkit.tasks import Task

pytestmark = pytest.mark.quick

MIXED = [
    Task("1", b"", cost=5, task_class="long"),
    Task("2", b"", cost=5, task_class="long"),
    Task("3", b"", cost=1, task_class="short"),
]


def lane_at(run, clock):
    return [scene for scene in lane_film(run)["scenes"] if scene["t"] <= LEAD_IN + clock][-1]


def saved(run, folder):
    return Run.load(run.save(folder / "run.jsonl"))


def test_every_film_starts_at_its_first_task():
    early = lane_film(steady_run("early", 2, start=1))["scenes"]
    late = lane_film(steady_run("late", 2, start=50))["scenes"]
    assert [scene["t"] for scene in early] == [scene["t"] for scene in late] == [0, 0.3, 2.3, 4.3]
    assert [scene["status"] for scene in late] == [
        "0 of 2 done",
        "0 of 2 done",
        "1 of 2 done",
        "Done in 4.0 s",
    ]


def test_a_long_run_has_a_limited_number_of_scenes():
    assert len(lane_film(steady_run("long", 1, count=400))["scenes"]) <= MAX_LANE_SCENES + 2


def test_a_saved_priority_queue_shows_its_tasks_in_delivery_order(tmp_path):
    events = work("1", "worker-1", 0, 5) + work("3", "worker-1", 5, 6) + work("2", "worker-1", 6, 11)
    run = strategy_run("priority", MIXED, team(1), events, priorities={"3": 5}, focus="class")
    run = saved(run, tmp_path)
    (queue,) = lane_at(run, 1)["queues"]
    assert (queue["name"], labels(queue["tokens"]), queue["strip"]) == ("tasks", ["3", "2"], "cb")
    assert lane_film(run)["legend"] == ["long", "short"]
    assert last_lane(run)["finding"] == "short tasks took 6.0 s"


def test_the_playback_of_a_saved_run_connects_workers_to_all_of_their_queues(tmp_path):
    crew = {**team(1, "lane-1/short"), "worker-2": Subscription("", 1, ("lane-1/long", "lane-1/short"))}
    queue_of = {task.id: f"lane-1/{task.task_class}" for task in MIXED}
    run = strategy_run("reserved", MIXED, crew, work("1", "worker-2", 0, 5), queue_of=queue_of)
    scene = scenes_of(saved(run, tmp_path))[-1]
    assert {queue["name"]: labels(queue["tokens"]) for queue in scene["queues"]} == {
        "long": ["2"],
        "short": ["3"],
    }
    assert [worker["queues"] for worker in scene["workers"]] == [[1], [0, 1]]


def test_queues_beyond_the_fourth_are_counted_together():
    lane = lane_at(steady_run("per customer", 1, count=24, queues=12), 0)
    counts = {queue["name"]: queue["count"] for queue in lane["queues"]}
    assert counts == {"key 0": 1, "key 1": 2, "key 2": 2, "9 more queues": 18}


def test_standby_consumers_are_marked_until_they_take_over():
    events = [*work("1", "worker-1", 0, 1), (2, Kind.CRASHED, None, "worker-1", None)]
    events += work("2", "worker-3", 3, 4) + work("3", "worker-3", 5, 6)
    arguments = {"tasks": {"x-single-active-consumer": True}}
    run = strategy_run("single", MIXED, team(3), events, queue_arguments=arguments)
    assert statuses(lane_at(run, 1.5)) == ["idle", "standby", "standby"]
    assert statuses(lane_at(run, 4.5)) == ["crashed", "standby", "idle"]
    assert "standby" not in statuses(lane_at(strategy_run("shared", MIXED, team(3), events), 1.5))


def test_what_sets_a_worker_apart_is_noted():
    crew = {
        "Ada": Subscription("q", 1, priority=10),
        "Ben": Subscription("q", 0, polls=True),
        "Cy": Subscription("q", 1),
    }
    events = [*work("1", "Ada", 0, 5), (2, Kind.CONNECTED, None, "Dee", "manual")]
    run = strategy_run("mixed", MIXED, crew, events)
    for name, speed in [("Ada", 1), ("Cy", 0.2)]:
        run.ledger.routing.roster.amend(name, kind="thread", speed=speed)
    notes = {name: worker["note"] for name, worker in workers(last_lane(run)).items()}
    assert notes == {"Ada": "priority 10", "Ben": "polls", "Cy": "0.2× speed", "Dee": "joined"}


def test_a_lane_with_lost_or_stranded_tasks_is_not_called_done():
    events = [*work("1", "worker-1", 0, 2), (3, Kind.LOST, "2", None, None)]
    lane = last_lane(strategy_run("unsafe", MIXED, team(1), events, focus="class"))
    assert (lane["phase"], lane["status"]) == ("trouble", "Ended at 2.0 s, 1 lost, 1 stranded")
    assert lane["finding"] == "", "the waits of a few tasks would flatter it"


def test_a_lane_that_broke_the_order_says_so_as_soon_as_its_last_task_is_done():
    tasks = [Task(number, b"", cost=1, key="acme") for number in "12"]
    events = work("1", "worker-1", 0, 2) + work("2", "worker-2", 0, 1)
    run = strategy_run("any", tasks, team(2), events, focus="order")
    state = RunState(run.ledger)
    state.read()
    live_lane = LanePicture(state, Workload(tasks, "order"), now=3.0, title="any").lane()
    for lane in (live_lane, last_lane(run)):
        assert (lane["phase"], lane["status"]) == ("flawed", "Done in 2.0 s, 1 out of order")
    assert last_lane(steady_run("in order", 1, focus="order"))["phase"] == "done"


def test_a_sped_up_run_is_shown_in_the_workloads_own_units():
    events = work("1", "worker-1", 0, 5) + work("3", "worker-1", 5, 6) + work("2", "worker-1", 6, 12)
    run = strategy_run("priority", MIXED, team(1), events, focus="class", speed_up=600)
    lane = lane_film(run)["scenes"][-1]
    assert (lane["status"], lane["finding"]) == ("Done in 2.0 h", "short tasks took 60.0 min")
    assert (lane["now"], lane["speedUp"]) == (12, 600)
    assert "real time" in lane["histories"][0][1]
    assert "2.0 h" in scenes_of(run)[-1]["caption"]
    assert "600×" in scene_text(recorded_race([run])[0])


def test_groups_have_the_colors_of_the_charts():
    assert len(colours.SERIES) == MAX_COLORS
    for number, color in enumerate(colours.SERIES, start=1):
        assert f"--lk-group-{number}: {color};" in front_end.style()
    tasks = [Task(str(number), b"", key=key) for number, key in enumerate("cabcdefgh")]
    workload = Workload(tasks, "order")
    assert workload.legend == ["c", "a", "b", "d", "e", "f", "2 others"]
    assert [workload.group(task.id) for task in tasks] == [1, 2, 3, 1, 4, 5, 6, 7, 7]
    assert Workload(tasks, "time").legend == []


def test_a_terminal_gets_a_race_as_text(capsys):
    about = {"title": "Two tasks", "focus": "order"}
    live.playback([steady_run("fast", 1, workers=2, **about), steady_run("slow", 3, **about)])
    assert [" ".join(line.split()) for line in capsys.readouterr().out.splitlines()] == [
        "Two tasks",
        "fast ██████████ Done in 1.0 s",
        "all in order; per worker: 1 1",
        "slow ██████████ Done in 6.0 s",
        "all in order; per worker: 2",
    ]


@pytest.mark.parametrize(
    ("call", "message"),
    [
        (lambda: live.race_html([]), "no runs"),
        (lambda: live.race_html("run.jsonl"), "Expected several runs"),
        (lambda: live.race_films([3]), "Expected a run, got 3"),
        (lambda: live.race_html([steady_run("a", 1)], height="tall"), "height"),
        (lambda: live.RaceView(faults=["dance"]), "no fault named 'dance'"),
    ],
)
def test_bad_arguments_are_refused(call, message):
    with pytest.raises(UsageError, match=message):
        call()
