"""What can't run under Wine, and why. As a pytest plugin, this module skips those tests.

Only the limits of Wine and of this setup belong here. A test that can't apply on real Windows skips itself.
"""

import pytest

SKIP_PREFIX = "Wine limitation: "
NO_ERLANG = "there is no Erlang for Windows in this setup"

NO_PROCESS_DETAILS = "psutil gets neither the name of a process nor the owner of a socket"
NOT_COVERED = f"Starting and stopping RabbitMQ on Windows was not tested: {NO_ERLANG}."

# Notebooks whose cores don't run at all.
LESSONS = {
    "09": f"it starts a cluster and kills its nodes, and {NO_ERLANG}",
}

# The keys are pytest node IDs, or prefixes of them.
TESTS = {
    "tests/tap/test_faults.py::test_a_cut_resets_the_connection": (
        "it closes a socket normally even if SO_LINGER asks for a reset"
    ),
    "tests/brokers/test_node_process.py": NO_PROCESS_DETAILS,
    "tests/brokers/test_node_on_windows.py": NO_PROCESS_DETAILS,
}


def pytest_collection_modifyitems(items: list[pytest.Item]) -> None:
    """Skip the tests that are listed in ``TESTS``."""
    for item in items:
        for node_id, reason in TESTS.items():
            if item.nodeid.startswith(node_id):
                item.add_marker(pytest.mark.skip(reason=f"{SKIP_PREFIX}{reason}."))
