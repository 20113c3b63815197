"""A worker's setting is known everywhere as soon as it is a field: to strategies, processes and the command line."""

import json
from dataclasses import dataclass, fields

import pytest
from pika import ConnectionParameters

from labkit.clients import Worker
from labkit.clients.worker_settings import TeamSettings, WorkerSettings, option_words
from labkit.commands import cli
from labkit.compare import Strategy
from labkit.errors import UsageError
from labkit.ledger import Ledger, WorkerSetup, ledger_file
from labkit.ledger.worker_setup import Change
from labkit.playground.picks import Pick


@pytest.mark.parametrize("setting", fields(TeamSettings), ids=lambda one: one.name)
def test_every_setting_of_a_team_can_be_given_as_text_and_to_a_process(setting):
    example = setting.metadata["example"]
    strategy = Strategy.parse(f"{setting.name}={example}")
    value = getattr(strategy, setting.name)
    assert value != setting.default and strategy.team_settings()[setting.name] == value
    assert getattr(WorkerSettings(**strategy.team_settings()), setting.name) == value
    assert strategy.label != Strategy().label
    args = cli._parse(["worker", *option_words(WorkerSettings(**strategy.team_settings()))])
    assert {one.name: getattr(args, one.name) for one in fields(TeamSettings)} == strategy.team_settings()


def test_a_worker_takes_its_settings_whole_and_separate_ones_take_precedence():
    given = WorkerSettings(prefetch=3, speed=2)
    assert Worker(ConnectionParameters(), "tasks", name="Ada", settings=given).settings is given
    worker = Worker(ConnectionParameters(), "tasks", name="Ada", settings=given, speed=5)
    assert (worker.prefetch, worker.speed) == (3, 5)
    with pytest.raises(UsageError, match="WorkerSettings"):
        Worker(ConnectionParameters(), "tasks", name="Ada", settings={"prefetch": 3})


def test_a_dataclass_that_redefines_a_setting_keeps_its_declaration():
    @dataclass(frozen=True)
    class Pooled(Strategy):
        prefetch: int | None = 5
        concurrency: int = 2

    strategy = Pooled(prefetch=7)
    assert "Not shown" not in strategy.pika_code()
    controls = {option.name: option for option in Pick("own", strategy).options()}
    assert (controls["prefetch"].placeholder, controls["concurrency"].text) == ("no limit", "2")


def test_a_setting_without_an_attribute_in_the_record_is_saved_with_its_changes():
    ledger = Ledger()
    ledger.routing.roster.enroll(WorkerSetup("Ada", other_settings={"warm_up": 2.5}), 0.0)
    ledger.routing.roster.record_change("Ada", Change(1.0, "warm_up", 4))
    lines = list(ledger_file.to_lines(ledger))
    (saved,) = json.loads(lines[0])["workers"]
    assert saved["warm_up"] == 2.5 and "other_settings" not in saved
    (loaded,) = ledger_file.from_lines(lines).routing.roster
    assert loaded.history("warm_up") == [2.5, 4]
