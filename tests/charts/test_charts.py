"""The charts show the data in bars, in numbers and in a sentence, and no text is cut off."""

import base64
import html
import io
import random
import re
import subprocess
import sys
from functools import cache

import numpy as np
import pytest
from matplotlib.collections import PolyCollection
from matplotlib.colors import to_hex
from PIL import Image
from support.charts.chart_text import words, written
from support.charts.color_vision import contrast
from support.counting import steps
from support.loads import sampled_runs
from support.results import simulated_runs, tapped_runs

from labkit import charts
from labkit.alerts import Detection
from labkit.charts.drawing import colours
from labkit.charts.drawing import text_metrics as letters
from labkit.charts.timelines.timeline_rows import merge_neighbours
from labkit.charts.timelines.timeline_styles import STYLES as SPANS
from labkit.charts.worker_loads.loads_totals import STYLES as LOADS
from labkit.errors import UsageError
from labkit.lab.survival import KILL
from labkit.ledger import Kind, Ledger, WorkerSetup
from labkit.ledger.roster import Roster
from labkit.loads import Load, Loads, Sample
from labkit.results.one_run.run import Run
from labkit.results.one_run.survival_result import SurvivalMatrix, SurvivalResult
from labkit.tasks import Task

LONG = "a-worker-with-a-very-long-name-in-the-cellar-of-the-house"


# Small runs, written by hand.


class RunBuilder:
    """Build a run from events at given times, in seconds."""

    def __init__(self, name=""):
        self.name, self.rows, self.loads, self.about, self.tasks = name, [], Loads(), {}, []

    def at(self, moment, kind, task=None, worker=None, note=None):
        self.rows.append((moment, kind, task, worker, note))
        return self

    def joins(self, *workers, moment=0.0, ack="manual"):
        self.ack = ack
        for worker in workers:
            self.at(moment, Kind.CONNECTED, None, worker, ack)
        return self

    def published(self, count):
        for number in range(1, count + 1):
            self.at(0.1, Kind.PUBLISHED, f"r-{number}")
            self.tasks.append(Task(f"r-{number}", b"", 1.0))
        return self

    def does(self, worker, number, start, end, again=False, how=Kind.FINISHED):
        task = f"r-{number}"
        self.at(start - 0.01, Kind.REDELIVERED if again else Kind.DELIVERED, task, worker)
        self.at(start, Kind.STARTED, task, worker)
        if how is not None:
            self.at(end, how, task, worker)
            if self.ack == "manual":
                self.at(end, Kind.ACKNOWLEDGED, task, worker)
        return self

    def counted(self, *loads, samples=(), problem=""):
        samples = [Sample(at, (), ready, unacked) for at, ready, unacked in samples]
        self.loads = Loads({load.worker: load for load in loads}, samples, problem=problem)
        return self

    def build(self):
        """Return the run."""
        ledger = Ledger.from_events(sorted(self.rows, key=lambda row: row[0]))
        ledger.add(self.tasks)
        return Run(self.name, ledger, self.loads, self.about)


def even(workers=3, each=4, name=""):
    """Return a run in which every worker does ``each`` tasks of 0.5 seconds."""
    names = [f"worker-{number}" for number in range(1, workers + 1)]
    builder = RunBuilder(name).joins(*names).published(workers * each)
    for number in range(workers * each):
        start = 0.1 + number // workers * 0.5
        builder.does(names[number % workers], number + 1, start, start + 0.5)
    return builder.counted(*(Load(name, each, each) for name in names)).build()


def crashed(ack="manual", name=""):
    """Return a run in which worker-2 crashes at 1.0 s; with manual acks worker-1 does the rest of its tasks."""
    builder = RunBuilder(name).joins("worker-1", "worker-2", ack=ack).published(6)
    for place, number in enumerate((1, 3, 5)):
        builder.does("worker-1", number, 0.2 + place, 1.2 + place)
    builder.does("worker-2", 2, 0.2, 0.7).does("worker-2", 4, 0.7, 1.7, how=None)
    builder.at(0.7, Kind.DELIVERED, "r-6", "worker-2").at(1.1, Kind.CRASHED, None, "worker-2")
    if ack == "manual":
        builder.does("worker-1", 4, 3.2, 4.2, again=True).does("worker-1", 6, 4.2, 5.2, again=True)
        builder.counted(Load("worker-1", 5, 5, 2), Load("worker-2", 3, 1, stale=True))
    else:
        builder.counted(Load("worker-1", 3, automatic=3), Load("worker-2", 3, automatic=3, stale=True))
    return builder.build()


