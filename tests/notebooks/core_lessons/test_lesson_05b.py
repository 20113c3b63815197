"""Lesson 05b: the answers that its exercise refuses, and what its plain pika snippets do on a real broker."""

import re
import zlib
from collections import Counter

import nbformat
import pika
import pytest
from support.notebooks.exercise_answers import accepted, refused, variant
from support.notebooks.lessons import FOLDER
from support.waiting import until

from labkit import tasks
from labkit.compare import SCENARIOS
from labkit.compare.strategies.strategy import named_strategies
from labkit.exercises import lesson_05b
from labkit.exercises.shared import recorded_runs

NOTEBOOK = nbformat.read(FOLDER / "05b_dispatch_strategies.ipynb", as_version=4)
CELLS = {cell.id: cell.source for cell in NOTEBOOK.cells}
CHECKSUM = 'zlib.crc32(event["account"].encode())'
PUBLISH = 'channel.basic_publish("", queues[number], json.dumps(event))'


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({CHECKSUM: 'hash(event["id"])'}, "different queues"),  # the starter code
        ({CHECKSUM: 'zlib.crc32(str(event["id"]).encode())'}, "different queues"),
        ({CHECKSUM: 'hash(event["account"])'}, "a second producer process"),
        ({CHECKSUM: 'hash(event["account"].encode())'}, "a second producer process"),
        ({CHECKSUM: "0"}, "2 of the 3 queues got no events, which leaves 2 workers idle"),
        ({"len(queues)": "2"}, "1 of the 3 queues got no events, which leaves 1 worker idle"),
        ({".encode()": ""}, "TypeError"),
        ({"queues[number]": "str(number)"}, "received 0 messages"),
        ({PUBLISH: f"{PUBLISH}; {PUBLISH}"}, "received 64 messages"),
        ({"json.dumps(event)": 'event["account"]'}, "Publish the whole event"),
        ({"json.dumps(event)": 'json.dumps(event["id"])'}, "Publish the whole event"),
    ],
)
def test_a_wrong_publish_is_refused_by_where_the_events_arrived(changes, said, broker):
    refused(lesson_05b.publish, variant(lesson_05b.publish, changes), said, only=[False])


@pytest.mark.parametrize("number", ['sum(event["account"].encode())', f"hash({CHECKSUM})"])
def test_another_stable_hash_is_accepted_and_leaves_the_learners_names_alone(number, broker):
    answer = variant(lesson_05b.publish, {CHECKSUM: number})
    accepted(lesson_05b.publish, answer, "Each account stayed in one queue")
    assert "hash" not in answer.__globals__


@pytest.mark.parametrize(
    ("seconds", "baseline", "expected"),
    [
        (0.5, 1.6, "much shorter"),
        (0.0, 1.6, "much shorter"),
        (1.7, 1.6, "about as long"),
        (0.001, 0.02, "about as long"),
        (0.0, 0.0, "about as long"),
        (3.0, 1.6, "much longer"),
    ],
)
def test_only_a_clear_difference_between_two_times_counts(seconds, baseline, expected):
    assert lesson_05b.compared(seconds, baseline) == expected


def test_the_recap_says_when_to_use_every_strategy():
    rows = re.findall(r"^\| \**([a-z -]+?)(?:,| \(| \|)", CELLS["recap-table"], re.M)
    assert sorted(row.replace(" ", "-") for row in rows) == sorted(named_strategies())


def test_the_scenarios_have_the_tasks_that_the_text_describes():
    def count(scenario, attribute):
        return Counter(getattr(task, attribute) for task in SCENARIOS[scenario].tasks())

    assert count("short-behind-long", "cost") == {40: 12, 2: 40}
    assert count("flood", "key") == {"Megastore": 200, "Bakery": 10, "Florist": 10}
    accounts = count("order", "key")
    assert (accounts.total(), len(accounts), max(accounts.values())) == (120, 12, 40)
    assert count("latency", "cost") == {0.2: 560}
    assert count("herd", "delay") == {0: 1, 0.03: 449}


