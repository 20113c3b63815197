"""The live view shows what the ledger records, costs little, and rests on the result."""

import json
import re
import subprocess
import sys
from importlib import import_module
from types import SimpleNamespace

import pytest
from support.charts.live_frames import Replay, bins, labels, looks, statuses, workers
from support.results import tapped_runs
from support.results.made_up_runs import done, ledger_of, some_history
from support.runner.threads import new_threads
from support.waiting import FOREVER, until

from labkit import live, tasks
from labkit.charts.drawing.chart_input import chart_inputs
from labkit.errors import SavedRunError, UsageError
from labkit.ledger import Kind, Ledger, ledger_file
from labkit.live.display import TerminalView
from labkit.live.html_player import scenes_of
from labkit.live.scenes.film import LINGER, MAX_SCENES, Film, SceneStore
from labkit.live.scenes.picture import Picture
from labkit.live.scenes.scene_text import scene_text, still
from labkit.live.state.run_state import RunState
from labkit.results.one_run.run import Run
from labkit.results.one_run.run_upgrade import upgrade_entries

TIMEOUT = 60  # seconds, generous for a busy machine
SECONDS_PER_DOT = 0.05  # in the shared lab


def picture_of(ledger, until=None, now=1.0, **more):
    """Return the picture of a ledger, in which every worker has done half of its task."""
    state = RunState(ledger)
    state.read(until)
    return Picture(state, now=until or now, pace=lambda _: (0.5, 1.0), **more)


def scene_of(ledger, **more):
    return picture_of(ledger, **more).scene()


# ---------------------------------------------------------------- workers whose work is not seen


def test_a_worker_that_may_work_in_parallel_is_not_said_to_work_on_any_one_task():
    scene = scene_of(tapped_runs.several(), until=2.5)
    celery = workers(scene)["celery"]
    assert (celery["finished"], celery["word"], celery["current"]) == (2, "acknowledged", None)
    assert labels(celery["buffer"]) == ["#3", "#4", "#5", "#6"]


def test_the_current_task_of_a_worker_with_prefetch_one_is_shown():
    scene = scene_of(tapped_runs.killed(), until=2.5)
    assert looks(scene) == {"#1": "done", "#2": "done", "#3": "work", "#4": "work"}
    assert scene["say"] == "2 of 4 tasks acknowledged, 0 queued, 2 with workers."
    later = scene_of(tapped_runs.killed(), until=3.5)
    assert later["say"].endswith("worker.py 2 disconnected unexpectedly."), (
        "the tap can't know that it crashed"
    )


def test_tasks_with_automatic_acknowledgement_are_only_said_to_be_handed_over():
    scene = scene_of(tapped_runs.handed_over(), now=9, final=True)
    assert {look.split()[0] for look in looks(scene).values()} == {"handed"}
    assert "all 14 tasks were handed over (outcome unknown)" in scene["caption"]


@pytest.mark.parametrize("run", tapped_runs.ALL)
def test_every_moment_of_a_run_of_foreign_workers_can_be_described(run):
    for scene in scenes_of(Run("foreign", run())):
        assert scene_text(scene)
        assert scene["caption"].endswith(".")


# ---------------------------------------------------------------- the picture says what the ledger says


@pytest.mark.parametrize("seed", range(12))
def test_the_picture_always_has_the_counts_of_the_ledger(seed):
    ledger = Ledger()
    state = RunState(ledger)
    for move, _ in enumerate(some_history(seed, ledger)):
        if move % 7 == 0:
            state.read()
            counts = ledger.counts()
            assert state.counts() == [number for _, number in counts.by_outcome()]
            assert state.done_twice == counts.done_twice
            # The tasks of each worker, too.
            assert [list(worker.held) for worker in state.workers] == [
                list(worker.held) for worker in ledger.worker_records().values()
            ]


def test_a_long_queue_is_counted_in_full_and_drawn_from_its_head():
    (queue,) = scene_of(ledger_of(tasks.equal(500)))["queues"]
    assert queue["count"] == 500
    assert labels(queue["tokens"])[:2] == ["1", "2"]
    assert len(queue["tokens"]) < 100


