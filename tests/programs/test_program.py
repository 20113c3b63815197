"""A program in a separate process: it is really killed, stopped and frozen, and never outlives its parent."""

import contextlib
import os
import re
import signal
import subprocess
import sys
import threading
import time
from pathlib import Path

import pika
import psutil
import pytest
from support.base.processes import dead
from support.commands.terminal import Program as Terminal
from support.runner.threads import new_threads
from support.waiting import PATIENCE, until

from labkit.base.redaction import Secrets
from labkit.errors import ProgramError, UsageError, WaitTimeoutError
from labkit.programs import program_environment
from labkit.programs.output_reader import MAX_OUTPUT, OutputReader
from labkit.programs.program import Program
from labkit.programs.program_lookup import command_line

READY = "import signal, subprocess, sys, time; print('ready', flush=True)\n"
# Python handles a signal that arrives just before a sleep only after that sleep, so each one is short.
WAITS = READY + "while True: time.sleep(0.1)"
IGNORES_SIGTERM = "import signal; signal.signal(signal.SIGTERM, signal.SIG_IGN)\n" + WAITS
HANDLES_SIGTERM = "import signal, sys; signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))\n" + WAITS
CHILD = """child = subprocess.Popen([sys.executable, '-c', 'import time; time.sleep(1000)'])
print('child', child.pid, flush=True)
"""
CLOCK = READY + "while True:\n print(time.time()); time.sleep(0.01)"
PARENT = READY + CHILD + "time.sleep(1000)"
posix = pytest.mark.skipif(
    os.name != "posix", reason="On Windows, only the lab itself can send these signals."
)


@pytest.fixture
def start():
    """A function that starts Python code as a program and waits until it says "ready"."""
    started = []

    def start(code, ready=True, **more):
        one = Program("one", [sys.executable, "-c", code], os.environ | {"PYTHONUNBUFFERED": "1"} | more)
        started.append(one)
        if ready:
            until(lambda: "ready\n" in one.output, "the program to begin")
        return one

    yield start
    for one in started:
        one.close()


def gone(pid):
    """Return True if there is no such process, not even a zombie."""
    return not psutil.pid_exists(pid)


def child_of(one):
    return int(until(lambda: re.search(r"child (\d+)\s", one.output), "the child to begin")[1])


def wait_until_blocked(program):
    """Wait until the program is inside its blocking call. Python wouldn't notice a signal that came just before."""
    if sys.platform == "linux":  # other systems report a waiting process as running
        process = psutil.Process(program.pid)
        until(lambda: process.status() == psutil.STATUS_SLEEPING, "the program to block")


def test_a_program_runs_prints_and_ends(start):
    one = start("import sys; print('hello'); print('oh', file=sys.stderr); sys.exit(3)", False)
    assert one.wait(60) == 3
    assert (one.state, one.exit_code, one.output) == ("ended", 3, "hello\noh\n")


def test_a_program_that_asks_for_input_waits_as_in_a_terminal(start):
    one = start("print('ready'); input('Press Enter to stop.'); print('went on')")
    with pytest.raises(WaitTimeoutError):
        one.wait(0.5)
    one.stop()
    assert (one.state, one.exit_code) == ("ended", -signal.SIGTERM)
    assert one.output.splitlines() == ["ready", "Press Enter to stop."]


def test_waiting_for_a_text_ends_when_it_is_printed_or_the_program_ends(start):
    one = start("import time; print('ready'); time.sleep(0.2); print('task 3'); time.sleep(0.2)")
    one.wait_for("task 3")
    assert one.output.endswith("task 3\n")
    with pytest.raises(ProgramError, match="has exited"):
        one.wait_for("task 4")
    with pytest.raises(WaitTimeoutError, match="'task 4'.\nIts last output was:\nready"):
        start(WAITS).wait_for("task 4", timeout=0.1)


def test_waiting_for_a_text_includes_the_rest_of_its_line(start, monkeypatch):
    monkeypatch.setattr("labkit.programs.program.END_OF_LINE_TIMEOUT", PATIENCE)
    program = start(READY + "print('sent', end=' '); time.sleep(0.2); print('email 2'); time.sleep(1000)")
    program.wait_for("sent")
    assert program.output.endswith("sent email 2\n")


