"""The management API: what it answers, and how it fails."""

import contextlib
import re
import uuid
from urllib.parse import quote, unquote

import pytest
import requests
from support.waiting import PATIENCE, until

from labkit import brokers, management
from labkit.brokers.remote_broker import RemoteBroker
from labkit.errors import AccessRefusedError, ManagementError, QueueMissingError, VirtualHostError
from labkit.management import Management, api_objects


@pytest.fixture
def api(broker):
    with management.of(broker) as api:
        yield api


@pytest.fixture
def reader(broker):
    """The name and password of a user with the tag monitoring."""
    name, password = f"reader-{uuid.uuid4().hex[:8]}", "only%2Freads"
    users = f"{broker.management_url}/api/users/{name}"
    account = {"password": unquote(password), "tags": "monitoring"}
    requests.put(users, json=account, auth=broker.management_credentials, timeout=PATIENCE).raise_for_status()
    yield name, password
    requests.delete(users, auth=broker.management_credentials, timeout=PATIENCE).raise_for_status()


@pytest.fixture
def connect(broker):
    """A function that opens a connection of this name; all are closed at the end."""
    with contextlib.ExitStack() as stack:

        def open_one(name):
            connection = brokers.connect(broker.parameters(name))
            stack.callback(lambda: connection.is_open and connection.close())
            return connection

        yield open_one


@pytest.fixture
def queue(connect):
    """A queue whose name contains every character that must be quoted in a URL."""
    name = f"a b/c?d=ü%2F&{uuid.uuid4().hex[:8]}"
    channel = connect("owner of the queue").channel()
    channel.queue_declare(name, durable=True)
    yield name
    channel.queue_delete(name)


# ---- a real broker --------------------------------------------------------------------------------


def test_overview_names_the_versions(api):
    overview = api.overview()
    assert overview.rabbitmq_version.split(".")[0] in ("3", "4")
    assert overview.erlang_version and overview.node
    assert overview.statistics_age in (api_objects.FRESH_AGE, api_objects.DEFAULT_AGE)


def test_listings_request_every_column_that_their_objects_need(api, broker, queue):
    vhost = quote(api.vhost, safe="")

    def matches_the_raw_api() -> bool:
        rows = [row for row in api.get(f"vhosts/{vhost}/connections") if row.get("timeout") == 47]
        connections = [connection for connection in api.connections() if connection.heartbeat == 47]
        whole_queue = api_objects.Queue.read(api.get(f"queues/{vhost}/{quote(queue, safe='')}"))
        if not rows or whole_queue.state != "running":
            return False
        return connections == [*map(api_objects.Connection.read, rows)] and api.queues(queue) == [whole_queue]

    # The statistics can change between two requests.
    with brokers.connect(broker.parameters("has a heartbeat", heartbeat=47)):
        until(matches_the_raw_api, "the listings to match the responses that have every column")


def test_a_queue_with_special_characters_in_its_name_is_found(api, queue):
    found = api.queue(queue)
    assert (found.name, found.type, found.durable, found.ready, found.consumers) == (
        queue, "classic", True, 0, 0,
    )  # fmt: skip
    assert [each.name for each in api.queues(prefix=queue[:6]) if each.name == queue] == [queue]
    assert api.queues(prefix="no queue begins like this") == []


def test_queues_are_collected_from_all_pages(api, connect, monkeypatch):
    monkeypatch.setattr(management.management, "PAGE_SIZE", 3)
    channel, prefix = connect("owner").channel(), f"paged-{uuid.uuid4().hex[:8]}-"
    names = [f"{prefix}{number}" for number in range(8)]
    for name in names:
        channel.queue_declare(name, exclusive=True)
    assert sorted(each.name for each in api.queues(prefix)) == names


def test_queues_that_are_deleted_between_two_pages_are_left_out(api, connect, monkeypatch):
    monkeypatch.setattr(management.management, "PAGE_SIZE", 3)
    owner, prefix, get = connect("owner"), f"paged-{uuid.uuid4().hex[:8]}-", api.get
    for number in range(5):
        owner.channel().queue_declare(f"{prefix}{number}", exclusive=True)

    def get_and_delete(path, **params):
        answer = get(path, **params)
        if owner.is_open:
            owner.close()  # the broker deletes exclusive queues after it has confirmed the close
            until(lambda: not api.queues(prefix), "the queues to be gone before the second page is read")
        return answer

    monkeypatch.setattr(api, "get", get_and_delete)
    assert len(api.queues(prefix)) == 3


def test_the_error_for_a_missing_queue_names_it(api):
    with pytest.raises(QueueMissingError, match="no/such queue") as caught:
        api.queue("no/such queue")
    assert caught.value.queue == "no/such queue"


def test_a_channel_before_any_traffic_has_zeros_and_its_workers_name(api, connect, queue):
    channel = connect("worker Ä").channel()
    channel.basic_qos(prefetch_count=7)
    channel.basic_consume(queue, lambda *_: None, consumer_tag="tag")
    mine = lambda: [each for each in api.channels() if each.worker == "worker Ä" and each.tags]  # noqa: E731
    found = until(mine, "the channel and its consumer")[0]
    assert (found.delivered, found.automatic, found.acknowledged, found.redelivered) == (0, 0, 0, 0)
    assert (found.queues, found.tags, found.prefetch, found.consumer_count) == ((queue,), ("tag",), 7, 1)
    assert [(each.tag, each.prefetch, each.acknowledges) for each in api.consumers(queue)] == [
        ("tag", 7, True)
    ]