def test_a_broker_that_is_down_is_shown_and_described():
    ledger = ledger_of(tasks.equal(200), (Kind.BROKER_DOWN, None, None))
    scene = scene_of(ledger)
    assert scene["down"]
    assert "RabbitMQ is down." in scene["say"]
    ledger.record(Kind.BROKER_UP)
    assert not scene_of(ledger)["down"]


def test_lost_rejected_dead_lettered_and_unroutable_tasks_are_told_apart():
    events = [(Kind.CONNECTED, None, "w"), (Kind.LOST, 1, None), (Kind.RETURNED, 2, None)]
    events += [(Kind.DELIVERED, 3, "w"), (Kind.DEAD_LETTERED, 3, "w")]
    events += [(Kind.DELIVERED, 4, "w"), (Kind.REJECTED, 4, "w")]
    scene = scene_of(ledger_of(tasks.equal(6), *events), final=True)
    assert bins(scene) == {"Lost": ["1"], "Returned": ["2"], "Dead-lettered": ["3"], "Rejected": ["4"]}
    assert workers(scene)["w"]["nacks"] == 2
    assert scene["caption"] == (
        "2 of 6 tasks were lost, 1 was dead-lettered, 1 was unroutable and 2 were still queued;"
        " task 4 was rejected and discarded."
    )


def test_requeued_tasks_are_marked():
    events = (Kind.CONNECTED, None, "w"), (Kind.DELIVERED, 1, "w"), (Kind.CRASHED, None, "w")
    assert looks(scene_of(ledger_of(tasks.equal(2), *events))) == {"1": "ready again", "2": "ready"}


def test_a_worker_that_never_acknowledges_keeps_its_tasks_in_the_picture():
    events = (Kind.CONNECTED, None, "w"), *done("w", 1), *done("w", 2)
    assert looks(scene_of(ledger_of(tasks.equal(2), *events))) == {"1": "unacked", "2": "unacked"}


def test_the_result_says_who_did_what():
    events = [(Kind.CONNECTED, None, name) for name in ("Ada", "Ben", "Cleo")]
    for worker, task in (("Ada", 1), ("Ben", 2), ("Ada", 3)):
        events += done(worker, task, Kind.ACKNOWLEDGED)
    scene = scene_of(ledger_of(tasks.equal(3), *events), final=True)
    assert [labels(worker["tray"]) for worker in scene["workers"]] == [["1", "3"], ["2"], []]
    assert re.fullmatch(
        r"All 3 tasks were done in .*s: 2 by Ada, 1 by Ben and none by Cleo\.", scene["caption"]
    )


def test_a_task_that_was_done_twice_is_shown_with_both_workers():
    events = [(Kind.CONNECTED, None, "Ada"), (Kind.CONNECTED, None, "Ben")]
    events += [*done("Ada", 1), (Kind.CRASHED, None, "Ada"), *done("Ben", 1, Kind.ACKNOWLEDGED)]
    scene = scene_of(ledger_of(tasks.equal(1), *events), final=True)
    assert ["twice" in worker["tray"][0].look for worker in scene["workers"]] == [True, True]
    assert re.fullmatch(
        r"After Ada crashed, the only task was done in .*s; task 1 was done twice\.", scene["caption"]
    )


# ---------------------------------------------------------------- the film


def test_a_film_runs_in_real_time_but_skips_the_waiting_before_and_after_the_work():
    events = [(0, Kind.CONNECTED, None, "w", "manual"), (100, Kind.PUBLISHED, "t", None, None)]
    events += [(101, kind, "t", "w", None) for kind in (Kind.DELIVERED, Kind.STARTED)]
    events += [(110, kind, "t", "w", None) for kind in (Kind.FINISHED, Kind.ACKNOWLEDGED)]
    scenes = scenes_of(Run("slow", Ledger.from_events([*events, (200, Kind.STOPPED, None, "w", None)])))
    assert scenes[1]["t"] < 1
    assert scenes[3]["t"] - scenes[1]["t"] == pytest.approx(10)
    assert scenes[-1]["until"] < 12 + LINGER