def test_a_running_program_is_a_separate_process_in_its_own_session(start):
    one = start(WAITS)
    assert (one.state, one.exit_code) == ("running", None)
    assert repr(one) == f"<one: running, process {one.pid}>"
    if os.name == "posix":
        assert os.getpgid(one.pid) == os.getsid(one.pid) == one.pid, "no signal for this Python reaches it"


def test_a_killed_program_has_ended_when_kill_returns(start):
    one = start(IGNORES_SIGTERM)
    one.kill()
    assert gone(one.pid)
    assert (one.state, one.exit_code) == ("killed", -9)
    one.kill()
    one.stop()
    one.close()


@posix
def test_a_program_that_was_killed_from_outside_has_the_state_killed(start):
    one = start(WAITS)
    os.kill(one.pid, signal.SIGKILL)
    assert one.wait(60) == -9
    assert one.state == "killed"


def test_killing_a_program_also_kills_its_children(start):
    one = start(PARENT)
    child = child_of(one)
    one.kill()
    until(lambda: dead(child), "the child's end")


def test_the_children_of_a_program_end_when_it_ends(start):
    one = start(READY + CHILD)
    assert one.wait(60) == 0
    until(lambda: dead(child_of(one)), "the child's end")


def test_a_program_that_handles_sigterm_ends_when_it_is_stopped(start):
    one = start(HANDLES_SIGTERM)
    one.stop(60)
    assert (one.state, one.exit_code) == ("ended", 7)
    assert gone(one.pid)


@pytest.mark.parametrize(
    "inherited", [signal.default_int_handler, signal.SIG_IGN], ids=["foreground", "background"]
)
def test_an_interrupted_program_cleans_up_before_it_exits(start, inherited):
    code = "import time\ntry:\n print('ready')\n while True: time.sleep(0.1)\nfinally:\n print('cleaned up')"
    original = signal.signal(signal.SIGINT, inherited)
    try:
        program = start(code)
    finally:
        signal.signal(signal.SIGINT, original)
    program.interrupt(PATIENCE)
    assert (program.state, program.exit_code) == ("ended", -signal.SIGINT)
    assert "cleaned up\n" in program.output


@pytest.mark.parametrize("wait", ["time.sleep(1000)", "input()"])
@pytest.mark.parametrize(("method", "status"), [("stop", 7), ("interrupt", 8)])
def test_each_signal_reaches_its_own_handler_while_the_program_waits(start, wait, method, status):
    program = start(
        "import signal, sys\n"
        "signal.signal(signal.SIGTERM, lambda *_: sys.exit(7))\n"
        "signal.signal(signal.SIGINT, lambda *_: sys.exit(8))\n"
        f"{READY}while True: {wait}"
    )
    wait_until_blocked(program)
    getattr(program, method)(PATIENCE)
    assert (program.exit_code, program.output) == (status, "ready\n")


def test_a_program_sees_its_own_python_path_and_sitecustomize(start, tmp_path):
    (tmp_path / "sitecustomize.py").write_text("print('customized')")
    program = start("import os; print(os.environ['PYTHONPATH'])", False, PYTHONPATH=str(tmp_path))
    assert program.wait(PATIENCE) == 0
    assert program.output.splitlines() == ["customized", str(tmp_path)]


def test_a_program_knows_its_processes(start):
    program = start("import os; print('pid', os.getpid())\n" + PARENT)
    other = start(WAITS)
    assert program.has_process(int(program.output.split()[1]))
    assert program.has_process(child_of(program))
    assert not other.has_process(child_of(program))
    assert not any(program.has_process(pid) for pid in (other.pid, os.getpid(), None))


def test_a_failure_to_find_a_parent_process_is_not_remembered(start, monkeypatch):
    def fail(process):
        raise OSError("the list of processes is unavailable")

    program = start(PARENT)
    child = child_of(program)
    with monkeypatch.context() as patch:
        patch.setattr(psutil.Process, "parent", fail)
        assert not program.has_process(child)
    assert program.has_process(child)