def restarted():
    """Return a run in which the broker is down from 1.1 s to 6.1 s (1 s and 6 s after the first task)."""
    builder = RunBuilder("restart").joins("worker-1", "worker-2").published(6)
    builder.does("worker-1", 1, 0.2, 0.9).does("worker-2", 2, 0.2, 0.9)
    builder.does("worker-1", 3, 1.0, 2, how=None).does("worker-2", 4, 1.0, 2, how=None)
    builder.at(1.1, Kind.BROKER_DOWN).at(6.1, Kind.BROKER_UP)
    for worker in ("worker-1", "worker-2"):
        builder.at(1.15, Kind.DISCONNECTED, None, worker).at(6.5, Kind.CONNECTED, None, worker, "manual")
    builder.does("worker-1", 3, 6.6, 7.4, again=True).does("worker-2", 4, 6.6, 7.4, again=True)
    builder.does("worker-1", 5, 7.5, 8.3).does("worker-2", 6, 7.5, 8.3)
    samples = [(0.1, 0, 0), (0.6, 4, 2), (1.05, 2, 2), (6.6, 4, 0), (7.2, 2, 2), (8.4, 0, 0)]
    return builder.counted(Load("worker-1", 4, 3, 1), Load("worker-2", 4, 3, 1), samples=samples).build()


def many(workers, each=3, name="w"):
    names = [f"{name}-{number}" for number in range(workers)]
    dice, builder = random.Random(workers), RunBuilder().joins(*names).published(workers * each)
    for at, worker in enumerate(names):
        start = 0.1
        for place in range(each):
            end = start + dice.uniform(0.05, 0.6)
            builder.does(worker, at * each + place + 1, start, end)
            start = end + 0.01
    loads = [Load(name, each + at % 5, each, 0, at % 5) for at, name in enumerate(names)]
    samples = [(0.1, 0, 0), (0.7, workers * each, workers), (2.0, 0, 0)]
    return builder.counted(*loads, samples=samples).build()


def ready(*samples, **more):
    builder = RunBuilder(**more).joins("w").published(1)
    return builder.counted(Load("w"), samples=samples)


CHARTS = {
    "loads, even": lambda: charts.loads(even()),
    "loads, one worker": lambda: charts.loads(even(workers=1)),
    "loads, crash": lambda: charts.loads(crashed()),
    "loads, side by side": lambda: charts.loads([crashed("automatic", name="automatic"), crashed(name="manual")]),
    "loads, three runs": lambda: charts.loads({LONG: even(), "b": crashed(), "c": even(1, 2000)}),
    "loads, five runs": lambda: charts.loads([many(20), even(), crashed(), even(8), restarted()]),
    **{f"loads, {n} workers": lambda n=n: charts.loads(many(n, name=LONG)) for n in (2, 8, 9, 17, 64)},
    "loads over time, crash": lambda: charts.loads(sampled_runs.crash()),
    "loads over time, auto_ack": lambda: charts.loads(sampled_runs.automatic()),
    "loads over time, two runs": lambda: charts.loads([sampled_runs.no_limit(), sampled_runs.prefetch_one()]),
    "loads over time, five runs": lambda: charts.loads(
        {LONG: sampled_runs.crash(), **{f"run {n}": sampled_runs.crowd(n) for n in (1, 2, 8)}, "short": many(2)}),
    "loads over time, 20 workers": lambda: charts.loads(sampled_runs.crowd(20, LONG)),
    "loads over time, millions": lambda: charts.loads(sampled_runs.sampled(
        a=[65_535, 12, 64_000] * 20, ready=range(9_876_543, 9_876_603), final=[Load("a", 9_876_543, 9_876_543, 1)])),
    "loads, none": lambda: charts.loads(RunBuilder().build()),
    "timeline, two runs of three": lambda: charts.timeline([even(3, 2, "short"), even(3, 6, "long")]),
    "timeline, foreign, two runs": lambda: charts.timeline([tapped_runs.outage(), tapped_runs.killed()]),
    "timeline, even": lambda: charts.timeline(even()),
    "timeline, crash": lambda: charts.timeline(crashed()),
    "timeline, lost": lambda: charts.timeline(crashed("automatic")),
    "timeline, restart": lambda: charts.timeline(restarted()),
    "timeline, side by side": lambda: charts.timeline([even(2, name=LONG * 3), crashed(), restarted()]),
    **{f"timeline, {n} workers": lambda n=n: charts.timeline(many(n, name=LONG)) for n in (1, 2, 16, 17, 64)},
    **{f"timeline, foreign, {run.__name__}": lambda run=run: charts.timeline(run()) for run in tapped_runs.ALL},
    "timeline, foreign, many at a time": lambda: charts.timeline(tapped_runs.several(250)),
    "timeline, foreign, early": lambda: charts.timeline(tapped_runs.early(LONG)),
    "timeline, foreign, side by side": lambda: charts.timeline([run() for run in tapped_runs.ALL]),
    "comparison, foreign": lambda: charts.comparison([run() for run in tapped_runs.ALL]),
    "timeline, foreign, outage": lambda: charts.timeline(tapped_runs.outage()),
    "timeline, none": lambda: charts.timeline(Ledger()),
    "backlog, restart": lambda: charts.backlog(restarted()),
    "backlog, crowd": lambda: charts.backlog([many(64, name=LONG), restarted()]),
    "backlog, millions": lambda: charts.backlog(ready((0.1, 0, 0), (1, 9_876_543, 1_234_567), (2, 0, 0)).build()),
    "backlog, none": lambda: charts.backlog(even()),
    "comparison, two": lambda: charts.comparison([crashed("automatic", "automatic"), crashed()], 2.0),
    "comparison, long names": lambda: charts.comparison({LONG + f" {n}": even(2, n) for n in range(1, 13)}, 1.5),
    "comparison, crowds": lambda: charts.comparison([many(64), many(16)]),
    "comparison, classes": lambda: charts.comparison(simulated_runs.short_behind_long()),
    "comparison, order": lambda: charts.comparison(simulated_runs.order()),
    "comparison, crash": lambda: charts.comparison(simulated_runs.crash()),
    "comparison, timeline": lambda: charts.timeline(simulated_runs.crash()),
    "comparison, load": lambda: charts.loads(simulated_runs.uneven()),
    "comparison, none": lambda: charts.comparison([Ledger()]),
    "amounts": lambda: charts.amounts({"a name " * 20: 0, "$other$": [0, 0], "b": [1, 2, 9]}, "tasks"),
    "detection": lambda: charts.detection([Detection("x" * 200, "Y", 0, 0, 0)] + [Detection("y", "Z", 1, 2, 9)] * 8),
    "effects": lambda: charts.effects({"sale": {"1": 1, "2": 2}, "mail": {"1": 1}}, range(1, 4)),
    "survival": lambda: charts.survival(SurvivalMatrix("x", dict.fromkeys(KILL, SurvivalResult(12_345, 12_344)))),
    "survival, predicted": lambda: charts.survival(kinds := SurvivalMatrix(
        "x", dict.fromkeys(KILL, SurvivalResult(9, 0))), dict.fromkeys(kinds, "messages lost")),
}  # fmt: skip