def test_a_long_film_is_thinned_out_and_keeps_its_beginning_and_its_results():
    scene = scene_of(ledger_of(tasks.equal(1)))
    film = Film()
    store = SceneStore()
    for second in range(3 * MAX_SCENES):
        store.add(film.stamp({**scene, "at": second, "say": str(second), "final": second == 101}))
    kept = json.loads(store.to_json())
    assert len(kept) <= MAX_SCENES
    assert [scene["at"] for scene in kept if scene["final"]] == [101]
    assert (kept[0]["at"], kept[-1]["at"]) == (0, 3 * MAX_SCENES - 1)


# ---------------------------------------------------------------- the view of a real run


def wait_until_ended(thread):
    until(lambda: not new_threads(thread), f"the end of the {thread}")


def shown_end(run):
    """Return the end of the time axis of the run's chart, in seconds."""
    return chart_inputs(run)[0].history.end


def watch(lab, **more):
    screen = Replay()
    return live.Watch(lab, screen=screen, **more), screen.scenes


def tasks_done(frame):
    return sum(worker["finished"] for worker in frame["workers"])


def test_the_picture_follows_the_run_and_ends_with_its_last_state(lab):
    queue = lab.queue("work")
    # So slow that the first tasks last until the picture has shown their progress.
    crew = lab.workers(2, queue, prefetch=1, speed=1 / FOREVER)
    screen = Replay()
    view, frames = live.Watch(lab, screen=screen), screen.scenes
    with view:
        lab.publish(queue, tasks.equal(5, cost=2))
        until(lambda: statuses(frames[-1]) == ["working", "working"], "both workers to work")
        assert [worker["setting"] for worker in frames[-1]["workers"]] == ["prefetch 1", "prefetch 1"]
        assert frames[-1]["queues"][0]["name"] == "work"
        for worker in crew:
            worker.speed = 1
        for count in (5, 10, 15):
            until(lambda count=count: tasks_done(frames[-1]) == count, f"a picture with {count} tasks done")
            lab.publish(queue, tasks.equal(5, cost=2))
        run = lab.finish(timeout=TIMEOUT)
    assert view.problem is None
    seen = [tasks_done(frame) for frame in frames]
    assert seen == sorted(seen)  # never backwards
    assert screen.last["say"].startswith("20 of 20 tasks done")
    assert screen.last["now"] == pytest.approx(shown_end(run), abs=0.02), "as the chart says"
    assert 0 == frames[0]["now"] < screen.last["now"]


def test_a_kill_is_shown_and_its_tasks_are_marked_as_redelivered(lab):
    queue = lab.queue("work")
    first, _ = lab.workers(2, queue, prefetch=3, speed=0.5)
    first.speed = 1 / FOREVER
    view, frames = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(12, cost=2))
        lab.wait(lambda: first.state == "working", "it to work", TIMEOUT)
        first.crash()
        lab.finish(timeout=TIMEOUT)
    killed = [frame for frame in frames if "killed" in statuses(frame)]
    assert killed
    assert not any("crashed" in statuses(frame) for frame in frames)
    assert " worker-1 was killed." in killed[-1]["say"] and "scaler" not in killed[-1]["say"]
    assert any("again" in look for frame in killed for look in looks(frame).values())


def test_tasks_lost_with_a_worker_end_up_in_the_lost_bin(lab):
    queue = lab.queue("work")
    (worker,) = lab.workers(1, queue, ack="automatic", speed=1 / FOREVER)
    view, _ = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(6, cost=4))
        lab.wait(lambda: len(lab.ledger.delivered_to(worker.name)) == 6, "all pushed", TIMEOUT)
        worker.crash()
        run = lab.finish(timeout=TIMEOUT)
    last = view.scene
    lost = [label for label, look in looks(last).items() if look == "lost"]
    assert lost == [task.rpartition("-")[2] for task in run.ledger.lost()]
    assert len(lost) == 6
    assert last["caption"].startswith("After worker-1 was killed, ")


