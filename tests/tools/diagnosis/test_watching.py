"""The parts of ``labkit loads`` that need no broker: its address, its totals, its files and its screen."""

import csv
import json
import re
import sys
from collections import Counter
from dataclasses import replace
from types import SimpleNamespace
from urllib.parse import quote

import pytest
from hypothesis import given, seed, settings
from hypothesis import strategies as st
from support.base.servers import Server, saying
from support.charts.load_picture import cells_at, drawn_at
from support.commands.command_line import labkit_here
from support.tools.recorded_api import NAMES, RecordedApi, fake_api, made_up_broker, recording, replay
from support.tools.simulated_api import channel, report

import labkit
from labkit.errors import UsageError
from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis import queue_watch
from labkit.tools.diagnosis.api_readers.address import management_api
from labkit.tools.diagnosis.measuring import readings
from labkit.tools.diagnosis.output import notebook_view, rendering, report_files, summary
from labkit.tools.diagnosis.output.chart import joint_chart, watch_chart
from labkit.tools.diagnosis.output.screen import LoadsScreen
from labkit.tools.diagnosis.queue_watch import QueueWatch
from labkit.tools.diagnosis.sampler import QueueSampler


@pytest.fixture(autouse=True)
def no_configured_broker(monkeypatch):
    for name in ("LABKIT_MANAGEMENT_URL", "LABKIT_AMQP_URL"):
        monkeypatch.delenv(name, raising=False)


# ---- the address ----------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "ending", ["/rabbit", "/rabbit/", "/rabbit/api", "/rabbit/api/", "/rabbit/#/queues/%2F/jobs"]
)
def test_a_url_keeps_its_path_prefix_and_loses_its_login(ending):
    api = management_api(f"https://ops:secret@mq.example:15671{ending}")
    assert (api.url, api.username, api.vhost) == ("https://mq.example:15671/rabbit", "ops", "/")


def test_the_login_of_the_amqp_url_is_only_sent_to_the_api_that_is_configured_with_it(monkeypatch):
    monkeypatch.setenv("LABKIT_AMQP_URL", "amqp://app:secret@mq.example/shop")
    monkeypatch.setenv("LABKIT_MANAGEMENT_URL", "http://mq.example:15672")
    assert (management_api().username, management_api().vhost) == ("app", "shop")
    assert management_api(vhost="other").vhost == "other"
    assert management_api("http://other.example:15672").username == "guest"


@seed(1)
@settings(max_examples=150, database=None)
@given(st.text("/?#@:[]%, 1aé", max_size=4), st.text("/?#@:[]%, 1aé", max_size=4))
def test_no_password_ends_up_in_the_url_or_in_an_error(before, after):
    password = f"{before}s3cret{after}"
    assert management_api(f"http://ops:{quote(password, safe='')}@mq.example").url == "http://mq.example"
    try:
        assert management_api(f"http://ops:{password}@mq.example").url == "http://mq.example"
    except UsageError as error:
        assert "s3cret" not in str(error)
        assert error.__context__ is None


@pytest.mark.parametrize(
    "options", [["--url", "amqp://ops:s3cret@mq.example"], ["http://ops:s3cret@mq.example"]]
)
def test_a_misplaced_url_is_a_usage_error_without_the_password(capsys, options):
    assert labkit_here("loads", "--queue", "jobs", *options) == 2
    assert "s3cret" not in capsys.readouterr().err


def test_a_cluster_is_watched_through_any_node_that_responds():
    with fake_api() as working, Server(saying(503, b"")) as failing:
        watch = labkit.watch_queue("jobs", url=f"{failing.url},{working.url}", seconds=0)
    assert failing.requests
    assert len(watch.workers) == len(NAMES)


@pytest.mark.parametrize(
    ("overview", "setting"),
    [
        ({"disable_stats": True}, "management.disable_stats"),
        ({"rates_mode": "none"}, "management.rates_mode"),
    ],
)
def test_disabled_statistics_are_named_as_the_cause(capsys, overview, setting):
    with fake_api(**overview) as server:
        assert labkit_here("loads", "--queue", "jobs", "--url", server.url, "--seconds", "0.1") == 1
    assert setting in capsys.readouterr().err


# ---- the totals -----------------------------------------------------------------------------------


def watched(reports, queue="jobs"):
    watch = QueueWatch(queue, DEFAULT_AGE)
    for index, sample in enumerate(reports):
        watch.add(2 * index, sample)
    return watch


def test_totals_start_with_the_watch_and_continue_after_a_reconnect():
    watch = watched(
        [
            report(channel("Ada", delivered=1000)),
            report(channel("Ada", delivered=1007)),
            report(),
            report(channel("Ada", port=2, delivered=3), channel("Ben", port=3, delivered=5)),
        ]
    )
    assert {name: load.delivered for name, load in watch.workers.items()} == {"Ada": 10, "Ben": 5}
    assert [sample.loads[0].stale for sample in watch.loads.samples] == [False, False, True, False]
    held = watch.loads.to_dataframe().pivot(index="seconds", columns="worker", values="unacknowledged")
    assert held.notna().to_dict("list") == {"Ada": [True, True, False, True], "Ben": [False] * 3 + [True]}


