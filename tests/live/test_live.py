"""The live view shows what the ledger records, costs little, and leaves a still picture."""

import json
import random
import re
import subprocess
import sys
import threading
from importlib import import_module
from types import SimpleNamespace

import foreigners
import pytest
from films import Replay, looks, rows, words, work
from waiting import FOREVER, until

from labkit import live, tasks
from labkit.charts.chart_input import chart_inputs
from labkit.charts.run_history import RunHistory
from labkit.errors import SavedRunError, UsageError
from labkit.exercises import recorded_runs
from labkit.ledger import Kind, Ledger, ledger_file
from labkit.live.display import TerminalView
from labkit.live.html_player import scenes_of
from labkit.live.picture import STYLE, Picture, still
from labkit.live.run_state import RunState
from labkit.loads import Sample
from labkit.results.run import Run

TIMEOUT = 60  # seconds, generous for a busy machine
SECONDS_PER_DOT = 0.05  # in the shared lab


def picture_of(ledger, until=None, now=1.0, **more):
    """Return the picture of a ledger, in which every worker has done half of its task."""
    state = RunState(ledger)
    state.read(until)
    return Picture(state, now=until or now, pace=lambda _: (0.5, 1.0), **more)


def scene_of(ledger, **more):
    return picture_of(ledger, **more).scene()


def some_history(seed, ledger, moves=400, crew=4):
    """Record random events of a queue and its workers in the ledger; yield after each of them."""
    rng = random.Random(seed)
    queue, held, names = [], {}, [f"worker-{n}" for n in range(1, crew + 1)]
    published = tasks.random(moves, seed=seed)
    ledger.add(published)
    waiting = iter(published)
    for _ in range(moves):
        move, name = rng.random(), rng.choice(names)
        if name not in held:
            ledger.record(Kind.CONNECTED, None, name, rng.choice(["automatic", "manual"]))
            held[name] = []
        elif move < 0.3:
            task = next(waiting)
            ledger.record(Kind.PUBLISHED, task.id)
            ledger.record(Kind.CONFIRMED if move < 0.28 else Kind.RETURNED, task.id)
            if move < 0.28:
                queue.append(task.id)
        elif move < 0.6 and queue:
            held[name].append(queue.pop(0))
            ledger.record(rng.choice([Kind.DELIVERED, Kind.REDELIVERED]), held[name][-1], name)
        elif move < 0.9 and held[name]:
            task_id = held[name].pop(0)
            ledger.record(Kind.STARTED, task_id, name)
            ledger.record(Kind.FINISHED if move < 0.85 else Kind.FAILED, task_id, name)
            end = rng.choice([Kind.ACKNOWLEDGED, None, Kind.REQUEUED, Kind.DEAD_LETTERED, Kind.REJECTED])
            if end is not None and (move >= 0.85 or end == Kind.ACKNOWLEDGED):
                ledger.record(end, task_id, name)
        elif move < 0.93:
            ledger.record(rng.choice([Kind.CRASHED, Kind.STOPPED, Kind.DISCONNECTED]), None, name)
            del held[name]
        elif move < 0.95 and queue:
            ledger.record(Kind.LOST, queue.pop())
        yield


# ---------------------------------------------------------------- workers whose work is not seen


def test_a_foreign_worker_has_a_row_with_its_tasks_and_acknowledgements():
    scene = scene_of(foreigners.several(), until=2.5)
    assert {"celery", "▷ holds tasks", "holds 4", "✔ 2", "acknowledged"} <= set(words(scene))
    assert looks(scene) == {"#3": "held", "#4": "held", "#5": "held", "#6": "held again"}
    assert not work(scene), "it is unknown what it works on"


def test_the_present_task_of_a_worker_with_prefetch_one_is_shown():
    scene = scene_of(foreigners.killed(), until=2.5)
    assert looks(scene) == {"#3": "work", "#4": "work"}
    assert "▷ holds tasks" in words(scene) and "▶ working" not in words(scene), (
        "it may have forgotten to acknowledge"
    )
    assert scene["say"] == "2 of 4 tasks acknowledged, 0 ready, 2 with workers."
    later = picture_of(foreigners.killed(), until=3.5)
    assert "✕ gone" in words(later.scene()) and "crashed" not in later.text()
    assert later.say().endswith("worker.py 2 disconnected unexpectedly.")


