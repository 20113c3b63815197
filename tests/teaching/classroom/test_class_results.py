"""Results reach the teacher exactly once and under the right name, whatever happens to the broker on the way."""

import contextlib
import csv
import json
import logging
import os
import subprocess
import sys

import pika
import pytest
from support.base.servers import free_port
from support.teaching.class_course import use_course
from support.waiting import until

from labkit import lesson, management
from labkit.brokers import connect
from labkit.lesson import votes
from labkit.lesson.given_answers import GivenAnswers
from labkit.teaching.classroom import accounts, listener
from labkit.teaching.classroom.dashboard import Dashboard
from labkit.teaching.classroom.listener import VoteListener
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import CLASS, TEACHER, Roster

pytestmark = pytest.mark.own_broker  # it needs an administrator

ADA, BEN = "learner-01", "learner-02"
TEACHERS_HOME = os.environ.get("LABKIT_HOME", "")  # where the broker's RabbitMQ may have been downloaded
RESULT = {"lesson": "03_acks", "question": "keep", "answer": "right"}
PREDICTIONS = {
    "Who gets more?": ["Ben"],
    "Who waits?": ["Cleo", "<Dan>"],
    "first": ["Ben"],
    "second": ["Ben"],
}


class Classroom:
    """The teacher's side of a class: the results, and every message that was added to them."""

    def __init__(self, roster, broker, api):
        self.roster = roster
        self.received = []
        self.results = Results(roster, {member.name: member.name for member in roster})
        self._broker = broker
        self._api = api

    def url(self, name):
        return self.roster.url(self.roster[name], self._broker, CLASS)

    def receive(self, kind, message):
        self.results.add(kind, message)
        self.received.append(message)

    @contextlib.contextmanager
    def collecting(self):
        with contextlib.closing(VoteListener(self.url(TEACHER), self.receive, votes.CHECK)):
            self.wait_for_listeners(1)
            yield

    def wait_for_listeners(self, count):
        bindings = f"exchanges/{CLASS}/{votes.EXCHANGE}/bindings/source"
        until(lambda: len(self._api.get(bindings)) >= count, "the teacher's queues")

    def wait_for(self, question):
        until(
            lambda: any(message.get("question") == question for message in self.received),
            f"result {question}",
        )

    def publish(self, name, message, properties=None):
        """Publish a result with bare pika."""
        body = message if isinstance(message, bytes) else json.dumps(message)
        with connect(pika.URLParameters(self.url(name))) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish(votes.EXCHANGE, votes.CHECK, body, properties)

    def solved(self):
        """Return how many exercises each learner has solved, according to a fresh export."""
        file = self.roster.home / "results.csv"
        file.unlink(missing_ok=True)
        Results(self.roster).export(file)
        with file.open(encoding="utf-8-sig", newline="") as table:
            return {row["learner"]: int(row["solved"]) for row in csv.DictReader(table)}


@pytest.fixture(scope="module")
def members(broker, tmp_path_factory):
    roster = Roster(tmp_path_factory.mktemp("class"))
    roster.grow(2)
    with pytest.MonkeyPatch.context() as patch, management.of(broker) as api:
        patch.setattr(
            "labkit.teaching.classroom.roster.OPEN_LABS", 0
        )  # their virtual hosts would slow down the restart
        accounts.create_accounts(roster, broker, api)
        yield roster
        accounts.delete_accounts(roster, broker, api)


@pytest.fixture
def classroom(broker, members, monkeypatch, tmp_path):
    """A class without results, in which this process is Ada's notebook."""
    (members.home / "results.json").unlink(missing_ok=True)
    monkeypatch.setattr(listener, "RECONNECT_DELAY", 0.05)
    use_course(monkeypatch, tmp_path / "course", {"03_acks": ["keep", "settle"]}, PREDICTIONS)
    with management.of(broker) as api:
        room = Classroom(members, broker, api)
        monkeypatch.setenv(votes.CLASS, room.url(ADA))
        monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
        votes._outbox.cache_clear()  # every test is a new kernel
        yield room
        for binding in api.get(f"exchanges/{CLASS}/{votes.EXCHANGE}/bindings/source"):
            api.delete(f"queues/{CLASS}/{binding['destination']}")