@cache
def drawn(name):
    """Return a chart of CHARTS, made and drawn once for all tests."""
    chart = CHARTS[name]()
    chart.canvas.draw()
    return chart


@cache
def bundled(name):
    """Return what a notebook displays of a chart, made once for all tests."""
    return drawn(name)._repr_mimebundle_()


def slow(names):
    """Mark the tests of these charts as slow: whichever comes first spends half a second or more on drawing."""
    return [pytest.param(name, marks=pytest.mark.slow) for name in names]


# One of each kind, as a notebook displays it: its two pictures take time.
@pytest.fixture(
    params=slow([
        "loads over time, crash", "timeline, restart", "timeline, foreign, several", "timeline, 64 workers",
        "backlog, restart", "comparison, two", "timeline, none",
    ])
)  # fmt: skip
def shown_chart(request):
    return drawn(request.param), bundled(request.param)


@pytest.fixture(params=slow(CHARTS))
def any_chart(request):
    return drawn(request.param)


# What is true of all charts.


def test_no_text_is_cut_off(any_chart):
    renderer, room = any_chart.canvas.get_renderer(), any_chart.bbox
    for text in written(any_chart):
        box = text.get_window_extent(renderer)
        assert room.x0 - 1 <= box.x0 and box.x1 <= room.x1 + 1, text
        assert room.y0 - 1 <= box.y0 and box.y1 <= room.y1 + 1, text


def test_no_texts_overlap(any_chart):
    renderer = any_chart.canvas.get_renderer()
    boxes = [(text, text.get_window_extent(renderer)) for text in written(any_chart)]
    for number, (text, box) in enumerate(boxes):
        for other, its in boxes[number + 1 :]:
            width = min(box.x1, its.x1) - max(box.x0, its.x0)
            height = min(box.y1, its.y1) - max(box.y0, its.y0)
            if width > 2 and height > 0.3 * min(box.height, its.height):
                pytest.fail(f"{text.get_text()!r} lies upon {other.get_text()!r}")


def test_no_text_is_smaller_than_14_points(any_chart):
    assert any_chart.get_figwidth() == 10
    small = {text.get_text() for text in written(any_chart) if text.get_fontsize() < 14}
    assert small == set()