def test_arguments_and_output_arrive_unchanged():
    arguments = ["two words", "C:\\my folder\\", 'a "quote"', "", "Zoë ✔"]
    code = "import sys; print(*sys.argv[1:], sep='\\n')"
    environment = program_environment.environment("amqp://", pika.ConnectionParameters())
    printer = Program("printer", [sys.executable, "-c", code, *arguments], environment)
    assert printer.wait(PATIENCE) == 0
    assert printer.output.splitlines() == arguments


def test_stopping_a_program_that_ignores_sigterm_times_out(start):
    one = start(IGNORES_SIGTERM)
    with pytest.raises(WaitTimeoutError, match=r"one is still running 0\.2 s after SIGTERM") as error:
        one.stop(0.2)
    assert error.value.limit == 0.2 and "ready" in error.value.do
    assert one.state == "running"


def times(program):
    return [float(line) for line in program.output.splitlines() if re.fullmatch(r"\d+\.\d+", line)]


def assert_silent_while_frozen(program, other):
    """Freeze and thaw a program that prints the time, while another one shows that time passes."""

    def let_time_pass():
        began = time.time()
        until(lambda: sum(moment > began for moment in times(other)) > 10, "the other program to do a lot")

    program.freeze()
    assert program.state == "frozen"
    if sys.platform != "win32":  # SIGSTOP reaches the children a moment later
        children = psutil.Process(program.pid).children()
        until(lambda: all(child.status() == psutil.STATUS_STOPPED for child in children), "them to freeze")
    frozen = time.time()
    let_time_pass()
    program.freeze()  # one thaw must be enough after two freezes
    thawed = time.time()
    program.thaw()
    assert program.state == "running"
    until(lambda: times(program) and times(program)[-1] > thawed, "it to go on")
    assert [moment for moment in times(program) if frozen < moment < thawed] == []


def test_a_frozen_program_does_nothing_until_it_is_thawed(start):
    assert_silent_while_frozen(start(CLOCK), start(CLOCK))


def test_the_children_of_a_frozen_program_are_frozen_too(start):
    parent = start(READY + f"subprocess.run([sys.executable, '-c', {CLOCK!r}])")
    until(lambda: times(parent), "the child to begin")
    assert_silent_while_frozen(parent, start(CLOCK))


def test_a_frozen_program_can_be_killed_but_not_stopped(start):
    one = start(HANDLES_SIGTERM)
    one.freeze()
    with pytest.raises(UsageError, match="frozen"):
        one.stop()
    one.kill()
    assert gone(one.pid) and one.state == "killed"


@posix
def test_a_program_that_was_frozen_from_outside_has_the_state_frozen(start):
    one = start(WAITS)
    os.kill(one.pid, signal.SIGSTOP)
    until(lambda: one.state == "frozen", "it to freeze")
    one.thaw()
    assert one.state == "running"


@pytest.mark.parametrize("act", ["freeze", "thaw"])
def test_an_ended_program_cannot_be_frozen_or_thawed(start, act):
    one = start("print('bye')", False)
    one.wait(60)
    with pytest.raises(ProgramError, match="one has exited") as error:
        getattr(one, act)()
    assert (error.value.name, error.value.exit_code, error.value.output) == ("one", 0, "bye\n")


def test_only_the_end_of_a_long_output_is_kept(start):
    one = start("for n in range(20_000): print('line', n)", False)
    one.wait(60)
    assert len(one.output) <= MAX_OUTPUT
    lines = one.output.splitlines()
    assert lines[-1] == "line 19999"
    assert all(line.startswith("line ") for line in lines), "no line without its beginning"


def test_only_the_end_of_one_long_line_is_kept(start):
    one = start("print('x' * 1_000_000, end='')", False)
    one.wait(60)
    assert one.output == "x" * MAX_OUTPUT


def test_output_that_is_not_utf_8_is_shown_with_replacement_characters(start):
    one = start("import sys; sys.stdout.buffer.write(b'\\xff ok')", False)
    one.wait(60)
    assert one.output == "\N{REPLACEMENT CHARACTER} ok"


