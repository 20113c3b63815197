"""Create the users of a class on the broker: each may do everything in its own virtual hosts, and send votes."""

from labkit.brokers import Broker
from labkit.errors import UsageError
from labkit.experiments.virtual_host import FOR_A_LEARNER, FOR_LESSONS, TENANTS
from labkit.lesson.votes import EXCHANGE, KINDS
from labkit.management import Management
from labkit.teaching.classroom.roster import CLASS, TEACHER, Roster

FOR_VOTES = "The class's answers"  # the description that records a virtual host as the class's
ALL, NOTHING = ".*", "^$"  # regular expressions for names
EVERYTHING = {"configure": ALL, "write": ALL, "read": ALL}
# https://www.rabbitmq.com/docs/access-control
VOTES = {"configure": NOTHING, "write": f"^{EXCHANGE}$", "read": NOTHING}
VOTES_TOPICS = {"exchange": EXCHANGE, "write": f"^({'|'.join(KINDS)})$", "read": NOTHING}


def create_accounts(roster: Roster, broker: Broker, management: Management) -> None:
    """Create the virtual hosts, users and permissions of the class; existing ones keep their queues.

    Raises AccessRefusedError unless the user of ``management`` is an administrator, and UsageError if somebody else has
    a user or a virtual host with one of the names.
    """
    if foreign := _foreign(roster, broker, management):
        kind, name = min(foreign)
        raise UsageError(
            f"The class needs the {TENANTS[kind]} {name!r}, but the broker already has one that no class created.",
            do="Delete it in the management UI, or set LABKIT_HOME to another folder to give the class its own broker.",
        )
    votes = roster.account(CLASS, broker)
    management.put(f"vhosts/{votes}", {"description": FOR_VOTES})
    management.put(f"exchanges/{votes}/{EXCHANGE}", {"type": "topic", "durable": True})
    for member in roster:
        account = roster.account(member.name, broker)
        # This comes first, because it's also the record that the user is the class's.
        management.put(f"vhosts/{account}", {"description": FOR_A_LEARNER})
        # Lesson 06 sets a policy, for which a user needs the tag policymaker.
        management.put(f"users/{account}", {"password": member.code, "tags": "policymaker"})
        management.put(f"permissions/{account}/{account}", EVERYTHING)
        for vhost in roster.lab_vhosts(member, broker):
            management.put(f"vhosts/{vhost}", {"description": FOR_A_LEARNER, **FOR_LESSONS})
            management.put(f"permissions/{vhost}/{account}", EVERYTHING)
        if member.name == TEACHER:
            management.put(f"permissions/{votes}/{account}", EVERYTHING)
        else:
            management.put(f"permissions/{votes}/{account}", VOTES)
            management.put(f"topic-permissions/{votes}/{account}", VOTES_TOPICS)


def delete_accounts(roster: Roster, broker: Broker, management: Management) -> None:
    """Delete the virtual hosts and users of the class, with all queues."""
    # Users go first, while their virtual hosts still record them.
    for kind, name in sorted(_tenants(roster, broker) - _foreign(roster, broker, management)):
        management.delete_tenant(kind, name)


def _tenants(roster: Roster, broker: Broker) -> set[tuple[str, str]]:
    """Return the kind and the name of each user and virtual host that the class needs."""
    tenants = {("vhosts", roster.account(CLASS, broker))}
    for member in roster:
        account = roster.account(member.name, broker)
        tenants.add(("users", account))
        tenants.update(("vhosts", vhost) for vhost in (account, *roster.lab_vhosts(member, broker)))
    return tenants


def _foreign(roster: Roster, broker: Broker, management: Management) -> set[tuple[str, str]]:
    """Return those of them that exist, but that no class has created."""
    vhosts = management.vhosts()
    existing = {(kind, name) for kind in TENANTS for name in management.tenants(kind)}
    needed = existing & _tenants(roster, broker)
    return {(kind, name) for kind, name in needed if vhosts.get(name) not in (FOR_VOTES, FOR_A_LEARNER)}
