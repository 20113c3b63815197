"""Emails that an earlier lesson's terminals have left are pointed out, but not touched."""

import re

import nbformat
import pytest
from support.notebooks.lessons import LESSONS, number_of

from labkit import brokers
from labkit.lesson import kept_programs, leftover_emails


@pytest.fixture
def terminals(lab, broker, tmp_path, monkeypatch):
    """A channel in the virtual host of terminals, which has a queue with three emails."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(leftover_emails, "QUEUES", ("never declared", "leftovers"))
    with brokers.connect(broker.parameters("terminal")) as connection:
        channel = connection.channel()
        channel.queue_declare("leftovers", durable=True)
        channel.confirm_delivery()
        for number in range(3):
            channel.basic_publish("", "leftovers", f"email {number}")
        yield channel
        channel.queue_delete("leftovers")


def keep_the_worker_of(number):
    (path,) = (each for each in LESSONS if number_of(each) == number)
    sources = (cell.source for cell in nbformat.read(path, as_version=4).cells)
    line, text = next(
        filter(None, (re.match(r"%%keep (\S+ worker.py)\n(.*)", source, re.DOTALL) for source in sources))
    ).groups()
    kept_programs.keep(line, text)


def test_a_new_program_counts_the_leftovers_and_leaves_them_as_they_are(terminals, capsys):
    keep_the_worker_of("01")
    assert re.search(r"'leftovers'.* 3 messages", capsys.readouterr().out)
    keep_the_worker_of("01")
    assert "leftovers" not in capsys.readouterr().out
    method, _, body = terminals.basic_get("leftovers")
    assert (body, method.redelivered, method.message_count) == (b"email 0", False, 2)


def test_a_queue_with_a_worker_is_not_mentioned(terminals, capsys):
    terminals.basic_qos(prefetch_count=1)
    terminals.basic_consume("leftovers", lambda *_: None)
    keep_the_worker_of("01")
    assert "leftovers" not in capsys.readouterr().out
