"""Read and operate the playground's page through the messages that a browser would exchange with it."""

import json

from bs4 import BeautifulSoup


def shown(page):
    return BeautifulSoup(json.loads(page.widget.state)["markup"], "html.parser")


def text(page, selector):
    return " ".join(" ".join(element.get_text() for element in shown(page).select(selector)).split())


def press(page, action, value=""):
    page.receive({"action": action, "value": value})


def enter(page, name, value):
    """Change a control, which has to be on the page."""
    control = shown(page).find(attrs={"name": name})
    assert control is not None and not control.has_attr("disabled"), name
    page.receive({"action": "set", "name": name, "value": value})
