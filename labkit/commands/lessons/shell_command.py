"""Open a shell that uses the lab's Python and has the broker's address set, so that `python worker.py` just works.

The terminals that you open from a lesson in Jupyter are already set up this way.
Use this command in any other terminal.
"""

import argparse
import os
import shutil
import signal
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from labkit.base.paths import hub_user
from labkit.base.progress import say
from labkit.base.shared_files import write_if_changed
from labkit.commands.broker import broker_variables
from labkit.commands.shared import arguments
from labkit.errors import LabError
from labkit.setup import bootstrap, lesson_copies

STARTUP = bootstrap.STATE / "shell"  # the files that shells read when they start, instead of the user's own

# The user's own files are read as well. They may put another Python first, as conda does: ours is added last.
BASHRC = """[ -f ~/.bashrc ] && . ~/.bashrc
export PATH="$LABKIT_SHELL_PATH:$PATH"
"""
ZSHENV = """labkit_zdotdir=$ZDOTDIR
[ -n "$LABKIT_ZDOTDIR" ] && ZDOTDIR=$LABKIT_ZDOTDIR || unset ZDOTDIR
[ -f "${ZDOTDIR:-$HOME}/.zshenv" ] && . "${ZDOTDIR:-$HOME}/.zshenv"
LABKIT_ZDOTDIR=${ZDOTDIR:-$HOME} ZDOTDIR=$labkit_zdotdir
"""
ZSHRC = """ZDOTDIR=$LABKIT_ZDOTDIR HISTFILE=$LABKIT_ZDOTDIR/.zsh_history
[ -f "$ZDOTDIR/.zshrc" ] && . "$ZDOTDIR/.zshrc"
export PATH="$LABKIT_SHELL_PATH:$PATH"
"""
# Both shells run these commands after the user's own files.
FISH_COMMAND = "set --global --export PATH $LABKIT_SHELL_PATH $PATH"
POWERSHELL_COMMAND = "$env:PATH = $env:LABKIT_SHELL_PATH + [IO.Path]::PathSeparator + $env:PATH"


def add_arguments(parser: argparse.ArgumentParser) -> None:
    """``labkit shell`` has no arguments."""


def run(args: argparse.Namespace) -> int:
    """Replace this process by the user's shell. At the checkout's top it starts in mine/."""
    bootstrap.ensure_environment(args.argv)
    environment = {**os.environ, **broker_address()}
    command = prepare_shell(environment)
    copies = lesson_copies.copies_folder()
    if Path.cwd() in (lesson_copies.MINE.parent, lesson_copies.MINE) and copies.is_dir():
        os.chdir(copies)
    if sys.platform != "win32":
        os.execvpe(command[0], command, environment)
    # Windows has no exec and sends Ctrl-C to this process too, where it would close the shell along with the program.
    signal.signal(signal.SIGINT, lambda number, frame: None)
    return subprocess.call(command, env=environment)


def broker_address() -> dict[str, str]:
    """Return the variables for the lab's broker. A shell is useful without a broker, so a problem is only printed."""
    try:
        broker = arguments.find_broker(install=False)
        if hub_user() and broker.can_restart and not broker.in_use():  # another user's may have its port
            say("The lab's broker isn't running.\n  → Run a lesson's first cell, then open a new terminal.")
            return {}
        if not broker.running():
            say("The lab's broker isn't running.\n  → python3 -m labkit broker start")
        return broker_variables.variables_for(broker)
    except LabError as error:
        say(f"{error.what}\n  → {error.do} Then open a new terminal.")
        return {}


def prepare_shell(environment: dict[str, str]) -> list[str]:
    """Return the command for the user's shell, and put our Python first on the PATH of its ``environment``."""
    ours = str(Path(sys.executable).parent)
    environment |= {
        "PATH": os.pathsep.join([ours, environment.get("PATH", os.defpath)]),
        "LABKIT_SHELL_PATH": ours,
    }
    shell = _shell(environment)
    match Path(shell).stem.lower():
        case "bash":
            write_if_changed(STARTUP / "bashrc", BASHRC.encode())
            return [shell, "--rcfile", str(STARTUP / "bashrc")]
        case "zsh":
            write_if_changed(STARTUP / ".zshenv", ZSHENV.encode())
            write_if_changed(STARTUP / ".zshrc", ZSHRC.encode())
            environment |= {"LABKIT_ZDOTDIR": environment.get("ZDOTDIR", ""), "ZDOTDIR": str(STARTUP)}
        case "fish":
            return [shell, "--init-command", FISH_COMMAND]
        case "pwsh" | "powershell":
            return [shell, "-NoLogo", "-NoExit", "-Command", POWERSHELL_COMMAND]
    return [shell]


def _shell(environment: Mapping[str, str]) -> str:
    if sys.platform == "win32":
        return shutil.which("powershell") or environment.get("COMSPEC", "cmd.exe")
    return environment.get("SHELL") or "sh"
