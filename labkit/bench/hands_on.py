"""Measure how long a click in the hands-on panel takes to show in its picture, on the playground's real page."""

import contextlib
import re
import subprocess
import sys
import threading
from collections.abc import Iterator
from statistics import median
from typing import Any, NamedTuple

from labkit.base.paths import ROOT
from labkit.bench.browser import chromium, missing_browser
from labkit.bench.results import Measure, Section
from labkit.errors import LabError
from labkit.lab import Lab

MAX_DELAY = 0.3  # seconds from a click until it shows in the picture
CYCLES = 4  # per round, through all the clicks
PAUSE_MS = 250  # between two clicks
START_TIMEOUT = 180.0  # seconds for the page to open
ADDRESS = re.compile(r"^\s*Playground\s+(http\S+)")


class Click(NamedTuple):
    """A button, and the ``text`` of an element that matches the ``selector`` once the click has had its effect."""

    kind: str
    button: str
    selector: str
    text: str


# Each click has an effect that wasn't on the screen before it. The last ones restore the state before the first.
CLICKS = (
    Click("change a setting", "1", ".lk-label.header", "Ada.*prefetch 1"),
    Click("change a setting", "auto-ack", ".lk-label.header", "Ada.*auto-ack"),
    Click("change a setting", "manual", ".lk-label.header", "Ada.*prefetch 1"),
    Click("change a setting", "no limit", ".lk-label.header", "Ada.*no limit"),
    Click("publish", "Long task", ".lk-task", "^1$"),
    Click("publish", "Short task", ".lk-task", "^2$"),
    Click("publish", "Burst", ".lk-task", "^3$"),
    Click("stop a worker", "Stop Ben", ".lk-label.header", "Ben.*stop"),
    Click("kill a worker", "Kill Ada", ".lk-label.header", "Ada.*killed"),
    Click("add a worker", "Add worker", ".lk-label.header", "Ada.*limit(idle|working)"),
)

# Notes the time from the next click until the first frame that has its effect. The timeout runs after the painting.
WATCH = """([selector, text]) => {
  const isShown = () => [...document.querySelectorAll(`.lkh .lk-stage ${selector}`)]
    .some((element) => new RegExp(text).test(element.textContent) && getComputedStyle(element).opacity > 0);
  window.delay = null;
  addEventListener("click", ({ timeStamp }) => {
    const look = () => {
      if (isShown()) setTimeout(() => { window.delay = (performance.now() - timeStamp) / 1000; });
      else requestAnimationFrame(look);
    };
    requestAnimationFrame(look);
  }, { capture: true, once: true });
  return isShown();
}"""


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Click the panel's buttons in Chromium, with a real kernel and broker behind them."""
    if reason := missing_browser():
        return Section(note=reason)
    delays: dict[str, list[float]] = {}
    with playground_address() as address, chromium() as browser:
        page = open_panel(browser, address)
        for _ in range(max(1, round(CYCLES * scale * rounds))):
            for kind, delay in time_clicks(page):
                delays.setdefault(kind, []).append(delay)
    everything = [delay for values in delays.values() for delay in values]
    section = Section(note=f"{len(everything)} clicks, each timed until the browser had painted its effect.")
    for kind, values in delays.items():
        section.found.append(Measure(f"{kind}, median delay", median(values), "s", MAX_DELAY))
    section.found.append(Measure("slowest click", max(everything), "s", MAX_DELAY))
    return section


def open_panel(browser: Any, address: str) -> Any:
    """Return a page of a projector's size that shows the playground's Hands-on tab."""
    page = browser.new_page(viewport={"width": 1280, "height": 720})
    page.set_default_timeout(1000 * START_TIMEOUT)
    page.goto(address)
    page.get_by_role("tab", name="Hands-on").click()
    page.get_by_role("button", name="Kill Ben").wait_for()
    return page


def time_clicks(page: Any) -> Iterator[tuple[str, float]]:
    """Go through ``CLICKS`` once, and yield the kind of each click and its delay in seconds."""
    for click in CLICKS:
        page.wait_for_timeout(PAUSE_MS)
        was_shown = page.evaluate(WATCH, [click.selector, click.text])
        _press(page, click.button)
        page.wait_for_function("window.delay !== null", polling=50)
        if not was_shown:
            yield click.kind, page.evaluate("window.delay")
    # While Ben is still finishing his task, a new worker would get another name.
    page.locator(".lkh .lk-label.header", has_text=re.compile("Ben.*stopped")).wait_for()
    _press(page, "Add worker")
    _press(page, "Clear")
    page.locator(".lkh .lk-task").first.wait_for(state="detached")
    page.locator(".lkh .lk-label.header", has_text=re.compile("Ben.*idle")).wait_for()


def _press(page: Any, button: str) -> None:
    # A task is a button too, and may have the same name as a prefetch count.
    page.locator(".lkh button").and_(page.get_by_role("button", name=button, exact=True)).click()


@contextlib.contextmanager
def playground_address() -> Iterator[str]:
    """Run ``labkit playground`` during this block, and return its page's address. LabError if it doesn't start."""
    command = [sys.executable, "-u", "-m", "labkit", "playground", "--no-browser"]
    child = subprocess.Popen(
        command, cwd=ROOT, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, errors="replace"
    )
    limit = threading.Timer(START_TIMEOUT, child.terminate)
    limit.start()
    printed = []
    try:
        for line in child.stdout or ():
            if address := ADDRESS.match(line):
                limit.cancel()
                yield address[1]
                return
            printed.append(line)
        raise LabError(
            f"The playground didn't start:\n{''.join(printed).rstrip()}",
            do="Fix the problem shown above, then run the benchmark again.",
        )
    finally:
        limit.cancel()
        child.terminate()
        child.communicate()
