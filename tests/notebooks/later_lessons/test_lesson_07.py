"""The checks of lesson 07 refuse whatever would lose an email, and its experiments show what the lesson says."""

import contextlib
import re
import uuid
from queue import Empty, SimpleQueue

import nbformat
import pika
import pytest
from pika.exceptions import AMQPConnectionError, AMQPError
from support.notebooks.exercise_answers import accepted, refused, variant
from support.notebooks.lessons import FOLDER

from labkit.base.waiting import becomes_true
from labkit.brokers.faults import can_alarm
from labkit.exercises import Mark, lesson_07
from labkit.exercises.lesson_07 import flaky_network, publish_check

CELLS = {cell.id: cell.source for cell in nbformat.read(FOLDER / "07_publisher_confirms.ipynb", 4).cells}
SETUP = {}
exec(CELLS["setup"].partition("lab = Lab")[0], SETUP)


def run_cells(lab, *cell_ids, changes=None):
    """Run the lesson's cells after these changes, {old: new}. Return their variables, with the picture as ``view``."""
    source = "\n".join(CELLS[cell_id] for cell_id in cell_ids)
    for old, new in (changes or {}).items():
        assert old in source, old
        source = source.replace(old, new)
    source = re.sub(r"time\.sleep\(.+\)", "pass", source).replace(
        "live.watch(lab)", "live.watch(lab) as view"
    )
    names = {**SETUP, "lab": lab}
    exec(source, names)
    return names


# ---------------------------------------------------------------- publish

NO_PAUSE = {"time.sleep(0.5)": "pass"}
CAUGHT = "Exception"
ATTEMPT = "answer = try_once(parameters, queue, body, properties)"
NEW_ID = "properties.message_id = str(uuid.uuid4())"
GIVE_UP = "raise RuntimeError(f\"Couldn't"
IS_CONFIRMED = 'answer == "Basic.Ack"'
CONFIRMS = "channel.confirm_delivery(lambda frame: answers.put(frame.method.NAME))"
SHARED_ANSWERS = {
    "    answers = SimpleQueue()\n": "",
    "import pika\n": "import pika\nanswers = SimpleQueue()\n",
}


@pytest.fixture
def short_stall(monkeypatch):
    """Break a silent connection before any answer's timeout, so that the test doesn't have to wait for it."""
    monkeypatch.setattr(flaky_network, "MAX_STALL", 0.05)


def assert_refused(changes, said):
    result = lesson_07.publish.check(variant(lesson_07.publish, NO_PAUSE | changes))
    assert result.mark is Mark.WRONG, result.message
    assert said in result.message


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({"delivery_mode=2, ": ""}, "isn't persistent"),
        ({"delivery_mode=2": 'delivery_mode=2, expiration="60000"'}, "has an expiration"),
        ({", message_id=str(uuid.uuid4())": ""}, "has no message_id"),
        ({"uuid.uuid4()": "uuid.uuid4().hex[:8]"}, "can repeat by chance"),
        ({"uuid.uuid4()": "hash(body)"}, "used the same message_id"),
        ({"uuid.uuid4()": "next(ids)", "import pika\n": "import pika\nids = iter(range(99))\n"}, "count up"),
        ({ATTEMPT: f"{NEW_ID}; {ATTEMPT}"}, "a different message_id"),
        ({CONFIRMS: 'answers.put("Basic.Ack")'}, "without confirms"),
        ({"mandatory=True": "mandatory=False"}, "a queue that didn't exist"),
        ({'answers.put("Basic.Return")': "None"}, "a queue that didn't exist"),
        ({"answers.put(frame.method.NAME)": 'answers.put("Basic.Ack")'}, "Basic.Nack, which isn't a confirm"),
        ({IS_CONFIRMED: 'answer in ("Basic.Ack", "Basic.Nack")'}, "Basic.Nack, which isn't a confirm"),
        ({IS_CONFIRMED: 'answer not in ("Basic.Return", "Basic.Nack")'}, "returned without a confirm"),
        ({"range(3)": "range(1)"}, "broke before the confirm arrived. The email is in doubt"),
        ({CAUGHT: "(Empty, ConnectionError)"}, "doesn't cover pika's errors"),
        ({"answer = repr(error)": "return"}, "returned without a confirm"),
        (
            {
                "mandatory=True": "mandatory=first",
                "properties):": "properties, first):",
                "properties)\n  ": "properties, not attempt)\n  ",
            },
            "After one failed attempt",
        ),
        (
            {"            break": f'            {GIVE_UP}")', f"\n    {GIVE_UP}": '\n    print(f"'},
            "On every attempt",
        ),
        ({"            return\n": "            if attempt: return\n"}, "more than once"),
        ({"RuntimeError": "RunTimeError"}, "has a bug"),
        ({", queue, body, properties, m": ', queue, "email", properties, m'}, "has the body"),
        (
            SHARED_ANSWERS | {", on_close_callback=on_close": ""},
            "Only return after a Basic.Ack for this very attempt",
        ),
    ],
)
def test_a_publish_without_one_of_its_safeguards_is_refused(changes, said, broker, short_stall):
    assert_refused(changes, said)


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({CAUGHT: "pika.exceptions.AMQPError"}, "raises queue.Empty"),
        (
            {
                "repr(error)": "repr(error)\n            if attempt and isinstance(error, Empty): return",
                "range(3)": "range(2)",
            },
            "On every attempt, the network went silent",
        ),
        (
            {"except Exception": f"except Empty:\n            {NEW_ID}; continue\n        except Exception"},
            "a different message_id",
        ),
    ],
)
def test_a_publish_that_mishandles_a_silent_network_is_refused(changes, said, broker):
    assert_refused(changes, said)


