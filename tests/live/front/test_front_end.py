"""The picture in a real browser: what moves where, its controls, its size, and that it never falls behind."""

import itertools
import json

import pytest
from playwright.sync_api import expect
from support.results.made_up_runs import some_history
from support.results.race_runs import strategy_run, team
from support.results.teams import run_with_team
from support.waiting import until

from labkit import live
from labkit.ledger import Kind, Ledger
from labkit.live import front_end
from labkit.live.html_player import player_html, scenes_of
from labkit.results.one_run.run import Run
from labkit.tasks import Task

# A widget whose kernel is the test: `receive` is a change of a trait, and `sent` has the messages for the kernel.
WIDGET = """
const listeners = {};
const traits = { faults: "{}" };
window.sent = [];
window.receive = (name, value) => {
  traits[name] = JSON.stringify(value);
  listeners[`change:${name}`]?.();
};
window.answer = (message) => listeners["msg:custom"](message);
window.start = () => render({
  el: document.body,
  model: {
    get: (name) => traits[name],
    on: (name, listener) => { listeners[name] = listener; },
    send: (message) => sent.push(message),
  },
});
"""
# Tasks that are outside the picture or on top of each other
MISPLACED = """() => {
  const room = document.querySelector(".lk-picture").getBoundingClientRect();
  const boxes = [...document.querySelectorAll(".lk-task")].map((task) => [task.title, task.getBoundingClientRect()]);
  const outside = (a) => a.left < room.left - 1 || a.right > room.right + 1
    || a.top < room.top || a.bottom > room.bottom;
  const overlap = (a, b) => a !== b && a.left < b.right - 1 && b.left < a.right - 1
    && a.top < b.bottom - 1 && b.top < a.bottom - 1;
  return boxes.filter(([, a]) => outside(a) || boxes.some(([, b]) => overlap(a, b))).map(([title]) => title);
}"""
# The left and right edges of the label "+11", and then of each visible task in the buffer
BUFFER = """() => [...document.querySelectorAll(".lk-more span, .lk-task[title*='waiting at']")]
  .filter((element) => getComputedStyle(element).opacity > 0.2)
  .sort((a, b) => (a.dataset.task ?? -1) - (b.dataset.task ?? -1))
  .map((element) => element.getBoundingClientRect()).map(({ left, right }) => [left, right])"""
SCRUB = """(scrubber, seconds) => new Promise((resolve) => {
  scrubber.value = seconds;
  scrubber.dispatchEvent(new Event("input"));
  requestAnimationFrame(() => requestAnimationFrame(resolve));
})"""


@pytest.fixture(scope="module")
def run():
    """Ada finishes task 1 after 3 s and crashes after 6 s with task 2, which is then still queued after 9 s."""
    events = [(0, Kind.CONNECTED, None, "Ada", "manual")]
    events += [(0, Kind.PUBLISHED, task, None, None) for task in ("1", "2")]
    events += [(0, Kind.DELIVERED, task, "Ada", None) for task in ("1", "2")]
    events += [(0, Kind.STARTED, "1", "Ada", None)]
    events += [(3, kind, "1", "Ada", None) for kind in (Kind.FINISHED, Kind.ACKNOWLEDGED)]
    events += [(3, Kind.STARTED, "2", "Ada", None), (6, Kind.CRASHED, None, "Ada", None)]
    ledger = Ledger.from_events([*events, (9, Kind.CONNECTED, None, "Ben", "manual")])
    ledger.add([Task("1", b"", cost=1), Task("2", b"", cost=8)])
    return run_with_team("crash", ledger, about={"workers": [{"name": "Ada", "prefetch": 3}]})


@pytest.fixture
def player(page, run, tmp_path):
    page.goto(live.export(run, tmp_path / "run.html").as_uri())
    page.get_by_role("button", name="Replay").wait_for()
    return page


def open_widget(page, scene):
    script = front_end.script("widget.js").partition("export default")[0]
    page.set_content(f"<style>{front_end.style()}</style><script>{script}{WIDGET}</script>")
    page.evaluate("(scene) => { receive('scene', scene); start(); }", as_json(scene))


def as_json(scenes):
    return json.loads(json.dumps(scenes))


def scrub(page, seconds):
    page.get_by_label("Position in the run").evaluate(SCRUB, seconds)


def task(page, label):
    return page.locator(f".lk-task[title^='Task {label},']")


def is_inside(inner, outer):
    inner = inner.bounding_box()
    outer = outer.bounding_box()
    return all(
        outer[start] <= inner[start] and inner[start] + inner[size] <= outer[start] + outer[size]
        for start, size in (("x", "width"), ("y", "height"))
    )


def test_an_endless_picture_keeps_only_its_last_seconds(page, run):
    scene = as_json(scenes_of(run)[1])
    open_widget(page, scene)
    feed = """(scene) => {
      receive("options", { height: 400, endless: true });
      for (let t = 1; t <= 3600; t++) receive("scene", { ...scene, t, until: t + 1 });
      return labkitPlayhead.scenes.length;
    }"""
    assert 2 <= page.evaluate(feed, scene) <= 10
    assert not page.locator(".lk-player").is_visible()


