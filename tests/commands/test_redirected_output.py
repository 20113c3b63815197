"""What a command prints stays readable in a file or a pipe, whatever the system's code page is."""

import ctypes
import errno
import io
import os
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import pytest
from support.commands.terminal import ROOT, variables

from labkit.base import streams

pytestmark = pytest.mark.quick

LINE = "Starting… Zoë → 3 × 1 ✔ 日本"


@pytest.fixture
def windows(monkeypatch):
    """Make ``streams`` believe that it runs on Windows; return its ``sys`` and its kernel32."""
    system = SimpleNamespace(platform="win32", stderr=None, __stderr__=None)
    libraries = Mock()
    libraries.kernel32.GetConsoleOutputCP.return_value = 437
    monkeypatch.setattr(streams, "sys", system)
    monkeypatch.setattr(ctypes, "windll", libraries, raising=False)
    monkeypatch.setitem(sys.modules, "msvcrt", SimpleNamespace(get_osfhandle=lambda number: number))
    monkeypatch.delenv("PYTHONIOENCODING", raising=False)
    monkeypatch.delenv("PYTHONUTF8", raising=False)
    return SimpleNamespace(sys=system, kernel32=libraries.kernel32)


def print_to(windows, file, text, encoding="cp1252"):
    """Print to a path or a descriptor, which Python has opened in this encoding."""
    with open(file, "w", encoding=encoding) as original:  # noqa: PTH123
        windows.sys.stdout = windows.sys.__stdout__ = original
        streams.prepare_output()
        with windows.sys.stdout as prepared:
            prepared.write(text)


def piped(windows, text, **options):
    reader, writer = os.pipe()
    print_to(windows, writer, text, **options)
    with io.FileIO(reader) as pipe:
        return pipe.read()


def test_a_file_gets_utf_8(windows, tmp_path):
    print_to(windows, tmp_path / "out.txt", LINE)
    assert (tmp_path / "out.txt").read_text(encoding="utf-8") == LINE


@pytest.mark.parametrize(
    ("code_page", "encoding", "expected"),
    [
        (437, "cp437", "Starting... Zoë -> 3 x 1 + \\u65e5\\u672c"),
        (932, "cp932", "Starting... Zo\\xeb -> 3 x 1 + 日本"),
        (65001, "utf-8", LINE),
        (0, "utf-8", LINE),  # no console
    ],
)
def test_a_pipe_gets_what_the_shell_can_read(windows, code_page, encoding, expected):
    windows.kernel32.GetConsoleOutputCP.return_value = code_page
    assert piped(windows, LINE).decode(encoding) == expected


@pytest.mark.parametrize(("name", "value"), [("PYTHONUTF8", "1"), ("PYTHONIOENCODING", "utf-8")])
def test_the_users_choice_of_encoding_is_kept(windows, monkeypatch, name, value):
    monkeypatch.setenv(name, value)
    assert piped(windows, LINE, encoding="utf-8").decode() == LINE


def test_a_shortened_name_keeps_its_width(windows):
    assert piped(windows, "long-n…me  12") == b"long-n~me  12"


def test_a_pipe_without_a_reader_is_a_broken_pipe():
    """Commands end quietly on BrokenPipeError, as after ``| more``. Windows raises EINVAL."""

    class FailsLikeWindows(io.FileIO):
        def write(self, data):
            raise OSError(errno.EINVAL, "Invalid argument")

    class Pipe(streams._WindowsPipe, FailsLikeWindows):
        pass

    with Pipe(os.devnull, "w") as pipe, pytest.raises(BrokenPipeError):
        pipe.write(b"line")


def test_the_console_is_told_to_interpret_escape_sequences(windows):
    def get_mode(console, mode):
        mode._obj.value = 0b011
        return True

    windows.kernel32.GetConsoleMode = get_mode
    streams.enable_escape_sequences()
    assert windows.kernel32.SetConsoleMode.call_args.args[1] == 0b111


def test_piped_input_is_only_read_once_it_has_arrived(windows, monkeypatch):
    """A waiting read would hang ``labkit tap`` when it imports numpy to draw its chart."""
    reader, writer = os.pipe()
    os.write(writer, b"cut Ada\n")
    os.close(writer)
    peek = Mock(side_effect=[(0, 0), (0, 0), (8, 0), BrokenPipeError])
    monkeypatch.setitem(sys.modules, "_winapi", SimpleNamespace(PeekNamedPipe=peek))
    monkeypatch.setattr(streams, "INPUT_POLL_INTERVAL", 0)
    with open(reader, encoding="utf-8") as windows.sys.stdin:  # noqa: PTH123
        lines = streams.input_lines()
        assert (next(lines), peek.call_count) == ("cut Ada\n", 3)
        assert list(lines) == []


def test_a_question_is_unanswered_if_the_input_has_ended(monkeypatch):
    monkeypatch.setattr(sys, "stdin", io.StringIO(" Yes\n"))
    assert [streams.ask("Start it? "), streams.ask("Start it? ")] == ["yes", ""]


def test_a_command_spells_its_arrow_in_a_code_page_without_one():
    command = [sys.executable, "-m", "labkit", "judge", "no-such-worker.py"]
    environment = variables({"PYTHONIOENCODING": "cp1252"})
    done = subprocess.run(command, cwd=ROOT, env=environment, capture_output=True)
    assert b"\n  -> " in done.stderr


@pytest.mark.parametrize("call", ["notebook.show(line, '')", "progress.say(line)"])
def test_the_lab_can_print_in_a_users_script_whose_code_page_lacks_its_symbols(call):
    """No command has prepared the streams here, as when a script calls ``judge()``."""
    script = f"from labkit.base import notebook, progress; line = {LINE!a}; {call}"
    environment = variables({"PYTHONIOENCODING": "cp1252"})
    done = subprocess.run([sys.executable, "-c", script], cwd=ROOT, env=environment, capture_output=True)
    assert done.stdout.decode("cp1252").strip() == "Starting… Zoë -> 3 × 1 + \\u65e5\\u672c", done.stderr
