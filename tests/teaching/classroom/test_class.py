"""A whole class: ``labkit class`` in a terminal, and a learner and the teacher in browsers."""

import base64
import contextlib
import csv
import json
import os
import re
import socket
import ssl
import subprocess
import sys
from types import SimpleNamespace

import nbformat
import psutil
import pytest
import requests
import websocket
from jupyter_client.session import Session
from jupyterhub import dbutil
from playwright.sync_api import expect
from support.base.servers import free_port
from support.browser import anonymous_requests
from support.browser.browsing import READY, run_all
from support.commands.command_line import labkit_here
from support.commands.terminal import Program, labkit
from support.teaching.courses import edit
from support.waiting import until

from labkit.brokers.private_broker import PrivateBroker
from labkit.errors import AccessRefusedError, SetupError
from labkit.teaching.classroom import join_class, teacher_page
from labkit.teaching.course.new_course import create_course
from labkit.teaching.course.originals import make_original

# The port for the network opens only on loopback: tests stay on this machine.
CLASS = """
import sys
from labkit.teaching.classroom import tls_proxy
tls_proxy.ALL_INTERFACES = "127.0.0.1"
tls_proxy.own_address = lambda: "127.0.0.1"
from labkit.commands import cli
sys.exit(cli.main(["class", *sys.argv[1:]]))
"""
BROKEN = "learner-02"  # whose server cannot start

pytestmark = [pytest.mark.own_broker, pytest.mark.timeout(600)]
STARTED = 300  # seconds until everybody's JupyterLab is ready, on a busy machine
# A part of lesson 01, in a notebook with another name.
ASKS = [
    "from labkit import Lab, lesson\nlab = Lab('01')",
    "question = 'Which setup is clearly faster than a single thread?'\n"
    "asked = lesson.predict(question, options=['two threads', 'two processes', 'both', 'neither'])",
    "import time\nwhile asked.answer is None:\n    time.sleep(0.1)",
    "asked.reveal('both')",
]
STORED_RESULTS = {  # by an earlier start of the class
    "learner-01": {"02: Peek at a message": "right", "02: Not in the course": "right"},
    BROKEN: {"02: Peek at a message": "wrong"},
}


@pytest.fixture(scope="module")
def school(rabbitmq, any_bubblewrap, tmp_path_factory):
    """The address of a class for the network, and its codes by name; its processes end afterwards.

    One of its learners has a file where their folder should be, and the other has a link to a file of the teacher's.
    """
    home = tmp_path_factory.mktemp("school")
    asks = nbformat.v4.new_notebook(cells=[nbformat.v4.new_code_cell(source) for source in ASKS])
    asks.metadata["kernelspec"] = {"name": "python3", "display_name": "Python 3"}
    (work := home / ".labkit" / "class" / "work" / "learner-01").mkdir(parents=True)
    nbformat.write(asks, work / "asks.ipynb")
    (work / anonymous_requests.PRIVATE_PICTURE).write_bytes(b"the learner's own")
    (work.parent / BROKEN).touch()
    (home / ".labkit" / "class" / "results.json").write_text(json.dumps(STORED_RESULTS))
    (home / "diary.txt").write_text("private")
    (work / "overview.md").symlink_to(home / "diary.txt")
    options = ["--allow-root"] if os.geteuid() == 0 else []
    command = [sys.executable, "-c", CLASS, "--lan", "--learners", 2, *options]
    with Program(*command, LABKIT_HOME=home, LABKIT_BROKER="node") as program:
        port = program.wait_for(r"The class is running at https://[^:]+:(\d+)", STARTED)[1]
        fingerprint = program.wait_for("^  ([0-9A-F]{2}(:[0-9A-F]{2}){31})$")[1]
        codes = dict(program.wait_for(r"^ +(\S+) +([a-z]{8})$").groups() for _ in range(3))
        failed = program.wait_for("JupyterLab didn't start for (.*?)\\. ", STARTED)[1]
        program.wait_for("Any other servers are ready")
        family = psutil.Process(program.process.pid).children(recursive=True)
        yield SimpleNamespace(
            address=f"https://127.0.0.1:{port}",
            codes=codes,
            fingerprint=fingerprint,
            failed=failed,
            home=home,
            management=PrivateBroker(root=home / ".labkit" / "class").management_url.partition("//")[2],
        )
        program.interrupt()
        program.wait_for("Stopping the class…")  # before the servers end, which can take a minute
        program.interrupt()  # once more does not disturb that
        assert program.end(120) == 0
        until(lambda: not any(map(psutil.Process.is_running, family)), "the class's processes to be gone")
    if node_log := next(work.glob(".labkit/node/log/rabbit.log"), None):
        # A lab's own virtual host stops when the lab closes, but this one stops only when the node shuts down.
        assert "Virtual host '/' is stopping" in node_log.read_text(encoding="utf-8")


