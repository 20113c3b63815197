"""Measure how smoothly a browser draws the live view of a busy run, also when it is slowed down four times."""

import json
from statistics import median, quantiles
from typing import Any

from labkit import tasks
from labkit.bench.browser import chromium, missing_browser
from labkit.bench.results import Measure, Section
from labkit.lab import Lab
from labkit.live import front_end
from labkit.live.html_player import scenes_of

TASKS = 200
WORKERS = 8
SECONDS_PER_DOT = 0.05
SLOWDOWN = 4
MAX_DELAY = 0.25  # seconds from when a scene is due until it is on screen

# Hands each scene to the widget when it is due, as a kernel would, and notes when the next frame is drawn.
FEED = """(scenes) => new Promise((resolve) => {
  const listeners = {};
  const traits = { scene: scenes[0][1], faults: "{}" };
  const model = { get: (name) => traits[name], on: (name, listener) => { listeners[name] = listener; }, send() {} };
  render({ model, el: document.body });
  const began = performance.now();
  const elapsed = () => (performance.now() - began) / 1000;
  const delays = [];
  for (const [due, scene] of scenes) {
    setTimeout(() => {
      traits.scene = scene;
      listeners["change:scene"]();
      requestAnimationFrame(() => {
        delays.push(elapsed() - due);
        const frames = document.querySelector(".lk-live").dataset.frames;
        if (delays.length === scenes.length) resolve({ delays, fps: frames / elapsed() });
      });
    }, 1000 * due);
  }
})"""


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Record a run and show it in Chromium, as a notebook would."""
    if reason := missing_browser():
        return Section(note=reason)
    scenes = record_scenes(lab, scale, "picture")
    section = Section()
    with chromium() as browser:
        for name, slowdown in (("picture", 1), (f"picture, browser slowed {SLOWDOWN} times", SLOWDOWN)):
            shows = [play(browser, scenes, slowdown) for _ in range(rounds)]
            delay = median(quantiles(show["delays"], n=20)[-1] for show in shows)
            section.found.append(
                Measure(f"{name}, frame rate", median(show["fps"] for show in shows), "frames/s")
            )
            section.found.append(Measure(f"{name}, 95th-percentile delay", delay, "s", MAX_DELAY))
    return section


def record_scenes(lab: Lab, scale: float, queue_name: str) -> list[tuple[float, str]]:
    """Run a busy experiment, and return each scene as JSON, with its time in seconds."""
    queue = lab.queue(queue_name)
    lab.workers(WORKERS, queue, prefetch=3, loads=False, seconds_per_dot=SECONDS_PER_DOT)
    run = lab.run(tasks.random(max(WORKERS, int(TASKS * scale)), seed=1), queue)
    return [(scene["t"], json.dumps(scene)) for scene in scenes_of(run)]


def play(browser: Any, scenes: list[tuple[float, str]], slowdown: int) -> dict[str, Any]:
    """Return the frames per second, and the delay of each scene in seconds."""
    page = browser.new_page(viewport={"width": 880, "height": 400})
    script = front_end.script("widget.js").partition("export default")[0]
    page.set_content(f"<style>{front_end.style()}</style><script>{script}</script>")
    page.context.new_cdp_session(page).send("Emulation.setCPUThrottlingRate", {"rate": slowdown})
    result: dict[str, Any] = page.evaluate(FEED, [list(scene) for scene in scenes])
    page.close()
    return result
