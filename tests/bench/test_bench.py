"""The benchmark measures every client, and its arithmetic is right."""

import contextlib
import json
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import Mock

import pytest
from support.compare.plans import plan_for

from labkit import charts
from labkit.bench import (
    clients,
    consumers,
    costs,
    curves,
    frames,
    model,
    model_accuracy,
    overhead,
    report,
    results,
    startup,
)
from labkit.bench.costs import Setting, Workers
from labkit.bench.results import Timing
from labkit.commands import cli
from labkit.compare import STRATEGIES, Strategy, simulate
from labkit.errors import LabError, UsageError
from labkit.tasks import WORKLOADS

MEASURE_KEYS = {"name", "value", "unit", "limit", "met"}
RATIO_KEYS = {
    *("name", "other", "rate", "other_rate", "ratio", "low", "high"),
    *("cpu", "other_cpu", "cpu_ratio", "rounds", "goal", "met"),
}


@pytest.fixture
def bench(broker, tmp_path):
    """A function that runs one section quickly, checks the exit status, and returns the saved section."""

    def run(name, status=0):
        path = tmp_path / "bench.json"
        assert cli.main(["bench", "--quick", "--only", name, "--save", str(path)]) == status
        (section,) = json.loads(path.read_text())["sections"]
        assert section.keys() == {"name", "note", "found"}
        assert section["name"] == name
        return section

    return run


def test_sections_are_measured_printed_and_saved(broker, tmp_path, capsys):
    path = tmp_path / "bench.json"
    arguments = ["--quick", "--only", "scale", "--only", "producer", "--only", "live"]
    assert cli.main(["bench", *arguments, "--save", str(path)]) == 0
    said = capsys.readouterr().out
    assert "100,000 tasks" in said and "live view on" in said
    saved = json.loads(path.read_text())
    assert {"date", "system", "rabbitmq", "python", "pika", "labkit", "cores", "clients"} <= set(
        saved["about"]
    )
    assert list(saved["sections"]) == ["scale", "producer", "live"]
    assert saved["sections"]["scale"]["100,000 tasks"]["bytes a task"] < 300
    assert all(row["a second"] > 0 for row in saved["sections"]["producer"].values())


def test_the_dispatch_section_measures_every_workload(bench):
    found = bench("dispatch")["found"]
    assert [result["name"] for result in found] == [f"prefetch 1, {name}" for name in WORKLOADS]
    assert all(result.keys() == MEASURE_KEYS and result["value"] > 0 for result in found)


@pytest.mark.night
def test_the_race_section_compares_a_race_with_turns(bench):
    duration, total_time, wait = bench("race")["found"]
    assert duration["value"] > 0 and duration["limit"] == 1.7
    assert total_time["limit"] == wait["limit"] == 3


@pytest.mark.night
def test_the_voting_section_counts_every_vote_while_the_picture_moves(broker):
    with ThreadPoolExecutor(1) as pool:
        sections = pool.submit(report.run, broker, quick=True, only=["picture", "voting"]).result()
    values = {result.name: result.value for result in sections["voting"].found}
    assert values.pop("votes not counted") == 0
    assert len(values) == 4 and min(values.values()) > 0


@pytest.mark.night
def test_the_hands_on_section_times_every_kind_of_click(broker, tmp_path):
    path = tmp_path / "bench.json"
    # A thread can run Playwright only once at a time, and the tests' shared browser may be open in this one.
    with ThreadPoolExecutor(1) as pool:
        pool.submit(report.run, broker, quick=True, only=["hands-on"], save=path, say=print).result()
    (section,) = json.loads(path.read_text())["sections"]
    found = section["found"]
    assert len(found) == 6 and all(result["value"] > 0 and result["limit"] == 0.3 for result in found)


def test_the_live_section_compares_runs_with_and_without_the_view(bench):
    ratio, frames, cpu = bench("live")["found"]
    assert ratio.keys() == RATIO_KEYS
    assert ratio["other"] == "live view off"
    assert ratio["ratio"] == pytest.approx(ratio["rate"] / ratio["other_rate"])
    assert frames.keys() == cpu.keys() == MEASURE_KEYS
    assert frames["value"] > 0


@pytest.mark.night
def test_the_clients_section_measures_installed_clients_and_names_the_others(bench, monkeypatch, capsys):
    monkeypatch.setattr(clients, "CLIENTS", ("pika", "no-such-client"))
    found = bench("clients")["found"]
    assert [result["name"] for result in found] == ["pika, prefetch 1", "pika, prefetch 100"]
    assert all(result.keys() == RATIO_KEYS and result["ratio"] > 0 for result in found)
    assert "pip install no-such-client" in capsys.readouterr().out


