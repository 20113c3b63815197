"""Find the labels in a lesson's pictures that the course hasn't explained by the end of that section."""

import base64
import gzip
import json
import re

from labkit.lesson.lesson_file import HEADING
from labkit.live.scenes.scene import Token
from support.notebooks.kernels import core
from support.notebooks.lessons import MAIN_PATH

FILM = re.compile(r'playFilm\("film-\w+", "([\w+/=]+)"\)')
# The browser adds these to every picture.
FIXED_LABELS = {"producer", "published", "queue", "ready", "unacked", "buffer", "ack"}
PLAIN_WORDS = {"published", "ready", "done", "acknowledged"}  # they mean what they say
MARKS = {"again": "↻", "twice": "2×"}


def labels_in(scene):
    """Return the labels of a scene, without their numbers. A worker's status is left out: it depends on timing."""
    labels = {group["title"] for group in scene["bins"]}
    for worker in scene["workers"]:
        labels |= {re.sub(r" \d+$", "", worker["setting"]), worker["word"]}
        for token in worker["tray"]:
            labels |= {MARKS.get(look, "") for look in Token(*token).look.split()}
    return FIXED_LABELS | {label.lower() for label in labels if label}


def terms_in(cell):
    """Return the terms that a cell introduces, which the lessons print in bold."""
    if cell.cell_type != "markdown":
        return set()
    return set(re.findall(r"\*\*(.+?)\*\*", cell.source.lower()))


def unexplained_labels(path, notebook):
    """Return the unexplained labels in each picture's result, by cell, for a lesson that has run."""
    explained = set(PLAIN_WORDS)
    for earlier in MAIN_PATH[: MAIN_PATH.index(path)]:
        explained.update(*map(terms_in, core(earlier).cells))
    unexplained = {}
    in_section = []
    for cell in notebook.cells:
        if cell.cell_type == "markdown" and HEADING.match(cell.source):
            in_section = []
        explained |= terms_in(cell)
        for labels in in_section:
            labels -= explained
        for output in cell.get("outputs", ()):
            if film := FILM.search(output.get("data", {}).get("text/html", "")):
                scene = json.loads(gzip.decompress(base64.b64decode(film[1])))[-1]
                # A race has lanes instead.
                if "workers" in scene:
                    unexplained[cell.id] = labels_in(scene) - explained
                    in_section.append(unexplained[cell.id])
    return unexplained
