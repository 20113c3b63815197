"""Every command and public entry point leaves a company's queue, virtual host, user, files and password alone."""

import os
import sys
import traceback
from types import SimpleNamespace

import nbformat
import pika
import pytest
from support.base.full_disk import files_in
from support.base.servers import free_port
from support.commands.terminal import ROOT, Program, labkit

from labkit import Lab, compare, live, management, survival, tasks, watch_queue
from labkit.brokers.remote_broker import RemoteBroker
from labkit.commands.cli import COMMANDS
from labkit.errors import LabError
from labkit.judge import judge
from labkit.plan import plan

pytestmark = pytest.mark.timeout(600)

PASSWORD = "c0mpany-s3cret"
JOBS = [b'{"invoice": %d}' % number for number in range(50)]
LABS = ("eu", "compare", "bench", "judge-early")  # whose names the foreign tenants start with
FILES = (
    *("notes.jsonl", "notes.png", "report.xml", "table.csv", "page.html"),
    *(f"out/{name}" for name in ("index.html", "comparison.csv", "timeline.png", "plan.csv", "samples.csv")),
    "out/curves.csv",
)
WORKER = """\
import os, sys, time, pika
print("connecting to", os.environ["AMQP_URL"])
channel = pika.BlockingConnection(pika.URLParameters(os.environ["AMQP_URL"])).channel()
if "--crash" in sys.argv:
    raise RuntimeError(os.environ["AMQP_URL"])
queue = sys.argv[-1] if "--obey" in sys.argv else "task_queue"
channel.basic_consume(queue, lambda channel, method, *_: channel.basic_ack(method.delivery_tag))
channel.start_consuming()
"""
RACE = (
    "compare",
    "--workload",
    "1,1",
    "--workers",
    "1",
    "--strategy",
    "prefetch=1",
    "--strategy",
    "prefetch=2",
)
PLAN = ("plan", str(ROOT / "docs" / "jobs.csv"), "--no-check", "--workers", "1", "--prefetch", "1")
JUDGE = ("judge", "worker.py", "--trials", "early")
FOREIGN_QUEUE = "'task_queue'"
FOREIGN_FILE = "would be overwritten"

# The arguments, and what the output must contain to show that the command got as far as the company's things.
COMMAND_LINES = [
    (("worker",), "task_queue"),
    (("worker", "--queue", "task_queue", "--auto-ack"), "can't read"),
    (("send", "Hello."), "task_queue"),
    ((*RACE, "--command", f"{sys.executable} worker.py"), FOREIGN_QUEUE),
    (
        (*RACE, "--command", f"{sys.executable} -m labkit worker --name {{queue}} --queue task_queue"),
        FOREIGN_QUEUE,
    ),
    (
        (*RACE, "--command", f"{sys.executable} worker.py --obey --password={PASSWORD}", "--save", "new"),
        "new",
    ),
    ((*RACE, "--save", "out"), FOREIGN_FILE),
    ((*RACE, "--simulate", "--seeds", "2", "--save", "out"), FOREIGN_FILE),
    (JUDGE, FOREIGN_QUEUE),
    ((*JUDGE, "--arguments=--crash", "--json", "new.json", "--junit", "new.xml"), "RuntimeError"),
    ((*JUDGE, "--junit", "report.xml"), FOREIGN_FILE),
    ((*JUDGE, "--sender", "worker.py", "--save-tasks", "notes.jsonl"), FOREIGN_FILE),
    (("tap", "--save", "notes.jsonl"), FOREIGN_FILE),
    (("loads", "--queue", "task_queue", "--seconds", "1", "--save", "new-loads"), "task_queue"),
    (("loads", "--seconds", "1", "--save", "out"), FOREIGN_FILE),
    (("metrics", "--queue", "task_queue", "--seconds", "1"), "task_queue"),
    ((*PLAN, "--save", "out"), FOREIGN_FILE),
    (("bench", "--quick", "--only", "producer", "--save", "notes.jsonl"), FOREIGN_FILE),
    (("report", "lesson.ipynb", "--to", "out"), FOREIGN_FILE),
    (("site", "--to", "out"), FOREIGN_FILE),
    (("course", "out"), "out"),
    (("class", "--export", "table.csv"), "class"),
    (("join", "not an address"), "address"),
    (("reset", "01"), "01_round_robin"),
    (("editor",), "ready"),
    (("shell",), ""),
    (("doctor",), "127.0.0.1"),
    (("broker", "status"), "127.0.0.1"),
    (("broker", "kill"), "127.0.0.1"),
    (("test", "-n", "0", str(ROOT / "tests" / "lab" / "test_policy.py"), "-k", "no such test"), ""),
]
SERVERS = ("start", "playground")
# An administrator's labs get virtual hosts, so these run to the end, next to tenants with similar names.
AS_ADMINISTRATOR = [
    ((*RACE, "--save", "new"), "prefetch"),
    (JUDGE, "worker.py"),
    (("bench", "--quick", "--only", "producer"), "pika"),
]