def test_the_picture_has_the_title_but_not_the_sentence(any_chart):
    written = " ".join(" ".join(words(any_chart)).split())
    assert any_chart.title in written and any_chart.sentence not in written
    assert any_chart.sentence.endswith(".") and any_chart.sentence[:1].strip()


def test_the_sentence_is_the_alternative_text_and_unfolds_below_the_picture(shown_chart):
    chart, bundle = shown_chart
    page, sentence = bundle["text/html"], html.escape(chart.sentence)
    assert page.count(f'alt="{sentence}"') == 2
    assert "<details" in page and f"</summary>{sentence}</details>" in page
    assert page.startswith("<figure") and page.endswith("</figure>")
    assert bundle["text/plain"] == str(chart) == f"{chart.title}\n{chart.sentence}"
    assert base64.b64decode(bundle["image/png"]).startswith(b"\x89PNG")
    assert len(page) < 250_000  # a quarter of a megabyte for both pictures


def pixels(bundle):
    """Return the pictures for a light and a dark page, as arrays of red, green and blue."""
    found = re.findall(r"base64,([^\"]+)", bundle["text/html"])
    return [np.asarray(Image.open(io.BytesIO(base64.b64decode(one))).convert("RGB")) for one in found]


def pixels_near(picture, colour):
    red, green, blue = (np.abs(picture[:, :, at].astype(np.int16) - colour[at]) <= 6 for at in range(3))
    return (red & green & blue).sum()


def test_on_a_dark_page_background_and_text_are_inverted_and_colours_stay(shown_chart):
    light, dark = pixels(shown_chart[1])
    assert light.shape == dark.shape
    assert light[2, 2].min() > 250 and dark[2, 2].max() < 25  # the ground in a corner
    for ground, picture in ((255, light), (17, dark)):  # the title is far from its ground
        assert np.abs(picture[30:70].astype(int) - ground).max() > 200
    for colour in (colours.BLUE, colours.GREEN, colours.ORANGE, colours.VERMILLION):
        wanted = [int(colour[at : at + 2], 16) for at in (1, 3, 5)]
        here = [pixels_near(picture, wanted) for picture in (light, dark)]
        assert here[0] < 2000 or here[1] > here[0] / 2, colour


def test_text_has_enough_contrast_on_light_and_dark_pages():
    for text in (colours.INK, colours.GREY, colours.ALARM, colours.DEEP_BLUE, colours.DEEP_ORANGE):
        for ground in (colours.PAPER, colours.FAINT):
            assert contrast(text, ground) >= 4.5, (text, ground)
            assert (
                contrast(
                    to_hex(colours._replaced(text, colours._DARK)),
                    to_hex(colours._replaced(ground, colours._DARK)),
                )
                >= 4.5
            ), (text, ground)
    for style in (style for style in SPANS.values() if not style.thin):  # those have no letters
        ink, ground = colours.ink_on(style.colour), style.colour
        assert contrast(ink, ground) >= 3.4, style  # 14 points and more
        assert (
            contrast(
                to_hex(colours._replaced(ink, colours._DARK)),
                to_hex(colours._replaced(ground, colours._DARK)),
            )
            >= 3.4
        ), style


def test_displaying_a_chart_does_not_change_its_light_picture(tmp_path):
    chart = charts.timeline(crashed())
    before = chart.png()
    chart._repr_mimebundle_()
    assert chart.png() == before and before != b""
    chart.savefig(tmp_path / "chart.png")
    assert np.asarray(Image.open(tmp_path / "chart.png").convert("RGB"))[2, 2].tolist() == [255, 255, 255]


def test_drawing_a_chart_does_not_import_pyplot():
    code = (
        "import sys; from labkit import charts; from labkit.ledger import Ledger; "
        "charts.timeline(Ledger()).png(); assert 'matplotlib.pyplot' not in sys.modules"
    )
    subprocess.run([sys.executable, "-c", code], check=True, timeout=120)


@pytest.mark.parametrize("draw", [charts.loads, charts.timeline, charts.backlog, charts.comparison])
@pytest.mark.parametrize("nonsense", [None, 7, "run", [1], []])
def test_anything_but_a_run_is_refused(draw, nonsense):
    with pytest.raises(UsageError, match="Expected a run|no run"):
        draw(nonsense)


def test_names_may_have_dollar_signs_and_characters_that_the_font_lacks(recwarn):
    builder = RunBuilder("price $x^2$").joins("w$1$", "工人-2").published(2).does("w$1$", 1, 0.2, 0.6)
    builder.does("工人-2", 2, 0.2, 0.6).counted(Load("w$1$", 1, 1), Load("工人-2", 1, 1))
    for draw in (charts.loads, charts.timeline, charts.comparison):
        assert draw([builder.build(), builder.build()]).png()
        assert "w$1$" in " ".join(words(draw(builder.build()))) or draw is charts.comparison
    assert [str(one.message) for one in recwarn if "lyph" in str(one.message)] == []