def test_the_number_of_parallel_tasks_is_shown():
    assert "holds 3, 2 at once" in words(scene_of(foreigners.two_at_once(), until=0.5))


def test_tasks_with_automatic_acknowledgement_are_counted_as_handed_over():
    picture = picture_of(foreigners.handed_over(), until=2.5)
    assert {"● connected", "⇥ 14", "handed over", "its work is not seen"} <= set(words(picture.scene()))
    assert "⇥ 14   handed over" in picture.text()
    assert picture.say() == "0 of 14 tasks done, 0 ready, 0 with workers, 14 handed over."


@pytest.mark.parametrize("run", foreigners.ALL)
def test_every_moment_of_a_run_of_foreign_workers_can_be_drawn(run):
    for moment in (0.1, 0.5, 1.5, 2.1, 3.0, 7.0):
        picture = picture_of(run(), until=moment)
        assert picture.html() and picture.text() and picture.say().endswith(".")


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


# Elements that lie outside the picture, boxes upon each other, and boxes with a label that is cut off.
WRONG = """() => {
  const picture = document.querySelector('.lk-picture'), room = picture.getBoundingClientRect(), found = [];
  for (const one of picture.querySelectorAll('*')) {
    const box = one.getBoundingClientRect();
    if (!box.width) continue;
    if (box.left < room.left - 1 || box.right > room.right + 1) found.push([one.className, one.textContent]);
    const next = one.nextElementSibling?.getBoundingClientRect();
    if (one.matches('.lk-task + .lk-task') && next?.width && next.left < box.right - 0.5) found.push(one.textContent);
    if (one.matches('.lk-task b') && box.top < one.parentNode.getBoundingClientRect().bottom) {
      if (box.width > one.parentNode.getBoundingClientRect().width) found.push(one.textContent);
    }
  }
  return found;
}"""


@pytest.mark.parametrize("crew", [1, 3, 8, 9, 24, 25, 64, 70])
def test_everything_is_inside_the_picture_for_any_width_and_number_of_workers(crew, page):
    ledger = Ledger()
    for move, _ in enumerate(some_history(crew, ledger, moves=900, crew=crew)):
        if move % 300 != 299:
            continue
        page.set_content(still(scene_of(ledger, title="a title")))
        for width in (440, 720, 1180):
            page.set_viewport_size({"width": width, "height": 720})
            assert page.evaluate(WRONG) == []
            height = page.locator(".lk-picture").bounding_box()["height"]
            assert height <= (640 if width >= 720 else 1100), "it fits on a projector"


def ledger_of(workload, *events):
    """Return the ledger of published tasks and these events: (kind, number of the task or None, worker or None)."""
    ledger = Ledger()
    ledger.add(workload)
    for task in workload:
        ledger.record(Kind.PUBLISHED, task.id)
    for kind, number, worker in events:
        ledger.record(
            kind, number and workload[number - 1].id, worker, "manual" if kind is Kind.CONNECTED else None
        )
    return ledger


def done(worker, number, *more):
    """Return the events of a task that a worker does."""
    return [(kind, number, worker) for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, *more)]


def test_heavy_tasks_are_wider():
    boxes = picture_of(ledger_of(tasks.alternating(10, heavy=5, light=1))).queue.boxes
    assert [box.label for box in boxes] == [str(number) for number in range(1, 11)]
    assert boxes[0].width > 2 * boxes[1].width


def test_tasks_that_do_not_fit_into_the_queue_are_counted():
    scene = scene_of(ledger_of(tasks.equal(500)))
    hidden = next(int(word[1:]) for word in words(scene) if re.fullmatch(r"\+\d+", word))
    assert hidden + len(looks(scene)) == 500
    assert "500 ready" in words(scene)


@pytest.mark.parametrize(
    ("unacknowledged", "says"), [(1, "RabbitMQ counts: "), (16, "RabbitMQ counted a moment ago: ")]
)
def test_the_brokers_count_does_not_contradict_the_picture(unacknowledged, says):
    """It is up to two seconds old, and the picture shows what the workers hold now."""
    ledger = ledger_of(tasks.equal(1), (Kind.CONNECTED, None, "Ada"), (Kind.DELIVERED, 1, "Ada"))
    shown = words(scene_of(ledger, sample=Sample(0.5, (), 0, unacknowledged)))
    assert any(word.startswith(f"{says}0 ready, {unacknowledged} unack") for word in shown), shown