def test_the_example_day_has_the_tasks_that_the_text_describes(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    day = tasks.read(lesson_05b.write_example_day())
    reports = day.classes == "report"
    assert (len(day), reports.sum(), len(set(day.keys)), day.caveats) == (5200, 200, 5, ())
    assert set(day.keys[reports]) == {"Megastore"}
    assert day.seconds[reports].mean() == pytest.approx(40, rel=0.1)
    assert list(tasks.read(lesson_05b.write_example_day()).seconds) == list(day.seconds)


def test_the_incident_shows_one_overloaded_worker():
    run = recorded_runs.recorded("05b-pager")
    *others, busiest = sorted(len(run.ledger.finished_by(name)) for name in run.workers)
    assert min(others) > 0 and busiest > sum(others)


def run_snippet(cell_id, number, channel, **names):
    """Run one of a text cell's blocks of plain pika, and return once RabbitMQ has processed it."""
    snippet = re.findall(r"```python\n(.*?)```", CELLS[cell_id], re.S)[number]
    exec(snippet, {"pika": pika, "zlib": zlib, "channel": channel, "body": b"new", **names})
    channel.exchange_declare("amq.fanout", "fanout", passive=True)


@pytest.fixture
def channel(lab):
    with pika.Connection(pika.URLParameters(lab.amqp_url)) as connection:
        yield connection.channel()


def test_the_priority_snippet_overtakes_a_waiting_message(lab, channel):
    lab.queue("jobs", arguments={"x-max-priority": 5})
    channel.basic_publish("", "jobs", b"old")
    run_snippet("short-pika", 0, channel)
    until(lambda: lab.depth("jobs")[0] == 2, "both messages")
    assert channel.basic_get("jobs")[2] == b"new"


@pytest.mark.parametrize(
    ("cell_id", "number", "backlog", "other", "names"),
    [
        ("short-pika", 1, "long", "short", {"is_short": True, "is_reserved": True}),
        ("flood-pika", 0, "tasks.big", "tasks.small", {"customer": "small", "customers": ["big", "small"]}),
    ],
)
def test_the_snippets_with_separate_queues_get_past_a_backlog(
    cell_id, number, backlog, other, names, lab, channel
):
    lab.queue(backlog)
    lab.queue(other)
    for _ in range(3):
        channel.basic_publish("", backlog, b"old")
    bodies = []
    run_snippet(cell_id, number, channel, work=lambda *delivery: bodies.append(delivery[-1]), **names)
    until(lambda: b"new" in bodies, "the new message")
    until(lambda: lab.depth(backlog)[0] >= 2, "the backlog")
    assert bodies.count(b"old") <= 1


def test_the_ordering_snippets_declare_a_single_active_queue_and_keep_an_account_together(lab, channel):
    lab.queue("updates", arguments={"x-single-active-consumer": True})
    run_snippet("order-pika", 0, channel)  # RabbitMQ would refuse other arguments

    queues = [lab.queue(f"updates.{number}") for number in range(3)]
    for _ in range(4):
        run_snippet("order-pika", 1, channel, account="acme", queues=queues)
    until(lambda: sorted(lab.depth(queue)[0] for queue in queues) == [0, 0, 4], "four messages in one queue")


def test_a_learner_s_edits_to_the_example_day_are_kept(tmp_path, monkeypatch, capsys):
    monkeypatch.chdir(tmp_path)
    path = lesson_05b.write_example_day()
    original = path.read_bytes()
    lesson_05b.write_example_day()
    assert [file.name for file in tmp_path.iterdir()] == [path.name]
    edited = original + b"2026-03-02 18:00:00.000,900,Garage,report\r\n"
    path.write_bytes(edited)
    assert lesson_05b.write_example_day().read_bytes() == original
    (backup,) = (file for file in tmp_path.iterdir() if file.name != path.name)
    assert backup.read_bytes() == edited
    assert backup.name in capsys.readouterr().out