# Text that fits.


def test_wrapped_lines_fit_and_lose_no_word():
    text = "It is a truth universally acknowledged that a worker in possession of tasks " * 3
    lines = letters.fit(text, 4.0, 15)
    assert " ".join(lines).split() == text.split()
    assert all(letters.width_of(line, 15) <= 4.0 for line in lines)


def test_long_names_stay_distinct_when_they_are_shortened():
    names = [f"the-machine-{number}.in.the.cellar.example.org" for number in range(12)]
    cut = letters.names_in(names, 1.5)
    assert len(set(cut)) == 12 and all("…" in name and letters.width_of(name) <= 1.5 for name in cut)
    assert letters.names_in(["a", "b"], 1.5) == ["a", "b"]


# Loads.


def bars(axes):
    return sorted(round(patch.get_width()) for patch in axes.patches)


def test_the_title_states_equal_loads_and_every_bar_has_its_value():
    chart = charts.loads(even(3, 4))
    assert chart.title == "3 workers received 4 tasks each"
    assert bars(chart.axes[0]) == [4] * 6
    assert words(chart).count("4 delivered") == words(chart).count("4 acknowledged") == 3
    assert chart.sentence == (
        "The broker delivered 4 messages each to worker-1, worker-2 and worker-3. "
        "The broker's counts match the lab's record: 12 deliveries and 12 acknowledgements."
    )


def test_redeliveries_and_a_worker_that_left_are_shown():
    chart = charts.loads(crashed())
    assert chart.title == "worker-1 received 5 deliveries and worker-2 received 3"
    assert bars(chart.axes[0]) == [1, 2, 3, 5, 5]
    assert {"2 redelivered", "0 redelivered", "1 acknowledged", "worker-2 (gone)"} <= set(words(chart))
    assert "worker-2 disconnected before the run ended." in chart.sentence
    assert "The broker's counts match the lab's record: 8 deliveries" in chart.sentence


def test_automatic_acknowledgement_has_no_bars_for_acks():
    chart = charts.loads(crashed("automatic"))
    assert not any(
        "acknowledged" in word for word in words(chart) if word != chart.sentence and len(word) < 20
    )
    assert chart.title == "2 workers received 3 tasks each"
    assert "6 deliveries with auto-ack" in chart.sentence


def test_unacknowledged_messages_are_shown_for_each_worker():
    chart = charts.loads(Loads({"a": Load("a", 6, 0, 0, 6), "b": Load("b")}))
    assert chart.title == "a received all 6 tasks, while b received none"
    assert {"6 unacknowledged", "0 unacknowledged"} <= set(words(chart))
    assert "At the end, a still held 6 unacknowledged messages." in chart.sentence


@pytest.mark.parametrize(
    ("counts", "title"),
    [
        ({"a": 1, "b": 0}, "a received the only task, while b received none"),
        ({"a": 20, "b": 0, "c": 0, "d": 0}, "a received all 20 tasks, while the others received none"),
        ({"a": 0, "b": 3, "c": 1}, "b received 3 tasks, c received 1 and a received none"),
        ({"a": 1, "b": 3, "c": 0}, "a received 1 task, b received 3 and c received none"),
        ({"a": 1, "b": 1}, "2 workers received 1 task each"),
        ({"a": 1}, "a received 1 task"),
        ({"a": 0, "b": 0}, "2 workers received no tasks"),
        ({"a": 0}, "a received no tasks"),
        ({"a": 0, "b": 1, "c": 2, "d": 2}, "2 of 4 workers received the most tasks: 2 each"),
        ({"worker.py": 3, "worker.py-1": 2}, "worker.py received 3 tasks and worker.py-1 received 2"),
    ],
)
def test_the_loads_sentence_uses_singular_and_plural(counts, title):
    assert (
        charts.loads(Loads({name: Load(name, count, count) for name, count in counts.items()})).title == title
    )


def test_a_line_below_the_bars_compares_the_ledger_with_the_broker():
    assert "Broker counts match the lab's record" in words(charts.loads(even(2, 4)))
    run = even(2, 4)
    run.loads.final["worker-1"] = Load("worker-1", 3, 3, stale=True)
    differs = charts.loads(run)
    assert "Broker counts differ from the lab's record" in words(differs)
    assert "1 fewer delivery and 1 fewer acknowledgement for worker-1 (its channel closed" in differs.sentence
    assert "Messages, as counted by the broker" in words(charts.loads(Loads({"a": Load("a", 1, 1)})))