def run_as(name, school, code):
    """Run code in a new kernel of this member's server, and return the JSON that it displays."""
    with requests.Session() as browser:
        browser.get(f"{school.address}/hub/login", verify=False, timeout=60)
        form = {"username": "code", "password": school.codes[name], "_xsrf": browser.cookies["_xsrf"]}
        browser.post(f"{school.address}/hub/login", data=form, verify=False, timeout=60)
        server = f"{school.address}/user/{name}"
        token = re.search(r'"token": "(\w+)"', browser.get(f"{server}/lab", verify=False, timeout=60).text)[1]
    headers = {"Authorization": f"token {token}"}
    kernel = requests.post(f"{server}/api/kernels", headers=headers, verify=False, timeout=60).json()["id"]
    url = f"{server.replace('https', 'wss')}/api/kernels/{kernel}/channels"
    channels = websocket.create_connection(url, STARTED, header=headers, sslopt={"cert_reqs": ssl.CERT_NONE})
    with contextlib.closing(channels):
        request = Session().msg("execute_request", {"code": code, "silent": False}) | {"channel": "shell"}
        channels.send(json.dumps(request, default=str))
        while True:
            message = json.loads(channels.recv())
            assert message["msg_type"] != "error", message["content"]["evalue"]
            if message["msg_type"] == "execute_result":
                return message["content"]["data"]["application/json"]


LOOKS_AROUND = """
import os, pathlib, psutil
from IPython.display import JSON
from labkit import Lab
with Lab("04", progress=False) as lab:
    kind = lab.broker.kind
files = [str(file) for file in pathlib.Path({home!r}).rglob("*") if file.is_file() and "rabbitmq-" not in str(file)]
JSON({{
    "broker": kind,
    "other files": [file for file in files if not file.startswith(os.environ["HOME"])],
    "log": os.readlink(f"/proc/{{os.getppid()}}/fd/2"),
    "servers": sum("member_server" in " ".join(process.cmdline()[:3]) for process in psutil.process_iter()),
}})
"""


@pytest.mark.filterwarnings("ignore::urllib3.exceptions.InsecureRequestWarning")
def test_a_learners_kernel_runs_a_private_node_and_finds_nobody_elses_files(school, bubblewrap):
    home = school.home / ".labkit" / "class"
    found = run_as("learner-01", school, LOOKS_AROUND.format(home=str(school.home)))
    assert (home / "codes.json").exists() and (home / "work" / "teacher" / "overview.md").exists()
    assert found["other files"] == []
    assert found["log"] == str(home / "logs" / "learner-01.log")
    assert found["servers"] == 1
    assert found["broker"] == "node"
    assert (school.home / "diary.txt").read_text() == "private"
    secrets = [home / "cookie", *home.glob("work/*/.jupyter/cookie_secret")]
    assert len({file.read_bytes() for file in secrets}) == 3


def test_a_server_that_fails_is_named_and_does_not_end_the_class(school):
    assert school.failed == BROKEN