def test_a_channel_counts_delivered_acknowledged_and_unacknowledged_messages(api, connect, queue):
    connection = connect("counted worker")
    channel, publisher = connection.channel(), connect("publisher").channel()
    channel.basic_consume(queue, lambda c, m, p, body: body == b"yes" and c.basic_ack(m.delivery_tag))
    for body in (b"yes", b"no", b"yes", b"no", b"yes"):
        publisher.basic_publish("", queue, body)

    def counted():
        connection.process_data_events(0.05)
        mine = [each for each in api.channels() if each.worker == "counted worker"]
        return mine and mine[0].acknowledged == 3 and mine[0].unacknowledged == 2 and mine[0]

    found = until(counted, "3 acknowledgements and 2 unacknowledged")
    assert (found.delivered, found.automatic, found.redelivered) == (5, 0, 0)


def test_automatic_acknowledgement_counts_as_delivered(api, connect, queue):
    connection = connect("automatic worker")
    connection.channel().basic_consume(queue, lambda *_: None, auto_ack=True)
    publisher = connect("publisher").channel()
    for _ in range(4):
        publisher.basic_publish("", queue, b"")

    def counted():
        connection.process_data_events(0.05)
        mine = [each for each in api.channels() if each.worker == "automatic worker"]
        return mine and mine[0].delivered == 4 and mine[0]

    found = until(counted, "4 deliveries")
    assert (found.automatic, found.acknowledged, found.unacknowledged) == (4, 0, 0)


@pytest.mark.parametrize("tag", ["None2", "", None])  # Celery's, RabbitMQ's own, pika's own
def test_a_worker_without_a_name_or_tag_is_named_after_its_library_and_port(broker, api, queue, tag):
    parameters = broker.parameters("")
    parameters.client_properties = None
    with contextlib.closing(brokers.connect(parameters)) as connection:
        channel = connection.channel()
        channel.queue_declare(queue, durable=True, arguments={"x-queue-type": "classic"})
        channel.basic_consume(queue, lambda *_: None, **({} if tag is None else {"consumer_tag": tag}))
        (found,) = until(lambda: [each for each in api.channels() if queue in each.queues], "the channel")
        assert re.fullmatch(r"Pika Python Client Library \d+", found.worker), found


def test_a_worker_without_a_connection_name_is_named_after_its_consumer_tag(broker, api, queue):
    import pika

    connection = pika.BlockingConnection(pika.URLParameters(broker.amqp_url))
    try:
        connection.channel().basic_consume(queue, lambda *_: None, consumer_tag="nameless-tag")
        until(lambda: [each for each in api.channels() if each.worker == "nameless-tag"], "the channel")
    finally:
        connection.close()


def test_a_worker_that_connects_during_the_requests_has_its_name(api, connect, queue, monkeypatch):
    list_one, comes = api._list, [lambda: connect("newcomer").channel().basic_consume(queue, lambda *_: None)]

    def lists_slowly(path, **params):
        rows = list_one(path, **params)
        if comes:
            comes.pop()()
            until(lambda: list_one("consumers/%2F"), "its consumer to be listed")
        return rows

    before = {each.worker for each in api.channels()}  # closed channels may still be listed
    monkeypatch.setattr(api, "_list", lists_slowly)
    assert {each.worker for each in api.channels()} <= {"newcomer", "owner of the queue", *before}
    until(lambda: [each for each in api.channels() if each.worker == "newcomer"], "the newcomer")


def test_a_channel_without_connection_details_is_left_out(api, queue, monkeypatch):
    """The broker may know the channel first, and then gives no details of the connection."""
    list_one = api._list

    def before_the_connection(path, **params):
        return [row | {"connection_details": []} for row in list_one(path, **params)]

    until(api.channels, "the owner's channel")
    monkeypatch.setattr(api, "_list", before_the_connection)
    assert api.channels() == []


def test_a_healthy_broker_has_no_alarms(api):
    assert api.alarms() == []


def test_a_copy_answers_after_the_original_was_closed(broker):
    first = management.of(broker)
    second = first.copy()
    first.close()
    with second:
        assert second.overview().rabbitmq_version


# ---- refusals of a real broker --------------------------------------------------------------------


def test_the_error_for_a_wrong_password_names_the_user_but_not_the_password(broker):
    with Management(broker.management_url, broker.username, "sesame-open", broker.vhost) as api:
        with pytest.raises(AccessRefusedError, match=broker.username) as caught:
            api.overview()
        assert "sesame-open" not in str(caught.value) + repr(api)


def test_the_error_for_a_missing_virtual_host_names_it(broker):
    with Management(broker.management_url, broker.username, broker.password, "no/host") as api:
        for ask in (api.queues, api.channels, api.connections, api.consumers):
            with pytest.raises(VirtualHostError, match="no/host"):
                ask()


def test_the_error_without_a_management_address_names_the_variable_to_set(broker):
    with pytest.raises(ManagementError, match="LABKIT_MANAGEMENT_URL"):
        management.of(RemoteBroker("amqp://rabbit.example/", ""))


def test_the_management_api_may_have_a_user_of_its_own(broker, reader):
    """LABKIT_MANAGEMENT_URL can contain another user than LABKIT_AMQP_URL."""
    name, password = reader
    page = broker.management_url.replace("://", f"://{name}:{password}@")
    remote = RemoteBroker("amqp://stranger:wrong@127.0.0.1/", page)
    with management.of(remote) as api, api.copy() as copied:
        assert api.username == name
        assert api.overview().rabbitmq_version
        assert copied.overview().rabbitmq_version
    with (
        management.of(RemoteBroker("amqp://stranger:wrong@127.0.0.1/", broker.management_url)) as api,
        pytest.raises(AccessRefusedError, match="stranger"),
    ):
        api.overview()
