"""A pytest plugin that tells the current test's threads from those that earlier tests left in this process."""

import threading

import pytest

_earlier = set()


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup():
    _earlier.clear()
    _earlier.update(threading.enumerate())


def new_threads(prefixes=""):
    """Return the names of the running threads that this test or its fixtures started, filtered by prefix."""
    names = [thread.name for thread in threading.enumerate() if thread not in _earlier]
    return [name for name in names if name.startswith(prefixes)]