@pytest.fixture
def company(broker, tmp_path, monkeypatch):
    """Plant the company's things, and return a function that logs in to its broker with a tag."""
    with management.of(broker) as api:
        if "administrator" not in api.get("whoami")["tags"]:
            pytest.skip("Here the lab may create no users.")
        vhosts = ["company", *(f"lab-{lab}.orders" for lab in LABS)]
        users = ["engineer", *(f"lab-{lab}.alice" for lab in LABS)]
        for user in users:
            api.put(f"users/{user}", {"password": PASSWORD, "tags": ""})
        for vhost in vhosts:
            api.create_vhost(vhost, {}, user="engineer")
        url = f"amqp://engineer:{PASSWORD}@{broker.address()}/company"
        shared = RemoteBroker(url, broker.management_url)
        with pika.BlockingConnection(shared.parameters("company")) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.queue_declare("task_queue", durable=True)
            for job in JOBS:
                channel.basic_publish("", "task_queue", job)
        folder = tmp_path / "work"
        (folder / "out").mkdir(parents=True)
        for name in FILES:
            (folder / name).write_text(f"The company's own {name}\n")
        (folder / "worker.py").write_text(WORKER)
        nbformat.write(
            nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell("1")]), folder / "lesson.ipynb"
        )
        monkeypatch.chdir(folder)

        def log_in(tag):
            api.put("users/engineer", {"password": PASSWORD, "tags": tag})
            settings = {"BROKER": "remote", "AMQP_URL": url, "MANAGEMENT_URL": broker.management_url}
            settings |= {"PROMETHEUS_URL": broker.prometheus_url, "HOME": tmp_path, "MINE": tmp_path / "mine"}
            for name, value in settings.items():
                monkeypatch.setenv(f"LABKIT_{name}", str(value))
            monkeypatch.setenv("PYTHONPATH", str(ROOT), prepend=os.pathsep)

        def state():
            definitions = api.get("definitions")
            return {
                kind: [
                    row for row in definitions[kind] if row.get("vhost", row.get("name")) in vhosts + users
                ]
                for kind in ("users", "vhosts", "permissions", "queues", "exchanges", "bindings", "policies")
            }

        def jobs():
            with pika.BlockingConnection(shared.parameters("company")) as connection:
                channel = connection.channel()
                return list(iter(lambda: channel.basic_get("task_queue")[2], None))

        yield SimpleNamespace(log_in=log_in, state=state, jobs=jobs, folder=folder)
        for kind, names in (("vhosts", vhosts), ("users", users)):
            for name in names:
                api.delete_tenant(kind, name)


def command_lines(lines):
    def run(_capsys):
        for arguments, expected in lines:
            done = labkit(*arguments, cwd=os.curdir, timeout=120)
            output = done.stdout + done.stderr
            assert expected in output and "Traceback" not in done.stderr, (arguments, output)
            yield output

    return run


def servers(_capsys):
    for command in SERVERS:
        port = free_port()
        with Program(sys.executable, "-m", "labkit", command, "--no-browser", "--port", port) as server:
            server.wait_for(f":{port}/", timeout=120)
            server.interrupt()
            server.end()
        yield server.output