def test_answers_sent_while_the_broker_is_down_arrive_after_its_restart(
    broker, classroom, caplog, monkeypatch
):
    caplog.set_level(logging.DEBUG, "labkit")
    with classroom.collecting(), contextlib.closing(Dashboard(classroom.url(TEACHER))) as dashboard:
        classroom.wait_for_listeners(2)
        broker.stop(on_progress=lambda _: None)
        try:
            votes.send("check", "keep", answer="wrong")
            votes.send("check", "keep", answer="right")
            votes.send("vote", "Who gets more?", answer="Ben")
            until(lambda: "will try again" in caplog.text, "a failed attempt")
        finally:
            monkeypatch.setenv("LABKIT_HOME", TEACHERS_HOME)
            broker.start(on_progress=lambda _: None)
        until(lambda: len(classroom.received) == 2, "both results")
        until(
            lambda: dashboard.tally.exercises == {("03_acks", "keep"): {ADA: "right"}},
            "the result on the dashboard",
        )
        until(lambda: dashboard.asked and dashboard.asked.counts == {"Ben": 1}, "the vote on the dashboard")
    assert [message["answer"] for message in classroom.received] == ["wrong", "right"]
    assert classroom.solved() == {ADA: 1, BEN: 0}


def test_a_result_waits_in_the_broker_while_the_teacher_is_disconnected(classroom):
    with classroom.collecting():
        pass
    classroom.publish(ADA, RESULT, pika.BasicProperties(user_id=ADA))
    with classroom.collecting():
        classroom.wait_for("keep")


def solve_while_offline(login_code):
    """Solve an exercise as Ada, in a kernel that exits without having reached the class with this code."""
    unreachable = f"amqp://{ADA}:{login_code}@127.0.0.1:{free_port()}/{CLASS}"
    code = "from labkit.lesson import votes; votes.send('check', 'keep', answer='right')"
    subprocess.run([sys.executable, "-c", code], env=os.environ | {votes.CLASS: unreachable}, check=True)


def test_a_result_outlives_a_kernel_that_could_not_deliver_it(classroom):
    solve_while_offline(classroom.roster[ADA].code)
    with classroom.collecting():
        votes.send("asked", "Who gets more?")
        classroom.wait_for("keep")
    assert classroom.solved() == {ADA: 1, BEN: 0}


def questions_received_up_to_a_new_result(classroom):
    """Solve an exercise and return all that arrived. Results are sent in order, so an older one would be first."""
    with classroom.collecting():
        votes.send("check", "settle", answer="right")
        classroom.wait_for("settle")
    return [message["question"] for message in classroom.received]


def test_an_unsent_result_does_not_go_to_another_class_with_the_same_user_name(classroom, tmp_path):
    solve_while_offline("othercode")
    (unsent,) = tmp_path.rglob("*.json")
    assert questions_received_up_to_a_new_result(classroom) == ["settle"]
    assert unsent.exists() and "othercode" not in f"{unsent} {unsent.read_text()}"