def test_behind_the_hub_a_stranger_is_refused_whatever_the_method_and_the_spelling(school):
    server = f"{school.address}/user/learner-01"
    preflight = anonymous_requests.send(
        server, "OPTIONS", f"labkit/management/{school.management}/js/main.js"
    )
    assert preflight.getheader("Content-Security-Policy") == "sandbox", (
        "the requests do reach the learner's management proxy"
    )
    assert anonymous_requests.open_doors(server, school.management) == {}
    for method in anonymous_requests.METHODS:
        assert anonymous_requests.is_refused(
            anonymous_requests.send(school.address, method, join_class.PATH.lstrip("/"))
        )


@pytest.mark.filterwarnings("ignore::urllib3.exceptions.InsecureRequestWarning")
def test_behind_the_hub_a_learner_reaches_the_broker_only_through_their_own_server(school):
    def get(path, **headers):
        return browser.get(f"{school.address}/{path}", headers=headers, verify=False, timeout=60)

    proxy = f"labkit/management/{school.management}"
    with requests.Session() as browser:
        get("hub/login")
        form = {"username": "code", "password": school.codes["learner-01"], "_xsrf": browser.cookies["_xsrf"]}
        browser.post(f"{school.address}/hub/login", data=form, verify=False, timeout=60)
        ticket = re.search(r'btoa\("(\w+)"\)', get(f"user/learner-01/{proxy}/").text)[1]
        login = f"Basic {base64.b64encode(ticket.encode()).decode()}"
        assert "learner-01" in get(f"user/learner-01/{proxy}/api/whoami", Authorization=login).json()["name"]
        assert get(f"user/teacher/{proxy}/api/whoami", Authorization=login).status_code == 403
        assert get(f"user/teacher/{proxy}/").status_code == 403


def test_a_taken_port_is_reported_before_the_installation(monkeypatch, capsys):
    monkeypatch.setattr(
        "labkit.setup.bootstrap.ensure_environment", lambda *_, **__: pytest.fail("began to install")
    )
    with socket.create_server(("127.0.0.1", 0)) as taken:
        port = taken.getsockname()[1]
        assert labkit_here("class", "--port", str(port), "--allow-root") == 1
    assert f"Port {port} is already in use." in capsys.readouterr().err


def log_in(browser, school, name):
    page = browser.new_page(viewport={"width": 1280, "height": 720}, ignore_https_errors=True)
    page.goto(school.address, timeout=READY)
    page.get_by_label("Your code").fill("nobodyss")
    page.get_by_role("button", name="Join the class").click()
    page.get_by_text("That code isn't valid").wait_for()
    page.get_by_label("Your code").fill(school.codes[name].upper())
    page.get_by_role("button", name="Join the class").click()
    page.wait_for_url(f"**/user/{name}/lab**", timeout=READY, wait_until="commit")
    return page


def test_a_code_leads_to_its_own_page_from_anyones_address_and_progress_has_the_stored_results(
    browser, school
):
    def enter_code(name, start):
        page.context.clear_cookies()
        page.goto(f"{school.address}/{start}", timeout=READY)
        page.get_by_label("Your code").fill(school.codes[name])
        page.get_by_role("button", name="Join the class").click(timeout=READY)

    with browser.new_page(ignore_https_errors=True) as page:
        enter_code("teacher", "user/learner-01/lab")
        page.get_by_role("button", name="Progress").click(timeout=READY)
        expect(page.locator("tbody td")).to_have_text(["1", "1", "0"], timeout=READY)
        for start, end in (
            ("user/teacher/lab", "lab/tree/overview.md"),
            ("user/learner-01/lab/tree/a", "lab/tree/a"),
        ):
            enter_code("learner-01", start)
            page.wait_for_url(f"**/user/learner-01/{end}*", timeout=READY, wait_until="commit")


