"""The panels with only a keyboard and a screen reader: in a notebook, and on a slide."""

import re

import nbformat
import pytest
from axe_playwright_python.sync_playwright import Axe
from conftest import opened_page
from playwright.sync_api import expect
from support.browser.browsing import EXPOSED, READY, RUN, keep_notebooks_as_they_are, stored

from labkit.commands.lessons import jupyter_servers, presentation

pytestmark = pytest.mark.timeout(600)

CELLS = (
    """from labkit import Lab, panels
lab = Lab("keyboard", progress=False)
panels.hands_on(lab)""",
    "panels.lost_messages(lab)",
)
NOTEBOOK = "jupyterapp.shell.currentWidget.content"
# All in one step, so that the run can't end in between
RESISTS_WHILE_DISABLED = """(slider) => {
    if (slider.ariaDisabled !== "true") return false;
    const { value } = slider;
    slider.stepUp();
    slider.dispatchEvent(new Event("input"));
    return slider.value === value;
}"""
# ipywidgets holds back the second change until the kernel has answered the first.
MOVES_TWICE_AND_RUNS = """(slider) => {
    for (let moves = 0; moves < 2; moves++) {
        slider.stepUp();
        slider.dispatchEvent(new Event("input"));
    }
    slider.closest(".lkt").querySelector(".lkt-run button").click();
}"""
WCAG = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa"]


@pytest.fixture(scope="module")
def page(broker, browser, request):
    """A presentation of ``CELLS``, one per slide, after the first one has run."""
    metadata = {"slideshow": {"slide_type": "slide"}}
    cells = [nbformat.v4.new_code_cell(source, metadata=metadata) for source in CELLS]
    options = [*presentation.options(), EXPOSED]
    keep_notebooks_as_they_are(presentation.SETTINGS)
    with (
        stored(nbformat.v4.new_notebook(cells=cells)) as path,
        jupyter_servers.jupyterlab(None, f"lab/tree/{path}", options) as server,
        opened_page(browser, request) as page,
    ):
        page.goto(jupyter_servers.wait_until_ready(server, f"lab/tree/{path}"), timeout=READY)
        # JupyterLab's body has no height, so axe would take all text for hidden and skip its contrast.
        page.add_style_tag(content="body { height: 100vh }")
        expect(page.locator(".labkit-slide-bar span")).to_contain_text("Space: run", timeout=READY)
        page.keyboard.press("Space")
        page.get_by_role("button", name="Kill Ben").wait_for(timeout=RUN)
        yield page


def press(page, *keys, reaches):
    for key in keys:
        page.keyboard.press(key)
    expect(reaches).to_be_focused(timeout=READY)


def violations(page, selector):
    rules = Axe().run(page, selector, {"runOnly": WCAG, "resultTypes": ["violations"]}).response["violations"]
    return [f"{rule['id']}: {node['html'][:200]}" for rule in rules for node in rule["nodes"]]


def test_the_arrow_keys_lead_from_burst_to_every_kill_button_even_on_a_slide(page):
    def button(name):
        return page.locator(".lkh").get_by_role("button", name=name)

    press(page, "Tab", "Tab", "Tab", reaches=button("Burst"))
    expect(page.get_by_text("Press ↓ to go to Kill")).to_be_visible()
    expect(button("Burst")).to_have_accessible_description("Press ↓ to go to Kill")
    press(page, "Enter", "ArrowUp", reaches=button("Kill Ben"))
    press(page, "ArrowDown", "ArrowDown", reaches=button("Kill Ada"))
    press(page, "Enter", reaches=page.locator(".lkh .lk-picture"))
    page.get_by_role("status").filter(has_text="You killed Ada").wait_for(timeout=READY)
    press(page, "ArrowUp", "Tab", "Enter", reaches=button("Add worker"))

    # Ada's new button comes first again, like her card.
    button("Kill Ada").wait_for(timeout=READY)
    press(page, "ArrowDown", reaches=button("Kill Ada"))
    assert violations(page, ".lkh") == []


def test_a_try_it_panel_names_its_values_announces_its_result_and_keeps_the_focus(page):
    page.keyboard.press("PageDown")
    expect(page.locator(".labkit-slide-bar span")).to_contain_text("2 / 2 · Space: run", timeout=READY)
    page.keyboard.press("Space")
    panel = page.locator(".lkt")
    panel.locator(".lk-stage").wait_for(timeout=READY)
    page.keyboard.press("Escape")
    page.locator(".labkit-slide-bar").wait_for(state="hidden", timeout=READY)
    acks = panel.get_by_role("group", name="Acknowledgements")
    tasks = panel.get_by_role("slider", name="Tasks")
    run = panel.get_by_role("button", name="Run", exact=True)
    # Only changes inside an element that is already on the page are announced.
    status = panel.get_by_role("status").first.element_handle()

    acks.get_by_role("radio", name="automatic", checked=True).focus()
    press(page, "ArrowUp", reaches=acks.get_by_role("radio", name="manual", checked=True))
    press(page, "Tab", "Tab", reaches=tasks)
    expect(tasks).to_have_attribute("aria-valuetext", "8 tasks")
    press(page, "ArrowDown", "ArrowLeft", reaches=tasks)
    expect(tasks).to_have_attribute("aria-valuetext", "4 tasks")
    expect(tasks).to_have_attribute("aria-valuenow", "4")
    assert page.evaluate(f"{NOTEBOOK}.activeCellIndex") == 1

    press(page, "Tab", "Tab", "Space", reaches=run)
    page.wait_for_function(RESISTS_WHILE_DISABLED, arg=tasks.element_handle(), timeout=READY)
    page.wait_for_function(
        "(status) => /Settings: manual acks.*tasks: 4/.test(status.textContent)", arg=status, timeout=RUN
    )
    expect(run).to_be_enabled(timeout=READY)
    expect(run).to_be_focused()

    panel.get_by_role("radio", name="Timeline").press("ArrowRight")
    panel.get_by_text("Your runs").wait_for(timeout=READY)
    press(page, "Tab", reaches=panel.locator(".lkt-chart").get_by_role("group", name="Chart"))
    assert violations(page, ".lkt") == []

    # Run uses the settings on the screen, even if the kernel hasn't answered yet.
    tasks.evaluate(MOVES_TWICE_AND_RUNS)
    expect(panel.get_by_role("status").first).to_contain_text(
        re.compile("[Ss]ettings: .*tasks: (?!4)"), timeout=RUN
    )
    assert "tasks: 8 " in panel.get_by_role("status").first.text_content()