def test_a_result_is_delivered_even_if_the_learners_folder_is_not_writable(classroom, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", __file__)
    with classroom.collecting():
        votes.send("check", "keep", answer="right")
        classroom.wait_for("keep")


def test_a_result_whose_confirm_was_lost_is_counted_once(classroom, monkeypatch):
    publish = pika.adapters.blocking_connection.BlockingChannel.basic_publish
    attempts = []

    def lose_the_first_confirm(channel, exchange, kind, body, *arguments, **options):
        publish(channel, exchange, kind, body, *arguments, **options)
        attempts.append(json.loads(body)["question"])
        if len(attempts) == 1:
            raise pika.exceptions.StreamLostError

    monkeypatch.setattr(
        "pika.adapters.blocking_connection.BlockingChannel.basic_publish", lose_the_first_confirm
    )
    with classroom.collecting():
        votes.send("check", "keep", answer="right")
        votes.send("check", "settle", answer="right")
        classroom.wait_for("settle")
    assert attempts == ["keep", "keep", "settle"]
    assert [message["question"] for message in classroom.received] == ["keep", "settle"]


def test_a_message_that_the_broker_will_never_accept_does_not_hold_up_later_ones(
    classroom, monkeypatch, caplog
):
    publish = pika.adapters.blocking_connection.BlockingChannel.basic_publish

    def spoil_votes(channel, exchange, kind, body, properties, **options):
        if kind == "vote":
            properties.expiration = "never"
        publish(channel, exchange, kind, body, properties, **options)

    monkeypatch.setattr("pika.adapters.blocking_connection.BlockingChannel.basic_publish", spoil_votes)
    with classroom.collecting():
        votes.send("vote", "Who gets more?", answer="Ben")
        votes.send("check", "keep", answer="right")
        classroom.wait_for("keep")
    assert "invalid expiration" in caplog.text


def test_a_result_is_saved_once_the_teachers_disk_has_room_again(classroom, monkeypatch):
    attempts = []

    def write_at_the_second_attempt(file, text):
        attempts.append(file)
        if len(attempts) == 1:
            raise OSError("No space left on device")
        file.write_text(text)

    monkeypatch.setattr("labkit.teaching.classroom.results.write_private", write_at_the_second_attempt)
    with classroom.collecting():
        votes.send("check", "keep", answer="right")
        classroom.wait_for("keep")
    assert len(attempts) == 2
    assert classroom.solved() == {ADA: 1, BEN: 0}


def test_a_learner_cannot_get_credit_for_another_by_naming_them(classroom):
    with classroom.collecting(), contextlib.closing(Dashboard(classroom.url(TEACHER))) as dashboard:
        classroom.wait_for_listeners(2)
        classroom.publish(ADA, RESULT | {"who": BEN})
        classroom.publish(ADA, RESULT | {"who": "5f3a9c"})  # as a laptop with db893c2 sends it
        classroom.publish(ADA, RESULT | {"who": BEN}, pika.BasicProperties(user_id=ADA))
        until(lambda: len(classroom.received) == 3, "all results")
        marks = until(lambda: dashboard.tally.exercises.get(("03_acks", "keep")), "the dashboard")
        until(lambda: len(marks) == 3, "all results on the dashboard")
    assert classroom.solved() == {ADA: 1, BEN: 0}
    assert BEN not in marks


def test_malformed_messages_do_not_hold_up_later_results(classroom):
    from_ada = pika.BasicProperties(user_id=ADA)
    with classroom.collecting():
        for body in (b"\xff", b"[]", b"{}", b"[" * 100_000):
            classroom.publish(ADA, body, from_ada)
        classroom.publish(ADA, RESULT | {"question": "\ud800\0"}, from_ada)
        classroom.publish(ADA, RESULT, from_ada)
        classroom.wait_for("keep")
    assert classroom.solved() == {ADA: 1, BEN: 0}


def test_a_learner_is_asked_to_wait_and_is_told_when_a_new_answer_no_longer_counts(classroom, monkeypatch):
    def note():
        return prediction._note.widget.value

    def answer(option):
        prediction._entries[0].value = option

    monkeypatch.setattr("labkit.lesson.predictions.answers", GivenAnswers())
    monkeypatch.setattr("labkit.lesson.asking.in_notebook", lambda: True)
    monkeypatch.setattr("labkit.lesson.asking.show_widget", lambda *_, **options: None)
    with contextlib.closing(Dashboard(classroom.url(TEACHER))) as dashboard:
        classroom.wait_for_listeners(1)
        prediction = lesson.predict("Who waits?", options=["Cleo", "<Dan>"])
        answer("<Dan>")
        until(lambda: dashboard.asked and dashboard.asked.answers, "the vote")
        assert "Shift+Enter" not in note()
        assert "closed" not in note()

        dashboard._receive("outcome", {"who": "another", "question": "Who waits?", "answer": "Cleo"})
        dashboard.act("show")
        dashboard.act("reveal")
        answer("Cleo")
        until(lambda: "closed" in note(), "the reply from the teacher's page")
        assert "&lt;Dan&gt;" in note()
        assert "Shift+Enter" in note()
        assert dashboard.asked.counts == {"Cleo": 0, "<Dan>": 1}
        prediction.reveal("Cleo")


def test_the_teachers_page_replies_to_no_queue_that_a_learner_names(classroom):
    with classroom.collecting(), contextlib.closing(Dashboard(classroom.url(TEACHER))) as dashboard:
        classroom.wait_for_listeners(2)
        with connect(pika.URLParameters(classroom.url(ADA))) as connection:
            channel = connection.channel()
            for question in ("first", "second"):
                vote = json.dumps({"who": "a", "question": question, "answer": "Ben"})
                properties = pika.BasicProperties(reply_to=listener.RESULTS_QUEUE)
                channel.basic_publish(votes.EXCHANGE, "vote", vote, properties)
        until(lambda: len(dashboard.tally.questions) == 2, "both votes")
        classroom.publish(ADA, RESULT, pika.BasicProperties(user_id=ADA))
        classroom.wait_for("keep")
    assert len(classroom.received) == 1
