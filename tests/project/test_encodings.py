"""The package never reads or writes a text file in the default encoding, which is a legacy code page on Windows."""

import ast

import pytest
from support.commands.terminal import ROOT

ENCODING_POSITION = {"read_text": 0, "write_text": 1}
TEXT_BY_DEFAULT = ("open", "fdopen")
BINARY_BY_DEFAULT = ("TemporaryFile", "NamedTemporaryFile")
MODE_LETTERS = set("rwxabt+")


def uses_default_encoding(call):
    """Return whether a call opens a text file without naming its encoding."""
    if any(keyword.arg == "encoding" for keyword in call.keywords):
        return False
    name = getattr(call.func, "attr", getattr(call.func, "id", ""))
    arguments = [*call.args, *(keyword.value for keyword in call.keywords if keyword.arg == "mode")]
    constants = [argument.value for argument in arguments if isinstance(argument, ast.Constant)]
    modes = [value for value in constants if isinstance(value, str) and set(value) <= MODE_LETTERS]
    if name in ENCODING_POSITION:
        return len(call.args) <= ENCODING_POSITION[name]
    if name in TEXT_BY_DEFAULT + BINARY_BY_DEFAULT and modes:
        return "b" not in modes[0]
    # Without a mode, Path's ``open`` can't be told from the methods of other classes.
    return name == "open" and isinstance(call.func, ast.Name)


def lines_with_default_encoding(source):
    calls = (node for node in ast.walk(ast.parse(source)) if isinstance(node, ast.Call))
    return [call.lineno for call in calls if uses_default_encoding(call)]


def test_every_text_file_is_opened_with_an_encoding():
    places = [
        f"{path.relative_to(ROOT)}:{line}"
        for path in sorted((ROOT / "labkit").rglob("*.py"))
        for line in lines_with_default_encoding(path.read_bytes())
    ]
    assert places == [], 'Pass encoding="utf-8".'


@pytest.mark.parametrize(
    ("code", "reported"),
    [
        ("path.read_text()", True),
        ("path.write_text(text, errors='replace')", True),
        ("open(name)", True),
        ("path.open(mode='a')", True),
        ("tempfile.TemporaryFile('w+')", True),
        ("path.read_text(encoding='utf-8')", False),
        ("path.read_text('utf-8')", False),
        ("open(name, 'rb')", False),
        ("tempfile.TemporaryFile()", False),
        ("webbrowser.open(url)", False),
    ],
)
def test_the_check_tells_text_files_from_other_calls(code, reported):
    assert bool(lines_with_default_encoding(code)) == reported
