"""The commands of frameworks are recognized and adapted, and options that can't work are refused."""

import json

import pytest
from dramatiq.cli import make_argument_parser
from hypothesis import given, settings
from hypothesis import strategies as st

from labkit.errors import UsageError
from labkit.judge import judge
from labkit.tools.judge.judged_program.framework_command import framework_of, worker_command
from labkit.tools.judge.messages.task_call import TaskCall


@pytest.mark.parametrize(
    ("command", "framework"),
    [
        ("celery -A shop worker", "celery"),
        ("venv/Scripts/Celery.exe -A shop worker", "celery"),
        ("uv run python -m celery --app=shop worker", "celery"),
        ("poetry run dramatiq actors", "dramatiq"),
        ("taskiq worker app:broker", "taskiq"),
        ("celery -A shop beat", ""),
        ("python start.py celery worker", ""),
        ("docker run shop celery -A shop worker", ""),
    ],
)
def test_a_framework_is_recognized_by_its_command(command, framework):
    assert framework_of(command.split()) == framework


@pytest.mark.parametrize(
    "broker", ["-b amqp://real", "-bamqp://real", "--broker amqp://real", "--broker=amqp://real"]
)
def test_celery_loses_its_own_broker_and_keeps_its_other_options(broker):
    command = f"celery -A worker {broker} worker -B -c 2 --pidfile=w.pid -I extra -Q a,b"
    words = " ".join(worker_command(command.split(), {}).words)
    assert words.startswith("celery -A worker worker -c 2 -Q a,b --include=extra,labkit_hooks.for_celery ")


@pytest.mark.parametrize(
    "arguments",
    [
        "app tasks",
        "-p 1 -t2 app tasks",
        "--processes=1 --use-spawn -v app tasks -Q a b",
        "-Q a b -p 1 app tasks",
        "--pid-file w.pid -Q a -- app tasks",
    ],
)
def test_dramatiq_loads_the_hook_after_its_broker(arguments):
    words = worker_command(["dramatiq", *arguments.split()], {}).words
    parsed = make_argument_parser().parse_args(words[1:])
    assert (parsed.broker, parsed.modules) == ("app", ["labkit_hooks.for_dramatiq", "tasks"])
    assert parsed.pid_file is None


@pytest.mark.parametrize(
    "args", ['[{number}, "n-{number}", {seconds}]', ["{number}", "n-{number}", "{seconds}"]]
)
def test_placeholders_in_arguments_become_numbers_with_or_without_quotation_marks(args):
    number, text, seconds = TaskCall.checked(args, None).with_markers()["args"]
    assert (type(number), text, type(seconds)) == (int, f"n-{number}", float)


@settings(derandomize=True, max_examples=50)
@given(st.lists(st.recursive(st.none() | st.integers() | st.text('{}"\\ number'), st.lists, max_leaves=5)))
def test_arguments_mean_the_same_in_json_as_in_python(args):
    assert TaskCall.checked(json.dumps(args), None).args == TaskCall.checked(args, None).args == args


@pytest.mark.parametrize(
    ("command", "options", "message"),
    [
        ("celery -A shop worker", {"task": "send", "args": "7"}, "args can't be '7'"),
        ("celery -A shop worker", {"task": "send", "args": "[7"}, "args can't be"),
        ("celery -A shop worker", {"task": "send", "args": [object()]}, "args can't be"),
        ("celery -A shop worker", {"task": "send", "failing_kwargs": [7]}, "failing_kwargs can't be"),
        ("celery -A shop worker", {"args": [7]}, "--args only works together with --task"),
        ("celery -A shop worker", {"task": "send", "tasks": "tasks.txt"}, "--task and --tasks"),
        ("celery -A shop worker", {"task": "send", "env": {"PORT": 1}}, "PORT"),
        (__file__, {"task": "send"}, "--task only works with a command such as"),
        (__file__, {"save_tasks": "tasks.txt"}, "--save-tasks only works together with --sender"),
        (__file__, {"sender": "missing.py"}, "missing.py"),
    ],
)
def test_options_that_cannot_work_are_refused_before_anything_starts(command, options, message):
    with pytest.raises(UsageError, match=message):
        judge(command, broker=object(), **options)