def test_the_last_picture_has_no_count_that_is_out_of_date():
    done = [(kind, 1, "Ada") for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED)]
    ledger = ledger_of(tasks.equal(1), (Kind.CONNECTED, None, "Ada"), *done)
    for unacknowledged, is_shown in ((0, True), (1, False)):
        shown = words(scene_of(ledger, sample=Sample(0.5, (), 0, unacknowledged)))
        assert any(word.startswith("RabbitMQ count") for word in shown) is is_shown


def test_a_broker_that_is_down_is_shown_and_described():
    ledger = ledger_of(tasks.equal(200), (Kind.BROKER_DOWN, None, None))
    scene = scene_of(ledger)
    assert "queue down" in rows(scene) and "✕ the broker is down" in words(scene)
    assert "The broker is down." in scene["say"]
    ledger.record(Kind.BROKER_UP)
    assert "queue down" not in rows(scene_of(ledger))


def test_lost_rejected_and_unroutable_tasks_are_named():
    joined, lost, returned = (Kind.CONNECTED, None, "w"), (Kind.LOST, 1, None), (Kind.RETURNED, 2, None)
    rejected = (Kind.DELIVERED, 3, "w"), (Kind.DEAD_LETTERED, 3, "w")
    scene = scene_of(ledger_of(tasks.equal(4), joined, lost, returned, *rejected))
    assert looks(scene) == {"1": "lost", "2": "dead", "3": "dead", "4": "wait"}
    assert {"1 lost", "1 unroutable", "1 dead-lettered"} <= set(words(scene))


def test_requeued_tasks_are_marked():
    events = (Kind.CONNECTED, None, "w"), (Kind.DELIVERED, 1, "w"), (Kind.CRASHED, None, "w")
    assert looks(scene_of(ledger_of(tasks.equal(2), *events))) == {"1": "wait again", "2": "wait"}


def test_a_worker_that_never_acknowledges_keeps_its_tasks_in_the_picture():
    events = (Kind.CONNECTED, None, "w"), *done("w", 1), *done("w", 2)
    assert looks(scene_of(ledger_of(tasks.equal(2), *events))) == {"1": "unacked", "2": "unacked"}


def test_many_workers_are_drawn_as_tiles_each_with_what_it_does_and_holds():
    names = [f"worker-{number}" for number in range(1, 65)]
    events = [(Kind.CONNECTED, None, name) for name in names]
    events += [(Kind.DELIVERED, number + 1, names[number % 64]) for number in range(130)]
    events += [(Kind.STARTED, number, name) for number, name in enumerate(names, 1)]
    scene = scene_of(ledger_of(tasks.equal(130), *events, (Kind.CRASHED, None, "worker-64")))
    assert rows(scene).count("worker working") == 63 and rows(scene).count("worker crashed") == 1
    assert len(work(scene)) == 63
    assert words(scene).count("+2") == 2 and words(scene).count("+1") == 61
    assert "worker-64 crashed." in scene["say"]


def test_a_difference_between_finished_work_and_done_tasks_is_explained():
    events = [(Kind.CONNECTED, None, name) for name in "ab"] + done("a", 1, Kind.ACKNOWLEDGED)
    simple = words(scene_of(ledger_of(tasks.equal(4), *events)))
    assert not [word for word in simple if word.startswith("✔ 1  =")], "nothing to explain"
    events += [*done("a", 2), (Kind.DISCONNECTED, None, "a"), *done("b", 2, Kind.ACKNOWLEDGED), *done("b", 3)]
    shown = words(scene_of(ledger_of(tasks.equal(4), *events), now=60))
    assert "✔ 4  =  2 done  +  1 done once more  +  1 not acknowledged" in shown
    assert sum(int(word[2:]) for word in shown if re.fullmatch(r"✔ \d+", word)) == 4


# ---------------------------------------------------------------- the view of a real run


def wait_until_ended(thread):
    until(lambda: thread not in {one.name for one in threading.enumerate()}, f"the end of the {thread}")


def shown_end(run):
    """Return the end of the time axis of the run's chart, in seconds."""
    return RunHistory(chart_inputs(run)[0]).end


def watch(lab, **more):
    screen = Replay()
    return live.Watch(lab, screen=screen, **more), screen.scenes


