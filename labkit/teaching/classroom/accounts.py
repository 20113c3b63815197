"""Create the users of a class on the broker: each may do everything in its own virtual hosts, and send votes."""

from __future__ import annotations

from labkit.brokers import Broker
from labkit.lab.virtual_host import FOR_LESSONS
from labkit.lesson.votes import EXCHANGE, KINDS
from labkit.management import Management
from labkit.teaching.classroom.roster import CLASS, TEACHER, Roster

ALL, NOTHING = ".*", "^$"  # regular expressions for names
EVERYTHING = {"configure": ALL, "write": ALL, "read": ALL}
# https://www.rabbitmq.com/docs/access-control
VOTES = {"configure": NOTHING, "write": f"^{EXCHANGE}$", "read": NOTHING}
VOTES_TOPICS = {"exchange": EXCHANGE, "write": f"^({'|'.join(KINDS)})$", "read": NOTHING}


def create_accounts(roster: Roster, broker: Broker, management: Management) -> None:
    """Create the virtual hosts, users and permissions of the class; existing ones keep their queues.

    Raises AccessRefusedError unless the user of ``management`` is an administrator.
    """
    votes = roster.account(CLASS, broker)
    management.put(f"vhosts/{votes}", {"description": "The class's answers"})
    management.put(f"exchanges/{votes}/{EXCHANGE}", {"type": "topic", "durable": True})
    for member in roster:
        account = roster.account(member.name, broker)
        # Lesson 06 sets a policy, for which a user needs the tag policymaker.
        management.put(f"users/{account}", {"password": member.code, "tags": "policymaker"})
        for vhost in (account, *roster.lab_vhosts(member, broker)):
            settings = {} if vhost == account else FOR_LESSONS
            management.put(f"vhosts/{vhost}", {"description": "Belongs to one learner", **settings})
            management.put(f"permissions/{vhost}/{account}", EVERYTHING)
        if member.name == TEACHER:
            management.put(f"permissions/{votes}/{account}", EVERYTHING)
        else:
            management.put(f"permissions/{votes}/{account}", VOTES)
            management.put(f"topic-permissions/{votes}/{account}", VOTES_TOPICS)


def delete_accounts(roster: Roster, broker: Broker, management: Management) -> None:
    """Delete the virtual hosts and users of the class, with all queues."""
    management.delete_tenant("vhosts", roster.account(CLASS, broker))
    for member in roster:
        account = roster.account(member.name, broker)
        for vhost in (account, *roster.lab_vhosts(member, broker)):
            management.delete_tenant("vhosts", vhost)
        management.delete_tenant("users", account)
