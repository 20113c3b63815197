"""Configure JupyterLab for a projector: notebooks open as slides.

The slides' keys and style are part of the lab's extension, in ``labkit/setup/jupyter/labextensions``.

Besides the keys in the manual, PageDown, Down and Shift+Enter step forward; PageUp, Up and Shift+Space go back; F5
returns to the slides; and a double click edits code. The setup cell runs automatically if it was skipped. Outputs saved
from a rehearsal stay hidden until their cell runs again.
"""

import json
import shutil
from urllib.parse import unquote

from labkit.base.file_owners import FileKind
from labkit.base.progress import say
from labkit.setup import bootstrap
from labkit.setup.course_folder import lesson_folder, notebooks_in
from labkit.setup.lesson_copies import MINE
lazy from labkit.base.user_files import SaveError, save_files
lazy from labkit.lesson.handout import speaker_notes

HOME = bootstrap.STATE / "jupyter"
# Settings and open tabs are kept apart, so that the usual JupyterLab doesn't start as slides afterward.
SETTINGS = "projector"
WORKSPACES = HOME / "projector-workspaces"
OWN_SETTINGS = f"--LabApp.user_settings_dir={HOME / SETTINGS}"
# For a teacher who is writing a course: an edit on a slide is saved like any other.
LASTING_EDITS = "--ServerApp.tornado_settings={'page_config_data': {'labkitEditsLast': True}}"
PLUGIN_SETTINGS: dict[str, dict[str, object]] = {
    "jupyterlab-slideshow/plugin": {"active": True},
    # Slides need this mode, and JupyterLab fails if it is switched on while a notebook is loading.
    "@jupyterlab/notebook-extension/tracker": {"windowingMode": "none"},
}
NOTES = MINE / "speaker-notes.html"
SAVED_NOTES = FileKind(
    "speaker notes",
    rb"(?s)\A[^\n]*<title>Speaker notes</title>.*\.anchor-link \{ display: none",
    is_disposable=True,
)
KEYS = (
    "Space or PageDown runs the next cell on the slide, or advances once all its cells have run. PageUp goes back.\n"
    "E lets you edit the code, and Home starts over. Esc exits the slides, and Alt+P returns to them."
)


def options(page: str = "") -> list[str]:
    """Write the settings and the speaker notes, and return the options that make JupyterLab use them.

    The notes start with the lesson on JupyterLab's first ``page``, and wrap around to the earlier lessons.
    """
    for plugin, settings in PLUGIN_SETTINGS.items():
        path = HOME / SETTINGS / f"{plugin}.jupyterlab-settings"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(json.dumps(settings), encoding="utf-8")
    # A tab from the last presentation would be shown instead of the lesson that was asked for.
    shutil.rmtree(WORKSPACES, ignore_errors=True)
    MINE.mkdir(exist_ok=True)
    first = unquote(page.rpartition("/")[2])
    lessons = sorted(notebooks_in(lesson_folder()), key=lambda path: (path.name < first, path.name))
    try:
        save_files(NOTES, SAVED_NOTES, speaker_notes(lessons))
    except SaveError as error:  # the lecture can go ahead
        say(error.what)
    return [OWN_SETTINGS, f"--LabApp.workspaces_dir={WORKSPACES}"]


def notes_url(url: str, page: str) -> str:
    """Return the URL of the speaker's notes on the server that has ``url`` for the ``page``."""
    return url.replace(page, f"files/{NOTES.parent.name}/{NOTES.name}")
