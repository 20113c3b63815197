"""What the picture's marks mean, measured in a browser: widths, dashed borders, shapes and badges."""

import itertools
import random

import pytest
from support.results.simulated_runs import simulated, workload
from support.results.stories import story

from labkit import live
from labkit.ledger import Ledger
from labkit.live import front_end
from labkit.live.html_player import player_html, scenes_of
from labkit.results.one_run.run import Run

# A slide is 1240 pixels wide, less whatever padding its cell has.
STYLES = {
    "slide": "body { width: 1200px } .lk-live { max-width: none !important } .lk-picture { font-size: 26px }",
    "notebook": "body { width: 850px }",
    "phone": "body { width: 380px }",
}
# Everything that is drawn for a task, at evenly spaced moments of the replay
FRAMES = """async (scrubber, count) => {
  const sides = ({ left, right, top, bottom }) => ({ left, right, top, bottom });
  const badgeOf = (element) => {
    const style = getComputedStyle(element, "::after");
    if (style.content === "none") return null;
    // A pseudo-element can't be measured, so an element with the same style stands in for it.
    const standIn = document.createElement("i");
    standIn.style.cssText = [...style].map((name) => `${name}:${style.getPropertyValue(name)}`).join(";");
    element.append(standIn);
    element.classList.add("measured");
    const box = sides(standIn.getBoundingClientRect());
    element.classList.remove("measured");
    standIn.remove();
    return box;
  };
  const describe = (element) => {
    const text = document.createRange();
    text.selectNodeContents(element);
    return {
      label: element.textContent,
      look: [...element.classList],
      width: element.getBoundingClientRect().width,
      number: sides(text.getBoundingClientRect()),
      badge: badgeOf(element),
    };
  };
  const frames = [];
  for (let step = 1; step <= count; step++) {
    scrubber.value = step === count ? 1e6 : (scrubber.max * step) / count;
    scrubber.dispatchEvent(new Event("input"));
    await new Promise((resolve) => requestAnimationFrame(() => requestAnimationFrame(resolve)));
    frames.push([...document.querySelectorAll(".lk-task:not(.merged), .lk-outline:not(.counted)")].map(describe));
  }
  return frames;
}"""
BROKEN_BORDERS = """() => [...document.querySelectorAll(".lk-stage *")]
  .filter((element) => /dashed|dotted/.test(getComputedStyle(element).borderStyle))
  .map((element) => element.textContent)"""


def frames_of(page, markup, style, count=8):
    page.emulate_media(reduced_motion="reduce")
    page.set_content(
        f"<!DOCTYPE html><style>{STYLES[style]} .measured::after {{ display: none }}</style>{markup}"
    )
    return page.get_by_label("Position in the run").evaluate(FRAMES, count)


def run_of(costs, workers, *, round_robin):
    assign = (lambda index, task: index % workers) if round_robin else None
    names = ["Ada", "Ben"] if workers == 2 else workers
    return simulated("run", workload(*costs), names, assign=assign).run


def overlap(a, b):
    across = min(a["right"], b["right"]) - max(a["left"], b["left"])
    down = min(a["bottom"], b["bottom"]) - max(a["top"], b["top"])
    return across > 0.5 and down > 0.5


@pytest.mark.parametrize("round_robin", [True, False])
@pytest.mark.parametrize(("style", "is_race"), [("slide", False), ("notebook", False), ("notebook", True)])
def test_the_lectures_long_tasks_are_three_times_as_wide_and_all_have_their_numbers(
    page, style, is_race, round_robin
):
    run = run_of([6, 2] * 4, 2, round_robin=round_robin)
    markup = live.race_html([run, run]) if is_race else player_html(scenes_of(run))
    for frame in frames_of(page, markup, style):
        assert {task["label"] for task in frame if "sliver" not in task["look"]} == set("12345678")
        long = [task["width"] for task in frame if int(task["label"]) % 2]
        short = [task["width"] for task in frame if not int(task["label"]) % 2]
        if not is_race:
            assert max(long) == pytest.approx(min(long), abs=0.1), "one scale in every place"
        assert max(long) / max(short) == pytest.approx(3, abs=0.1)
        assert min(long) / min(short) == pytest.approx(3, abs=0.15)


