"""The programs that a learner keeps: each lesson's producer.py and worker.py run on a real broker, and lose no task."""

import os
import re

import nbformat
import pytest
from support.notebooks.lessons import LESSONS, number_of
from support.waiting import PATIENCE, until

from labkit.lab import Lab

NEW_MARKER = re.compile(r"# (new|--- (end of )?new ---)$", re.M)
PROGRAMS = ("producer.py", "worker.py")
MOST_NEW_LINES, MOST_LINES = 12, 80  # in one lesson, and of both programs together; empty ones do not count


def stages():
    """Return both programs as they are after each lesson that changes one of them, by lesson."""
    found, kept = {}, {}
    for path in LESSONS:
        for cell in nbformat.read(path, as_version=4).cells:
            head, _, text = cell.source.partition("\n")
            if match := re.fullmatch(r"%%keep (\w+) (producer|worker)\.py", head):
                assert match[1] == number_of(path)
                kept = {**kept, f"{match[2]}.py": text + "\n"}
        if kept not in found.values():
            found[number_of(path)] = kept
    return found


STAGES = stages()
every_stage = pytest.mark.parametrize("stage", STAGES)


def stages_from(lesson):
    """Parametrize with the stages from this lesson on: the first and the last by day, those between them at night."""
    numbers = [number for number in STAGES if number >= lesson]
    night = [pytest.param(number, marks=pytest.mark.night) for number in numbers[1:-1]]
    return pytest.mark.parametrize("stage", [*numbers[:1], *night, *numbers[1:][-1:]])


class Kept:
    """The programs of one stage in a folder, and a lab that runs them and records their tasks."""

    def __init__(self, stage, folder, lab):
        for name, text in STAGES[stage].items():
            (folder / name).write_text(text, encoding="utf-8")
        self.folder, self.lab = folder, lab
        self.queue = re.search(r'basic_consume\("(\w+)"', STAGES[stage]["worker.py"])[1]

    def worker(self, name):
        """Start a worker, and return it when it has subscribed."""
        return self.lab.program(self.folder / "worker.py", names=[name], consumers=self.queue)[0]

    def publish(self, count):
        """Run the producer until it has published at least ``count`` emails; return the numbers that it printed.

        There can be one more email than that: Ctrl-C may arrive between publishing and printing.
        """
        (producer,) = self.lab.program(self.folder / "producer.py")
        until(lambda: len(numbers(producer, "published|confirmed")) >= count, lambda: producer.output)
        producer.interrupt()
        return numbers(producer, "published|confirmed")


def numbers(program, words):
    """Return the numbers of the emails of which the program said this, in order."""
    return [int(number) for number in re.findall(rf"^(?:{words}) .*?email (\d+)", program.output, re.M)]


@pytest.fixture
def kept(stage, broker, tmp_path):
    with Lab("kept", broker=broker, progress=False, on_progress=lambda text: None) as lab, lab.tap():
        yield Kept(stage, tmp_path, lab)


def lines(text):
    """Return the lines of code, without their comments."""
    stripped = (line.partition("# ")[0].strip() for line in text.splitlines())
    return [line for line in stripped if line]


def test_lesson_00_begins_with_both_programs():
    assert set(STAGES["00"]) == set(PROGRAMS)


def test_each_lesson_adds_few_lines_to_a_program_and_marks_them():
    known = set()
    for stage, programs in STAGES.items():
        for name in PROGRAMS:
            new = [line for line in lines(programs[name]) if line not in known]
            assert len(new) <= MOST_NEW_LINES, f"{stage}, {name}: {new}"
            assert stage == "00" or not new or NEW_MARKER.search(programs[name]), f"{stage}, {name}"
            known |= set(new)


@every_stage
def test_both_programs_are_short_and_do_not_import_the_lab(stage):
    text = "\n".join(STAGES[stage].values())
    assert len(lines(text)) <= MOST_LINES
    assert "labkit" not in text and "BlockingConnection" not in text
    for name in PROGRAMS:
        compile(STAGES[stage][name], name, "exec")


@stages_from("00")
def test_two_workers_send_each_of_the_producers_emails_once(kept):
    ada, ben = kept.worker("Ada"), kept.worker("Ben")
    published = kept.publish(6)
    until(
        lambda: {*numbers(ada, "sent|rejected"), *numbers(ben, "sent|rejected")} >= {*published},
        lambda: f"emails {published}. Ada printed:\n{ada.output}Ben printed:\n{ben.output}",
    )
    sent = numbers(ada, "sent") + numbers(ben, "sent")
    assert len(sent) == len(set(sent)), "one that is rejected comes again, but none that was sent"
    assert numbers(ada, "sent") and numbers(ben, "sent"), "both had their share"


# Holds up pika's I/O thread until the program starts to clean up, so the email is still in its buffer at the signal.
PRODUCER_WITH_A_BUFFERED_EMAIL = """
import os, threading, time
import pika

leaving = threading.Event()
with pika.Connection(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    connection.add_callback_threadsafe(leaving.wait)
    try:
        channel.basic_publish("", "tasks", "email 1")
        print("published email 1")
        time.sleep(1000)
    finally:
        leaving.set()
"""


@pytest.mark.skipif(os.name != "posix", reason="Windows can't send Ctrl-C to a single program.")
@pytest.mark.parametrize("stage", ["00"])
@pytest.mark.parametrize(("ending", "arrived"), [("stop", 0), ("interrupt", 1)])
def test_ctrl_c_sends_the_buffered_email_that_sigterm_loses(kept, ending, arrived):
    script = kept.folder / "buffering.py"
    script.write_text(PRODUCER_WITH_A_BUFFERED_EMAIL, encoding="utf-8")
    queue = kept.lab.queue("tasks")
    (producer,) = kept.lab.program(script)
    producer.wait_for("published email 1", PATIENCE)
    getattr(producer, ending)(PATIENCE)
    until(lambda: kept.lab.depth(queue)[0] == arrived, "the email to be in the queue")
    assert kept.lab.ledger.counts().published == arrived


@stages_from("01")
def test_kill_9_in_the_middle_of_a_task_loses_nothing(kept):
    ben = kept.worker("Ben")
    published = kept.publish(4)
    ben.kill()
    held = set(numbers(ben, "started")) - set(numbers(ben, "sent"))
    ada = kept.worker("Ada")
    until(lambda: set(numbers(ben, "sent") + numbers(ada, "sent")) >= set(published), lambda: ada.output)
    assert held <= set(numbers(ada, "sent"))
    assert kept.lab.ledger.lost() == []