def test_a_channel_that_is_missing_from_one_listing_is_not_counted_twice():
    counts = [1000, 1007, None, 1009]
    watch = watched(report(channel("Ada", delivered=count)) if count else report() for count in counts)
    assert watch.workers["Ada"].delivered == 9


def test_memory_is_limited_and_the_chart_says_what_it_leaves_out(monkeypatch):
    monkeypatch.setattr(queue_watch, "MAX_SAMPLES", 100)
    watch = watched(
        report(channel("Ada", delivered=index), channel("", port=10 + index)) for index in range(400)
    )
    loads = watch.loads
    assert len(loads.samples) == 100
    assert len(watch.readings) <= readings.HISTORY / 2 + 1
    assert len(loads.final) == 2 + readings.MAX_DEPARTED
    assert (watch.workers["Ada"].delivered, loads.final["Ada"].delivered) == (399, 100)
    assert "349 workers" in loads.note
    assert "198 s" in loads.note


# ---- the output -----------------------------------------------------------------------------------


def test_the_names_that_clients_choose_stay_text(tmp_path, capsys):
    with fake_api() as server:
        watch = labkit.watch_queue("jobs", url=server.url, seconds=0, save=tmp_path / "new")
    with (tmp_path / "new" / "samples.csv").open(encoding="utf-8", newline="") as file:
        assert {row["worker"] for row in csv.DictReader(file)} == {"'=cmd()", "<b>bold</b>", "two lines·[2J"}
    assert [finding.problem for finding in watch.findings] == ["auto-ack"]
    assert "\x1b" not in capsys.readouterr().out
    assert (tmp_path / "new" / "worker-load.svg").stat().st_size
    page = (tmp_path / "new" / "report.html").read_text(encoding="utf-8")
    assert "&lt;b&gt;bold" in page
    assert "<b>bold" not in page


@pytest.fixture
def fifty_queues(monkeypatch):
    """Make the command replay 40 seconds of a recorded broker, without waiting."""
    recorded = recording("systems", "4.3")
    api = RecordedApi(recorded)
    samples = iter(recorded["samples"][1:])

    def connect(url, vhost):
        api.vhost = vhost or "/"
        return api

    def sleep(seconds):
        api.sample = next(samples)

    monkeypatch.setattr("labkit.tools.diagnosis.api_readers.address.management_api", connect)
    monkeypatch.setattr("labkit.tools.diagnosis.sampler.time", SimpleNamespace(sleep=sleep))
    monkeypatch.setitem(QueueSampler.__init__.__kwdefaults__, "clock", lambda: api.sample["time"])
    return lambda *options: labkit_here("loads", "--vhost", "fifty_queues", "--seconds", "40", *options)


@pytest.mark.parametrize(
    ("options", "status", "first", "count"),
    [
        ([], 0, "fleet.33", 50),
        (["--strict"], 1, "fleet.33", 50),
        (["--strict", "--queue", "fleet.1*", "--queue", "fleet.2"], 0, "fleet.1", 12),
        (["--strict", "--queue", "fleet.6", "--queue", "*.7"], 1, "fleet.7", 2),
    ],
)
def test_json_lists_the_chosen_queues_and_strict_fails_on_a_warning(
    fifty_queues, capsys, options, status, first, count
):
    assert fifty_queues("--json", *options) == status
    queues = json.loads(capsys.readouterr().out)["queues"]
    assert (queues[0]["queue"], len(queues)) == (first, count)
    for balance in (queue["balance"] for queue in queues):
        arrived = balance["start"] + balance["published"] + balance["arrived_otherwise"]
        left = balance["acknowledged"] + balance["automatic"] + balance["left_otherwise"]
        assert 15 <= balance["published"] <= 25
        assert arrived - left == balance["ready"] + balance["held"]


def test_the_saved_report_has_the_findings_the_balance_and_the_charts_in_one_file(
    fifty_queues, tmp_path, capsys
):
    assert fifty_queues("--save", str(tmp_path)) == 0
    printed = capsys.readouterr().out
    assert printed.count("[!] fleet.33: ") == printed.count("[!] fleet.7: ") == 1
    page = (tmp_path / "report.html").read_text(encoding="utf-8")
    assert re.findall("<h2>(.*?)</h2>", page) == ["fleet.33", "fleet.7"]
    assert page.count("Balance over") == page.count("Warning: ") == 2
    assert re.search(r"\d{4}-\d\d-\d\d \d\d:\d\d:\d\d UTC", page)
    assert [source[:22] for source in re.findall('(?:src|href)="(.*?)"', page)] == [
        "data:image/png;base64,"
    ] * 3
    assert re.search(r"</h1>\s*<p><img [^>]*></p>\s*<details>", page)
    assert re.findall(r'alt="(\S+): (\w+)', page)[-1] == ("fleet.7", "No")
    with (tmp_path / "samples.csv").open(encoding="utf-8", newline="") as file:
        assert len({row["queue"] for row in csv.DictReader(file)}) == 50