@pytest.mark.night
def test_the_teacher_sees_what_the_class_predicts_while_a_cell_runs(browser, school):
    teacher = log_in(browser, school, "teacher")
    teacher.get_by_text(school.fingerprint).wait_for(timeout=READY)
    assert not any(code in teacher.content() for code in school.codes.values())
    teacher.get_by_role("button", name="Progress").click()

    learner = log_in(browser, school, "learner-01")
    learner.goto(f"{school.address}/user/learner-01/lab/tree/asks.ipynb?reset", timeout=READY)
    learner.get_by_text("| Idle").first.wait_for(timeout=READY)
    learner.locator(".labkit-slide-bar").wait_for(state="attached", timeout=READY)  # the lab's extension
    teacher.get_by_text("Lesson 01: 1 learner").wait_for(timeout=READY)  # before any cell has run
    teacher.get_by_role("button", name="Question").click()
    run_all(learner)
    teacher.get_by_text("0 of 1 answered").wait_for(timeout=READY)
    learner.get_by_label("both").check()
    teacher.get_by_text("1 of 1 answered").wait_for(timeout=READY)
    teacher.reload()
    teacher.get_by_role("button", name="Show the answers").click(timeout=READY)
    teacher.get_by_role("button", name="Show what happened").click(timeout=READY)
    teacher.get_by_text("What happened: both").wait_for(timeout=READY)
    for page in (teacher, learner):
        page.close()


@pytest.mark.filterwarnings("ignore::urllib3.exceptions.InsecureRequestWarning")
def test_only_the_teacher_gets_the_teachers_page(school):
    def status(name, server):
        with requests.Session() as browser:
            browser.get(f"{school.address}/hub/login", verify=False, timeout=60)
            form = {"username": "code", "password": school.codes[name], "_xsrf": browser.cookies["_xsrf"]}
            browser.post(f"{school.address}/hub/login", data=form, verify=False, timeout=60)
            page = f"{school.address}/user/{server}/{teacher_page.PATH}/state"
            return browser.get(
                page, headers={"Sec-Fetch-Mode": "navigate"}, verify=False, timeout=60
            ).status_code

    assert status("teacher", "teacher") == 200
    assert status("learner-01", "teacher") == 403
    assert status("learner-01", "learner-01") == 404


def downgrade_hub_database(file):
    """Give the database the schema of JupyterHub 6.1."""
    settings = file.with_name("alembic.ini")
    dbutil.write_alembic_ini(settings, f"sqlite:///{file}")
    subprocess.run([sys.executable, "-m", "alembic", "-c", settings, "downgrade", "f460b0348206"], check=True)


@pytest.mark.night
def test_a_class_stored_by_jupyterhub_6_1_restarts_and_a_tab_needs_only_a_reload(
    rabbitmq, any_bubblewrap, tmp_path
):
    port = free_port()
    command = [sys.executable, "-m", "labkit", "class", "--learners", 1, "--port", port]
    options = ["--allow-root"] if os.geteuid() == 0 else []
    address = f"http://127.0.0.1:{port}"
    # A teacher doesn't activate the virtual environment.
    variables = {"LABKIT_HOME": tmp_path, "LABKIT_BROKER": "node", "PATH": os.defpath}
    with requests.Session() as browser:
        for begins in range(2):
            flags = options if begins else [*options, "--no-sandbox"]
            if begins:
                downgrade_hub_database(tmp_path / ".labkit" / "class" / "hub.sqlite")
            with Program(*command, *flags, **variables) as program:
                code = program.wait_for(r"^ +learner-01 +([a-z]{8})$", STARTED)[1]
                program.wait_for("All servers are ready", STARTED)
                family = psutil.Process(program.process.pid).children(recursive=True)
                sandboxed = any(member.name() == "bwrap" for member in family if member.is_running())
                assert sandboxed == (begins and not isinstance(any_bubblewrap, SetupError))
                assert ("NOT sandboxed" in program.output) != sandboxed
                if not begins:
                    browser.get(f"{address}/hub/login", timeout=60)
                    form = {"username": "code", "password": code, "_xsrf": browser.cookies.get("_xsrf")}
                    browser.post(f"{address}/hub/login", data=form, timeout=60)
                browser.get(f"{address}/user/learner-01/lab", timeout=60)
                status = browser.get(
                    f"{address}/user/learner-01/api/status", allow_redirects=False, timeout=60
                )
                assert status.status_code == 200, status.text
                program.interrupt()
                assert program.end(120) == 0


