"""Read the picture's scripts and style sheet from the folder ``front``."""

import functools
import re
from pathlib import Path

from labkit.base import package_files
from labkit.results.one_run import task_history

FOLDER = Path(__file__).with_name("front")
IMPORT = re.compile(r'^import \{[^}]*\} from "\./([\w.]+)";\n', re.MULTILINE)
NAMED_EXPORT = re.compile(r"^export (?!default)", re.MULTILINE)


def read(name: str) -> str:
    """Return one file of the folder."""
    return package_files.read_text(FOLDER / name)


@functools.cache
def script(entry: str) -> str:
    """Return a module joined with all that it imports, because neither a widget nor a saved page can load files."""
    sources: dict[str, str] = {}

    def add(name: str) -> None:
        if name not in sources:
            source = read(name)
            for imported in IMPORT.findall(source):
                add(imported)
            sources[name] = NAMED_EXPORT.sub("", IMPORT.sub("", source))

    add(entry)
    return "\n".join(sources.values())


@functools.cache
def style() -> str:
    """Return the style sheet."""
    return task_history.STYLE + read("picture.css")