@pytest.mark.night
def test_a_client_that_fails_is_an_error_but_the_others_are_measured(bench, monkeypatch):
    # pytest is installed, but there is no consumer of that name.
    monkeypatch.setattr(clients, "CLIENTS", ("pytest", "pika"))
    monkeypatch.setattr(clients, "PREFETCHES", (100,))
    section = bench("clients", status=1)
    assert [result["name"] for result in section["found"]] == ["pika, prefetch 100"]
    assert "pytest didn't finish" in section["note"]


def test_the_cluster_section_fails_with_advice_on_a_remote_broker(bench, broker, monkeypatch, capsys):
    monkeypatch.setenv("LABKIT_AMQP_URL", broker.amqp_url)
    monkeypatch.setenv("LABKIT_MANAGEMENT_URL", broker.management_url)
    monkeypatch.setenv("LABKIT_BROKER", "remote")
    section = bench("cluster", status=1)
    assert section["found"] == []
    assert "Unset LABKIT_AMQP_URL" in section["note"]
    assert "cluster could not be fully measured" in capsys.readouterr().err


def test_the_overhead_section_compares_each_part_with_its_baseline(bench, monkeypatch):
    monkeypatch.setattr(overhead, "TIMELINE_TASKS", 16)
    found = bench("overhead")["found"]
    assert [result["unit"] for result in found] == [
        "× recording them",
        "× plain matplotlib",
        "× creating it",
        "× starting Python",
    ]
    assert all(result["value"] > 0 for result in found)


@pytest.mark.night
def test_the_judge_section_times_a_verdict_and_sets_its_goal_only_for_all_trials(bench):
    (result,) = bench("judge")["found"]
    assert result["name"].startswith("1 of ") and result["value"] > 0 and result["limit"] is None


def test_a_ratio_is_the_median_of_the_rounds_and_above_1_if_the_lab_is_faster():
    ours = iter([Timing(100, 1), Timing(50, 1), Timing(100, 1)])
    theirs = iter([Timing(50, 2), Timing(50, 2), Timing(5, 2)])
    ratio = results.speed_ratio("ours", ours.__next__, theirs.__next__, other="theirs", rounds=3, goal=2.5)
    assert (ratio.ratio, ratio.low, ratio.high) == (2, 1, 20)
    assert (ratio.rate, ratio.other_rate, ratio.cpu_ratio) == (100, 50, 2)
    assert "✘ goal: at least 2.5" in str(results.Section([ratio]))


@pytest.mark.night
@pytest.mark.timeout(2 * startup.START_TIMEOUT)  # it installs two copies of the lab
def test_three_starts_of_a_copy_are_measured(installation):
    table = startup.starts()
    assert list(table) == ["the first start", "a later one", "while RabbitMQ runs"]
    assert min(row["seconds"] for row in table.values()) > 0


@pytest.mark.parametrize(
    ("baseline", "compared"), [("HEAD", {"release 0.6": 20, "ratio": 0.6}), ("0" * 8, {})]
)
def test_the_first_start_is_compared_with_a_release_round_by_round(monkeypatch, baseline, compared):
    ours = iter([10, 3, 2, 12, 27])
    theirs = iter([20, 20, 30])

    @contextlib.contextmanager
    def fresh_copy(copy_to):
        yield Mock(times=theirs if getattr(copy_to, "__name__", "") == "extractall" else ours)

    monkeypatch.setattr(startup, "BASELINE", baseline)
    monkeypatch.setattr(startup, "_fresh_copy", fresh_copy)
    monkeypatch.setattr(startup, "_start", lambda labkit: next(labkit.times))
    assert startup.starts(rounds=3) == {
        "the first start": {"seconds": 12, **compared},
        "a later one": {"seconds": 3},
        "while RabbitMQ runs": {"seconds": 2},
    }


@pytest.mark.night
def test_a_start_that_fails_has_a_reason_and_no_time(installation, monkeypatch):
    monkeypatch.setenv("PIP_NO_INDEX", "1")
    with pytest.raises(LabError, match="(?s)hadn't started.*The packages could not be installed"):
        startup.starts()


@pytest.mark.parametrize("argv", [["--only", "nothing"], ["--save", "/no/such/directory/bench.json"]])
def test_a_wrong_argument_is_refused_before_anything_is_measured(argv, broker, capsys):
    assert cli.main(["bench", "--quick", *argv]) == 1
    assert "→" in capsys.readouterr().err


@pytest.mark.parametrize("name", consumers.CONSUMERS)
def test_every_client_processes_all_of_its_messages(name, lab):
    if clients.versions().get(name, "built in") is None:
        pytest.skip(f"{name} is not installed.")
    assert report.rate(lab, name, 10, 50) > 0


def test_the_error_for_a_failed_client_contains_its_name_and_exception(lab):
    with pytest.raises(LabError, match="nobody didn't finish processing its 10 messages: KeyError"):
        report.rate(lab, "nobody", 1, 10)


