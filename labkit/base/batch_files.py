"""Pass arguments to Windows batch files, such as RabbitMQ's scripts. Standard library only."""

import re
from collections.abc import Sequence

from labkit.errors import UsageError

# Even between quotes, cmd.exe expands %NAME% and ends the command at a line break.
UNQUOTABLE = re.compile(r"[%\r\n]")
PLAIN = re.compile(r"[\w.@/:-]+", re.ASCII)


def popen_command(command: Sequence[str]) -> list[str] | str:
    """Return ``command`` in the form that ``subprocess.Popen`` needs: for a batch file, as a quoted command line.

    Windows runs batch files with cmd.exe, which doesn't understand Popen's own quoting and would act on characters
    such as ``|`` and ``>``. Raises UsageError for an argument that can't be passed to a batch file.
    """
    program, *arguments = command
    if not program.lower().endswith((".bat", ".cmd")):
        return list(command)
    return " ".join([f'"{program}"', *map(_quote, arguments)])


def _quote(argument: str) -> str:
    if UNQUOTABLE.search(argument):
        raise UsageError(
            f"Windows can't pass {argument!r} to a batch file.",
            do="Remove the percent signs and line breaks from it.",
        )
    if PLAIN.fullmatch(argument):
        return argument
    # Backslashes are special only before a quote. A doubled quote keeps cmd.exe inside the quoted text; \" doesn't.
    escaped = re.sub(r'(\\+)(?="|\Z)', r"\1\1", argument).replace('"', '""')
    return f'"{escaped}"'
