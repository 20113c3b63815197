"""A pytest plugin that leaves out the tests that a run hasn't asked for."""

from pathlib import Path

import pytest

from support.runner.needs import needs_of

SHORT_FORM_OF = {"test_running.py": "test_learner.py"}  # which is left out where both would run
LEFT_OUT = pytest.StashKey[dict]()  # how many tests --unit has left out, by reason


def pytest_addoption(parser):
    parser.addoption(
        "--night", action="store_true", help="also what is marked with night, 100 storms and 30 learners"
    )
    parser.addoption(
        "--integration", action="store_true", help="only what runs on the broker of the surroundings"
    )
    parser.addoption(
        "--unit",
        action="store_true",
        help="only fast tests that need no broker, browser, installation or mypy",
    )
    parser.addoption("--save-needs", type=Path, help="write what the selected tests need to this file")


def pytest_collection_modifyitems(config, items):
    files = {item.path.name for item in items}
    twice = {SHORT_FORM_OF[name] for name in SHORT_FORM_OF.keys() & files}
    _leave_out(config, items, lambda item: item.path.name in twice)
    if not config.option.night:
        _leave_out(config, items, lambda item: item.get_closest_marker("night"))
    if config.option.integration:
        _leave_out(config, items, lambda item: not uses_the_broker(item))
    if config.option.unit:
        config.stash[LEFT_OUT] = {
            "needs": _leave_out(config, items, needs_of),
            "slow": _leave_out(config, items, lambda item: item.get_closest_marker("slow")),
        }
        if hasattr(config, "workeroutput"):
            config.workeroutput["left_out"] = config.stash[LEFT_OUT]


def _leave_out(config, items, is_unwanted):
    """Deselect the unwanted tests, and return how many there were."""
    unwanted = [item for item in items if is_unwanted(item)]
    items[:] = [item for item in items if not is_unwanted(item)]
    config.hook.pytest_deselected(items=unwanted)
    return len(unwanted)


def uses_the_broker(item):
    """Return True if a test uses the broker that ``find()`` returns, not one that it sets up itself."""
    fixtures = getattr(item, "_fixtureinfo", None)
    found = fixtures.name2fixturedefs.get("broker", ()) if fixtures else ()
    shared = bool(found) and all(fixture.func.__module__ == "conftest" for fixture in found)
    return shared and not item.get_closest_marker("own_broker")


def pytest_collection_finish(session):
    if file := session.config.option.save_needs:
        file.write_text(" ".join(set().union(*map(needs_of, session.items))), encoding="ascii")


@pytest.hookimpl(optionalhook=True)
def pytest_testnodedown(node):
    if counts := getattr(node, "workeroutput", {}).get("left_out"):
        node.config.stash[LEFT_OUT] = counts


def pytest_terminal_summary(terminalreporter, config):
    if counts := config.stash.get(LEFT_OUT, None):
        terminalreporter.line(
            f"Tests left out by --unit: {counts['slow']:,} marked slow, and {counts['needs']:,} needing a broker,"
            " a browser, an installation or mypy. `python3 -m labkit test --all` runs them."
        )
