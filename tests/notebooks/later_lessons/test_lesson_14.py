"""Lesson 14: its programs in a browser, under faults, and with the examples from its text."""

import asyncio
import json
import re
import runpy
from concurrent.futures import ThreadPoolExecutor, as_completed
from contextlib import contextmanager
from pathlib import Path
from types import SimpleNamespace

import nbformat
import pytest
import requests
from support.waiting import PATIENCE, until

from labkit.exercises import lesson_14
from labkit.judge import judge

NOTEBOOK = Path(__file__).parents[3] / "notebooks" / "14_behind_a_web_application.ipynb"


@pytest.fixture
def programs(tmp_path, monkeypatch):
    """The files that the lesson writes, in this folder."""
    monkeypatch.chdir(tmp_path)
    for cell in nbformat.read(NOTEBOOK, as_version=4).cells:
        if cell.source.startswith(("%%writefile ", "%%keep ")):
            line, _, text = cell.source.partition("\n")
            Path(line.split()[-1]).write_text(text + "\n", encoding="utf-8")


def test_the_page_shows_a_report_while_it_is_written(lab, programs, page):
    page.goto(lesson_14.serve(lab, "website.py"))
    page.get_by_role("button", name="2026").click()
    page.get_by_text("waiting").wait_for()
    lab.program("report_worker.py", consumers="reports")
    page.get_by_text("in progress").wait_for()
    page.get_by_text("done").wait_for()
    page.reload()
    page.get_by_text("done").wait_for()


def change_program(name, old, new):
    source = Path(name).read_text(encoding="utf-8")
    assert source.count(old) == 1
    Path(name).write_text(source.replace(old, new), encoding="utf-8")


def click(url):
    return requests.post(url, timeout=PATIENCE).status_code


def status(url):
    return requests.get(url, timeout=PATIENCE).json()["status"]


def test_a_server_starts_while_other_programs_take_ports(lab, programs):
    # The worst case: another program gets whichever port was picked for the server, just before it listens.
    rival = 'rival = __import__("socket").create_server(("127.0.0.1", int(sys.argv[1])))'
    change_program("web.py", "    app.run(", f"    {rival}\n    app.run(")
    assert click(f"{lesson_14.serve(lab)}/reports/2026") == 202


def test_simultaneous_clicks_in_several_processes_publish_one_task(lab, programs):
    servers = [lesson_14.serve(lab), lesson_14.start_server(lab), lesson_14.start_server(lab)]
    years = range(2000, 2015)
    with ThreadPoolExecutor(len(servers)) as browser:
        for year in years:
            assert set(browser.map(click, [f"{server}/reports/{year}" for server in servers])) == {202}
    assert click(f"{servers[0]}/reports/2000") == 202
    assert click(f"{servers[0]}/reports/soon") == 404
    assert lab.depth("reports")[0] == len(years)


def test_the_solution_works_in_the_learners_web_application(lab, programs):
    source = Path("web.py").read_text(encoding="utf-8")
    handler = re.search(r"def order_report.*?202\n", source, re.S)[0]
    change_program("web.py", handler, lesson_14.order_report.solution_code + "\n")
    url = f"{lesson_14.serve(lab)}/reports/2026"
    with lesson_14.limit_queue(lab, max_length=0):
        assert (click(url), status(url)) == (503, "failed")
    until(lambda: click(url) == 202, "the queue to accept the order")
    assert (click(url), status(url), lab.depth("reports")[0]) == (202, "waiting", 1)


def test_polling_ends_if_no_worker_starts_the_report(lab, programs):
    url = f"{lesson_14.serve(lab)}/reports/2026"
    assert [lesson_14.status_in(response) for response in lesson_14.poll(url)] == ["not ordered"]
    assert click(url) == 202
    assert [lesson_14.status_in(response) for response in lesson_14.poll(url, timeout=1)] == ["waiting"]


@pytest.fixture(params=["publisher.py", "shared_publisher.py"])
def publish(request, lab, programs, monkeypatch):
    monkeypatch.setenv("AMQP_URL", lab.amqp_url)
    module = runpy.run_path(request.param)
    yield module["publish"]
    module.get("disconnect", lambda: None)()