def test_a_chart_has_the_methods_of_a_matplotlib_figure():
    chart = charts.loads(even(2, 3))
    chart.suptitle("in class, on Monday")
    chart.supxlabel("x")
    chart.text(0.5, 0.5, "a note")
    assert {"in class, on Monday", "a note"} <= set(words(chart))


def test_bars_differ_by_their_hatches_as_well_as_by_colour():
    for styles in (LOADS, SPANS):
        coloured = {(style.colour, style.hatch) for style in styles.values()}
        # For clients outside the lab, acknowledged tasks look like done ones, rejected and delayed tasks like failed
        # ones, and waiting tasks like held ones. A retry looks like a redelivery, and only thickness sets dead-lettered
        # tasks apart from those that were handed over.
        assert len(coloured) == len(styles) - (6 if styles is SPANS else 0)
        strong = [style for style in styles.values() if not style.edge and not style.thin]
        assert {style.colour for style in strong} <= {
            colours.NEUTRAL, colours.GREEN, colours.ORANGE, colours.VERMILLION, colours.PURPLE, colours.VIOLET,
            colours.INK,
        }  # fmt: skip
    assert len({style.hatch for style in LOADS.values()}) == len(LOADS)


def test_side_by_side_loads_have_one_scale():
    chart = charts.loads([even(2, 4, "few"), even(2, 8, "more")])
    few, more = (max(patch.get_window_extent().width for patch in axes.patches) for axes in chart.axes)
    assert more == pytest.approx(2 * few, rel=0.02)
    assert chart.title == "Deliveries per worker"


def test_workers_are_in_the_order_in_which_they_were_created():
    run = even(3)
    run.ledger.routing.roster = Roster(
        WorkerSetup(f"worker-{name}", order, "thread") for order, name in enumerate("312", 1)
    )
    for draw in (charts.loads, charts.timeline):
        names = [word for word in words(draw(run)) if word.startswith("worker-")]
        assert names == ["worker-3", "worker-1", "worker-2"]


# Timeline.


def spans(chart, colour):
    """Return the bars of this colour: (left, right) in seconds, rounded."""
    found = []
    for collection in (each for axes in chart.axes for each in axes.collections):
        if isinstance(collection, PolyCollection) and colour in map(to_hex, collection.get_facecolor()):
            for path in collection.get_paths():
                xs = path.vertices[:, 0]
                found.append((round(float(min(xs)), 2), round(float(max(xs)), 2)))
    return sorted(found)


def test_every_task_has_a_bar_with_its_number():
    chart = charts.timeline(even(2, 3))
    assert chart.title == "All 6 tasks were done in 1.5 s"
    assert spans(chart, colours.DONE) == sorted([(0, 0.5), (0.5, 1), (1, 1.5)] * 2)
    assert {str(number) for number in range(1, 7)} <= set(words(chart))
    assert chart.sentence == (
        "In 1.5 s, worker-1 and worker-2 processed 3 tasks each and were busy 100% of the time."
        " All 6 tasks were done in 1.5 s."
    )


def test_a_task_too_short_for_a_bar_is_named_on_the_one_before_it():
    builder = RunBuilder().joins("a").published(4).does("a", 1, 0.1, 1.1).does("a", 2, 1.1, 1.101)
    builder.does("a", 3, 1.101, 2.1).does("a", 4, 2.1, 2.101)
    assert {"1, 2", "3, 4"} <= set(words(charts.timeline(builder.build())))


def test_an_idle_worker_is_in_the_title():
    builder = RunBuilder().joins("a", "b").published(4)
    builder.does("a", 1, 0.1, 2.1).does("a", 3, 2.1, 4.1).does("b", 2, 0.1, 0.3).does("b", 4, 0.3, 0.5)
    assert (
        charts.timeline(builder.build()).title == "All 4 tasks were done in 4.0 s; b was idle 90% of the time"
    )
    title = charts.timeline(builder.joins("c", "d").does("b", 5, 0.5, 4.0).build()).title
    assert title == "All 5 tasks were done in 4.0 s; c and d received no tasks"


def test_the_title_does_not_credit_several_workers_with_a_single_task():
    builder = RunBuilder().joins("Ada", "Ben").published(1).does("Ada", 1, 0.1, 1.1)
    assert charts.timeline(builder.build()).title == "The only task was done in 1.0 s; Ben received no tasks"


def test_a_chart_with_a_question_as_its_title_does_not_show_the_answer():
    chart = charts.timeline(crashed()).titled("What happened here?")
    assert chart.title == "What happened here?"
    assert "What happened here?" in words(chart)
    assert not any("nothing was lost" in text for text in words(chart))


