"""Record the stills that open the recaps of the lessons, and the lecture's, by running their own cells."""

import base64
import io
import re
import tempfile
from collections.abc import Collection
from dataclasses import dataclass, field, replace
from pathlib import Path

import nbformat
from nbclient import NotebookClient
from PIL import Image

from labkit.bench import browser
from labkit.setup.course_folder import NOTEBOOKS

WIDTH = 900  # CSS pixels
SCRUB_STEP = 0.1  # seconds
SCRUB = "(scrubber, seconds) => { scrubber.value = seconds; scrubber.dispatchEvent(new Event('input')) }"
STYLE = """
body { font-family: sans-serif; margin: 0; padding: 0 8px }
h3 { margin: 0; padding: 4px 8px; background: #eee }
.lk-player, .lk-hint, .lk-caption, .lk-output { display: none !important }
"""
GAP = 8  # pixels between two frames


@dataclass(frozen=True)
class Still:
    """How to make a lesson's still.

    Attributes:
        cell_ids: The cells to run after the setup cell.
        caption_check: An expression that is true if the run matches the caption in the lesson.
        chart: An expression that draws the still. Without one, the still has frames of the last cell's animation.
        table: Whether the still is the table that the last cell shows.
        landmark: Text whose first appearance in the animation marks the decisive moment.
        offsets: The time of each frame, in seconds from that moment, by the frame's heading.
    """

    cell_ids: tuple[str, ...]
    caption_check: str
    chart: str = ""
    table: bool = False
    landmark: str = ""
    offsets: dict[str, float] = field(default_factory=dict)


