"""Install Python packages with uv, in seconds. uv is downloaded into the state folder. Standard library only.

Every required package has a wheel for Python 3.15 on Linux (x86-64 and Arm, glibc 2.28 or later), Intel and
Apple silicon Macs, and Windows x64. This was checked by resolving the requirements with uv, not by installing them.
"""

import ast
import functools
import importlib.util
import os
import re
import shutil
import subprocess
import sys
import sysconfig
import threading
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.base.notebook import in_notebook
from labkit.base.paths import (
    INSTALLED,
    ROOT,
    belongs_to_another_user,
    hub_user,
    require_trusted_owner,
    state_path,
)
from labkit.base.run_command import run
from labkit.errors import SetupError
from labkit.setup import debian
from labkit.setup.download_advice import CHECK_NETWORK, NO_NETWORK, NO_SPACE, download_advice

UV = (state_path().absolute() if INSTALLED or hub_user() else ROOT / ".labkit") / "uv"
UV_PROGRAM = UV / "bin" / ("uv.exe" if os.name == "nt" else "uv")
UV_REQUIREMENT = "uv==0.14.1"
UV_VARIABLES = {  # for pip's settings, and what separates several values in them
    "index-url": ("UV_INDEX_URL", " "),
    "extra-index-url": ("UV_EXTRA_INDEX_URL", " "),
    "find-links": ("UV_FIND_LINKS", ","),
    "trusted-host": ("UV_INSECURE_HOST", " "),
    "cert": ("SSL_CERT_FILE", " "),
    "proxy": ("ALL_PROXY", " "),
}
UNTRUSTED = re.compile("invalid peer certificate|CERTIFICATE_VERIFY_FAILED")
UV_ERROR = re.compile(r"^(error:| *× ).*", re.MULTILINE | re.DOTALL)  # with its causes and hints
URL_LOGIN = re.compile(r"(?<=://)[^/\s]*@")
MAX_REASON_LINES = 12

# The packages and RabbitMQ are installed by two threads, and both need uv.
_fetching_uv = threading.Lock()


class NotFetchedError(SetupError):
    """The package index does not answer. No package was installed or replaced."""


@dataclass(frozen=True)
class Uv:
    """uv, with the options and environment variables that give it pip's settings."""

    options: Sequence[str]
    variables: Mapping[str, str]

    @property
    def network_variables(self) -> dict[str, str]:
        """pip's proxy and certificate settings, for other programs that download."""
        return {
            name: self.variables[name] for name in ("ALL_PROXY", "SSL_CERT_FILE") if name in self.variables
        }

    def install(self, arguments: Sequence[str], doing: str) -> None:
        """Run ``uv pip install`` with these arguments, and show what it is ``doing``. Raises SetupError."""
        command = [str(UV_PROGRAM), "pip", "install", *self.options, *arguments]
        code, output = run(command, doing, cwd=_uv_folder(), variables=self.variables)
        if code:
            raise _failed(output)


def install(python: Path, files: Iterable[str], doing: str) -> None:
    """Install pip, and what these files of the checkout require, into the environment of ``python``.

    ``doing`` is shown meanwhile. Raises SetupError.
    """
    uv = prepare_uv()
    pip = str(_bundled_pip() or "pip")  # so that learners can install more packages with %pip install
    uv.install([f"--python={python}", *requirements_in(files), pip], doing)


def requirements_in(files: Iterable[str]) -> list[str]:
    """Return what these files of the checkout require, except for the lab itself, which is already running."""
    requirements = []
    for file in files:
        for line in (ROOT / file).read_text(encoding="utf-8").splitlines():
            requirement = line.partition(" #")[0].strip()
            if requirement.startswith("-r "):
                requirements += requirements_in([str(Path(file).parent / requirement.removeprefix("-r "))])
            elif requirement and requirement != "-e ." and not requirement.startswith("#"):
                requirements.append(requirement)
    return requirements


def prepare_uv() -> Uv:
    """Return uv, after fetching it if it is missing. Raises SetupError."""
    with _fetching_uv:
        uv = configured_uv()
        if not UV_PROGRAM.exists():
            _fetch_uv()
    return uv


def configured_uv() -> Uv:
    """Return uv with pip's settings, whether or not it has been fetched. Raises SetupError."""
    for folder in (UV.parent, UV):
        require_trusted_owner(folder)
    listing = _pip_settings(tuple(_pip_command()), frozenset(os.environ.items()))
    options, variables = uv_settings(listing)
    if _has_foreign_uv_settings():
        options.append("--no-config")
    if sys.platform == "win32":  # hard links can fail in a OneDrive folder, with error 396
        variables["UV_LINK_MODE"] = os.environ.get("UV_LINK_MODE", "copy")
    return Uv(options, variables)


@functools.cache
def _pip_settings(pip: tuple[str, ...], environment: frozenset[tuple[str, str]]) -> str:
    """Return what ``pip config list`` prints, which takes most of a second."""
    # `python -m` imports from the current folder first, which may be shared with other users.
    command = [*pip, "config", "list"]
    return subprocess.run(command, cwd=ROOT, env=dict(environment), stdout=subprocess.PIPE, text=True).stdout


