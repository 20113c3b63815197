"""Run a member's JupyterLab: update their folder first, and stop their private nodes at the end.

The hub starts this program inside the member's sandbox. Everything that reads a member's folder belongs here, because
the member controls its links, its Erlang scripts and the process IDs in its state files.
"""

import runpy
import sys
from pathlib import Path

from labkit.base.paths import backup_path, hub_user
from labkit.base.progress import say
from labkit.brokers.private_broker import PrivateBroker
from labkit.setup.kernel_leftovers import stopping_leftovers
from labkit.setup.lesson_copies import Copies, copies_folder
from labkit.teaching.classroom import overview
from labkit.teaching.classroom.roster import TEACHER

# Kept between classes, so that an open tab stays logged in.
COOKIE_SECRET = Path(".jupyter", "cookie_secret")


def update_folder(folder: Path, *, for_teacher: bool = False) -> None:
    """Write the lessons and the overview into a member's folder. A link in their place is renamed, not followed."""
    lessons = copies_folder(folder)
    # Before Copies looks at the folder.
    _rename_links(folder, lessons)
    copies = Copies(mine=lessons)
    for path in (folder / overview.FILE, folder / overview.PLANS, folder / COOKIE_SECRET, *copies.paths()):
        _rename_links(folder, path)
    copies.refresh()
    overview.write_overview(folder)
    (folder / COOKIE_SECRET).parent.mkdir(exist_ok=True)
    if for_teacher:
        overview.write_plans(folder)


def _rename_links(folder: Path, path: Path) -> None:
    """Rename the first symbolic link on the way from ``folder`` to ``path``, if there is one."""
    step = folder
    for name in path.relative_to(folder).parts:
        step /= name
        if step.is_symlink():
            backup = step.rename(backup_path(step))
            say(f"{step.relative_to(folder)} was a symbolic link, and has been renamed to {backup.name}.")
            return


def stop_own_brokers(folder: Path) -> None:
    """Stop the private nodes that lessons have started in a member's folder."""
    for cluster in (False, True):
        broker = PrivateBroker(root=folder, cluster=cluster)
        if broker.in_use():
            broker.stop(on_progress=say)


def main() -> None:
    """Serve the home folder until SIGINT. The arguments go to ``jupyterhub-singleuser``."""
    folder = Path.home()
    update_folder(folder, for_teacher=hub_user() == TEACHER)
    sys.argv[1:1] = ["jupyterhub.singleuser", f"--ServerApp.cookie_secret_file={folder / COOKIE_SECRET}"]
    try:
        with stopping_leftovers():
            # fast_jupyter saves two seconds for each of thirty servers.
            runpy.run_module("labkit.setup.fast_jupyter", run_name="__main__", alter_sys=True)
    finally:
        stop_own_brokers(folder)


if __name__ == "__main__":
    main()
