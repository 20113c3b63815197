"""Everything in the public API of the latest release is still there, and can be called in the same way."""

import inspect
import json
import subprocess
import sys

import pytest
from support.project import public_api
from support.project.releases import RELEASE, ROOT, read_once

# Users create these through lab.workers and lab.publish, which pass their keywords on.
CREATED_BY_USERS = ("Worker", "Producer")


def broken_calls(name, before, now):
    """Yield each way of calling a function that worked before and doesn't work now."""
    if before is None or now is None:
        return

    def current(parameter):
        return now["renamed"].get(parameter, parameter)

    for keyword in (*before["keywords"], *before["renamed"]):
        if current(keyword) not in (*now["keywords"], *now["restored"]):
            yield f"{name}({keyword}=)"
    for position, parameter in enumerate(before["positional"]):
        moved = now["positional"][position : position + 1] != [current(parameter)]
        if moved and current(parameter) in now["keywords"]:
            yield f"{name}(): {parameter} is no longer argument {position + 1}"
    always_given = {current(parameter) for parameter in before["required"]}
    for parameter in now["required"]:
        if parameter not in always_given:
            yield f"{name}(): {parameter} is now required"


def broken_attributes(name, before, now):
    """Yield each attribute that is gone, and each call of a method that no longer works."""
    for attribute, parameters in before.items():
        if attribute in now:
            yield from broken_calls(f"{name}.{attribute}", parameters, now[attribute])
        else:
            yield f"{name}.{attribute}"


def broken_exports(exports):
    """Yield what no longer works of the names that a release had in ``__all__``."""
    for path, before in exports.items():
        try:
            now = public_api.describe(public_api.look_up(path))
        except ImportError, AttributeError:
            yield path
            continue
        yield from broken_calls(path, before["parameters"], now["parameters"])
        yield from broken_attributes(path, before["attributes"], now["attributes"])


def broken_classes(classes, today):
    """Yield what no longer works of the objects that a release gave to its users, wherever their classes are now."""
    for path, before in classes.items():
        name = path.rpartition(".")[2]
        candidates = [now for other, now in today.items() if other.endswith(f".{name}")]
        if not candidates:
            yield name
            continue
        yield from min(
            (list(broken_attributes(name, before["attributes"], now["attributes"])) for now in candidates),
            key=len,
        )
        if name in CREATED_BY_USERS:
            yield from broken_calls(name, before["parameters"], candidates[0]["parameters"])


@pytest.fixture(scope="module")
def today():
    return public_api.read(ROOT)


def read_in_another_process(folder):
    command = [sys.executable, public_api.__file__, folder]
    return json.loads(subprocess.run(command, cwd=folder, stdout=subprocess.PIPE, check=True).stdout)


def test_the_public_api_of_the_release_still_works(today, cache, tmp_path):
    before = read_once(cache, RELEASE, tmp_path, inspect.getsource(public_api), read_in_another_process)
    assert "charts:timeline" in before["exports"]
    broken = [*broken_exports(before["exports"]), *broken_classes(before["classes"], today["classes"])]
    assert not broken, "\n".join(broken)


@pytest.mark.parametrize(
    ("changed", "expected"),
    [
        (lambda queue, count=1, *, wait=True, rate=None: None, []),
        (lambda queue, count=1: None, ["publish(wait=)"]),
        (lambda queue, rate=None, count=1, *, wait=True: None, ["publish(): count is no longer argument 2"]),
        (lambda queue, count, *, wait=True: None, ["publish(): count is now required"]),
    ],
)
def test_a_change_of_a_signature_is_reported_if_it_breaks_callers(changed, expected):
    before = public_api.parameters(lambda queue, count=1, *, wait=True: None)
    assert list(broken_calls("publish", before, public_api.parameters(changed))) == expected