def test_a_publish_that_never_gives_up_is_refused(broker, monkeypatch):
    monkeypatch.setattr(publish_check, "CALL_TIMEOUT", 2)
    assert_refused(
        {"range(3)": "range(10**9)", "            break": "            time.sleep(0.1)"}, "still running"
    )


def test_the_starter_code_loses_emails_and_has_the_solutions_helper(broker):
    names = dict(SETUP)
    exec(CELLS["turn-attempt"] + "\n" + CELLS["turn-try"].partition("lesson_07.")[0], names)
    assert "returned as if all were well" in lesson_07.publish.check(names["publish"]).message
    assert CELLS["turn-attempt"] in lesson_07.publish.solution_code


def blocking_and_recursive(parameters, queue, body, message_id=None, attempts=4):
    message_id = message_id or uuid.uuid4().hex
    properties = pika.BasicProperties(delivery_mode=pika.DeliveryMode.Persistent, message_id=message_id)
    try:
        with pika.BlockingConnection(parameters) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            channel.basic_publish("", queue, body.encode(), properties, mandatory=True)
    except AMQPConnectionError:
        if not attempts:
            raise
        blocking_and_recursive(parameters, queue, body, message_id, attempts - 1)
    return message_id


class KeepsItsConnection:
    """Reconnects only after a failure, retries whatever the failure was, and gives up by exiting."""

    connection = None

    def connect(self, parameters):
        answers = self.answers = SimpleQueue()
        self.connection = pika.Connection(parameters, on_close_callback=lambda *_: answers.put(None))
        self.channel = self.connection.channel()
        self.channel.confirm_delivery(lambda frame: answers.put(frame.method))
        self.channel.add_on_return_callback(lambda *_: answers.put(None))

    def publish(self, parameters, queue, body):
        properties = pika.BasicProperties(delivery_mode=2, message_id=f"email-{uuid.uuid4()}")
        for _ in range(3):
            with contextlib.suppress(AMQPError, Empty):
                if self.connection is None or self.connection.is_closed:
                    self.connect(parameters)
                self.channel.basic_publish("", queue, body, properties, mandatory=True)
                if isinstance(self.answers.get(timeout=10), pika.spec.Basic.Ack):
                    return
                self.connection.close()
        raise SystemExit("Not stored")


@pytest.mark.parametrize("right", [blocking_and_recursive, KeepsItsConnection().publish])
def test_another_safe_publish_is_accepted(right, broker, short_stall):
    result = lesson_07.publish.check(right)
    assert result.mark is Mark.RIGHT, result.message


# ---------------------------------------------------------------- settle


def by_a_list_of_states(count, frames):
    states = [None] * (count + 1)
    for what, tag, multiple in frames:
        for each in range(1 if multiple else tag, tag + 1):
            states[each] = states[each] or what
    return (
        [each for each in range(1, count + 1) if states[each] is None],
        [each for each in range(1, count + 1) if states[each] == "nack"],
    )


RETURN = "return in_doubt, refused"


@pytest.mark.parametrize(
    ("changes", "said"),
    [
        ({" or (multiple and t < tag)": ""}, "every tag up to its own"),
        ({"multiple and ": ""}, "only its own tag"),
        ({'"nack"': '"no"'}, "nack can have multiple"),
        ({RETURN: "return in_doubt | refused, refused"}, "nack can have multiple"),
        ({"t in in_doubt": "t in range(1, count + 1)"}, "nack can have multiple"),
        ({"multiple and": '(multiple or kind == "nack") and'}, "stays refused"),
        ({RETURN: "return set()"}, "two sets"),
        ({RETURN: "return set(), set()"}, "every tag up to its own"),
    ],
)
def test_a_wrong_result_for_the_frames_is_refused_with_an_example(changes, said):
    refused(lesson_07.settle, variant(lesson_07.settle, changes), said)


