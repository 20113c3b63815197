"""Arguments pass through cmd.exe and a batch file unchanged."""

import json
import os
import re
import sys

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from support.waiting import PATIENCE

from labkit.base import processes
from labkit.base.batch_files import popen_command
from labkit.errors import UsageError

AWKWARD = ['[X || X <- [<<"a b">>], X > 1].', "^amq\\.", "a&b", "!x!", "", "C:\\a b\\", '\\"', "(a,b;c=d)"]


def split_like_windows(line):
    """Split a command line as Microsoft's C runtime does.

    https://learn.microsoft.com/en-us/cpp/c-language/parsing-c-command-line-arguments
    """
    arguments = [""]
    quoted = False
    while line:
        if backslashes := re.match(r'\\+(?=")', line):
            pairs, odd = divmod(backslashes.end(), 2)
            arguments[-1] += "\\" * pairs + '"' * odd
            line = line[backslashes.end() + odd :]
            continue
        if quoted and line.startswith('""'):
            arguments[-1] += '"'
            line = line[1:]
        elif line[0] == '"':
            quoted = not quoted
        elif line[0] in " \t" and not quoted:
            arguments.append("")
        else:
            arguments[-1] += line[0]
        line = line[1:]
    return arguments


@settings(derandomize=True)
@given(st.lists(st.text('a \t"\\&|<>^()!,é') | st.sampled_from(AWKWARD), max_size=4))
def test_cmd_sees_no_operator_and_the_program_gets_the_same_arguments(arguments):
    command = ["C:\\Program Files (x86)\\rabbitmqctl.bat", *arguments]
    line = popen_command(command)
    outside_quotes = "".join(line.split('"')[::2])
    assert not set(outside_quotes) & set("&|<>^()")
    assert split_like_windows(line) == command


@pytest.mark.parametrize("argument", ["%PATH%", "first,\nsecond."])
def test_what_cmd_would_change_is_refused_but_only_for_batch_files(argument):
    with pytest.raises(UsageError, match="percent signs and line breaks"):
        popen_command(["rabbitmqctl.BAT", argument])
    assert popen_command(["rabbitmqctl", argument]) == ["rabbitmqctl", argument]


@pytest.mark.skipif(sys.platform != "win32", reason="needs cmd.exe")
def test_a_batch_file_in_a_folder_with_spaces_passes_the_arguments_on(tmp_path):
    script = tmp_path / "RabbitMQ Server" / "echo.bat"
    script.parent.mkdir()
    code = "import json, sys; print(json.dumps(sys.argv[1:]))"
    script.write_text(f'@"%PYTHON%" -c "{code}" %*\n', encoding="ascii")
    environment = os.environ | {"PYTHON": sys.executable}
    done = processes.run(
        [str(script), *AWKWARD], environment=environment, directory=tmp_path, timeout=PATIENCE
    )
    assert json.loads(done.stdout) == AWKWARD
