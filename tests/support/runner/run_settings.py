"""The environment variables with which ``run_tests.py`` tells the test processes what to do about brokers."""

SHARE_BROKER = "LABKIT_TESTS_SHARE_BROKER"  # if set, all processes use the broker that is already running
KEEP_BROKERS = "LABKIT_TESTS_KEEP_BROKERS"  # if set, each process leaves its broker to the next phase
