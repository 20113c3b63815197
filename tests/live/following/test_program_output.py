"""Whatever a program prints reaches the picture as a bounded number of plain lines, without the broker's password."""

import os
import random
import sys

import pytest

from labkit.live.following.program_output import MAX_LINE_LENGTH, MAX_LINES, RECENT_CHARACTERS, ProgramOutput
from labkit.programs.program import Program

PRINT_FILE = "import sys; sys.stdout.buffer.write(open(sys.argv[1], 'rb').read())"


def output_of(data, folder):
    (folder / "data").write_bytes(data)
    environment = os.environ | {"AMQP_URL": "amqp://ada:s3%2Fcret@host"}
    program = Program("Ada", [sys.executable, "-c", PRINT_FILE, str(folder / "data")], environment)
    program.wait(60)
    program._reader.join(60)
    output = ProgramOutput()
    assert output.read([program])
    assert not output.read([program])
    return output


def test_lines_are_plain_text_without_passwords(tmp_path):
    expected = {
        b"\x1b[31mred\x1b[0m\r": "red",
        b'  File "/home/me/worker.py", line 9': '  File "…/worker.py", line 9',
        b"10%\r100%": "100%",
        b"\xff\x00": "\ufffd·",
        b"s3/cret s3%2Fcret": "*** ***",
        b"amqp://ben:other@host:5672/": "amqp://ben:***@host:5672/",
        b"x" * 195 + b"s3/cret": "x" * 195 + "***",
    }
    (printed,) = output_of(b"\n".join(expected), tmp_path).printed(final=True)
    assert printed["lines"] == list(expected.values())


@pytest.mark.parametrize(("count", "length"), [(0, 0), (5, 300), (20_000, 9), (300, 900), (2, 90_000)])
def test_a_flood_is_bounded_and_every_line_is_counted(tmp_path, count, length):
    generator = random.Random(count)
    data = b"".join(generator.randbytes(length).replace(b"\n", b"") + b"\n" for _ in range(count))
    output = output_of(data, tmp_path)
    for final, limit in ((False, RECENT_CHARACTERS), (True, MAX_LINES * MAX_LINE_LENGTH)):
        (printed,) = output.printed(final=final)
        assert printed["before"] + len(printed["lines"]) == count
        assert sum(map(len, printed["lines"])) <= limit
