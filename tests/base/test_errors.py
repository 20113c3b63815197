"""Errors survive pickling and copying, and the package's classes can be inspected."""

import copy
import importlib
import inspect
import pickle
import pkgutil

import pytest

from labkit.errors import LabError, QueueMissingError
from labkit.lesson.claims import ClaimError

pytestmark = pytest.mark.quick

PARTS = (
    "base",
    "clients",
    "compare",
    "lab",
    "ledger",
    "lesson",
    "live",
    "management",
    "results",
    "setup",
    "tap",
)
COPIES = {
    "pickle": lambda error: pickle.loads(pickle.dumps(error)),
    "copy": copy.copy,
    "deepcopy": copy.deepcopy,
}


@pytest.fixture(scope="module")
def classes():
    """Every class that these parts of the package define or import from each other."""
    modules = [importlib.import_module("labkit.errors")]
    for part in PARTS:
        package = importlib.import_module(f"labkit.{part}")
        for module in pkgutil.walk_packages(package.__path__, f"labkit.{part}."):
            modules.append(importlib.import_module(module.name))
    members = [member for module in modules for _, member in inspect.getmembers(module, inspect.isclass)]
    return {member for member in members if member.__module__.startswith("labkit.")}


@pytest.mark.parametrize("how", COPIES)
def test_every_error_keeps_its_text_and_fields_when_copied(classes, how):
    error_classes = [member for member in classes if issubclass(member, LabError)]
    assert QueueMissingError in error_classes
    errors = [ClaimError("all are done", 7, 50, "4.3")]  # it has a constructor of its own
    for error_class in set(error_classes) - {ClaimError}:
        bases = [base for base in error_class.__mro__ if issubclass(base, LabError)]
        fields = {name: f"the {name}" for base in bases for name in inspect.get_annotations(base)}
        errors.append(error_class("It failed.", do="Try again.", **fields))
    for error in errors:
        duplicate = COPIES[how](error)
        assert type(duplicate) is type(error)
        assert (str(duplicate), duplicate.args) == (str(error), error.args)
        assert vars(duplicate) == vars(error)


def test_the_members_of_every_class_can_be_listed(classes):
    members = {member.__name__: dict(inspect.getmembers(member)) for member in classes}
    assert {"counts", "locked"} <= members["Ledger"].keys()