def test_a_crash_with_manual_acks_shows_what_was_redelivered():
    chart = charts.timeline(crashed())
    assert (
        chart.title
        == "After worker-2 crashed, all 6 tasks were done in 5.1 s; tasks 4 and 6 were redelivered"
    )
    assert spans(chart, colours.REDELIVERED) == [(3.1, 4.1), (4.1, 5.1)]
    assert spans(chart, colours.VERMILLION) == [(0.6, 1.0)]
    assert {"done", "redelivered", "interrupted", "crash"} <= set(words(chart))
    assert (
        "worker-2 crashed at 1.0 s. All 6 tasks were done in 5.1 s. Tasks 4 and 6 were redelivered."
        in chart.sentence
    )


def test_a_crash_with_automatic_acks_names_the_lost_tasks():
    chart = charts.timeline(crashed("automatic"))
    assert chart.title == "After worker-2 crashed, 2 of 6 tasks were lost"
    assert "tasks 4 and 6 lost" in words(chart)
    assert "Tasks 4 and 6 were lost." in chart.sentence


def test_a_downtime_is_shaded_with_its_length():
    chart = charts.timeline(restarted())
    assert (
        chart.title
        == "After RabbitMQ went down, all 6 tasks were done in 8.2 s; tasks 3 and 4 were redelivered"
    )
    shade = [patch for patch in chart.axes[0].patches if patch.get_hatch() == "\\\\"]
    assert [(round(one.get_x(), 2), round(one.get_x() + one.get_width(), 2)) for one in shade] == [(1, 6)]
    assert "broker down for 5.0 s" in words(chart)
    assert "The broker was down from 1.0 s to 6.0 s." in chart.sentence


def test_a_restart_without_workers_is_drawn_with_what_it_lost():
    builder = (
        RunBuilder().published(1).at(1.1, Kind.BROKER_DOWN).at(4.1, Kind.BROKER_UP).at(5, Kind.LOST, "r-1")
    )
    chart = charts.timeline(builder.build())
    assert chart.title == "After RabbitMQ went down, the only task was lost"
    assert "broker down for 3.0 s" in words(chart) and "Task 1 was lost." in chart.sentence


def test_the_sentence_counts_tasks_done_twice_and_failed_attempts():
    builder = (
        RunBuilder().joins("a", "b").published(2).does("a", 1, 0.2, 0.8).does("b", 1, 0.9, 1.2, again=True)
    )
    chart = charts.timeline(builder.does("b", 2, 1.3, 1.6, how=Kind.FAILED).build())
    assert "Task 1 was done twice. 1 attempt failed." in chart.sentence
    assert spans(chart, colours.PURPLE) == [(1.2, 1.5)]


def test_runs_side_by_side_share_the_time_axis():
    chart = charts.timeline([even(2, 2, "short"), even(2, 6, "long")])
    assert chart.title == "Tasks on each worker over time"
    first, second = (axes.get_xlim() for axes in chart.axes[:2])
    assert first == second
    left = [axes.get_position().x0 for axes in chart.axes[:2]]
    assert left[0] == pytest.approx(left[1])


@pytest.mark.parametrize(
    "name", ["loads over time, two runs", "timeline, two runs of three", "timeline, foreign, two runs"]
)
def test_a_chart_of_two_runs_fits_on_a_small_screen(name):
    # CSS pixels, at the chart's full width. Rows that line up across runs need more.
    assert drawn(name).get_figheight() * 96 <= (560 if name.startswith("loads") else 480)


def test_no_number_lies_on_a_hatch():
    (panel,) = drawn("timeline, crash").axes
    hatches = [
        path.get_extents(panel.transData)
        for boxes in panel.findobj(PolyCollection)
        if boxes.get_hatch()
        for path in boxes.get_paths()
    ]
    numbers = [text.get_window_extent() for text in panel.texts if text.get_text().isdigit()]
    assert len(hatches) == 3 and len(numbers) == 7
    assert not any(number.overlaps(hatch) for number in numbers for hatch in hatches)


def test_workers_without_tasks_have_a_row():
    chart = charts.timeline(RunBuilder().joins("a", "b").build())
    assert chart.title == "The lab didn't see any tasks"
    assert {"a", "b"} <= set(words(chart))


def back_to_back(count):
    """Return a run in which 8 workers process ``count`` tasks without a pause."""
    builder = RunBuilder().joins(*(f"worker-{number}" for number in range(8))).published(count)
    for number in range(count):
        start = 1 + number // 8
        builder.does(f"worker-{number % 8}", number + 1, start, start + 1)
    return builder.build()