STILLS = {
    "00": Still(
        ("producer", "worker", "run-two"),
        "run.counts.done == 6",
        landmark="Ada",
        offsets={"Before Ada starts": -0.5, "Afterward": 60},
    ),
    "01": Still(
        ("worker-file", "who-run"),
        "len(run.ledger.delivered_to('Ada')) == len(run.ledger.delivered_to('Ben')) == 4",
        chart="charts.loads(run)",
    ),
    "02": Still(
        ("worker-file", "kill-run"),
        "run.counts.lost == 8",
        landmark="killed",
        offsets={"Just before Ben is killed": -0.2, "Just afterward": 1.5},
    ),
    "03": Still(
        ("worker", "kill"),
        "run.ledger.worker_records()['Ada'].redelivered == 3",
        landmark="killed",
        offsets={"Just before Ben is killed": -0.2, "Just afterward": 0.3},
    ),
    "03b": Still(
        ("unable", "whom-run"),
        "len(run.ledger.delivered_to('Ben')) > 2 and len(run.ledger.finished_by('Ada')) == 1",
        # A bare call would be taken for a later cell of the lesson, which has the same source.
        chart="display(charts.timeline(run))",
    ),
    "04": Still(
        ("restart-run",),
        "not survived.recorded and sum(result.kept or 0 for result in survived.values()) == 5",
        chart="charts.survival(survived)",
    ),
    "05": Still(
        ("unlimited-run", "worker", "prefetch-run"),
        "limited.makespan < unlimited.makespan",
        chart="charts.loads({'no limit': unlimited, 'prefetch 1': limited})",
    ),
    "05a": Still(
        ("store", "worker", "load-run"),
        "run.counts.done == 20 and [worker.subscription.prefetch for worker in run.team] == [1, 1]",
        chart="display(charts.loads(run))",
    ),
    "05b": Still(
        ("short-run",),
        "(waits := [result.waits_by_class['short'].median for result in comparison])"
        " and min(waits[:2]) > 2 * waits[2] > 2 * waits[3]",
        chart="display(charts.comparison(comparison))",
    ),
    "06": Still(
        ("worker", "limit-run"),
        "answers_06.count_crashes(run) == 4 and run.counts.done == run.counts.dead_lettered == 2",
        chart="charts.timeline([run])",
    ),
    "07": Still(
        ("doubt-run", "doubt-told"),
        "list(results.values()) == ['connection lost, no answer'] * 2",
        landmark="In doubt",
        offsets={"After both failures": 60},
    ),
    "08": Still(
        ("read-numbers", "run-forgetful", "shapes-chart"),
        "history['forgetful'][-1]._replace(unacknowledged=0) == history['idle'][-1] != history['forgetful'][-1]",
        chart="figure",
    ),
    "09": Still(
        ("kill",),
        "run.counts.done == len(orders) and not run.counts.lost",
        chart="charts.failover(run)",
    ),
    "10": Still(
        ("who-client", "who-user", "who-run", "who-connect"),
        "[result == 'connected' for result in results.values()] == [True, False, False, False, True]",
        table=True,
    ),
    "11": Still(
        ("orders-py", "service-py", "safe-orders-py", "keep-run"),
        "set(shop.counts['sale'].values()) == {1} and shop.counts['email'].total() > count",
        chart="charts.effects(shop.counts, range(1, count + 1))",
    ),
    "12": Still(
        ("slow-run",),
        "len(run.ledger.finished_by('Ben')) > 2 * len(run.ledger.finished_by('Ada'))",
        chart="charts.timeline(run)",
    ),
    "13": Still(
        ("run-overload",),
        "max(run.loads.samples, key=lambda sample: sample.ready).time - run.loads.origin > 7",
        chart="charts.backlog(run)",
    ),
    "14": Still(
        ("web-py", "reports-py", "publisher-py", "worker-py", "run-full"),
        "responses[1].status_code == 503 and run.counts.done == 2",
        landmark="Ada",
        offsets={"The full queue has refused the second order": -0.2, "After another click": 60},
    ),
}
# By the name of the file, without "lecture-"
LECTURE_STILLS = {
    "picture": Still(
        ("picture-run",), "run.counts.done == 4", landmark="working", offsets={"After Ada starts": 2}
    ),
    "round-robin": Still(
        ("round-robin-run",),
        "round(run.makespan) == 24",
        landmark="working",
        offsets={"After 10 seconds": 10},
    ),
    "lost": Still(
        ("lost-run",), "run.counts.lost == 3", landmark="crashed", offsets={"After Ben crashes": 1.8}
    ),
    "manual-ack": Still(
        ("manual-ack-run",),
        "len(run.ledger.finished_by('Ada')) == 7",
        landmark="crashed",
        offsets={"After Ben crashes": 4},
    ),
    "durability": Still(
        ("durability-run",),
        "not survived.recorded and sum(result.kept or 0 for result in survived.values()) == 3",
        landmark="gone",
        offsets={"After the restart": 60},
    ),
    "fair": Still(
        ("fair-run",),
        "[round(run.makespan) for run in runs] == [24, 16]",
        landmark="prefetch 1",
        offsets={"With prefetch 1": 5},
    ),
}


def record_stills(names: Collection[str]) -> None:
    """Save the stills of these lessons, such as "02" or "lecture", or of all if there are no names."""
    for name in names or [*STILLS, "lecture"]:
        if name == "lecture":
            record_lecture()
        else:
            record_recap(name)


def record_recap(number: str) -> None:
    """Save a lesson's still where its recap links to."""
    still = STILLS[number]
    (path,) = NOTEBOOKS.glob(f"{number}_*.ipynb")
    sources = sources_in(path)
    outputs = run_cells(sources, still)
    if still.chart:
        frames = [chart_in(outputs)]
    elif still.table:
        frames = [capture_table(first_with("<table", outputs))]
    else:
        frames = capture_moments(first_with("lk-film", outputs), still)
    (target,) = re.findall(r"images/\S+\.png", sources["recap"])
    stack(frames).save(NOTEBOOKS / target, optimize=True)


