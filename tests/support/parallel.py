"""How a run in several processes (pytest-xdist) shares out the tests: by file, and the longest files first."""

import os
import re

import pytest

SHARE_BROKER = (
    "LABKIT_TESTS_SHARE_BROKER"  # if it's set, all processes use the broker that is already running
)

# At the end of the run, no process should wait for another one that has just begun one of these.
LONGEST = (
    "test_types.py",
    "test_running.py",
    "test_notebooks.py",
    "test_any_order.py",
    "test_scenarios.py",
    "test_brokers_node.py",
    "test_production_worker.py",
    "test_own_system.py",
    "test_browser.py",
    "test_installed.py",
    "test_fresh_clone.py",
    "test_node_data.py",
    "test_leftovers.py",
    "test_class.py",
    "test_accounts.py",
    "test_playground.py",
    "test_bootstrap.py",
    "test_cluster.py",
    "test_cluster_storms.py",
    "test_storms.py",
    "test_workers.py",
    "test_elsewhere.py",
    "test_programs.py",
    "test_interrupts.py",
    "test_survival.py",
    "test_lesson_04.py",
    "test_lesson_03.py",
    "test_lab.py",
)
# Long tests that share nothing with the others of their file: each may go to any process.
SINGLE = (
    "tests/notebooks/test_running.py",
    "tests/notebooks/test_any_order.py",
    "test_programs_kept.py",
    "tests/released/test_notebooks.py",
    "tests/judge/test_workers.py",
    "tests/test_recipes.py",
)
# Files with tests in a browser: two processes share them, because it takes each some seconds to start one.
WITH_BROWSER = {
    name: first
    for first, *others in (
        (
            "test_browser.py",
            "test_site.py",
            "test_playground_page.py",
            "test_report.py",
            "test_management_proxy.py",
            "test_server_without_lab.py",
        ),
        ("test_playground.py", "test_live.py", "test_lesson_14.py", "test_clickable.py", "test_foreign.py"),
    )
    for name in others
}


def order(item):
    """Return the key by which the tests are sorted: long files first."""
    name = item.path.name
    return LONGEST.index(name) if name in LONGEST else len(LONGEST)


def scope_of(nodeid, many_storms):
    """Return the name of the group of tests that run in the same process as this one."""
    name = nodeid.partition("::")[0].rpartition("/")[2]
    if seed := name == "test_cluster_storms.py" and re.search(r"seed-(\d+)", nodeid):
        # With more than one cluster per core, their nodes don't boot in time.
        return f"{name}-{int(seed[1]) % (os.cpu_count() or 1)}"
    if (many_storms and name == "test_storms.py") or any(part in nodeid for part in SINGLE):
        return nodeid
    return WITH_BROWSER.get(name, name)


@pytest.hookimpl(optionalhook=True)
def pytest_xdist_make_scheduler(config, log):
    """Keep the tests of a file together, for the fixtures that they share."""
    from xdist.scheduler import LoadScopeScheduling

    many_storms = config.getoption("--storms")

    class Files(LoadScopeScheduling):
        def _split_scope(self, nodeid):
            return scope_of(nodeid, many_storms)

    return Files(config, log)