def test_publish_works_the_first_time_for_each_queue(lab, publish):
    queues = [lab.name("reports"), lab.name("emails")]
    for queue in queues:
        publish(queue, "2026")
    assert [lab.depth(queue)[0] for queue in queues] == [1, 1]


def test_the_examples_under_common_questions_publish_the_year(lab, publish):
    (text,) = (cell.source for cell in nbformat.read(NOTEBOOK, as_version=4).cells if cell.id == "people-ask")
    (django,) = re.findall(r"`(transaction\.on_commit.*?)`", text)
    (coroutine,) = re.findall(r"`await (asyncio\..*?)`", text)
    transaction = SimpleNamespace(on_commit=lambda callback: callback())
    names = {"publish": publish, "year": 2026, "asyncio": asyncio, "transaction": transaction}
    lab.queue("reports")
    eval(django, names)
    # Playwright keeps an event loop running in this thread.
    with ThreadPoolExecutor(1) as thread:
        thread.submit(asyncio.run, eval(coroutine, names)).result()
    with lab.channel() as channel:
        messages = [channel.basic_get("reports", auto_ack=True) for _ in range(2)]
    assert [(properties.delivery_mode, body) for _, properties, body in messages] == [(2, b"2026")] * 2


def test_a_lost_confirm_does_not_turn_a_finished_report_into_a_failure(lab, programs):
    # The message arrives, but publish() raises, and only after the worker is done.
    fail_late = (
        'publish("reports", str(year))\n'
        '            while reports.status(year) != "done": pass\n'
        "            raise TimeoutError"
    )
    change_program("web.py", 'publish("reports", str(year))', fail_late)
    change_program("report_worker.py", "time.sleep(2)", "pass")
    url = f"{lesson_14.serve(lab)}/reports/2026"
    lab.program("report_worker.py", consumers="reports")
    assert click(url) == 503
    assert status(url) == "done"


def serve_with_shared_publisher(lab):
    change_program("web.py", "from publisher", "from shared_publisher")
    return lesson_14.serve(lab)


def test_after_a_report_for_a_deleted_queue_the_next_one_is_in_the_queue(lab, programs):
    """RabbitMQ returns the first task, and confirms it: that confirm must not be taken for the second one's."""
    address = serve_with_shared_publisher(lab)
    assert requests.post(f"{address}/reports/2024", timeout=20).status_code == 202
    lab.delete("reports")
    assert requests.post(f"{address}/reports/2025", timeout=20).status_code == 503
    assert requests.post(f"{address}/reports/2025", timeout=20).status_code == 202
    until(lambda: lab.depth("reports")[0] == 1, "the second task")


@contextmanager
def site_with_a_silent_broker(lab):
    """Start the web application and silence its connection; yield a function that orders a report."""
    with lab.tap() as parameters:
        parameters.client_properties = {"connection_name": "web"}
        address = serve_with_shared_publisher(lab)

        def order(year):
            return requests.post(f"{address}/reports/{year}", timeout=PATIENCE).status_code

        assert order(2020) == 202
        assert lab.taps[-1].silence("web.py") == 1
        yield order


def test_while_rabbitmq_does_not_answer_an_order_fails(lab, programs):
    with site_with_a_silent_broker(lab) as order:
        assert order(2021) == 503


def test_while_rabbitmq_does_not_answer_no_customer_waits_for_another_one(lab, programs):
    # The first customer now waits until the silence ends, and the others must get their answers before that.
    publisher = Path("shared_publisher.py")
    source = publisher.read_text(encoding="utf-8")
    source, changes = re.subn(r"answers\.get\(timeout=\d+\)", "answers.get()", source)
    assert changes == 1
    publisher.write_text(source, encoding="utf-8")
    with site_with_a_silent_broker(lab) as order, ThreadPoolExecutor() as customers:
        orders = as_completed([customers.submit(order, year) for year in (2021, 2022, 2023)])
        assert [next(orders).result() for _ in range(2)] == [503, 503]
        lab.taps[-1].release()
        assert next(orders).result() == 202


def test_a_killed_worker_loses_no_report(broker, programs):
    report = {"body": "2026", "seconds": 2}
    Path("tasks.txt").write_text(json.dumps(report) + "\n", encoding="utf-8")
    found = judge("report_worker.py", ["kill"], tasks="tasks.txt", broker=broker, on_progress=lambda _: None)
    assert found.passed, found