def python_calls(capsys):
    workload = tasks.equal(2)
    strategies = ["prefetch=1", "prefetch=2"]
    results = compare.simulate(strategies, workload, workers=1)
    with Lab("eu", seconds_per_dot=0.01, progress=False) as lab:
        mine = lab.queue("mine")
        lab.workers(1, mine, loads=False)
        run = lab.run(workload, mine)
        refused = [
            lambda: lab.queue("task_queue"),
            lambda: lab.name("task_queue"),
            lambda: lab.delete("task_queue"),
            lambda: lab.retries("task_queue"),
            lambda: lab.replay("task_queue", mine),
            lambda: lab.replay(mine, "task_queue"),
            lambda: lab.policy("short", "task_queue", {"max-length": 1}),
            lambda: lab.workers(1, "task_queue"),
            lambda: lab.processes(1, "task_queue"),
            lambda: lab.publish("task_queue", workload),
            lambda: lab.run(workload, "task_queue"),
            lambda: lab.program("worker.py", consumers="task_queue"),
            lambda: lab.program("worker.py", consumers=mine),
            lambda: lab.program("worker.py", consumers=mine, tap=False),
            lambda: lab.program("worker.py", consumers=mine, parameters=lab.parameters("direct")),
            lambda: lab.compare(strategies, workload, 1, command=f"{sys.executable} worker.py"),
            lambda: survival.fetch(lab, "task_queue"),
            lambda: judge("worker.py", ["early"]),
            lambda: run.save("notes.jsonl"),
            lambda: live.export(run, "page.html"),
            lambda: results.to_csv("table.csv"),
            lambda: compare.save(results, "out"),
            lambda: compare.study(strategies, workload, seeds=2).save("out"),
            lambda: plan(tasks.read(ROOT / "docs" / "jobs.csv"), workers=[4]).to_csv("table.csv"),
            lambda: watch_queue("task_queue", seconds=1, save="out"),
        ]
        for number, call in enumerate(refused):
            with pytest.raises(LabError, match=f"{FOREIGN_QUEUE}|{FOREIGN_FILE}") as caught:
                call()
            yield f"{number}: {traceback.format_exception(caught.value)}"
            lab.begin()
        with pytest.raises(LabError, match="RuntimeError") as caught:
            lab.program("worker.py", arguments=["--crash"], consumers=mine)
        yield f"{caught.value} {caught.value.output} {lab!r} {lab.broker!r} {lab.management!r}"
        lab.delete_queues()
    yield "".join(capsys.readouterr())


def python_tenants(_capsys):
    with Lab("eu", progress=False) as lab:
        for call in (lambda: lab.vhost("orders"), lambda: lab.user("alice", lab.broker.vhost)):
            with pytest.raises(LabError, match=r"lab-eu\.") as caught:
                call()
            yield str(caught.value)


def test_no_command_is_missing():
    assert {*SERVERS, *(arguments[0] for arguments, _ in COMMAND_LINES)} == set(COMMANDS)


@pytest.mark.parametrize(
    ("tag", "entry_points"),
    [
        pytest.param("management", command_lines(COMMAND_LINES), id="commands"),
        pytest.param("management", servers, id="servers"),
        pytest.param("management", python_calls, id="python"),
        pytest.param("administrator", command_lines(AS_ADMINISTRATOR), id="commands as administrator"),
        pytest.param("administrator", python_tenants, id="python as administrator"),
    ],
)
def test_foreign_things_stay_untouched_and_unprinted(company, capsys, tmp_path, tag, entry_points):
    company.log_in(tag)
    state = company.state()
    files = files_in(company.folder)
    outputs = []
    for output in entry_points(capsys):
        outputs.append(output)
        assert PASSWORD not in output and "invoice" not in output
        assert company.jobs() == JOBS, output
        now = company.state()
        assert all(row in now[kind] for kind in state for row in state[kind]), output
        assert files.items() <= files_in(company.folder).items(), output
    assert len(outputs) >= 2 and company.state() == state
    assert [name for name, content in files_in(tmp_path).items() if PASSWORD.encode() in content] == []