@pytest.mark.night
def test_a_class_takes_a_teachers_course_with_a_vote_and_the_export(browser, rabbitmq, tmp_path):
    course = tmp_path / "Kurs für alle"
    create_course(course)
    wait_for_the_vote = "import time\nwhile guess.answer is None:\n    time.sleep(0.1)\n"
    lesson = edit(
        course,
        "20",
        keep="title setup predict experiment outcome checker exercise",
        experiment=[("with live", f"{wait_for_the_vote}with live")],
        exercise=[(": seconds}", ": seconds * 1000}")],
    )
    make_original(lesson)
    port = free_port()
    command = [sys.executable, "-m", "labkit", "class", "--course", course, "--learners", 1, "--port", port]

    def exported_mark():
        table = tmp_path / "results.csv"
        export = labkit("class", "--export", str(table), LABKIT_HOME=tmp_path)
        assert export.returncode == 0, export.stderr
        (row,) = csv.DictReader(table.read_text("utf-8-sig").splitlines())
        return row.get("20: Set a TTL")

    with Program(*command, "--allow-root", LABKIT_HOME=tmp_path, LABKIT_BROKER="node") as program:
        try:
            codes = dict(program.wait_for(r"^ +(\S+) +([a-z]{8})$", STARTED).groups() for _ in range(2))
            program.wait_for("All servers are ready", STARTED)
            school = SimpleNamespace(address=f"http://127.0.0.1:{port}", codes=codes)
            with (
                log_in(browser, school, "teacher") as teacher,
                log_in(browser, school, "learner-01") as learner,
            ):
                teacher.get_by_role("button", name="Question").click(timeout=READY)
                learner.get_by_role("link", name="Messages that expire").click(timeout=READY)
                learner.get_by_text("| Idle").first.wait_for(timeout=READY)
                run_all(learner)
                learner.get_by_label("some of them").check(timeout=READY)
                teacher.get_by_text("1 of 1 answered").wait_for(timeout=READY)
                teacher.get_by_role("button", name="Show the answers").click()
                teacher.get_by_role("button", name="Show what happened").click(timeout=READY)
                teacher.get_by_text("What happened: some of them").wait_for(timeout=READY)
                assert until(exported_mark, "the exercise in the export") == "right"
        finally:
            program.interrupt()
            program.end(120)


JOINED = """
from labkit import tasks
from labkit.lab import Lab
with Lab("joined", progress=False) as lab:
    queue = lab.queue("work")
    lab.workers(2, queue)
    print(lab.run(tasks.equal(6), queue).counts.done, "done at", lab.broker.address())
"""


def test_a_laptop_joins_with_fingerprint_and_code(school, tmp_path):
    assert join_class.fingerprint(school.address) == school.fingerprint
    with pytest.raises(AccessRefusedError, match="isn't valid for this class"):
        join_class.join(school.address, "nobodyss", school.fingerprint, tmp_path)
    wrong_fingerprint = ("11" if school.fingerprint.startswith("00") else "00") + school.fingerprint[2:]
    with pytest.raises(SetupError):
        join_class.join(school.address, school.codes["learner-01"], wrong_fingerprint, tmp_path)
    found = join_class.join(school.address, school.codes["learner-01"], school.fingerprint, tmp_path)
    with Program(sys.executable, "-c", JOINED, **found) as lab:
        lab.wait_for(r"6 done at 127.0.0.1:\d+")
        assert lab.end() == 0
