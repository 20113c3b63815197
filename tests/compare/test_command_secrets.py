"""A worker's command runs with its secrets, and is shown and saved without them."""

import json

import pytest

from labkit.compare import Strategy
from labkit.compare.racing.own_command import command_words
from labkit.compare.racing.worker_kinds import check_kind
from labkit.compare.strategies.parameters import with_settings
from labkit.errors import UsageError

COMMAND = "python worker.py --password=hunter2 {queue}"


def test_a_strategy_shows_its_secret_only_to_the_worker():
    strategy = with_settings(Strategy(command=f" {COMMAND} "), prefetch=1)
    for text in (repr(strategy), strategy.label, strategy.code(), json.dumps(strategy.settings())):
        assert "--password=***" in text and "hunter2" not in text
    assert command_words(strategy.command, "jobs") == ["python", "worker.py", "--password=hunter2", "jobs"]


def test_a_saved_command_is_refused_until_its_secret_is_back():
    reopened = Strategy.from_settings(json.loads(json.dumps(Strategy(command=COMMAND).settings())))
    with pytest.raises(UsageError, match=r"\*\*\*"):
        check_kind("threads", "", [reopened])
    with pytest.raises(UsageError, match=r"\*\*\*"):
        check_kind("command", str(reopened.command))
    check_kind("threads", "", [with_settings(reopened, command=COMMAND)])
