"""Users' own tasks are read from a file, in any usual encoding and with any line ends."""

import json

import pika
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit.errors import UsageError
from labkit.tools.judge.messages.task_file import read_tasks, write_tasks
from labkit.tools.judge.messages.user_tasks import UserTask, UserTasks

pytestmark = pytest.mark.quick


@pytest.fixture
def saved(tmp_path):
    def save(content, encoding="utf-8"):
        file = tmp_path / "tasks.txt"
        file.write_bytes(content if isinstance(content, bytes) else content.encode(encoding))
        return file

    return save


def bodies(file):
    return [task.body.decode() for task in read_tasks(file)]


@pytest.mark.parametrize(
    "content",
    [
        "käse\nbrot".encode(),
        "käse\r\nbrot\r\n\r\n".encode(),
        "\nkäse\rbrot\r".encode(),
        "käse\nbrot\n  \n".encode("utf-8-sig"),
        "käse\r\nbrot\r\n".encode("utf-16"),
        "käse\r\nbrot\r\n".encode("utf-16-le"),
        "käse\nbrot".encode("utf-16-be"),
        "käse\nbrot".encode("utf-32"),
        json.dumps(["käse", "brot"], indent=2).encode(),
    ],
)
def test_a_line_is_a_message_however_the_file_was_saved(saved, content):
    assert bodies(saved(content)) == ["käse", "brot"]


def test_a_line_becomes_a_message_without_changes(saved):
    lines = ["  two  blanks ", '{"order":7,  "body": "x"}', "[1]", "{template}", "a\u2028b\x0bc"]
    assert bodies(saved("\n".join(lines))) == lines


def test_json_can_set_the_properties_and_the_seconds_of_a_message(saved):
    line = {
        "body": {"order": 7, "to": "Zoë"},
        "properties": {"headers": {"id": 1}, "type": "order", "priority": 3, "expiration": 60000},
        "seconds": 2,
    }
    (task,) = read_tasks(saved(json.dumps(line)))
    assert json.loads(task.body) == line["body"]
    assert task.seconds == 2
    assert task.properties.headers == {"id": 1}
    found = task.properties
    assert (found.type, found.priority, found.expiration) == ("order", 3, "60000")
    assert task.properties.content_type == "application/json"
    assert task.properties.delivery_mode == 2


def test_an_object_of_several_lines_is_one_message(saved):
    (task,) = read_tasks(saved(json.dumps({"body": "hello", "seconds": 0.5}, indent=4)))
    assert (task.body, task.seconds) == (b"hello", 0.5)


@pytest.mark.parametrize(
    ("content", "said"),
    [
        ('one\n\n{"order": 7,}', "Line 3"),
        ('{"body": "x", "seconds": "long"}', "\"seconds\" cannot be 'long'"),
        ('{"body": "x", "seconds": NaN}', '"seconds" cannot be nan'),
        (
            'one\n{"body": "x", "properties": {"colour": "red"}}',
            "Line 2 of tasks.txt has an unknown property, 'colour'",
        ),
        ('{"body": "x", "properties": {"priority": "high"}}', "priority is 'high'"),
        ('{"body": "x", "properties": {"priority": 5000}}', "can't encode"),
        ('{"body": "x", "properties": []}', '"properties" cannot be []'),
        (
            "one\nk\u00e4se".encode("latin-1"),
            "Line 2 of tasks.txt isn't valid UTF-8: it contains the byte 0xe4",
        ),
        (" \n\r\n", "contains no task"),
        (b"", "contains no task"),
    ],
)
def test_the_error_for_an_invalid_line_names_it(saved, content, said):
    with pytest.raises(UsageError) as raised:
        read_tasks(saved(content))
    assert said in raised.value.what
    assert raised.value.do


def test_the_error_for_a_missing_file_names_it(tmp_path):
    with pytest.raises(UsageError, match="nothing.txt"):
        read_tasks(tmp_path / "nothing.txt")
    with pytest.raises(UsageError, match="Can't read"):
        read_tasks(tmp_path)


@settings(derandomize=True, max_examples=50)
@given(
    st.binary(),
    st.dictionaries(st.text("aé", max_size=9), st.text('a"\n\u2028') | st.integers(0, 2**31 - 1)),
    st.booleans(),
)
def test_saved_tasks_are_read_back_unchanged(tmp_path_factory, body, headers, fails):
    task_id = "5d73d3b1-b1b0"
    properties = pika.BasicProperties(headers=headers, message_id=task_id)
    task = UserTask(body, 2.5, properties, fails, ids=(task_id,), queue="q", exchange="e", routing_key="")
    file = tmp_path_factory.getbasetemp() / "saved.jsonl"
    write_tasks(file, [task, task])
    first, _ = read_tasks(file)
    assert vars(first) | {"properties": vars(first.properties)} == vars(task) | {
        "properties": vars(properties)
    }


@pytest.mark.parametrize(
    "line",
    [
        {"body": "order 7", "ids": ["not-in-the-message"]},
        {"body": "order 7", "ids": ["7"]},
        {"body": "order 7", "ids": "order 7"},
        {"body": "order 7", "routing_key": 7},
        {"body_base64": "?"},
    ],
)
def test_wrong_ids_routes_and_binary_bodies_are_refused_by_name(saved, line):
    with pytest.raises(UsageError, match=f'Line 1 of tasks.txt: "{[*line][-1]}"'):
        read_tasks(saved(json.dumps(line)))


def test_a_task_with_a_placeholder_takes_any_duration_above_its_own(saved):
    source = UserTasks(read_tasks(saved('{"body": {"sleep": "{seconds}"}, "seconds": 0.3}')))
    for wanted, expected in [(0.1, 0.3), (1, 1), (600, 600)]:
        (task,) = source.make(1, wanted, measure=True)
        assert json.loads(task.body)["sleep"] == task.seconds == expected
    assert "say how long" not in source.advice_on_tasks()


def test_a_hanging_task_is_only_used_where_a_trial_asks_for_one(saved):
    lines = [json.dumps({"body": f"task {seconds}", "seconds": seconds}) for seconds in (1, 5, 15, 600)]
    source = UserTasks(read_tasks(saved("\n".join(lines))))
    assert [source.make(1, wanted, measure=True)[0].seconds for wanted in (5, 15, 500, 600)] == [
        5,
        15,
        15,
        600,
    ]
    assert [task.seconds for task in source.all()] == [1, 5]
    assert "say how long" not in source.advice_on_tasks()