def test_it_rests_on_the_result_and_can_be_scrubbed_to_tasks_and_acks_in_flight(player):
    queue = player.locator(".lk-queue")
    worker = player.locator(".lk-worker").first
    assert "After Ada crashed, 1 of 2 tasks was done and 1 was still queued." in player.inner_text(
        ".lk-caption"
    )
    assert is_inside(task(player, 2), queue)

    scrub(player, 2)
    assert is_inside(task(player, 1), player.locator(".lk-slot.working"))
    assert is_inside(task(player, 2), worker)
    assert task(player, 2).bounding_box()["width"] > 1.5 * task(player, 1).bounding_box()["width"]
    assert player.locator(".lk-slot").count() == 2, "the task in progress, and one of three slots is free"

    scrub(player, 3.1)
    earlier = player.locator(".lk-answer.ack").bounding_box()["x"]
    scrub(player, 3.3)
    assert queue.bounding_box()["x"] < player.locator(".lk-answer.ack").bounding_box()["x"] < earlier

    scrub(player, 6.1)
    assert is_inside(task(player, 2), queue), "RabbitMQ has had it all along"
    assert player.locator(".lk-worker.trouble").count() == 1


def test_a_long_buffer_of_equal_tasks_stays_readable_while_it_moves_up(player):
    assert len(player.inner_text(".lk-hint").splitlines()) == 2, "unequal tasks get a line about widths"
    workload = [Task(str(number), b"", cost=3) for number in range(1, 21)]
    events = [(2, Kind.DELIVERED, queued.id, "worker-1", None) for queued in workload]
    for turn, queued in enumerate(workload):
        steps = [(turn, Kind.STARTED), (turn + 1, Kind.FINISHED), (turn + 1, Kind.ACKNOWLEDGED)]
        events += [(2 + 0.3 * step, kind, queued.id, "worker-1", None) for step, kind in steps]
    player.goto("about:blank")
    player.set_viewport_size({"width": 850, "height": 720})
    player.set_content(player_html(scenes_of(strategy_run("backlog", workload, team(1), events))))
    for step in range(12):
        scrub(player, 4.5 + step / 20)
        count, *waiting = player.evaluate(BUFFER)
        edges = [edge for box in [count, *reversed(waiting)] for edge in box]
        assert len(waiting) >= 3
        assert all(left <= right + 1 for left, right in itertools.pairwise(edges)), step
    assert len(player.inner_text(".lk-hint").splitlines()) == 1


def test_with_reduced_motion_tasks_are_at_their_places_immediately(player):
    player.emulate_media(reduced_motion="reduce")
    scrub(player, 3.1)
    assert player.locator(".lk-answer").count() == 0
    scrub(player, 6.1)
    assert is_inside(task(player, 2), player.locator(".lk-queue"))


def test_it_can_be_replayed_and_a_history_opened_with_the_keyboard_alone(player):
    player.keyboard.press("Tab")
    first = player.evaluate("document.activeElement.textContent")
    player.keyboard.press("ArrowRight")
    player.keyboard.press("Enter")
    (other,) = {"1", "2"} - {first}
    assert player.inner_text(".lk-task-history").startswith(f"Task {other}")
    player.keyboard.press("Escape")
    player.keyboard.press("Tab")
    player.keyboard.press("Enter")
    player.get_by_role("button", name="Pause").wait_for()
    player.get_by_label("Replay speed").select_option("10")
    player.get_by_role("button", name="Replay").wait_for()


def test_a_click_on_a_finished_task_opens_its_history(player):
    task(player, 1).click()
    assert "Ada acknowledges it" in player.inner_text(".lk-task-history")


@pytest.mark.parametrize(
    "crew", [3, 8, pytest.param(1, marks=pytest.mark.night), pytest.param(70, marks=pytest.mark.night)]
)
def test_the_tasks_fit_and_the_height_is_constant_for_any_width_and_number_of_workers(crew, page):
    ledger = Ledger()
    for _ in some_history(crew, ledger, moves=300, crew=crew):
        pass
    page.emulate_media(reduced_motion="reduce")
    page.set_content(player_html(scenes_of(Run("random", ledger))))
    page.locator(".lk-live").wait_for()
    for width, max_height in ((850, 300), (480, 360), (390, 360)):
        page.set_viewport_size({"width": width, "height": 720})
        heights = set()
        for seconds in (0, 99):
            scrub(page, seconds)
            assert page.evaluate(MISPLACED) == []
            heights.add(page.locator(".lk-live").bounding_box()["height"])
        assert len(heights) == 1
        assert heights.pop() <= max_height
        assert page.evaluate("document.documentElement.scrollWidth") <= width


def test_a_browser_that_gets_many_scenes_at_once_shows_the_newest_in_its_next_frame(page, run):
    """Otherwise scenes pile up in a slow browser."""
    scenes = as_json(scenes_of(run))
    open_widget(page, scenes[0])
    caption = page.evaluate(
        """(scenes) => new Promise((resolve) => {
            for (const scene of scenes) receive("scene", scene);
            requestAnimationFrame(() => resolve(document.querySelector(".lk-caption span").textContent));
        })""",
        scenes[1:-1],
    )
    assert caption == scenes[-2]["caption"] != scenes[1]["caption"]


