"""Users and virtual hosts of a lesson: they have the given permissions, and are deleted with it."""

import pika
import pytest
from pika.exceptions import ChannelClosedByBroker

from labkit import management
from labkit.errors import AccessRefusedError
from labkit.lab import Lab
from labkit.management import Management


def tenants(broker):
    with management.of(broker) as api:
        return {kind: api.tenants(kind, "lab-tenants.") for kind in ("vhosts", "users")}


@pytest.fixture
def lab(broker):
    with Lab("tenants", broker=broker, progress=False, on_progress=lambda text: None) as lab:
        if "administrator" not in lab.management.get("whoami")["tags"]:
            pytest.skip("Here we may make no users.")
        yield lab


def test_a_user_has_the_given_permissions_and_no_others(lab):
    vhost = lab.vhost("shop")
    worker = lab.user("worker", vhost, read="^jobs$")
    with pika.BlockingConnection(lab.parameters("owner", virtual_host=vhost)) as connection:
        connection.channel().queue_declare("jobs")
    with pika.BlockingConnection(worker) as connection:
        assert connection.channel().basic_get("jobs") == (None, None, None)
        with pytest.raises(ChannelClosedByBroker, match="refused for user"):
            connection.channel().queue_delete("jobs")


def test_names_of_users_and_virtual_hosts_may_have_any_characters(broker, lab):
    vhost = lab.vhost("/50% off?")
    login = lab.user("who/is?", vhost)
    pika.BlockingConnection(login).close()
    found = tenants(broker)
    assert vhost in found["vhosts"] and login.credentials.username in found["users"]


def test_users_and_virtual_hosts_are_deleted_with_the_lesson(broker, lab):
    lab.user("worker", lab.vhost("shop"))
    before = tenants(broker)
    lab.close()
    after = tenants(broker)
    assert len(before["users"]) - len(after["users"]) == 1
    assert len(before["vhosts"]) - len(after["vhosts"]) == 1


def test_creating_users_without_the_administrator_tag_is_refused_with_the_reason(lab, monkeypatch):
    login = lab.user("reader", lab.broker.vhost, read=".*", password="sesame", tag="management")
    with Management(lab.broker.management_url, login.credentials.username, "sesame") as reader:
        monkeypatch.setattr(lab.workspace.session, "management", reader)
        with pytest.raises(AccessRefusedError, match="isn't allowed to create users") as caught:
            lab.user("another", lab.broker.vhost)
    assert "administrator" in caught.value.do