def test_a_file_that_the_system_cannot_start_raises_an_error(tmp_path):
    broken = tmp_path / "broken.exe"
    broken.write_bytes(b"\x00\x01")
    broken.chmod(0o755)
    with pytest.raises(ProgramError, match="couldn't be started"):
        Program("broken", [str(broken)], dict(os.environ))
    until(lambda: not new_threads(), "the reader's end")


def open_files():
    """Return the descriptor and the inode of each open file, pipe and socket. On Windows, the result is empty."""
    files = set()
    for entry in Path("/dev/fd").iterdir() if os.name == "posix" else ():
        with contextlib.suppress(OSError):  # the listing's own descriptor
            files.add((entry.name, os.fstat(int(entry.name)).st_ino))
    return files


def test_ended_programs_leave_no_process_thread_or_open_file(start):
    # Only new ones count: the garbage collector may close what earlier tests left behind at any time.
    me = psutil.Process()
    files = open_files()
    children = set(me.children(recursive=True))
    for _ in range(5):
        start(WAITS).kill()
        start("print('ready')").wait(60)
    assert not set(me.children(recursive=True)) - children, "zombies would be among them"
    assert not new_threads()
    assert not open_files() - files


@pytest.mark.parametrize("method", ["terminate", "kill"])
def test_a_program_is_killed_when_its_guard_ends(start, method):
    """Jupyter sends SIGTERM to all that a kernel has started; the system kills when memory runs out."""
    one = start(IGNORES_SIGTERM)
    getattr(one._guard, method)()
    assert one.wait(60) == -9
    assert one.state == "killed"
    until(lambda: dead(one.pid), "the program's end")


STARTER = """
import os, sys, time
from labkit.programs.program import Program
one = Program("one", [sys.executable, "-c", {code!r}], os.environ)
while one.output.count("\\n") < 2: time.sleep(0.01)  # "ready", and the whole line about the child
if {frozen}: one.freeze()
print("started", one._guard.pid, one.pid, one.output.split()[-1], flush=True)
{then}
"""


@pytest.mark.parametrize("frozen", [False, True])
@pytest.mark.parametrize("then", ["time.sleep(1000)", "os._exit(0)", "sys.exit()"])
def test_no_program_outlives_the_python_that_started_it(frozen, then):
    code = STARTER.format(code=IGNORES_SIGTERM.replace(WAITS, PARENT), frozen=frozen, then=then)
    with Terminal(sys.executable, "-u", "-c", code) as kernel:
        family = [int(pid) for pid in kernel.wait_for(r"started (\d+) (\d+) (\d+)").groups()]
        if "sleep" in then:
            assert not any(map(dead, family))
            kernel.process.kill()
        until(lambda: all(map(dead, family)), "the end of the guard, the program and its child")


def test_a_command_is_a_file_or_a_list(tmp_path, monkeypatch):
    file = tmp_path / "my worker.py"
    file.write_text("")
    monkeypatch.chdir(tmp_path)
    assert command_line("my worker.py", [1, "a b"]) == [sys.executable, "my worker.py", "1", "a b"]
    assert command_line(file, ()) == [sys.executable, str(file)]
    assert command_line([sys.executable, "-V"], ["x"]) == [sys.executable, "-V", "x"]


@pytest.mark.parametrize(
    ("command", "arguments", "said"),
    [
        ("there-is-none.py", (), "There is no file named 'there-is-none.py'"),
        ("node worker.js", (), "There is no file named 'node worker.js'"),
        ("", (), "There is no file named ''"),
        (["there-is-none"], (), "The command 'there-is-none' wasn't found"),
        ([], (), r"command can't be \[\]"),
        (7, (), "command can't be 7"),
        (b"ls", (), "command can't be b'ls'"),
        ([sys.executable, None], (), "An argument of the command can't be None"),
        ([sys.executable, "a\0b"], (), "An argument of the command can't be"),
        ([sys.executable], "-V", "arguments can't be '-V'"),
        ([sys.executable], 5, "arguments can't be 5"),
    ],
)
def test_an_invalid_command_is_refused_with_advice(command, arguments, said):
    with pytest.raises(UsageError, match=said) as error:
        command_line(command, arguments)
    assert error.value.do