def tasks_done(frame):
    return int(re.search(r"(\d+) done", frame["html"])[1])


def test_the_picture_follows_the_run_and_ends_with_its_last_state(lab):
    queue = lab.queue("work")
    # So slow that the first tasks last until the picture has shown their progress.
    workers = lab.workers(2, queue, prefetch=1, speed=1 / FOREVER)
    screen = Replay()
    view, frames = live.Watch(lab, screen=screen), screen.scenes
    with view:
        lab.publish(queue, tasks.equal(5, cost=2))
        until(lambda: any("animation" in style for style in work(frames[-1]).values()), "a task's progress")
        for worker in workers:
            worker.speed = 1
        for done in (5, 10, 15):
            until(lambda done=done: tasks_done(frames[-1]) == done, f"a picture with {done} tasks done")
            lab.publish(queue, tasks.equal(5, cost=2))
        run = lab.finish(timeout=TIMEOUT)
    assert view.problem is None
    seen = [tasks_done(frame) for frame in frames]
    assert seen == sorted(seen)  # never backwards
    assert screen.last["say"].startswith("20 of 20 tasks done")
    assert screen.last["now"] == pytest.approx(shown_end(run), abs=0.02), "as the chart says"
    assert 0 == frames[0]["now"] < screen.last["now"]


def test_a_crash_is_shown_and_its_tasks_are_marked_as_redelivered(lab):
    queue = lab.queue("work")
    first, _ = lab.workers(2, queue, prefetch=3, speed=0.5)
    view, frames = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(12, cost=2))
        lab.wait(lambda: lab.ledger.finished_by(first.name), "something done", TIMEOUT)
        first.crash()
        lab.finish(timeout=TIMEOUT)
    crashed = [frame for frame in frames if "worker crashed" in rows(frame)]
    assert crashed
    assert "worker-1 crashed." in crashed[-1]["say"]
    assert any("again" in look for frame in crashed for look in looks(frame).values())


def test_tasks_lost_with_a_worker_stay_crossed_out_in_its_row(lab):
    queue = lab.queue("work")
    (worker,) = lab.workers(1, queue, ack="automatic")
    view, _ = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(6, cost=4))
        lab.wait(lambda: len(lab.ledger.delivered_to(worker.name)) == 6, "all pushed", TIMEOUT)
        worker.crash()
        run = lab.finish(timeout=TIMEOUT)
    last = view.scene
    lost = [label for label, look in looks(last).items() if look == "lost"]
    assert lost == [task.rpartition("-")[2] for task in run.ledger.lost()]
    assert any(text.endswith(f"+  {len(lost)} lost") for text in words(last))


def test_a_paused_worker_and_its_progress_stand_still(lab):
    queue = lab.queue("work")
    (worker,) = lab.workers(1, queue)
    view, frames = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(1, cost=20))
        lab.wait(lambda: worker.state == "working", "it works", TIMEOUT)
        worker.pause()
        lab.wait(lambda: "worker paused" in rows(frames[-1]), "the pause is drawn", TIMEOUT)
        share = work(frames[-1])["1"]  # a width: the browser does not go on by itself either
        more = len(frames) + 2
        lab.wait(lambda: len(frames) >= more, "more frames", TIMEOUT)
        assert share.startswith("width") and work(frames[-1])["1"] == share
        worker.resume()
        lab.finish(timeout=TIMEOUT)


def test_without_a_with_block_the_view_ends_with_the_experiment(lab):
    queue = lab.queue("work")
    lab.workers(1, queue)
    view, _ = watch(lab)
    lab.run(tasks.equal(3), queue, timeout=TIMEOUT)
    wait_until_ended("live view")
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
    said = [frame["say"] for frame in frames]
    assert any(sentence.startswith("3 of 3") for sentence in said)
    assert view.scene["say"].startswith("4 of 4")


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
    assert len(run.ledger) <= sum(read) <= len(run.ledger) + 5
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
    assert "gone" in str(view.problem) and "the browser has gone" in words(screen.last)[0]