def test_a_paused_worker_and_its_progress_stand_still(lab):
    queue = lab.queue("work")
    (worker,) = lab.workers(1, queue, speed=1 / FOREVER)
    view, frames = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(1, cost=2))
        lab.wait(lambda: worker.state == "working", "it works", TIMEOUT)
        worker.pause()
        lab.wait(lambda: statuses(frames[-1]) == ["paused"], "the pause is drawn", TIMEOUT)
        worker.speed = 1  # without the pause, its progress would now change with every frame
        progress = frames[-1]["workers"][0]["progress"]
        more = len(frames) + 2
        lab.wait(lambda: len(frames) >= more, "more frames", TIMEOUT)
        assert frames[-1]["workers"][0]["progress"] == progress
        assert frames[-1]["workers"][0]["pace"] == 0, "or the browser would move it on"
        worker.resume()
        lab.finish(timeout=TIMEOUT)


def test_without_a_with_block_the_view_ends_with_the_experiment(lab):
    queue = lab.queue("work")
    lab.workers(1, queue)
    view, _ = watch(lab)
    lab.run(tasks.equal(3), queue, timeout=TIMEOUT)
    wait_until_ended("live view")
    assert tasks_done(view.scene) == 3
    assert view.scene["say"].startswith("3 of 3 tasks done")


@pytest.mark.parametrize("first", [0, 1])
def test_progress_bars_return_when_the_last_of_several_views_has_ended(lab, monkeypatch, first):
    monkeypatch.setattr(lab, "progress", True)
    views = [watch(lab)[0] for _ in range(2)]
    views.pop(first).stop()
    assert not lab.progress
    views.pop().stop()
    assert lab.progress


def test_in_a_with_block_the_view_shows_one_experiment_after_the_other(lab):
    view, frames = watch(lab)
    with view:
        for count in (3, 4):
            queue = lab.queue("work")
            lab.workers(1, queue)
            lab.run(tasks.equal(count), queue, timeout=TIMEOUT)
            until(lambda count=count: f"All {count} tasks" in view.scene["caption"], "its result")
    results = [frame for frame in frames if frame["final"]]
    assert [(frame["take"], frame["published"]) for frame in results] == [(0, 3), (1, 4)]
    assert results[0]["until"] <= results[1]["t"]


def test_an_unfinished_experiment_from_an_earlier_cell_is_not_part_of_the_film(lab):
    lab.publish(lab.queue("work"), tasks.equal(5))
    view, _ = watch(lab)
    with view:
        queue = lab.queue("work")
        lab.workers(1, queue)
        lab.run(tasks.equal(2), queue, timeout=TIMEOUT)
    assert (view.scene["take"], view.scene["published"]) == (0, 2)


def test_the_view_reads_every_event_exactly_once(lab, monkeypatch):
    read = []
    columns = Ledger.columns

    def counted(self, since=0):
        found = columns(self, since)
        read.append(len(found[0]))
        return found

    monkeypatch.setattr(Ledger, "columns", counted)
    queue = lab.queue("work")
    lab.workers(1, queue)
    view, _ = watch(lab)
    for _ in range(4):
        lab.publish(queue, tasks.equal(125, cost=0))
        until(lambda: sum(read) >= len(lab.ledger), "the view to catch up")
    run = lab.finish(timeout=TIMEOUT)
    view.stop()
    assert len(run.facts.ledger) <= sum(read) <= len(run.facts.ledger) + 5
    assert sum(1 for count in read if count) > 3


def test_an_error_in_the_view_is_shown_and_does_not_end_the_run(lab):
    class Broken(Replay):
        def draw(self, scene, text):
            super().draw(scene, text)
            if len(self.scenes) == 2:
                raise RuntimeError("the browser has gone")

    queue = lab.queue("work")
    lab.workers(1, queue)
    screen = Broken()
    with live.Watch(lab, screen=screen) as view:
        run = lab.run(tasks.equal(5), queue, timeout=TIMEOUT)
    assert run.counts.done == 5
    assert "gone" in str(view.problem) and "the browser has gone" in screen.last["caption"]


