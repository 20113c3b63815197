"""The pages of the README and the manual, and the code blocks in them."""

import re

from support.commands.terminal import ROOT

PAGES = {path.name: path for path in [ROOT / "README.md", *sorted(ROOT.glob("docs/**/*.md"))]}


def page(name):
    return PAGES[name].read_text(encoding="utf-8")


def blocks(name, *languages):
    """Return a page's code blocks, or only those in these languages ("" for a block that names none)."""
    found = re.findall(r"^```(\w*)\n(.*?)^```", page(name), re.DOTALL | re.MULTILINE)
    return [code for language, code in found if not languages or language in languages]


def block(name, part):
    """Return the only block of a page that contains this text."""
    (code,) = (code for code in blocks(name) if part in code)
    return code