def record_lecture() -> None:
    """Save a frame of each of the lecture's experiments, and the load chart of the same run if the topic has one."""
    sources = sources_in(NOTEBOOKS / "lecture.ipynb")
    for topic, still in LECTURE_STILLS.items():
        chart = sources.get(f"{topic}-chart", "")
        outputs = run_cells(sources, replace(still, chart=chart))
        frames = capture_moments(first_with("lk-film", outputs), still)
        stack(frames).save(NOTEBOOKS / f"images/lecture-{topic}.png", optimize=True)
        if chart:
            stack([chart_in(outputs)]).save(NOTEBOOKS / f"images/lecture-{topic}-load.png", optimize=True)


def sources_in(path: Path) -> dict[str, str]:
    """Return the source of each of a notebook's cells, by its ID."""
    return {cell.id: cell.source for cell in nbformat.read(path, as_version=4).cells}


def first_with(css_class: str, outputs: list[dict[str, str]]) -> dict[str, str]:
    """Return the first output whose HTML has this class."""
    return next(output for output in outputs if css_class in output.get("text/html", ""))


def chart_in(outputs: list[dict[str, str]]) -> bytes:
    """Return the first chart among these outputs as a PNG file."""
    charts = (
        output for output in outputs if "image/png" in output and "lk-film" not in output.get("text/html", "")
    )
    return base64.b64decode(next(charts)["image/png"])


def run_cells(sources: dict[str, str], still: Still) -> list[dict[str, str]]:
    """Run a still's cells in a kernel, and return the outputs of the last one and of its chart, by media type."""
    steps = [sources[cell_id] for cell_id in ("setup", *still.cell_ids)]
    if still.chart:
        steps.append(still.chart)
    ending = [sources["close"], f"assert {still.caption_check}"]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(code) for code in steps + ending])
    with tempfile.TemporaryDirectory() as folder:
        NotebookClient(notebook, resources={"metadata": {"path": folder}}).execute()
    cells = notebook.cells[len(still.cell_ids) : len(steps)]
    return [dict(output.get("data", {})) for cell in cells for output in cell.outputs]


def capture_table(shown: dict[str, str]) -> bytes:
    """Return a screenshot of the table in an output."""
    with browser.chromium() as chromium:
        page = chromium.new_page(viewport={"width": WIDTH, "height": 720})
        page.set_content(f"<!DOCTYPE html><style>{STYLE}</style>{shown['text/html']}")
        return bytes(page.locator("body").screenshot())


def capture_moments(shown: dict[str, str], still: Still) -> list[bytes]:
    """Return a screenshot of the animation for each of a still's moments."""
    with browser.chromium() as chromium:
        page = chromium.new_page(viewport={"width": WIDTH, "height": 720})
        page.set_content(f"<!DOCTYPE html><style>{STYLE}</style><h3></h3>{shown['text/html']}")
        picture = page.locator(".lk-film")
        scrubber = page.get_by_label("Position in the run")

        def text_at(seconds: float) -> str:
            scrubber.evaluate(SCRUB, seconds)
            page.evaluate("new Promise(requestAnimationFrame)")
            return str(picture.inner_text())

        times = [
            step * SCRUB_STEP for step in range(round(float(scrubber.get_attribute("max")) / SCRUB_STEP))
        ]
        landmark = next(seconds for seconds in times if still.landmark in text_at(seconds))
        frames = []
        for heading, offset in still.offsets.items():
            page.locator("h3").evaluate("(element, text) => { element.textContent = text }", heading)
            text_at(landmark + offset)
            frames.append(page.locator("body").screenshot(animations="disabled"))
    return frames


def stack(frames: list[bytes]) -> Image.Image:
    """Return the frames, one below the other, on a white background that keeps them legible in a dark theme."""
    images = [Image.open(io.BytesIO(frame)).convert("RGBA") for frame in frames]
    sheet = Image.new("RGB", (images[0].width, sum(image.height + GAP for image in images) - GAP), "white")
    top = 0
    for image in images:
        sheet.paste(image, (0, top), image)
        top += image.height + GAP
    return sheet