def test_without_matplotlib_the_saved_report_starts_with_the_findings(monkeypatch):
    monkeypatch.setattr(report_files, "can_draw", lambda: False)
    (sampler,) = replay(made_up_broker(["jobs"], ["Ada"]), "jobs", "/")
    (content,) = report_files.report_contents(sampler).values()
    page = content.decode()
    assert "<img" not in page
    assert page.index("Ada") < page.index("matplotlib")


def test_many_queues_with_the_same_finding_are_summed_up(capsys):
    broker = made_up_broker([f"q{number}" for number in range(300)], [f"w{number}" for number in range(300)])
    sampler = QueueSampler(RecordedApi(broker))
    sampler.sample()
    screen = LoadsScreen(sampler)
    screen.update()
    screen.end()
    printed = capsys.readouterr().out
    assert len(printed.splitlines()) < 150
    assert "294 more" in printed


def test_the_title_of_the_chart_is_the_most_important_finding():
    *_, sampler = replay(recording("systems", "4.2"), "ttl_drops", "ttl_drops", seconds=40)
    assert watch_chart(sampler.watch).title == f"ttl_drops: {sampler.watch.findings[0].title}"


def test_the_chart_of_a_large_pool_has_a_row_for_every_worker():
    channels = [channel(f"w{held}", port=held, held=held, delivered=held, prefetch=0) for held in range(200)]
    (panel,) = watch_chart(watched([report(*channels)] * 4)).axes
    cells = Counter(cells_at(panel, 5))
    assert cells == {"0": 1, "1": 1, "2": 1, "3–5": 3, "6–10": 5, "11–20": 10, "21–50": 30, "51–199": 149}


def test_four_shards_are_in_one_chart_even_if_their_workers_have_the_same_name():
    shards = [
        watched([report(channel("app", port=ready, held=1, delivered=1), ready=ready)] * 4, f"shard-{ready}")
        for ready in (1, 2, 3, 9)
    ]
    assert drawn_at(joint_chart(shards).axes[0], 5) == [2, 3, 4, 10]


def test_a_channel_that_serves_two_watched_queues_is_counted_once():
    both = replace(channel("Ada", held=3, delivered=3, prefetch=0), shared=True)
    watches = [watched([report(both, ready=2)] * 4, queue) for queue in ("jobs", "mail")]
    assert drawn_at(joint_chart(watches).axes[0], 5) == [2, 2, 3]


def test_an_interrupted_notebook_cell_keeps_the_report_and_replaces_the_live_chart(monkeypatch):
    class Place:
        def __init__(self, shown, **_):
            self.shown = [shown]
            places.append(self)

        def update(self, shown, **_):
            self.shown.append(shown)

    def interrupt(seconds):
        raise KeyboardInterrupt

    places = []
    monkeypatch.setattr(notebook_view, "in_notebook", lambda: True)
    monkeypatch.setattr("IPython.display.display", Place)
    monkeypatch.setattr("labkit.tools.diagnosis.sampler.time", SimpleNamespace(sleep=interrupt))
    with fake_api() as server:
        labkit.watch_queue("jobs", url=server.url)
    (live, still), (_, text) = (place.shown for place in places)
    assert len(json.loads(live.frame)["workers"]) == len(NAMES)
    assert live.comm is None
    assert still.title
    assert "&lt;b&gt;bold" in text["text/html"]
    assert "<b>bold" not in text["text/html"]


@pytest.mark.parametrize(("columns", "lines"), [(80, 24), (40, 8), (200, 60)])
def test_the_live_table_fits_the_terminal_and_is_redrawn_in_place(monkeypatch, capsys, columns, lines):
    monkeypatch.setenv("COLUMNS", str(columns))
    monkeypatch.setenv("LINES", str(lines))
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setattr(sys.stdout, "isatty", lambda: True)
    with fake_api([f"worker-{number}" for number in range(50)]) as server, management_api(server.url) as api:
        sampler = QueueSampler(api, "jobs")
        sampler.sample()
    screen = LoadsScreen(sampler)
    screen.update()
    drawn = capsys.readouterr().out.rpartition("\x1b[?25h")[2].splitlines()  # after the cursor is shown
    screen.update()
    assert 3 < len(drawn) < lines
    assert max(map(len, drawn)) < columns
    assert any("[?]" in line for line in drawn) or lines < 24
    assert capsys.readouterr().out.count("\x1b[1A") == len(drawn)  # one line up


@pytest.mark.parametrize("width", [30, 45, 79, 120])
def test_a_narrow_table_never_cuts_a_number(width):
    numbers = ["1,234", "250", "12,345,678", "12,344,444", "16"]
    lines = rendering.table_lines(
        summary.Table(summary.WORKER_HEADS, [["a-very-long-name-of-a-worker-7", *numbers]]), width
    )
    name, *shown = lines[-1].split()
    assert max(map(len, lines)) <= width
    assert name.endswith("-7")
    assert shown == numbers[: len(shown)]
    assert (shown == numbers) == (width >= 79)
