"""Record the main pictures from a real run: ``.venv/bin/python docs/images/record.py``.

Add ``stills`` to record only the lessons' stills, or ``stills 02`` or ``stills lecture`` for one notebook's.
It needs Chromium on the PATH, and Playwright, which ``python3 -m labkit test`` installs.
"""

import io
import sys
from pathlib import Path

from lesson_stills import record_stills
from PIL import Image

from labkit import Lab, Run, Strategy, charts, live, tasks
from labkit.bench import browser, hands_on
from labkit.compare import study

FOLDER = Path(__file__).parent
WORKERS = ["Ada", "Ben"]
WORKLOAD = tasks.alternating(12, heavy=5, light=1)
RACE_SECONDS_PER_DOT = 0.25
LOADS_SECONDS_PER_DOT = 1.0  # slow enough for the management API, which lags by a second or two
WIDTH = 960  # CSS pixels
FRAME_MS = 80
LAST_FRAME_MS = 3000


def record_loads(lab: Lab) -> None:
    """Save the load chart of round-robin and fair dispatch."""
    runs = {}
    for name, prefetch in {"round-robin": None, "fair dispatch": 1}.items():
        queue = lab.queue("emails")
        lab.workers(len(WORKERS), queue, names=WORKERS, prefetch=prefetch)
        runs[name] = lab.run(WORKLOAD, queue)
    charts.loads(runs).savefig(FOLDER / "load-chart.png", dpi=100)


def record_comparison(lab: Lab) -> None:
    """Save the chart of the README's example."""
    comparison = lab.compare(["round-robin", "prefetch=1"], WORKLOAD, workers=len(WORKERS))
    charts.comparison(comparison).savefig(FOLDER / "comparison.png", dpi=100)


def record_curves(lab: Lab) -> None:
    """Save the curves of the five textbook strategies."""
    strategies = ["random", "round-robin", "two-choices", "shortest-queue", "prefetch"]
    utilizations = [tenths / 10 for tenths in range(1, 10)]
    curves = study(strategies, workers=4, vary={"utilization": utilizations}, lab=lab)
    (FOLDER / "curves.png").write_bytes(curves.chart().png())


def record_race(lab: Lab) -> None:
    """Save a race between round-robin and fair dispatch as an animated GIF."""
    strategies = [Strategy(prefetch=None, name="Round-robin"), Strategy(prefetch=1, name="Fair dispatch")]
    comparison = lab.compare(strategies, WORKLOAD, workers=len(WORKERS))
    runs = [result.run for result in comparison]
    frames = capture_frames(runs)
    # With one palette for all frames, the file only has to store what changes between them.
    palette = common_palette(frames)
    first, *others = [frame.quantize(palette=palette, dither=Image.Dither.NONE) for frame in frames]
    durations = [FRAME_MS] * len(others) + [LAST_FRAME_MS]
    first.save(FOLDER / "race.gif", save_all=True, append_images=others, duration=durations, loop=0)


def record_hands_on() -> None:
    """Save the hands-on panel while round-robin leaves one worker with all of a burst's long tasks."""
    with hands_on.playground_address() as address, browser.chromium() as chromium:
        page = hands_on.open_panel(chromium, address)
        # The first burst fills the chart's window.
        for seconds in (19, 6.5):
            page.wait_for_timeout(2000)
            page.get_by_role("button", name="Burst").click()
            page.wait_for_timeout(1000 * seconds)
        page.mouse.move(0, 0)
        page.locator(".lkh").screenshot(path=FOLDER / "hands-on.png")


def common_palette(frames: list[Image.Image]) -> Image.Image:
    """Return an image whose palette covers the colors of the whole animation."""
    samples = frames[::10]
    width, height = frames[0].size
    strip = Image.new("RGB", (width, height * len(samples)))
    for index, frame in enumerate(samples):
        strip.paste(frame, (0, index * height))
    return strip.quantize()


def capture_frames(runs: list[Run]) -> list[Image.Image]:
    """Replay the runs side by side in a browser, and return a screenshot of each frame."""
    frame_count = round(1000 * (max(run.ledger.now() for run in runs) + 1.5) / FRAME_MS)
    frames = []
    with browser.chromium() as chromium:
        page = chromium.new_page(viewport={"width": WIDTH, "height": 720})
        # With a simulated clock, the frames are evenly spaced however long a screenshot takes.
        page.clock.install(time=0)
        page.set_content(f'<body style="font-family: sans-serif">{live.race_html(runs)}</body>')
        replay = page.get_by_role("button", name="Replay")
        replay.wait_for()
        page.clock.pause_at(3600)
        replay.dispatch_event("click")
        for _ in range(frame_count):
            page.clock.run_for(FRAME_MS)
            screenshot = page.screenshot(clip=page.locator(".lk-film").bounding_box())
            frames.append(Image.open(io.BytesIO(screenshot)).convert("RGB"))
    return frames


def record_readme() -> None:
    """Save the pictures of the README and the manual."""
    with Lab("readme", seconds_per_dot=LOADS_SECONDS_PER_DOT) as lab:
        record_loads(lab)
    with Lab("readme") as lab:
        record_comparison(lab)
    with Lab("readme", seconds_per_dot=RACE_SECONDS_PER_DOT) as lab:
        record_race(lab)
        record_curves(lab)
    record_hands_on()


if __name__ == "__main__":
    if sys.argv[1:2] != ["stills"]:
        record_readme()
    record_stills(sys.argv[2:])
