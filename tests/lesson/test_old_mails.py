"""Mails that an earlier lesson's terminals have left do not turn up in the next lesson."""

import re

import nbformat
import pytest
from support.notebooks.lessons import LESSONS, number_of
from support.waiting import until

from labkit import brokers
from labkit.brokers.remote_broker import RemoteBroker
from labkit.lesson import kept_programs, old_mails

OLD = [b"mail 1", b"mail 2 .....", b"mail 5 to nobody .....", b"mail 8 to ada 9 GB"]
OLD += [b"email 1", b"email 2 .....", b"email 5 to nobody .....", b"email 8 to ada 9 GB ....."]


@pytest.fixture
def terminals(lab, broker, tmp_path, monkeypatch):
    """A channel in the virtual host of terminals, and its queue with old mails and a message of the learner's own."""
    if not broker.can_restart:
        pytest.skip("The lab takes nothing out of the queues of a broker by URL.")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(old_mails, "QUEUES", ("never declared", "old-mails"))
    with brokers.connect(broker.parameters("terminal")) as connection:
        channel = connection.channel()
        channel.queue_declare("old-mails", durable=True)
        channel.confirm_delivery()
        for body in (*OLD, b"my own"):
            channel.basic_publish("", "old-mails", body)
        yield channel
        channel.queue_delete("old-mails")


def keep_the_worker_of(number):
    (path,) = (each for each in LESSONS if number_of(each) == number)
    sources = (cell.source for cell in nbformat.read(path, as_version=4).cells)
    line, text = next(
        filter(None, (re.match(r"%%keep (\S+ worker.py)\n(.*)", source, re.DOTALL) for source in sources))
    ).groups()
    kept_programs.keep(line, text)


def waiting(channel):
    return channel.queue_declare("old-mails", passive=True).method.message_count


def test_a_new_program_removes_the_mails_of_the_course_and_nothing_else(terminals, capsys):
    keep_the_worker_of("01")
    assert "Removed 8 leftover emails from the queue 'old-mails'" in capsys.readouterr().out
    assert until(lambda: terminals.basic_get("old-mails", auto_ack=True)[2], "the learner's own") == b"my own"
    terminals.basic_publish("", "old-mails", OLD[0])
    keep_the_worker_of("01")
    assert waiting(terminals) == 1, "the same cell again leaves the mails of this lesson"


def test_a_queue_with_a_worker_keeps_its_mails(terminals):
    terminals.basic_qos(prefetch_count=1)
    terminals.basic_consume("old-mails", lambda *_: None)
    keep_the_worker_of("01")
    assert waiting(terminals) == len(OLD)


def test_a_broker_by_url_keeps_its_mails(terminals, broker):
    old_mails.remove_old_mails(RemoteBroker(broker.amqp_url))
    assert waiting(terminals) == len(OLD) + 1
