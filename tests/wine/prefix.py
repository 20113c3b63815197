"""Set up a Wine prefix, which is Wine's Windows installation, with Python in it."""

import os
import platform
import shutil
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path

import psutil

from labkit.base.log import ignoring
from labkit.base.progress import waiting
from labkit.errors import SetupError
from labkit.setup import conda_forge, system_packages
from wine import forwarding_dll, network_settings
from wine.windows_program import WindowsProgram

PYTHON_VERSION = "3.11"  # later versions query WMI in a way that Wine 8 doesn't support
PYTHON_FOLDER = rf"C:\Python{PYTHON_VERSION.replace('.', '')}"
DLL_OVERRIDES = (
    "mscoree,mshtml=",  # don't offer to download .NET and a browser engine
    "winedbg.exe,winemenubuilder.exe=",  # don't wait in a debugger after a crash, or add to the desktop's menus
    "ucrtbase=n,b",  # prefer Microsoft's C runtime, which comes with Python, to Wine's incomplete one
)
TOOL_TIMEOUT = 300  # seconds for one of Wine's own tools


def install_wine(*, yes: bool) -> None:
    """Install Wine unless it is there. Raises SetupError, also on a system where it can't run this Python."""
    if sys.platform != "linux" or platform.machine() != "x86_64":
        raise SetupError(
            "--wine needs Linux on x86-64.",
            do="On Windows, run the tests without it. Elsewhere, use a container.",
        )
    if not (shutil.which("wine") and shutil.which("wineserver")):
        system_packages.install(
            {"apt-get": "wine wine64"},
            SetupError("Wine is not installed."),
            otherwise="Install the 64-bit version of Wine 8 or later, then start again.",
            yes=yes,
        )


class Prefix:
    """A prefix in ``folder``. Programs in it get none of this process's variables except for the network settings."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.drive_c = folder / "drive_c"
        self._python_folder = self.drive_c / PYTHON_FOLDER.removeprefix("C:\\")
        self._environment = {
            "PATH": os.environ.get("PATH", os.defpath),
            "HOME": str(folder),  # Wine links the Windows user's folders to it
            "LANG": "C.UTF-8",  # for the names of files; Windows programs still get code page 1252
            "WINEPREFIX": str(folder),
            "WINEDEBUG": "-all",
            "WINEDLLOVERRIDES": ";".join(DLL_OVERRIDES),
            "WINEPATH": rf"{PYTHON_FOLDER};{PYTHON_FOLDER}\Library\bin",
            **network_settings.variables(),
        }

    def boot(self) -> None:
        """Start Wine, and install whatever the prefix lacks. Raises SetupError."""
        self.folder.mkdir(parents=True, exist_ok=True)
        self.shut_down()  # whatever a killed run left behind
        with waiting("Starting Wine"):
            self._run_tool("wineserver", "--persistent")
            self._run_tool("wine", "wineboot")
            self._run_tool("wine", "winecfg", "-v", "win10")
        self._add_random_number_dll()
        specs = [f"python {PYTHON_VERSION}.*", "pip"]
        conda_forge.install(
            specs, self._python_folder, f"Python {PYTHON_VERSION} for Windows", platform="win-64"
        )

    def _add_random_number_dll(self) -> None:
        """Add the one function that Wine 8 lacks for programs written in Rust, such as uv and several wheels."""
        dll = self.drive_c / "windows" / "system32" / "bcryptprimitives.dll"
        if not dll.exists():
            # SystemFunction036 is the exported name of RtlGenRandom, which takes the same arguments.
            dll.write_bytes(forwarding_dll.build(dll.name, "ProcessPrng", "advapi32.SystemFunction036"))

    def python(self, arguments: Sequence[str], folder: Path, variables: Mapping[str, str]) -> WindowsProgram:
        """Start Windows Python in ``folder``, with these additional environment variables."""
        command = ["wine", rf"{PYTHON_FOLDER}\python.exe", *arguments]
        return WindowsProgram(command, folder, {**self._environment, **variables})

    def running_pythons(self) -> list[psutil.Process]:
        """Return the Python processes in this prefix."""
        pythons = []
        for process in psutil.process_iter():
            with ignoring(psutil.Error):
                if process.name() == "python.exe" and process.environ().get("WINEPREFIX") == str(self.folder):
                    pythons.append(process)
        return pythons

    def wine_version(self) -> str:
        """Return the version of Wine, such as "8.0"."""
        command = ["wine", "--version"]
        output = subprocess.run(command, env=self._environment, capture_output=True, text=True).stdout
        return output.removeprefix("wine-").partition(" ")[0].strip()

    def shut_down(self) -> None:
        """Kill every program in this prefix, and wait for Wine's server to exit."""
        for option in ("--kill", "--wait"):
            self._run_tool("wineserver", option, check=False)  # fails if no server is running

    def _run_tool(self, *command: str, check: bool = True) -> None:
        log = self.folder / "wine.log"
        try:
            # Not a pipe, because the services that Wine starts would keep it open.
            with log.open("ab") as output:
                subprocess.run(
                    command,
                    env=self._environment,
                    stdin=subprocess.DEVNULL,
                    stdout=output,
                    stderr=output,
                    check=check,
                    timeout=TOOL_TIMEOUT,
                    start_new_session=True,
                )
        except subprocess.SubprocessError as error:
            raise SetupError(
                f"`{' '.join(command)}` failed.", do=f"See {log}, or delete {self.folder} and try again."
            ) from error
