"""The permissions of a class's members on the broker."""

import contextlib
import csv
import os
from concurrent.futures import ThreadPoolExecutor

import pika
import pytest
from nbclient import NotebookClient
from support.base.servers import free_port
from support.notebooks.kernels import core, kernel_of, run
from support.teaching.class_course import use_course
from support.waiting import until

from labkit import management
from labkit.brokers import connect
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import LabError
from labkit.lab import Lab
from labkit.lesson import votes
from labkit.setup.lesson_copies import NOTEBOOKS
from labkit.teaching.classroom import accounts
from labkit.teaching.classroom.bytecode import compile_modules
from labkit.teaching.classroom.hub import environment
from labkit.teaching.classroom.listener import VoteListener
from labkit.teaching.classroom.results import Results
from labkit.teaching.classroom.roster import CLASS, TEACHER, Roster
from labkit.teaching.classroom.sandbox import Sandbox

pytestmark = pytest.mark.own_broker  # it needs an administrator

OTHERS = "ada's"
FEW = 3  # learners in an ordinary run


@pytest.fixture(scope="module")
def members(broker, tmp_path_factory):
    roster = Roster(tmp_path_factory.mktemp("class"))
    roster.grow(2)
    with management.of(broker) as api:
        accounts.create_accounts(roster, broker, api)
        accounts.create_accounts(roster, broker, api)  # the class begins again
        yield roster
        accounts.delete_accounts(roster, broker, api)


@pytest.fixture
def enter(broker, members):
    """Return a function that opens a channel for a member in a virtual host."""
    opened = []

    def channel(name, vhost=None):
        opened.append(connect(pika.URLParameters(members.url(members[name], broker, vhost))))
        return opened[-1].channel()

    yield channel
    for connection in opened:
        if connection.is_open:
            connection.close()


def test_each_member_has_a_virtual_host_and_others_for_open_lessons(broker, members, enter, monkeypatch):
    for member in members.learners:
        channel = enter(member.name)
        queue = channel.queue_declare(OTHERS).method.queue
        channel.basic_publish("", queue, b"mine")
        for name, value in environment(member, members, broker).items():
            monkeypatch.setenv(name, value)
        with Lab("00", progress=False) as lab, Lab("exercise", progress=False) as other:
            assert lab.queue(OTHERS) == other.queue(OTHERS) == OTHERS
            assert lab.depth(OTHERS)[0] == other.depth(OTHERS)[0] == 0
        assert channel.queue_declare(OTHERS, passive=True).method.message_count == 1
        assert channel.queue_delete(queue)


@pytest.mark.parametrize("name", ["learner-02", "teacher", "/"])
def test_a_member_cannot_enter_other_virtual_hosts(enter, name):
    with pytest.raises(LabError) as refused:
        enter("learner-01", name)
    assert refused.value.reply_code == 530


FORBIDDEN = {
    "declare a queue": lambda c: c.queue_declare("spy"),
    "listen to the votes": lambda c: c.basic_consume("teacher's", lambda *_: None),
    "bind a queue to the votes": lambda c: c.queue_bind("teacher's", votes.EXCHANGE, "#"),
    "delete the votes": lambda c: c.exchange_delete(votes.EXCHANGE),
    "purge the teacher's queue": lambda c: c.queue_purge("teacher's"),
    "delete the teacher's queue": lambda c: c.queue_delete("teacher's"),
    "publish past the votes": lambda c: c.basic_publish("", "teacher's", b"1"),
    "publish what is no answer": lambda c: c.basic_publish(votes.EXCHANGE, "grades", b"1"),
    "send another's result": lambda c: c.basic_publish(
        votes.EXCHANGE, "check", b"{}", pika.BasicProperties(user_id="learner-02")
    ),
}


@pytest.mark.parametrize("what", FORBIDDEN)
def test_a_learner_can_only_send_votes_in_the_virtual_host_of_the_class(enter, what):
    enter("teacher", CLASS).queue_declare("teacher's")
    channel = enter("learner-01", CLASS)
    channel.confirm_delivery()
    channel.basic_publish(votes.EXCHANGE, "vote", b"1")
    with pytest.raises(pika.exceptions.ChannelClosedByBroker) as refused:
        FORBIDDEN[what](channel)
    # https://www.rabbitmq.com/docs/validated-user-id has a code of its own.
    assert refused.value.reply_code == (406 if "another's" in what else 403)


