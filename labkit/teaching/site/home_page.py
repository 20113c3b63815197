"""Turn the README into the website's home page."""

import re
from pathlib import Path

HERE = Path(__file__).parent
# A GIF of the player would look like the real one above it, but its buttons would do nothing.
ANIMATION = re.compile(r"!\[[^\]]*\]\([^)]*\.gif\)")


def home_page(readme: str) -> str:
    """Return the README as MyST Markdown, with buttons and a recorded run after its first paragraph."""
    title, introduction, *paragraphs = readme.split("\n\n")
    rest = [text for text in paragraphs if not ANIMATION.fullmatch(text)]
    opening = (HERE / "home.md").read_text(encoding="utf-8")
    navigation = (HERE / "navigation.md").read_text(encoding="utf-8")
    return "\n\n".join([title, introduction, opening, *rest, navigation])