def test_the_clock_stops_at_the_end_of_the_work_also_after_a_crash_and_in_a_playback(lab):
    queue = lab.queue("work")
    first, _ = lab.workers(2, queue, prefetch=2)
    first.speed = 1 / FOREVER
    view, frames = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(8, cost=3))
        lab.wait(lambda: first.state == "working", "it to work", TIMEOUT)
        first.crash()
        run = lab.finish(timeout=TIMEOUT)
    end = shown_end(run)
    assert view.scene["now"] == pytest.approx(end, abs=0.02)
    assert {frame["now"] for frame in frames if tasks_done(frame) == 8} == {view.scene["now"]}
    playing = live.Playback(run, speed=10, screen=Replay())
    assert playing.wait(TIMEOUT)
    playing.stop()
    assert playing.scene["now"] == pytest.approx(end, abs=0.02)


def test_only_a_lab_can_be_watched():
    with pytest.raises(UsageError, match="Expected a Lab"):
        live.watch("01")


# ---------------------------------------------------------------- where it is shown


def test_a_terminal_is_redrawn_and_a_pipe_gets_only_the_last_picture(capsys, monkeypatch):
    monkeypatch.setenv("FORCE_COLOR", "1")
    into_pipe = TerminalView()
    into_pipe.draw({}, lambda: "first")
    into_pipe.end({}, lambda: "last")
    assert capsys.readouterr().out == "last\n"
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    monkeypatch.setenv("TERM", "xterm")
    terminal = TerminalView()
    terminal.draw({}, lambda: "one\ntwo")
    terminal.draw({}, lambda: "three\nfour")
    first, _, second = capsys.readouterr().out.partition("one\ntwo\n")
    assert second.count("\x1b[1A") == 2  # one line up
    assert second.endswith("three\nfour\n")
    assert first.endswith("\x1b[?25h")  # the cursor stays visible


def test_the_text_has_a_line_for_the_queue_and_for_each_worker():
    ledger = Ledger()
    for _ in some_history(5, ledger, moves=60):
        pass
    lines = scene_text(scene_of(ledger)).splitlines()
    assert f"of {ledger.counts().published} tasks done" in lines[0]
    names = [line.split()[0] for line in lines]
    assert names[names.index("queue") + 1 :][: len(ledger.workers)] == ledger.workers
    assert max(map(len, lines)) <= 80


def test_nothing_for_notebooks_is_imported_in_a_terminal():
    program = (
        "import sys; from labkit import live\n"
        "print([name for name in ('IPython', 'ipywidgets', 'anywidget', 'matplotlib') if name in sys.modules])"
    )
    result = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True
    )
    assert result.stdout.strip() == "[]"


def test_a_still_picture_needs_no_script_and_has_a_description():
    ledger = Ledger()
    for _ in some_history(3, ledger):
        pass
    still_picture = still(scene_of(ledger, title="<Round & round>"))
    assert "<script" not in still_picture and "http" not in still_picture
    assert f"{ledger.counts().done} of" in still_picture
    assert "&lt;Round &amp; round&gt;" in still_picture


# ---------------------------------------------------------------- played back


@pytest.fixture(scope="module")
def recorded():
    """A run that was made without a broker: one worker, three tasks of a second each, the last one crashes."""
    lines = [
        {"ledger": 1, "started_at": 0.0},
        *({"task": f"t-{n}", "cost": 2.0, "kind": "dots"} for n in (1, 2, 3)),
        [0.0, "CONNECTED", None, "w", "manual"],
        *([0.1, "PUBLISHED", f"t-{n}", None, None] for n in (1, 2, 3)),
        *([0.2, "DELIVERED", f"t-{n}", "w", None] for n in (1, 2, 3)),
        [1.0, "STARTED", "t-1", "w", None],
        [2.0, "FINISHED", "t-1", "w", None],
        [2.0, "ACKNOWLEDGED", "t-1", "w", None],
        [2.0, "STARTED", "t-2", "w", None],
        [3.0, "FINISHED", "t-2", "w", None],
        [3.0, "ACKNOWLEDGED", "t-2", "w", None],
        [3.0, "STARTED", "t-3", "w", None],
        [3.5, "CRASHED", None, "w", None],
        {"events": 15},
    ]
    return Run("recorded", ledger_file.from_lines(map(json.dumps, lines), upgrade=upgrade_entries))


