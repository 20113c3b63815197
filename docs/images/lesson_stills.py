"""Record the stills that open the recaps of lessons 00 to 05, by running each lesson's own cells."""

import base64
import io
import re
import tempfile
from collections.abc import Collection
from dataclasses import dataclass, field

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
        landmark: Text whose first appearance in the animation marks the decisive moment.
        offsets: The time of each frame, in seconds from that moment, by the frame's heading.
    """

    cell_ids: tuple[str, ...]
    caption_check: str
    chart: str = ""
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
        landmark="crashed",
        offsets={"Just before Ben is killed": -0.2, "Just afterward": 1.5},
    ),
    "03": Still(
        ("worker", "kill"),
        "run.ledger.worker_records()['Ada'].redelivered == 3",
        landmark="crashed",
        offsets={"Just before Ben is killed": -0.2, "Just afterward": 0.3},
    ),
    "04": Still(
        ("restart-run",),
        "not survived.recorded and sum(result.kept or 0 for result in survived.values()) == 5",
        chart="charts.survival(survived)",
    ),
    "05": Still(
        ("unlimited-run", "worker", "prefetch-run"),
        "limited.makespan < unlimited.makespan",
        chart="charts.loads([unlimited, limited])",
    ),
}


def record_stills(numbers: Collection[str]) -> None:
    """Save the stills of these lessons, or of all if there are no numbers, where their recaps link to."""
    for number in numbers or STILLS:
        still = STILLS[number]
        (path,) = NOTEBOOKS.glob(f"{number}_*.ipynb")
        sources = {cell.id: cell.source for cell in nbformat.read(path, as_version=4).cells}
        shown = run_cells(sources, still)
        frames = [base64.b64decode(shown["image/png"])] if still.chart else capture_moments(shown, still)
        (target,) = re.findall(r"images/\S+\.png", sources["recap"])
        stack(frames).save(NOTEBOOKS / target, optimize=True)


def run_cells(sources: dict[str, str], still: Still) -> dict[str, str]:
    """Run a still's cells in a kernel, and return its chart or animation by media type."""
    steps = [sources[cell_id] for cell_id in ("setup", *still.cell_ids)]
    if still.chart:
        steps.append(still.chart)
    ending = [sources["close"], f"assert {still.caption_check}"]
    notebook = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(code) for code in steps + ending])
    with tempfile.TemporaryDirectory() as folder:
        NotebookClient(notebook, resources={"metadata": {"path": folder}}).execute()
    wanted = "lk-chart" if still.chart else "lk-film"
    outputs = [output.get("data", {}) for output in notebook.cells[len(steps) - 1].outputs]
    return next(dict(output) for output in outputs if wanted in output.get("text/html", ""))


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
