"""Let all pictures on the website share one script and one style sheet. In a notebook, each carries its own copy."""

import re
from pathlib import Path

from labkit.live import front_end

PICTURE = 'class="lk-film'  # occurs in the HTML of every picture
_SCRIPT = re.compile(r'<script type="module">.*?\nplayFilm\("([\w-]+)", "([\w+/=]+)"\);</script>', re.DOTALL)
_EXPORTS = "globalThis.labkitPicture = { playRace, unpack };\n"  # for the Playground page


def without_player(markup: str) -> str:
    """Return the HTML with only the recording of each picture, for ``write_player``'s script to play."""
    markup = markup.replace(f"<style>{front_end.style()}</style>", "")
    return _SCRIPT.sub(r'<script type="application/gzip" data-recording="\1">\2</script>', markup)


def write_player(folder: Path) -> None:
    """Write picture.js and picture.css into the folder."""
    autoplay = Path(__file__).with_name("autoplay.js").read_text(encoding="utf-8")
    # A classic script rather than a module, which browsers don't load from a file:// address.
    script = f'(() => {{\n"use strict";\n{front_end.script("page.js")}\n{autoplay}{_EXPORTS}}})();\n'
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "picture.js").write_text(script, encoding="utf-8")
    (folder / "picture.css").write_text(front_end.style(), encoding="utf-8")