def _pip_command() -> list[str]:
    if importlib.util.find_spec("pip"):  # it is compiled already, which saves three seconds
        return [sys.executable, "-m", "pip"]
    return [sys.executable, str(_wheel_of_pip() / "pip")]  # Python can run a wheel as it is


def _uv_folder() -> Path:
    """Return the folder in which uv runs. uvx installs the lab in uv's cache, where uv refuses to run."""
    return UV.parent.resolve() if INSTALLED else ROOT


def _has_foreign_uv_settings() -> bool:
    """Return True if uv could read another user's settings, which can name any package index.

    uv looks for them in every parent folder: https://docs.astral.sh/uv/concepts/configuration-files/
    """
    files = (folder / name for folder in _uv_folder().parents for name in ("uv.toml", "pyproject.toml"))
    return any(map(belongs_to_another_user, files))


def _fetch_uv() -> None:
    """Download uv into the state folder with pip. Raises SetupError."""
    new = UV.with_name("uv-fetched").absolute()
    shutil.rmtree(new, ignore_errors=True)  # from a start that was killed
    options = [
        "--no-input",
        "--disable-pip-version-check",
        "--progress-bar=off",
        "--no-cache-dir",
        "--no-compile",
        "--no-user",  # the Microsoft Store's Python configures --user, which pip refuses together with --target
        # uv's wheels fit any Python. Saying so shortens the list that pip checks each of their 6,000 names against.
        "--implementation=py",
        "--abi=none",
    ]
    options += ["--only-binary=:all:", "--no-deps", f"--target={new}"]
    command = [*_pip_command(), "install", *options, UV_REQUIREMENT]
    code, output = run(command, "Downloading uv (a package installer)", cwd=ROOT)
    if code:
        raise _failed(output)
    shutil.rmtree(UV, ignore_errors=True)
    new.rename(UV)


def _wheel_of_pip() -> Path:
    """Return a wheel of pip. Debian has it in a package of its own, which is downloaded if needed."""
    if wheel := _bundled_pip():
        return wheel
    if in_notebook():  # which never uses a system package manager
        raise SetupError(
            "The download needs pip, which this Python doesn't have.",
            do="Install pip in the kernel's environment, or run `python3 -m labkit broker start` in a terminal.",
        )
    if debian.can_unpack():
        for wheel in sorted(debian.pip_wheels().glob("pip-*.whl")):
            return wheel
    raise SetupError("This Python doesn't have pip.", do="Install Python 3.15 or later, including pip.")


def _bundled_pip() -> Path | None:
    """Return the wheel of pip that Python has for new environments, if it has one."""
    configured = sysconfig.get_config_var("WHEEL_PKG_DIR")
    folders = [Path(configured)] if configured else []
    if bundled := importlib.util.find_spec("ensurepip"):
        folders += [Path(place) / "_bundled" for place in bundled.submodule_search_locations or ()]
    return next((wheel for folder in folders for wheel in sorted(folder.glob("pip-*.whl"))), None)


def uv_settings(listed: str) -> tuple[list[str], dict[str, str]]:
    """Return the settings that ``pip config list`` has printed as options and environment variables of uv.

    Addresses can have passwords, and other users of the machine can see a program's options.
    """
    found: dict[str, str] = {}
    for source in ("global", "install", ":env:"):  # the last one has priority
        found |= {
            name: ast.literal_eval(value)
            for name, value in re.findall(rf"^{source}\.([\w-]+)=(.*)$", listed, re.MULTILINE)
        }
    no_index = found.get("no-index", "").lower() in ("1", "true", "yes", "on")
    variables = {
        variable: separator.join(found[name].split())
        for name, (variable, separator) in UV_VARIABLES.items()
        if found.get(name)
    }
    return ["--no-index"] * no_index, {**variables, "UV_INDEX_STRATEGY": "unsafe-best-match"}


def _failed(output: str) -> SetupError:
    if UNTRUSTED.search(output):
        return NotFetchedError(
            f"The packages could not be downloaded, because a certificate isn't trusted: {_reason(output)}",
            do="If your network has its own certificate authority (CA), set PIP_CERT to the CA's file and try again.",
        )
    if NO_NETWORK.search(output) and not NO_SPACE.search(output):
        return NotFetchedError(
            "The packages could not be downloaded, because the package index isn't responding.",
            do=CHECK_NETWORK,
        )
    return SetupError(
        f"The packages could not be installed: {_reason(output)}",
        do=f"{download_advice(output)} To check your environment, run `python3 -m labkit doctor`.",
    )


def _reason(output: str) -> str:
    """Return the part of uv's or pip's output that says why it failed, without any credentials."""
    output = URL_LOGIN.sub("", output)
    if report := UV_ERROR.search(output):
        lines = [line.strip() for line in report[0].splitlines() if line.strip()]
        if len(lines) > MAX_REASON_LINES:  # a compiler's output stands between the causes and the hint
            half = MAX_REASON_LINES // 2
            lines[half:-half] = ["…"]
        return "\n    ".join(lines)
    lines = [line for line in output.splitlines() if re.search("ERROR|rror:", line)] or output.splitlines()
    return lines[-1].strip() if lines else "the installer printed nothing"