@pytest.mark.parametrize(("count", "workers"), [(24, 4), (80, 8), (80, 16)])
def test_with_heavy_tailed_costs_widths_are_proportional_above_a_minimum(page, count, workers):
    chance = random.Random(count)
    costs = [min(30, chance.paretovariate(1.1)) for _ in range(count)]
    run = run_of(costs, workers, round_robin=True)
    compared = 0
    for frame in frames_of(page, player_html(scenes_of(run)), "notebook"):
        for place in ("kept", "held", "work", "done"):
            sizes = sorted(
                (costs[int(task["label"]) - 1], task["width"]) for task in frame if place in task["look"]
            )
            for (_, width), (_, next_width) in itertools.pairwise(sizes):
                assert width <= next_width
            for cost, width in sizes:
                if width > sizes[0][1]:
                    assert width == pytest.approx(sizes[-1][1] * cost / sizes[-1][0], abs=1)
                    compared += 1
    assert compared >= 5


def test_the_result_of_a_race_keeps_long_tasks_wide_when_numbers_have_two_digits(page):
    run = run_of([5, 1] * 6, 2, round_robin=True)
    (frame,) = frames_of(page, live.race_html([run, run]), "notebook", count=1)
    widths = {task["label"]: task["width"] for task in frame}
    assert widths["1"] >= 3 * widths["2"]


def test_equal_tasks_are_equally_wide_in_a_full_pile_and_in_an_almost_empty_one(page):
    run = simulated("run", workload(*[4] * 9), ["Ada", "Ben"], assign=lambda index, task: int(index == 0)).run
    (frame,) = frames_of(page, player_html(scenes_of(run)), "slide", count=1)
    assert len(frame) == 9
    assert len({round(task["width"]) for task in frame}) == 1


@pytest.mark.parametrize(("style", "is_race"), [("slide", False), ("phone", False), ("notebook", True)])
@pytest.mark.parametrize("costs", [(1,), (0.1, 2, 6)])
def test_no_badge_covers_a_number(page, style, is_race, costs):
    labels = " ".join(str(number) for number in range(1, 11))
    run = story(
        f"Ada connected: manual; Ben connected: manual; published {labels}; Ben delivered {labels};"
        f"Ben processes 1 2 3; Ben crashed; Ada redelivered {labels}; Ada requeued 4 10; Ada redelivered 4 10;"
        + ";".join(f"Ada started {n}; Ada finished {n}; +0 Ada acknowledged {n}" for n in labels.split())
    )
    run = with_costs(run, costs)
    markup = live.race_html([run, run]) if is_race else player_html(scenes_of(run))
    badges = 0
    for frame in frames_of(page, markup, style):
        for badged, task in itertools.product([task for task in frame if task["badge"]], frame):
            assert not overlap(badged["badge"], task["number"]), (badged, task)
            badges += badged is task
    assert badges >= 20


def with_costs(run, costs):
    """Return the run with these costs for its tasks, in turn."""
    events = [
        (event.time, event.kind, event.task_id, event.worker, event.note) for event in run.ledger.events()
    ]
    ledger = Ledger.from_events(events)
    ledger.add(workload(*itertools.islice(itertools.cycle(costs), len(run.ledger.task_ids()))))
    return Run(run.name, ledger)


def test_the_tasks_that_rabbitmq_has_no_copy_of_are_dashed(page):
    run = story(
        "Ada connected: automatic; Ben connected: manual; Cleo connected: manual; published 1 2 3 4 5 6;"
        "Ada delivered 1 2; Ada started 1; Ben delivered 3 4; Ben processes 3; Ben started 4;"
        "Cleo delivered 5; Cleo crashed"
    )
    frames_of(page, player_html(scenes_of(run)), "notebook", count=1)
    assert sorted(page.evaluate(BROKEN_BORDERS)) == ["1", "2"]


def test_no_other_look_has_a_dashed_or_dotted_border(page):
    page.set_content(f"<style>{front_end.style()}</style>")
    selectors = page.evaluate(
        """() => [...document.styleSheets[0].cssRules]
          .filter((rule) => /dashed|dotted/.test(rule.cssText)).map((rule) => rule.selectorText)"""
    )
    assert selectors == [".lk-live .lk-task.forgotten, .lk-live .lk-key.forgotten::before"]


def test_transient_messages_are_round_even_when_they_are_lost(page):
    run = story(
        "published 1 2 3 4; broker_down; broker_up; lost 3 4", transient="1 3", queue_of={"2": "other"}
    )
    frames_of(page, player_html(scenes_of(run)), "slide", count=1)
    round_tasks = page.locator(".lk-task").evaluate_all(
        """(tasks) => tasks
          .filter((task) => 2 * parseFloat(getComputedStyle(task).borderRadius) >= task.offsetHeight)
          .map((task) => task.textContent)"""
    )
    assert page.locator(".lk-task").count() == 4
    assert sorted(round_tasks) == ["1", "3"]
