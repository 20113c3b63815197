"""Find the program of a client whose connection has no name, by the port that it connects from."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

import psutil

from labkit.base.log import ignoring, logger
from labkit.base.notebook import in_notebook, runs_for_readers
from labkit.base.processes import INSPECTION_ERRORS

# Programs that run a script, with their options that take a value.
INTERPRETERS = {
    "python": "-W -X -Q --check-hash-based-pycs",
    "pypy": "-W -X",
    "node": "-r --require --import --loader --experimental-loader -C --conditions --env-file",
    "ruby": "-I -r -C -E -W",
    "jruby": "-I -r -C -E",
    "java": "-cp -classpath --class-path -p --module-path --add-modules --add-opens --add-exports --add-reads"
    " --upgrade-module-path --limit-modules",
    "php": "-d -c -z",
    "perl": "-I",
    "deno": "-c --config -L --import-map",
    "bun": "-r --preload --cwd",
    "mono": "",
    "lua": "-l",
    "tclsh": "-encoding",
    "dotnet": "--fx-version --runtimeconfig --depsfile --additionalprobingpath",
    "bash": "-o -O",
    "sh": "-o",
}
SCRIPT_OPTIONS = {"-m", "--module", "-jar", "-f", "--file"}  # options whose value is the script
CODE_OPTIONS = {"-c", "-e", "--eval", "-p", "--print", "-E"}  # options whose value is code
RUNNERS = {"run", "exec", "ts-node", "tsx", "nodemon", "coverage"}  # commands that run the script after them
MAIN_CLASS_OPTION = "-Dexec.mainClass="  # of Maven
# The environment variables by which a lab tells its tap about a program that it has started.
PROGRAM_NAME, PROGRAM_AT_ONCE = "LABKIT_PROGRAM", "LABKIT_AT_ONCE"
ERLANG = "beam.smp"  # also runs Elixir
ERLANG_START_OPTIONS = ("-s", "-run")  # their first value is a module
_VERSION_SUFFIX = re.compile(r"(js)?[\d.]*w?(\.exe)?$")


class ClientProgram(NamedTuple):
    """The program of a client: its name and pid, and how many tasks it does in parallel, if its lab knows that."""

    name: str = ""
    pid: int | None = None
    concurrency: int | None = None


def program_on_port(port: int, tap_port: int) -> ClientProgram:
    """Return the program that is connected from ``port`` to ``tap_port`` on this machine.

    Nothing is known of it if it cannot be seen, because it runs as another user, in another network namespace, or in
    Docker. It takes some tens of milliseconds.
    """
    found: list[psutil.Process] = []
    try:
        for pid, entry in _tcp_connections():
            ends = entry.laddr and entry.raddr and (entry.laddr.port, entry.raddr.port)
            if ends == (port, tap_port) and pid:
                found.append(psutil.Process(pid))
        found.sort(key=lambda process: process.create_time())  # forked children share the socket
        if not found:
            return ClientProgram()
        environment = _environment(found[0])
        if found[0].pid == os.getpid() and in_notebook():
            name = "the lesson" if runs_for_readers() else "this notebook"
        else:
            name = name_of_command(found[0].cmdline())
        concurrency = int(environment.get(PROGRAM_AT_ONCE, 0)) or None
        return ClientProgram(environment.get(PROGRAM_NAME, name), found[0].pid, concurrency)
    except (*INSPECTION_ERRORS, ValueError):  # ValueError: somebody else's variable
        logger.debug("Could not identify a client's program", exc_info=True)
        return ClientProgram()


def _environment(process: psutil.Process) -> dict[str, str]:
    """Return the environment variables of a process; none if they cannot be read."""
    with ignoring(*INSPECTION_ERRORS):
        return process.environ()
    return {}


def _tcp_connections() -> Iterator[tuple[int | None, Any]]:
    """Yield the TCP connections of all processes that can be seen, with their pids."""
    try:
        yield from [(entry.pid, entry) for entry in psutil.net_connections(kind="tcp")]
    except psutil.AccessDenied:  # on macOS only root may ask for all of them at once
        for process in psutil.process_iter():
            with ignoring(*INSPECTION_ERRORS):
                yield from [(process.pid, entry) for entry in process.net_connections(kind="tcp")]


def name_of_command(command: list[str]) -> str:
    """Return a short name for a command line, such as "worker.py" for "python3 -u worker.py --fast"."""
    if len(command) == 1 and " " in command[0]:  # a program that sets its own title: "celeryd: celery@host"
        command = command[0].strip("[] ").split()
    if not command:
        return ""
    program = Path(command[0].rstrip(":")).name
    if program == ERLANG:
        return _erlang_program(command)
    interpreter = _VERSION_SUFFIX.sub("", program.lower())
    if interpreter not in INTERPRETERS:
        return program
    java, options_with_value = interpreter == "java", INTERPRETERS[interpreter].split()
    for argument in command[1:] if java else ():
        if argument.startswith(MAIN_CLASS_OPTION):
            return argument.removeprefix(MAIN_CLASS_OPTION).rpartition(".")[2]
    arguments = iter(command[1:])
    for argument in arguments:
        if argument in options_with_value:
            next(arguments, None)
        elif argument in SCRIPT_OPTIONS:
            return _without_directory(next(arguments, program), java)
        elif argument in CODE_OPTIONS or argument == "-":  # code on the command line, or on standard input
            return program
        elif not argument.startswith("-") and Path(argument).name not in RUNNERS:
            return _without_directory(argument, java)
    return program


def _erlang_program(command: list[str]) -> str:
    """Return the script or module that an Erlang machine runs; "erl" if it only has a shell."""
    if "-extra" in command:  # a script of Elixir's or escript's
        script = (one for one in command[command.index("-extra") + 1 :] if not one.startswith("-"))
        return Path(next(script, "erl")).name
    pairs = zip(command, command[1:], strict=False)
    return next((module for option, module in pairs if option in ERLANG_START_OPTIONS), "erl")


def _without_directory(name: str, java: bool) -> str:
    """Return a script without its directory, or a Java class without its package."""
    name = Path(name).name
    return name if not java or name.endswith((".jar", ".java", ".war")) else name.rpartition(".")[2]
