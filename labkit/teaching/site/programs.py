"""Find the programs that a lesson's cells save, and show them as listings."""

import html
import re
from collections.abc import Iterator

PROGRAM = re.compile(r"%%(?:keep \S+|writefile) +(?P<file>\S+) *\n(?P<code>.*)", re.DOTALL)
LANGUAGES = {"py": "python", "html": "html", "js": "javascript", "yml": "yaml", "yaml": "yaml"}  # by suffix


def listing(file: str, code: str, *, folded: bool) -> str:
    """Return MyST Markdown that shows a program under its file name, with its new lines highlighted."""
    language = LANGUAGES.get(file.rpartition(".")[2], "text")
    options = [":class: lk-program", f":caption: '`{file}`'"]
    if new_lines := list(_new_lines(code)):
        options.append(f":emphasize-lines: {','.join(map(str, new_lines))}")
    listing = "\n".join([f"``````{{code-block}} {language}", *options, "", code.rstrip(), "``````"])
    if not folded:
        return listing
    return (
        f'<details class="lk-folded"><summary>Show {html.escape(file)}</summary>\n\n{listing}\n\n</details>'
    )


def _new_lines(code: str) -> Iterator[int]:
    """Yield the numbers of the lines that the lesson marks as new."""
    in_block = False
    for number, line in enumerate(code.splitlines(), 1):
        if line.strip() == "# --- new ---":
            in_block = True
        if in_block or line.endswith("  # new"):
            yield number
        if line.strip() == "# --- end of new ---":
            in_block = False
