"""Decide which of this machine's files a sandbox shows. Whatever isn't listed here doesn't exist in a sandbox.

Every folder appears under its usual path, so the lab's programs need no other settings there.
"""

import sys
from collections.abc import Iterable, Iterator
from pathlib import Path

from labkit.base.ca_file import authority
from labkit.base.log import ignoring
from labkit.base.paths import INSTALLED, ROOT, state_path, usual_state_path
from labkit.errors import LabError
from labkit.setup import conda_forge, debian
from labkit.setup.course_folder import GENERATED_FOLDERS, current_course, notebooks_in
from labkit.setup.find_programs import find_rabbitmq

SYSTEM = (
    *("/usr", "/bin", "/sbin", "/lib", "/lib32", "/lib64", "/etc", "/opt", "/sys", "/var/cache/fontconfig"),
    *("/nix/store", "/gnu/store", "/home/linuxbrew/.linuxbrew"),
    # Often a link to a folder that isn't shown.
    "/etc/resolv.conf",
)
# Hidden as a whole, because they also hold earlier keys, and a certificate may be renewed during a class.
KEY_FOLDERS = ("/etc/ssl/private", "/etc/pki/tls/private", "/etc/letsencrypt")
# Not the whole checkout, which also has the teacher's notebooks and exports, and perhaps a password in .git.
CHECKOUT_PARTS = (
    "labkit",
    "notebooks",
    "docs",
    "README.md",
    "compose.yaml",
    "requirements.txt",
    "pyproject.toml",
)
# Not the whole prefix, which can be ~/.local or a project's folder.
PYTHON_PARTS = (
    *("bin", "lib", "lib64", "etc", "ssl", "pyvenv.cfg", "labkit.json"),
    *("share/jupyter", "share/terminfo", "share/zoneinfo"),
)
MAX_LINKS = 40  # in one path, as on Linux


def readable_paths() -> list[Path]:
    """Return the files and folders that learners can read: the system, Python, the lab, RabbitMQ and the course."""
    paths = [*map(Path, SYSTEM), Path(sys.executable), *_rabbitmq_folders()]
    for prefix in (sys.base_prefix, sys.prefix):
        paths += [Path(prefix, part) for part in PYTHON_PARTS]
    if INSTALLED:
        paths.append(ROOT)
    else:
        paths += [ROOT / part for part in CHECKOUT_PARTS]
    if course := current_course():
        # A notebook can be a link to one in another folder.
        paths += [course, *notebooks_in(course)]
    if certificates := authority():
        paths.append(Path(certificates))
    return paths


def private_paths(home: Path) -> list[Path]:
    """Return what stays hidden even if it's inside a readable folder, such as /opt. ``home`` is the class's folder."""
    paths = [home, Path.home(), state_path(), usual_state_path(), *map(Path, KEY_FOLDERS)]
    if not INSTALLED:
        paths.append(ROOT)
    if course := current_course():
        entries = [entry for entry in course.iterdir() if not entry.is_symlink()]
        paths += [entry for entry in entries if entry.name.startswith(".") or entry.name in GENERATED_FOLDERS]
    return paths


def _rabbitmq_folders() -> list[Path]:
    folders = conda_forge.downloaded_rabbitmqs()
    if unpacked := debian.unpacked_rabbitmq():
        folders.append(unpacked)
    # A class on a remote broker doesn't need RabbitMQ on this machine.
    with ignoring(LabError):
        folders.append(find_rabbitmq().sbin.parent)
    return [folder.resolve() for folder in folders]


def mount_options(readable: Iterable[Path], private: Iterable[Path], own: Path) -> list[str]:
    """Return bubblewrap's options for a file system in which only the folder ``own`` is writable.

    The deepest of the paths above a file decides whether the file is visible. Paths that don't exist are skipped.
    """
    existing = [path for path in readable if path.exists()]
    is_visible = dict.fromkeys((path.resolve() for path in private if path.exists()), False)
    is_visible |= dict.fromkeys((path.resolve() for path in existing), True)

    def is_inside_visible_folder(path: Path) -> bool:
        return next((is_visible[parent] for parent in path.parents if parent in is_visible), False)

    options = []
    empty_folders = [Path("/")]
    for path in sorted(is_visible):
        if is_visible[path] == is_inside_visible_folder(path):
            continue
        if is_visible[path]:
            options += ["--ro-bind", str(path), str(path)]
        elif path.is_dir():
            options += ["--tmpfs", str(path)]
            empty_folders.append(path)
        else:
            options += ["--ro-bind", "/dev/null", str(path)]
    options += ["--bind", str(own.resolve()), str(own.resolve())]
    links = {link for path in (*existing, own) for link in _links_on_the_way_to(path)}
    for link in sorted(links):
        if not is_inside_visible_folder(link):
            options += ["--symlink", str(link.readlink()), str(link)]
    for folder in empty_folders:
        options += ["--remount-ro", str(folder)]
    return options


def _links_on_the_way_to(path: Path, depth: int = 0) -> Iterator[Path]:
    """Yield each symbolic link that the system follows to reach an absolute path, by the link's real location."""
    for step in (*path.parents, path):
        if step.is_symlink() and depth < MAX_LINKS:
            link = step.parent.resolve() / step.name
            yield link
            yield from _links_on_the_way_to(link.parent / link.readlink(), depth + 1)
