"""Each open lab has a virtual host of its own, which is deleted with it."""

import os
import signal
import sys
from concurrent.futures import ThreadPoolExecutor
from unittest.mock import patch

import pika
import pytest
from pika.exceptions import ChannelClosedByBroker
from support.commands.terminal import Program

from labkit import management, tasks
from labkit.errors import ForeignQueueError, ManagementError, UsageError
from labkit.experiments import virtual_host
from labkit.lab import Lab


def open_lab(lesson, broker, **settings):
    return Lab(lesson, broker=broker, progress=False, on_progress=lambda _: None, **settings)


@pytest.fixture(autouse=True)
def administrator(broker):
    with management.of(broker) as api:
        if "administrator" not in api.get("whoami")["tags"]:
            pytest.skip("Here the lab may create no virtual hosts.")


def vhosts(broker):
    with management.of(broker) as api:
        return api.tenants("vhosts")


def test_queues_have_their_plain_names_and_are_deleted_with_the_lab(broker):
    with open_lab("plain", broker) as lab:
        assert (lab.queue("jobs"), lab.name("mail")) == ("jobs", "mail")
        assert lab.broker.vhost == "lab-plain" in vhosts(broker)
        with pika.BlockingConnection(pika.URLParameters(lab.amqp_url)) as connection:
            assert connection.channel().queue_declare("jobs", passive=True).method.message_count == 0
        with management.of(broker) as api:
            assert "jobs" not in [queue.name for queue in api.queues()]
    assert "lab-plain" not in vhosts(broker)


KERNEL = """
from labkit.lab import Lab
lab = Lab("plain")
lab.queue("jobs")
lab.user("ada", lab.vhost("shop"))
print("it has", lab.broker.vhost, flush=True)
lab.wait(lambda: False, "being killed")
"""


def test_a_second_kernel_gets_another_one_and_what_a_killed_one_left_is_deleted(broker):
    with open_lab("plain", broker) as lab, Program(sys.executable, "-u", "-c", KERNEL) as kernel:
        lab.queue("jobs")
        lab.publish("jobs", tasks.equal(3))
        kernel.wait_for("it has lab-plain-2")
        assert lab.depth("jobs")[0] == 3, "the other kernel has declared it anew"
        os.kill(kernel.process.pid, signal.SIGKILL)
        kernel.end()
        assert {"lab-plain-2", "lab-plain-2.shop"} <= set(vhosts(broker))
        with open_lab("other", broker):
            ours = {name for name in vhosts(broker) if name.startswith(("lab-plain", "lab-other"))}
            assert ours == {"lab-plain", "lab-other"}
            assert lab.management.tenants("users", "lab-plain") == []


def test_a_program_that_asks_for_the_ordinary_virtual_host_gets_the_labs_through_a_tap_and_another_one_stays(
    broker,
):
    with open_lab("plain", broker) as lab, lab.tap() as parameters:
        lab.queue("jobs")
        for vhost, exists in {"/": True, lab.vhost("shop"): False}.items():
            parameters.virtual_host = vhost
            with pika.BlockingConnection(parameters) as connection:
                channel = connection.channel()
                try:
                    channel.queue_declare("jobs", passive=True)
                except ChannelClosedByBroker:
                    assert not exists
                assert channel.is_open == exists


def test_where_it_may_create_none_the_lab_leaves_the_queues_of_others_alone(own_user):
    with open_lab("guest", own_user) as lab:
        for act in (
            lambda: lab.queue("orders"),
            lambda: lab.name("orders"),
            lambda: lab.delete("orders"),
            lambda: lab.retries("orders"),
            lambda: lab.policy("short", "orders", {"max-length": 1}),
            lambda: lab.replay("orders.parked", "orders"),
        ):
            with pytest.raises(ForeignQueueError, match="orders"):
                act()
        assert lab.queue("mine") == "mine" == lab.queue("mine")
        lab.retries("mine")
    with open_lab("guest", own_user) as lab:
        assert {queue.name for queue in lab.management.queues()} == {"orders", "orders.parked"}
        assert lab.depth("orders")[0] == lab.depth("orders.parked")[0] == 1