def test_the_clock_stops_at_the_end_of_the_work_also_after_a_crash_and_in_a_playback(lab):
    queue = lab.queue("work")
    first, _ = lab.workers(2, queue, prefetch=2)
    view, frames = watch(lab)
    with view:
        lab.publish(queue, tasks.equal(8, cost=3))
        lab.wait(lambda: lab.ledger.finished_by(first.name), "something done", TIMEOUT)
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
    into_pipe = TerminalView()
    into_pipe.draw({}, lambda: "first")
    into_pipe.end({}, lambda: "last")
    assert capsys.readouterr().out == "last\n"
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    terminal = TerminalView()
    terminal.draw({}, lambda: "one\ntwo")
    terminal.draw({}, lambda: "three\nfour")
    assert "\x1b[2F" in capsys.readouterr().out


def test_the_text_has_a_line_for_the_queue_and_for_each_worker():
    ledger = Ledger()
    for _ in some_history(5, ledger, moves=60):
        pass
    lines = picture_of(ledger).text().splitlines()
    assert lines[0].startswith(f"{ledger.counts().published} published")
    names = [line.split()[0] for line in lines[1:] if not line.startswith("✔")]
    assert names[: len(ledger.workers) + 1] == ["queue", *ledger.workers]
    assert max(map(len, lines)) <= 80


def test_nothing_for_notebooks_is_imported_in_a_terminal():
    program = (
        "import sys; from labkit import live\n"
        "print([name for name in ('IPython', 'ipywidgets', 'anywidget', 'matplotlib') if name in sys.modules])"
    )
    done = subprocess.run(
        [sys.executable, "-c", program], capture_output=True, text=True, timeout=60, check=True
    )
    assert done.stdout.strip() == "[]"


def test_a_still_picture_needs_no_script_and_has_a_description():
    ledger = Ledger()
    for _ in some_history(3, ledger):
        pass
    still_picture = still(scene_of(ledger, title="<Round & round>"))
    assert "<script" not in still_picture and "http" not in still_picture
    assert f'aria-label="{ledger.counts().done} of' in still_picture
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
    return Run("recorded", ledger_file.from_lines([json.dumps(line) for line in lines]))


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
    assert work(playback.scene)["2"].endswith("1.000s -0.500s linear both"), "half of the second that it took"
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
    said = "3 published  =  0 ready  +  0 with workers  +  0 done  +  1 lost  +  1 handed over  +  1 done elsewhere"
    assert said in "  ".join(words(scene))
    assert scene["say"] == (
        "0 of 3 tasks done, 0 ready, 0 with workers, 1 lost, 1 handed over, 1 done elsewhere."
    )
    assert {"1 lost", "1 handed over", "1 done elsewhere"} <= set(words(scene))


def test_a_playback_shows_the_progress_of_foreign_workers():
    playing = live.Playback(Run("killed", foreigners.killed()), screen=Replay())
    try:
        playing.pause()
        playing.go_to(2.5)
        style = work(playing.scene)["#3"]
    finally:
        playing.stop()
    assert "3.000s -1.500s" in style, "delivered at 1 s, answered at 4 s"


BURST = """(scenes) => {
    const model = { get: (name) => ({ scene, faults: "{}", task_history: "" })[name], on: (name, to) => on[name] = to };
    const on = {};
    let scene = scenes[0];
    render({ model, el: document.body });
    for (scene of scenes) on["change:scene"]();
}"""


def test_a_browser_that_falls_behind_draws_the_newest_scene_with_a_few_layouts(page):
    """Otherwise scenes pile up in a slow browser, and a click takes a minute."""
    scenes = [json.dumps(scene) for _, scene in scenes_of(recorded_runs.recorded("01-chart"))]
    script = STYLE.with_name("live.js").read_text(encoding="utf-8").partition("export default")[0]
    page.set_content(f"<style>{STYLE.read_text(encoding='utf-8')}</style><script>{script}</script>")
    chromium = page.context.new_cdp_session(page)
    chromium.send("Performance.enable")
    middle = len(scenes) // 2
    page.evaluate(BURST, scenes[2:middle])
    page.wait_for_function(
        "(scene) => document.querySelector('.lk-picture').textContent === "
        "new DOMParser().parseFromString(JSON.parse(scene).html, 'text/html').body.textContent",
        arg=scenes[middle - 1],
    )
    frames = int(page.locator(".lk-live").get_attribute("data-frames"))
    counted = {each["name"]: each["value"] for each in chromium.send("Performance.getMetrics")["metrics"]}
    assert frames == 2 < middle - 2 and counted["LayoutCount"] <= 5 * frames
