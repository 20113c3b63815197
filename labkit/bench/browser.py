"""Start Chromium for the sections that measure in a browser. Playwright is installed only for the tests."""

import contextlib
from collections.abc import Iterator
from importlib.util import find_spec
from typing import Any

lazy from playwright.sync_api import sync_playwright

from labkit.setup import system_packages


def missing_browser() -> str:
    """Return a note that says what has to be installed, or "" if ``chromium`` will work."""
    if find_spec("playwright") is None:
        return "Skipped: this section needs Playwright (pip install playwright) and Chromium."
    if system_packages.browser() is None:
        return "Skipped: this section needs Chromium."
    return ""


@contextlib.contextmanager
def chromium() -> Iterator[Any]:
    """Run a headless Chromium during this block."""
    with sync_playwright() as playwright:
        path = str(system_packages.browser())
        browser = playwright.chromium.launch(executable_path=path, args=["--disable-gpu"])
        try:
            yield browser
        finally:
            browser.close()