def test_a_large_timeline_merges_its_bars_and_its_work_grows_linearly():
    small = back_to_back(4_000)
    large = back_to_back(12_000)
    # The first drawing also loads fonts, which must not count. It gets its own run, since a run keeps its facts.
    chart = charts.timeline(back_to_back(4_000))
    chart.png()
    bars = [path for boxes in chart.findobj(PolyCollection) for path in boxes.get_paths()]
    assert len(bars) == 8
    assert steps(lambda: charts.timeline(large).png()) <= 3 * steps(lambda: charts.timeline(small).png())


def test_neighbouring_bars_thinner_than_a_pixel_are_merged_but_gaps_are_kept():
    start = np.array([0.0, 3.05, 5.0, 0.5])
    stop = np.array([3.0, 4.0, 6.0, 0.6])
    assert [array.tolist() for array in merge_neighbours(start, stop, 0.1)] == [[0, 5], [4, 6]]


# Backlog.


def test_the_curve_has_the_values_of_the_samples():
    run = ready((-0.5, 0, 0), (0.05, 0, 0), (0.6, 5, 3), (1.1, 2, 4), (2.1, 0, 0)).build()
    chart = charts.backlog(run)
    assert chart.title == "Samples show up to 5 messages in the queue and 4 at workers"
    ready_line, held_line = (
        [(round(x, 2), y) for x, y in zip(line.get_xdata(), line.get_ydata(), strict=True)]
        for line in chart.axes[0].lines if line.get_marker() == "o"
    )  # fmt: skip
    assert ready_line == [(0, 0), (0.5, 5), (1, 2), (2, 0)]
    np.testing.assert_equal(held_line, [(0, np.nan), (0.5, 3), (1, 4), (2, 0)])
    assert chart.sentence == (
        "The ready count peaked at 5 after 0.50 s and ended at 0."
        " The unacknowledged count peaked at 4 after 1.0 s and ended at 0."
    )


def test_the_title_says_that_unacknowledged_messages_grew_or_were_requeued():
    builder = ready((0.1, 0, 0), (1.1, 0, 10), (2.1, 0, 20), (3.1, 20, 0))
    chart = charts.backlog(builder.at(2.6, Kind.STOPPED, None, "w").build())
    assert chart.title == "20 unacknowledged messages went back to the queue"
    assert {"w disconnected", "20 ready", "0 unacknowledged"} <= set(words(chart))
    assert chart.sentence.endswith(" w disconnected at 2.5 s.")
    chart = charts.backlog(ready((0.1, 0, 0), (1.1, 0, 10), (2.1, 0, 20)).build())
    assert chart.title == "The unacknowledged count rose to 20 and stayed there"


def test_an_unacknowledged_count_of_zero_is_drawn_only_once_it_can_be_fresh():
    chart = charts.backlog(ready((0.1, 9, 0), (1.1, 9, 0), (3.1, 9, 0), (4.1, 5, 4)).build())
    _, held = (line.get_ydata() for line in chart.axes[0].lines if line.get_marker() == "o")
    np.testing.assert_equal(list(held), [np.nan, np.nan, 0, 4])


def test_the_backlog_has_a_gap_while_the_broker_is_down():
    chart = charts.backlog(restarted())
    assert "broker down for 5.0 s" in words(chart)
    assert "The broker was down from 1.0 s to 6.0 s." in chart.sentence
    curve = next(line for line in chart.axes[0].lines if line.get_drawstyle() == "steps-post")
    assert any(value != value for value in curve.get_ydata())  # a gap is not a number


@pytest.mark.parametrize(
    ("draw", "run", "text"),
    [
        (charts.backlog, ready(), "The queue wasn't sampled in this run."),
        (charts.backlog, ready((0.1, 1, 1)), "The run ended before the queue was sampled a second time."),
        (charts.backlog, ready((0.1, 0, 0), (1, 0, 0)), "No messages were ready or unacknowledged"),
        (charts.comparison, RunBuilder(), "No task was finished in any of these runs."),
        (charts.loads, RunBuilder().joins("w").counted(problem="Nothing answers."), "for any worker. Nothing answers."),
    ],
)  # fmt: skip
def test_an_empty_chart_has_the_reason(draw, run, text):
    assert text in draw(run.build()).sentence


def test_no_sentence_contains_nan_none_or_a_wrong_plural(any_chart):
    for wrong in ("nan", "None", "inf ", "  ", " .", ",,", "1 tasks", "1 workers", "1 deliveries"):
        pattern = rf"(?<![\w,.]){re.escape(wrong)}" if wrong[0].isdigit() else re.escape(wrong)
        assert not re.search(pattern, any_chart.sentence.replace(LONG, "")), any_chart.sentence