def test_each_open_lab_uses_one_of_labkit_vhost_alone(broker, own_user, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", "company-lab,company-lab-2")
    with management.of(broker) as api:
        for name in ("company-lab", "company-lab-2"):
            api.create_vhost(name, {}, user="somebody")
    killed = virtual_host.open_vhost(own_user, "killed")
    with pika.BlockingConnection(killed.broker.parameters("a killed lab")) as connection:
        connection.channel().queue_declare("orders", durable=True)
    killed._lock.release()
    with open_lab("guest", own_user) as lab, open_lab("exercise", own_user) as other:
        for each in (lab, other):
            assert each.queue("orders") == "orders" and each.depth("orders") == (0, 0)
        lab.publish("orders", tasks.equal(1))
        with ThreadPoolExecutor(1) as thread:  # experiments and programs use the lab in threads of their own
            assert thread.submit(lab.depth, "orders").result()[0] == 1
        assert other.depth("orders")[0] == 0
        with pytest.raises(UsageError, match="Other open notebooks"):
            open_lab("third", own_user)
    with open_lab("third", own_user) as lab:
        assert lab.broker.vhost == "company-lab" and not lab.management.queues()


def test_labkit_vhost_is_refused_if_it_has_contents_that_no_lab_left(broker, own_user, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", "company-lab")
    with management.of(broker) as api:
        api.create_vhost("company-lab", {}, user="somebody")
    open_lab("earlier", own_user).close()
    with pika.BlockingConnection(own_user.in_vhost("company-lab").parameters("company")) as connection:
        channel = connection.channel()
        channel.queue_declare("invoices", durable=True)
        with pytest.raises(UsageError, match="invoices"):
            open_lab("later", own_user)
        channel.queue_declare("invoices", passive=True)
        channel.queue_delete("invoices")
    open_lab("later", own_user).close()


def test_users_and_virtual_hosts_that_only_have_a_labs_name_are_left_alone(broker):
    with management.of(broker) as api:
        api.put("users/lab-eu.alice", {"password": "secret", "tags": ""})
        api.put("vhosts/lab-eu.orders", {})
        before = api.get("users/lab-eu.alice")
        try:
            with open_lab("eu", broker) as lab:
                with pytest.raises(UsageError, match="lab-eu.orders"):
                    lab.vhost("orders")
                with pytest.raises(UsageError, match="lab-eu.alice"):
                    lab.user("alice", lab.broker.vhost)
                queue_type = api.get("vhosts/lab-eu").get("default_queue_type")
                lab.user("bob", lab.vhost("shop"))
                assert api.get("vhosts/lab-eu").get("default_queue_type") == queue_type
            assert api.tenants("vhosts", "lab-eu") == ["lab-eu.orders"]
            assert api.tenants("users", "lab-eu") == ["lab-eu.alice"]
            assert api.get("users/lab-eu.alice") == before
        finally:
            api.delete_tenant("users", "lab-eu.alice")
            api.delete_tenant("vhosts", "lab-eu.orders")


def test_a_reserved_virtual_host_is_released_even_if_it_cannot_be_cleaned_up(broker, own_user, monkeypatch):
    monkeypatch.setenv("LABKIT_VHOST", "company-lab")
    with management.of(broker) as api:
        api.create_vhost("company-lab", {}, user="somebody")
    first = open_lab("first", own_user)
    first.queue("left-behind")
    with patch.object(management.Management, "queues", side_effect=ManagementError("It's down.")) as queues:
        first.close()
        assert queues.called
        # Like a notebook, this keeps the traceback, and with it the lab that failed to open.
        with pytest.raises(ManagementError) as _failure:
            open_lab("second", own_user)
    with open_lab("third", own_user) as lab:
        assert not lab.management.queues()


def test_retries_leave_a_queue_alone_that_the_learner_declared(broker):
    with open_lab("plain", broker) as lab:
        lab.queue("orders")
        with lab.channel() as channel:
            channel.queue_declare("orders.parked", durable=True)
        with pytest.raises(ForeignQueueError, match="orders.parked"):
            lab.retries("orders")