@pytest.fixture
def playback(recorded):
    playing = live.Playback(recorded, screen=Replay())
    playing.pause()
    yield playing
    playing.stop()


def test_a_playback_can_go_to_any_moment(playback):
    for moment, said in ((3.2, "2 of 3"), (1.5, "0 of 3"), (2.5, "1 of 3")):
        playback.go_to(moment)
        assert playback.scene["say"].startswith(said)
    assert looks(playback.scene)["2"] == "work"
    assert workers(playback.scene)["w"]["progress"] == 0.5, "half of the second that it took"
    playback.go_to(99)
    assert "w crashed." in playback.scene["say"]


def test_a_playback_can_be_stepped_event_by_event(playback):
    playback.go_to(1.5)
    playback.step()
    assert playback.position == 2.0
    playback.step()
    assert playback.position == 3.0
    assert not playback.playing


def test_a_playback_has_the_chosen_speed(recorded, monkeypatch):
    clock = SimpleNamespace(now=0.0)
    clock.monotonic = lambda: clock.now
    monkeypatch.setattr(import_module("labkit.live.playback"), "time", clock)
    playing = live.Playback(recorded, speed=10, screen=Replay())
    until(lambda: playing.frames > 1, "the playback to start")
    clock.now = 0.125
    until(lambda: playing.position > playing.began, "the playback to move")
    assert playing.position == pytest.approx(playing.began + 1.25)
    clock.now = 1.0
    until(lambda: not playing.playing, "the end")
    assert playing.wait()
    playing.speed = 0.5
    playing.play()
    assert playing.playing
    assert playing.position == playing.began
    playing.stop()
    wait_until_ended("playback")


@pytest.mark.parametrize("speed", [0.4, 11, "fast", None])
def test_an_impossible_speed_is_refused(recorded, speed):
    with pytest.raises(UsageError, match="speed"):
        live.Playback(recorded, speed=speed, screen=Replay())


def test_a_saved_run_is_played_without_a_broker(recorded, tmp_path, capsys):
    playing = live.playback(recorded.save(tmp_path / "run.jsonl"), speed=10)
    assert playing.wait(TIMEOUT)
    wait_until_ended("playback")
    assert "2 done" in capsys.readouterr().out
    (tmp_path / "other.txt").write_text("no run")
    with pytest.raises(SavedRunError):
        live.playback(tmp_path / "other.txt")


def test_a_run_without_events_cannot_be_played():
    with pytest.raises(UsageError, match="no events"):
        live.playback(Run("empty", Ledger()))


def test_tasks_done_elsewhere_are_counted_in_picture_and_text():
    ledger = Ledger()
    for number, kind in enumerate((Kind.DONE_ELSEWHERE, Kind.HANDED_OVER, Kind.LOST), 1):
        ledger.record(Kind.PUBLISHED, f"t-{number}")
        ledger.record(kind, f"t-{number}")
    scene = scene_of(ledger)
    assert scene["say"] == (
        "0 of 3 tasks done, 0 queued, 0 with workers, 1 lost, 1 handed over (outcome unknown),"
        " 1 acknowledged elsewhere."
    )
    assert bins(scene).keys() == {"Lost", "Handed over", "Acked elsewhere"}


def test_a_playback_shows_the_progress_of_foreign_workers():
    playing = live.Playback(Run("killed", tapped_runs.killed()), screen=Replay())
    try:
        playing.pause()
        playing.go_to(2.5)
        worker = workers(playing.scene)["worker.py"]
    finally:
        playing.stop()
    assert worker["progress"] == 0.5, "delivered at 1 s, answered at 4 s"