def test_a_live_view_can_be_paused_and_rewound_while_the_run_goes_on(page, run):
    scenes = as_json(scenes_of(run))
    open_widget(page, scenes[1])
    assert page.evaluate("sent") == [{"missed": True}]
    page.evaluate("(scenes) => answer({ scenes })", json.dumps(scenes[:2]))
    faults = {"faults": [["kill", "Kill", ""]], "targets": [["Ada", "Ada", ["kill"]]], "result": ""}
    page.evaluate("(faults) => receive('faults', faults)", faults)
    page.get_by_role("button", name="Kill Ada").click()
    assert page.evaluate("sent.at(-1)") == {"fault": "kill", "target": "Ada"}

    scrub(page, 1)
    page.evaluate("(scene) => receive('scene', scene)", scenes[2])
    scrub(page, 2)
    assert page.inner_text(".lk-caption span") == scenes[0]["caption"]
    assert page.get_by_role("button", name="Kill Ada").count() == 0, "there is no killing in the past"
    page.get_by_role("button", name="Go live").click()
    until(lambda: "Ada crashed" in page.inner_text(".lk-caption"), "the newest scene")
    expect(page.locator(".lk-picture"), "it takes the focus from the hidden button").to_be_focused()


def test_the_player_that_replaces_a_live_view_takes_over_the_focus(page, run):
    scenes = scenes_of(run)
    open_widget(page, scenes[1])
    page.locator(".lk-task").first.focus()
    replace = """(markup) => {
      document.querySelector(".lk-live").replaceWith(document.createRange().createContextualFragment(markup));
    }"""
    page.evaluate(replace, player_html(scenes))
    expect(page.locator(".lk-film .lk-picture")).to_be_focused()


def test_closing_the_history_of_a_task_that_is_gone_keeps_the_focus_in_the_picture(player):
    task(player, 1).press("Enter")
    task(player, 1).evaluate("(task) => task.remove()")
    player.keyboard.press("Escape")
    expect(player.locator(".lk-picture")).to_be_focused()


@pytest.mark.parametrize("redelivered_at", [3, 3.1])
def test_an_outline_fills_in_after_a_crash_even_if_the_task_is_redelivered_immediately(page, redelivered_at):
    events = [(0, Kind.CONNECTED, None, name, "manual") for name in ("Ada", "Ben")]
    events += [(0, Kind.PUBLISHED, "1", None, None), (0, Kind.DELIVERED, "1", "Ben", None)]
    events += [(3, Kind.CRASHED, None, "Ben", None), (redelivered_at, Kind.REDELIVERED, "1", "Ada", None)]
    events += [(6, kind, "1", "Ada", None) for kind in (Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED)]
    page.set_content(player_html(scenes_of(Run("crash", Ledger.from_events(events)))))
    for seconds, outlines, ready in ((2, 1, 0), (3.05, 0, 1), (3.5, 0, 1), (5, 1, 0), (7, 0, 0)):
        scrub(page, seconds)
        assert page.locator(".lk-outline.kept").count() == outlines
        assert is_inside(task(page, 1), page.locator(".lk-queue")) == ready
        assert f"{ready} ready" in page.inner_text(".lk-stage")


def test_a_task_that_takes_no_time_counts_as_done_only_when_it_has_arrived(page):
    events = [(0, Kind.CONNECTED, None, "Ada", "manual"), (0, Kind.PUBLISHED, "1", None, None)]
    events += [
        (0, kind, "1", "Ada", None)
        for kind in (Kind.DELIVERED, Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED)
    ]
    page.set_content(player_html(scenes_of(Run("instant", Ledger.from_events(events)))))
    scrub(page, 0.4)
    assert page.inner_text(".lk-label.finished") == "0 done"
    assert page.inner_text(".lk-caption span").startswith("0 of 1 ")
    scrub(page, 1.2)
    assert page.inner_text(".lk-label.finished") == "1 done"


def test_output_follows_the_replay_as_text_and_says_how_many_lines_are_left_out(page, run):
    lines = [f"<b>{number}</b>" for number in range(12)]
    first, *later = scenes_of(run)
    first["output"] = [{"name": "Ada", "pid": 1, "before": 0, "lines": lines[:2]}]
    for scene in later:
        scene["output"] = [{"name": "Ada", "pid": 1, "before": 7, "lines": lines[7:]}]
    page.set_content(player_html([first, *later]))
    shown = page.locator(".lk-printed div")
    scrub(page, 4)
    assert shown.all_inner_texts() == lines[-3:]
    page.get_by_role("button", name="Expand").click()
    scrub(page, 4)
    assert shown.all_inner_texts() == [*lines[:2], "5 lines left out", *lines[7:]]
    scrub(page, 1)
    assert shown.all_inner_texts() == lines[:2]
    assert page.locator(".lk-live").bounding_box()["height"] <= 360