@pytest.mark.parametrize("more", [{}, {"heartbeat": 2}, {"host": "::1", "virtual_host": "a/b"}])
def test_the_url_for_a_program_contains_the_connection_parameters(more):
    settings = {"host": "localhost", "port": 5673, "virtual_host": "/"} | more
    given = pika.ConnectionParameters(credentials=pika.PlainCredentials("u:1", "p@/?"), **settings)
    found = pika.URLParameters(program_environment.url_with_password(given))
    for what in ("port", "virtual_host", "heartbeat"):
        assert getattr(found, what) == getattr(given, what)
    assert found.host.strip("[]") == given.host
    assert (found.credentials.username, found.credentials.password) == ("u:1", "p@/?")


def test_a_program_prints_no_warning_about_blocking_connections_but_all_others(monkeypatch):
    monkeypatch.setenv("PYTHONWARNINGS", "ignore:mine")
    code = "import warnings\nfor text in ('BlockingConnection is deprecated and', 'mine', 'other'):"
    code += " warnings.warn(text, DeprecationWarning)"
    environment = program_environment.environment("amqp://", pika.ConnectionParameters())
    said = subprocess.run(
        [sys.executable, "-c", code], env=environment, capture_output=True, text=True
    ).stderr
    assert [line.partition("Warning: ")[2] for line in said.splitlines()] == ["other"]


def test_a_program_started_from_a_notebook_prints_no_color_codes(monkeypatch):
    monkeypatch.setenv("FORCE_COLOR", "1")  # as Jupyter's kernel does
    # Like Node.js, and like Python's tracebacks, this program obeys the variable.
    code = r"import os; print('\x1b[31m' if os.getenv('FORCE_COLOR') else ''); 1 / 0"
    environment = program_environment.environment("amqp://", pika.ConnectionParameters())
    result = subprocess.run([sys.executable, "-c", code], env=environment, capture_output=True)
    assert b"ZeroDivisionError: division by zero" in result.stderr
    assert b"\x1b" not in result.stdout + result.stderr


def test_a_file_that_cannot_be_run_is_not_reported_as_missing(tmp_path):
    file = tmp_path / "jobs.csv"
    file.write_text("1,2\n")
    with pytest.raises(UsageError, match=r"jobs\.csv can't be run") as error:
        command_line(file, ())
    assert "executable" in error.value.do


def test_an_interrupt_while_a_program_is_starting_ends_the_program(monkeypatch):
    before = set(psutil.Process().children(recursive=True))
    children = set()
    start = threading.Thread.start

    def interrupted(thread):
        start(thread)
        children.update(set(psutil.Process().children(recursive=True)) - before)
        raise KeyboardInterrupt

    # A notebook keeps the traceback, and with it the half-built program.
    with monkeypatch.context() as patch, pytest.raises(KeyboardInterrupt) as kept:
        patch.setattr(threading.Thread, "start", interrupted)
        Program("worker", [sys.executable, "-c", WAITS], os.environ)
    assert len(children) >= 2, "the guard and the program were running"
    until(lambda: all(dead(child.pid) for child in children), "the guard and the program to exit")
    assert kept.traceback


@pytest.mark.skipif(sys.platform == "win32", reason="Windows can't poll a pipe.")
def test_the_output_is_up_to_date_even_if_the_reading_thread_is_behind():
    read_end, write_end = os.pipe()
    with os.fdopen(read_end, "rb", buffering=0) as pipe:
        reader = OutputReader(pipe, "Ada", Secrets())
        assert reader.text() == ""
        os.write(write_end, b"sent 1\n")
        assert reader.text() == "sent 1\n"
        reader.start()
        os.write(write_end, b"sent 2\n")
        os.close(write_end)
        reader.join(PATIENCE)
        assert pipe.closed
    assert reader.text() == "sent 1\nsent 2\n"