def test_functions_are_called_in_alternating_order():
    order = []
    ways = {name: lambda name=name: order.append(name) or 1.0 for name in "ab"}
    assert costs.in_turns("called", ways, 3).by_setting == {"a": [1.0] * 3, "b": [1.0] * 3}
    assert "".join(order) == "abbaab"


def test_rates_are_measured_in_turns_and_compared_by_their_medians(lab):
    ways = {"large": Setting(size=20_000), "quorum": Setting(queue_type="quorum", prefetch=1)}
    rates = costs.working(lab, ways, count=30, rounds=2)
    published = costs.publishing(lab, {"one": Setting(confirms=True)}, count=30, rounds=1)
    assert [len(rounds) for rounds in rates.by_setting.values()] == [2, 2]
    assert rates.median("large") > 0
    assert published.median("one") > 0
    rates.by_setting = {"a": [25.0, 60.0, 30.0], "b": [10.0, 10.0, 20.0]}
    assert rates.times("a", "b") == 3 and not rates.overlap("a", "b") and rates.overlap("a", "a")
    assert charts.amounts(rates.by_setting, "a second").title == "“a” was 3.0 times as fast as “b”"


@pytest.mark.night
def test_a_measurement_waits_for_a_quorum_queue_that_does_not_answer_for_a_while(lab, monkeypatch):
    declare, away = lab.queue, 10.0

    def declare_and_suspend(*args, **options):
        queue = declare(*args, **options)
        replica = f"'{lab.broker.vhost.replace('/', '%2F')}_{queue}'"
        assert "ok" in lab.broker.ctl("eval", f"sys:suspend({replica}).")
        threading.Timer(away, lab.broker.ctl, ["eval", f"sys:resume({replica})."]).start()
        return queue

    monkeypatch.setattr(lab, "queue", declare_and_suspend)
    began = time.monotonic()
    assert (
        costs.working(lab, {"quorum": Setting(queue_type="quorum")}, count=30, rounds=1).median("quorum") > 0
    )
    assert time.monotonic() - began > away


def test_threads_and_processes_do_the_same_work(lab):
    crews = {"two threads": Workers(2), "a process": Workers(processes=True)}
    rates = costs.computing(lab, crews, count=4, rounds=1)
    assert rates.median("two threads") > 0
    assert rates.median("a process") > 0


def test_measuring_without_any_settings_is_refused(lab):
    with pytest.raises(UsageError):
        costs.publishing(lab, {})


def test_the_model_and_simpy_replay_the_same_workload():
    """Otherwise, their speeds couldn't be compared."""
    day = model.busy_day(2000, 10).faster(100)
    arrivals = day.arrivals / 1.5
    ours = model.replay(arrivals, day.seconds * 8)
    assert (ours - arrivals).max() > 1
    assert ours == pytest.approx(model.replay_with_simpy(arrivals, day.seconds * 8))


def test_the_growth_of_a_dataframe_s_time_compares_ten_times_the_tasks(monkeypatch):
    assert all(result.value > 0 for result in frames.measure(None, 0.0002, 1).found)
    monkeypatch.setattr(frames, "_seconds", lambda run, rounds: len(run.to_dataframe()) ** 2)
    assert [(result.value, result.limit) for result in frames.measure(None, 0.0002, 1).found] == [
        (100, 12)
    ] * 2


def test_a_study_s_speed_and_growth_are_measured():
    speed, time, memory = curves.measure(None, 0.01, 1).found
    assert (speed.goal, time.limit, memory.limit) == (6, 11, 1.2)
    assert min(speed.rate, speed.other_rate, time.value, memory.value) > 0


def test_the_model_s_speed_is_measured():
    section = model.measure(None, 0.005, 1)
    assert [result.name for result in section.found] == [
        "replay vs. SimPy",
        "10 times as many tasks",
        "plan of all strategies",
    ]
    assert section.found[0].ratio > 0 and section.found[2].value > 0


def test_the_random_workloads_cover_every_strategy_pools_and_polling():
    strategies = [model_accuracy.random_scenario(seed).strategies[0] for seed in range(1, 21)]
    assert {type(strategy) for strategy in strategies} == {
        type(strategy)
        for strategy in STRATEGIES.values()
        if type(strategy).choose_queue is Strategy.choose_queue
    }
    assert sum(strategy.concurrency > 1 for strategy in strategies) == 10
    slow, fast = simulate(["round-robin", "prefetch"], scenario="uneven")
    assert model_accuracy.largest_error(fast, fast)[0] == 0
    assert model_accuracy.largest_error(slow, fast)[0] == pytest.approx(10, abs=0.1)


def test_the_model_can_simulate_every_scenario_that_it_is_measured_on():
    scenarios = model_accuracy.built_in_scenarios()
    assert len(scenarios) >= 5
    for scenario in scenarios:
        plan_for(scenario=scenario, simulated=True).check_model()