def test_lists_instead_of_sets_are_accepted():
    accepted(lesson_07.settle, by_a_list_of_states)


# ---------------------------------------------------------------- what the lesson shows


def trays(view):
    return {tray["title"]: [token.label for token in tray["tokens"]] for tray in view.scene["bins"]}


def queues(view):
    return {queue["name"]: [token.label for token in queue["tokens"]] for queue in view.scene["queues"]}


def test_the_picture_tells_a_returned_order_from_a_discarded_one_and_invents_no_queue(lab):
    view = run_cells(lab, "typo-run")["view"]
    assert trays(view) == {"Unroutable": ["1"], "Returned": ["2"]}
    assert queues(view) == {"orders": []}


def test_the_picture_shows_both_orders_in_doubt_and_where_each_one_really_is(lab):
    view = run_cells(lab, "doubt-run", "doubt-told")["view"]
    assert trays(view) == {"Lost": ["1"], "In doubt": ["1", "2"]}
    assert queues(view) == {"orders": ["2"]}
    assert lab.depth("orders")[0] == 1


def test_a_confirmed_order_is_not_in_doubt(lab):
    view = run_cells(lab, "doubt-run", "doubt-told", changes={"tap.swallow_confirm": "lambda: None"})["view"]
    assert trays(view) == {"Lost": ["1"], "In doubt": ["1"]}


def test_on_confirm_counts_only_the_orders_that_a_full_queue_stored(lab):
    names = run_cells(lab, "frames-run", "frames-connect", changes={": 250": ": 3"})
    assert lab.depth("limited")[0] == 3
    assert names["confirmed"] == {1, 2, 3}
    assert names["refused"] == set(range(4, 301))


def test_a_window_of_orders_stops_at_a_nack(lab):
    full = 'lab.queue("many", arguments={"x-max-length": 3, "x-overflow": "reject-publish"})'
    with pytest.raises(RuntimeError, match="refused order 4"):
        run_cells(lab, "windows-publish", "windows-run", changes={'lab.queue("many")': full})


def test_the_broker_shows_which_producer_publishes_to_no_queue(lab):
    lesson_07.keep_publishing(lab, "web-orders", lab.queue("web"))
    lesson_07.keep_publishing(lab, "typo-orders", lab.name("typo"))

    def dropped():
        """Return the clients whose messages reached no queue; a channel may be listed before its connection."""
        names = {one.name: one.user_provided_name for one in lab.management.connections()}
        return {
            names.get(one["connection_details"]["name"])
            for one in lab.management.get("channels")
            if one["connection_details"] and (one.get("message_stats") or {}).get("drop_unroutable")
        }

    lab.wait(lambda: dropped() == {"typo-orders"}, "the broker to count what is dropped")
    lab.wait(lambda: lab.depth(lab.name("web"))[0] > 0, "what is not")
    (name,) = [
        one["name"]
        for one in lab.management.get("channels")
        if (one.get("message_stats") or {}).get("drop_unroutable")
    ]
    port = name.partition(" -> ")[0].rpartition(":")[2]
    assert port in lesson_07.channel_of(lab, "typo-orders")
    assert port not in lesson_07.channel_of(lab, "web-orders")


@pytest.mark.night
def test_the_page_shows_the_rate_of_dropped_messages_at_any_moment(lab):
    """RabbitMQ shows 0 for whole minutes if it collects statistics more often than it keeps them."""
    lesson_07.keep_publishing(lab, "typo-orders", lab.name("typo"))

    def rate():
        stats = [one.get("message_stats") or {} for one in lab.management.get("channels")]
        return sum(one.get("drop_unroutable_details", {}).get("rate", 0) for one in stats)

    lab.wait(rate, "a rate")
    assert not becomes_true(lambda: rate() == 0, timeout=40, poll=0.5)


@pytest.mark.timeout(300)
def test_the_order_of_a_blocked_publisher_can_be_stored_when_the_alarm_ends(broker, lab):
    if not can_alarm(broker):
        pytest.skip("This broker is not the lab's own.")
    queue = lab.queue("blocked")

    def order_now():
        with pika.BlockingConnection(lab.parameters("shop", blocked_connection_timeout=2)) as connection:
            channel = connection.channel()
            channel.confirm_delivery()
            try:
                channel.basic_publish("", queue, b"order")
                return "confirmed"
            except AMQPConnectionError as error:
                return repr(error)

    for _ in range(3):  # it is in doubt: now and then RabbitMQ drops it
        said, during, after = lesson_07.alarmed(lab, order_now, queue)
        assert "ConnectionBlockedTimeout" in said, "the alarm struck"
        if after:
            break
    assert (during, after) == (0, 1)
    assert order_now() == "confirmed", "it is over"
