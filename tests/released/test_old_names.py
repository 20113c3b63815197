"""labkit.compat gives modules, classes and functions their old names, and the rest of the package doesn't use them."""

import dataclasses
import importlib
import importlib.util
import inspect
import pkgutil
import subprocess
import sys
from operator import attrgetter

import pytest
from support.project import public_api
from support.project.releases import ROOT

from labkit import Strategy
from labkit.compat import aliases, renamed
from labkit.errors import UsageError
from labkit.judge import Verdict
from labkit.ledger import Kind, Ledger
from labkit.playground import Settings


class Thing:
    def __init__(self):
        self.down = 3
        self.inner = type("Inner", (), {"size": 7})

    def close(self, timeout=1):
        return timeout

    @classmethod
    def named(cls, name):
        return cls, name


aliases.alias_attributes(Thing, {"away": "down", "depth": "inner.size"})
aliases.alias_arguments(Thing, "close", {"grace": "timeout"})
aliases.alias_arguments(Thing, "named", {"called": "name"})


def test_an_old_attribute_reads_and_sets_the_new_one():
    thing = Thing()
    assert (thing.away, thing.depth) == (3, 7)
    thing.away = 4
    assert thing.down == 4
    with pytest.raises(AttributeError):
        thing.depth = 1


def test_an_old_argument_is_passed_on_under_its_new_name():
    assert (Thing().close(grace=5), Thing().close(timeout=6), Thing().close()) == (5, 6, 1)
    assert Thing.named(called="x") == (Thing, "x")
    assert list(inspect.signature(Thing.close).parameters) == ["self", "timeout"]
    with pytest.raises(TypeError):
        Thing().close(patience=1)


def test_a_ledger_answers_to_its_old_names():
    ledger = Ledger.of_the_past([(0.5, Kind.CONNECTED, None, "Ada", "manual")])
    assert list(ledger.seats()) == ["Ada"] and ledger.seats()["Ada"].word == "idle"
    assert (ledger.absent(), ledger.away(), ledger.note(0)) == (set(), 0, "manual")
    assert ledger.busy() == ledger.busy_seconds()
    assert ledger.hold() > 0
    ledger.let_go()
    assert Verdict.UNKNOWN is Verdict.NOT_SHOWN


def test_dataclasses_replace_accepts_the_old_name_of_a_field():
    assert dataclasses.replace(Settings(), crew="processes").worker_kind == "processes"


def test_workers_accept_their_old_arguments(lab):
    queue = lab.queue("old")
    assert len(lab.workers(1, queue, name="ignored", distance=None)) == 1
    with pytest.raises(UsageError, match="latency"):
        lab.workers(1, queue, distance=-1)


def test_a_moved_module_can_be_imported():
    from labkit.strategy import Strategy as moved

    assert moved is Strategy


MOVED_PACKAGE = """
import importlib, labkit
from labkit.compat import renamed
renamed.MODULES["labkit.journal"] = "labkit.ledger"
old, new = map(importlib.import_module, {names})
assert old is new and old.Kind.NACKED is new.Kind.NACKED
assert old.__name__ == old.__spec__.name == "labkit.ledger.events"
"""


@pytest.mark.parametrize("order", [1, -1])
def test_a_submodule_of_a_moved_package_is_loaded_once(order):
    names = ["labkit.journal.events", "labkit.ledger.events"][::order]
    subprocess.run([sys.executable, "-c", MOVED_PACKAGE.format(names=names)], cwd=ROOT, check=True)


def test_a_submodule_that_a_moved_package_lacks_is_not_found(monkeypatch):
    monkeypatch.setitem(renamed.MODULES, "labkit.diary", "labkit.ledger")
    assert importlib.util.find_spec("labkit.diary.nothing") is None


def test_a_star_import_provides_old_names():
    names = {}
    exec("from labkit.lab import *", names)
    assert {"Lab", "PATIENCE", "limits"} <= set(names)


def test_every_old_name_leads_to_something_that_exists():
    broken = []
    for module, targets in renamed.NAMES.items():
        broken += [
            f"{module}.{name}" for name in targets if not hasattr(importlib.import_module(module), name)
        ]
    for path, targets in renamed.ATTRIBUTES.items():
        cls = pkgutil.resolve_name(path)
        attributes = public_api.attribute_names(cls)
        public = {name: target for name, target in targets.items() if not target.startswith("_")}
        broken += [
            f"{path}.{name}" for name, target in public.items() if target.split(".")[0] not in attributes
        ]
    for path, targets in renamed.ARGUMENTS.items():
        parameters = inspect.signature(pkgutil.resolve_name(path)).parameters
        broken += [f"{path}({name}=)" for name, target in targets.items() if target not in parameters]
    assert broken == []


def test_the_old_attributes_of_a_lab_lead_to_its_session(lab):
    for name, target in renamed.ATTRIBUTES["labkit.lab.lab:Lab"].items():
        assert getattr(lab, name) == attrgetter(target)(lab)


@pytest.mark.parametrize("module", ["labkit.compat.tap", "labkit.tap"])
def test_an_extension_applies_whichever_module_is_imported_first(module):
    code = f"import {module}; from labkit.tap import Tap; assert 'bindings' in Tap.__init__.removed_arguments"
    subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=True)