def test_results_of_exercises_are_exported_by_name_and_predictions_have_none(
    broker, members, enter, monkeypatch, tmp_path
):
    use_course(monkeypatch, tmp_path / "course", {"02_lost_messages": ["=risky"]})
    received, results = [], Results(members, {member.name: member.name for member in members})

    def receive(kind, message):
        results.add(kind, message)
        received.append((kind, message["who"]))

    with (
        management.of(broker) as api,
        contextlib.closing(VoteListener(members.url(members[TEACHER], broker, CLASS), receive)),
    ):
        until(lambda: api.get(f"exchanges/{CLASS}/{votes.EXCHANGE}/bindings/source"), "the listener")
        for member in members.learners:
            for name, value in environment(member, members, broker).items():
                monkeypatch.setenv(name, value)
            monkeypatch.setenv("JPY_SESSION_NAME", "02_lost_messages.ipynb")
            votes._sender.cache_clear()
            votes.send("vote", "Who?", answer="Ada")
            votes.send("check", "=risky", answer="right" if member.name == "learner-01" else "wrong")
            votes.send("check", "=risky", answer="wrong")  # solved once is solved
        until(lambda: len(received) == 6, "all messages")
    assert {who for kind, who in received if kind == "check"} == {"learner-01", "learner-02"}
    assert not {who for kind, who in received if kind == "vote"} & {"learner-01", "learner-02"}
    Results(members).export(tmp_path / "results.csv")
    with (tmp_path / "results.csv").open(encoding="utf-8-sig", newline="") as file:
        ada, ben = csv.DictReader(file)
    assert (ada["learner"], ada["name"], ada["solved"], ada["02: =risky"]) == ("learner-01", "", "1", "right")
    assert (ben["code"], ben["solved"], ben["02: =risky"]) == (members["learner-02"].code, "0", "wrong")


def test_a_class_on_a_broker_by_url_leaves_the_accounts_of_others_alone(broker, members, enter, tmp_path):
    remote = RemoteBroker(broker.amqp_url, broker.management_url)
    classes = [Roster(tmp_path / room) for room in ("room 1", "room 2")]
    with management.of(remote) as api:
        before = api.tenants("vhosts")
        for roster in classes:
            roster.grow(1)
            accounts.create_accounts(roster, remote, api)
        accounts.delete_accounts(classes[1], remote, api)
        accounts.delete_accounts(classes[1], remote, api)  # as after Ctrl-C, when some do not exist
        for vhost in (None, CLASS):
            connect(pika.URLParameters(classes[0].url(classes[0][TEACHER], remote, vhost))).close()
        accounts.delete_accounts(classes[0], remote, api)
        assert api.tenants("vhosts") == before
    assert enter("teacher", CLASS) and enter("learner-01")


@pytest.mark.parametrize("others", ["", ",amqp://admin:secret@127.0.0.1:{}"], ids=["one node", "a cluster"])
def test_a_member_reaches_a_broker_by_url_as_the_teacher_does(others, tmp_path):
    closed = free_port()
    url = f"amqps://admin:secret@127.0.0.1:{closed}/%2F?heartbeat=30"
    roster = Roster(tmp_path)
    roster.grow(1)
    found = pika.URLParameters(roster.url(roster[TEACHER], RemoteBroker(url + others.format(closed + 1))))
    assert (found.host, found.port, found.heartbeat) == ("127.0.0.1", closed, 30)
    assert found.ssl_options and found.credentials.username == found.virtual_host != "teacher"


@pytest.mark.timeout(1800)
def test_a_whole_class_runs_a_lesson_on_one_broker(broker, members, any_bubblewrap, request):
    members.grow(learners := request.config.getoption("--learners"))
    lesson = "01_round_robin" if learners > FEW else "00_start_here"
    sandbox = None
    if not isinstance(any_bubblewrap, LabError):
        sandbox = Sandbox(any_bubblewrap, members.home)
        compile_modules()
    with management.of(broker) as api:
        accounts.create_accounts(members, broker, api)

    def learn(member):
        """Run the lesson in a kernel of the learner's own, and raise if a cell or a claim fails."""
        notebook = core(NOTEBOOKS / f"{lesson}.ipynb")
        # All learners have the same permissions, so one checks them. One experiment shows that the others don't mix.
        if learners <= FEW and member != members.learners[0]:
            first = next(index for index, cell in enumerate(notebook.cells) if "live.watch(" in cell.source)
            del notebook.cells[first + 1 : -1]
        (work := members.folder(member)).mkdir(parents=True, exist_ok=True)
        client = NotebookClient(notebook, timeout=300, resources={"metadata": {"path": str(work)}})
        variables = os.environ | environment(member, members, broker) | {"HOME": str(work)}
        with kernel_of(client, sandbox=sandbox, env=variables):
            for cell in notebook.cells:
                run(client, cell)

    with ThreadPoolExecutor(learners) as pool:
        assert len(list(pool.map(learn, members.learners))) >= learners


def test_a_code_is_accepted_in_any_spelling_and_stays_valid(tmp_path):
    roster = Roster(tmp_path)
    roster.grow(1)
    member = roster["learner-01"]
    typed = f" {member.code[:4].upper()}-{member.code[4:]} "
    assert roster.member_with(typed) == member
    assert roster.member_with("nobodyss") is None
    assert roster.member_with("übermüt") is None
    again = Roster(tmp_path)
    again.grow(3)
    assert again["learner-01"] == member
    assert len(again.learners) == 3
    assert (tmp_path / "codes.json").stat().st_mode & 0o077 == 0
