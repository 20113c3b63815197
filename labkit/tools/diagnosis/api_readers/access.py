"""Find out what a user of the management API may see, and explain why if it isn't enough."""

import difflib
import re
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

from labkit.base.words import some
from labkit.errors import AccessRefusedError, ManagementError, QueueMissingError, VirtualHostError
from labkit.management import Management, Overview
from labkit.management.api_objects import Row, string_at
from labkit.tools.diagnosis.api_readers.reports import QueueId

MONITORING_TAGS = {"monitoring", "administrator"}


@dataclass(frozen=True)
class Access:
    """What a user may see.

    Attributes:
        overview: General information about the broker.
        is_monitor: False if the user lacks the ``monitoring`` tag, and so sees no alarms and only their own channels.
        vhosts: The virtual hosts that the user knows of.
        hidden: Those in which the user has no permissions. A monitor still sees their consumers, but not their queues.
    """

    overview: Overview
    is_monitor: bool
    vhosts: tuple[str, ...]
    hidden: tuple[str, ...]

    @property
    def version(self) -> tuple[int, ...]:
        """RabbitMQ's version, such as ``(4, 2, 5)``."""
        return tuple(map(int, re.findall(r"\d+", self.overview.rabbitmq_version)[:3]))


def check_access(api: Management) -> Access:
    """Return what the user of ``api`` may see.

    Raises:
        AccessRefusedError: The login is wrong, or the user lacks a tag.
        ManagementError: The API can't be reached, or its statistics are disabled.
    """
    try:
        overview = api.overview()
    except AccessRefusedError as error:
        raise _login_error(api, error) from error
    if not overview.counts_messages:
        raise ManagementError(
            f"The broker at {api.url} has its message statistics disabled (management.rates_mode = none), so it"
            " doesn't count deliveries or acknowledgements.",
            do="Set management.rates_mode = basic in rabbitmq.conf, which is the default, and restart the broker.",
            url=api.url,
        )
    user = api.get("whoami")
    api.username = api.username or string_at(user, "name")  # a token doesn't say whose it is
    tags = user.get("tags") or ()
    is_monitor = not MONITORING_TAGS.isdisjoint(tags.split(",") if isinstance(tags, str) else tags)
    vhosts = tuple(string_at(row, "name") for row in rows(api, "vhosts", columns="name"))
    # Depending on the version, a hidden queue has status 401 or 404. But every virtual host has this exchange, and
    # it's only listed where the user has permissions.
    exchanges = api.pages("exchanges", name="amq.fanout", columns="vhost", disable_stats="true")
    permitted = {string_at(row, "vhost") for row in exchanges}
    return Access(overview, is_monitor, vhosts, tuple(vhost for vhost in vhosts if vhost not in permitted))


def rows(api: Management, path: str, **params: str) -> list[Row]:
    """Return the rows of a listing that has no pages."""
    answer: Any = api.get(path, **params)
    if not isinstance(answer, list):
        raise api.not_rabbitmq()
    return [row for row in answer if isinstance(row, dict)]


def listing_path(listing: str, vhost: str | None) -> str:
    """Return the path of a listing that includes this virtual host, and may include others.

    Some proxies decode %2F, so a virtual host with a slash in its name is never part of the path.
    """
    return listing if vhost is None or "/" in vhost else f"{listing}/{quote(vhost, safe='')}"


def missing_vhost(api: Management, access: Access) -> VirtualHostError:
    """Return the error for a virtual host that the user doesn't know of."""
    what = f"The broker has no virtual host {api.vhost!r}"
    if not access.is_monitor:
        what += f", or user {api.username} has no permissions in it"
    choices = some([repr(vhost) for vhost in access.vhosts])
    return VirtualHostError(f"{what}.", do=choices and f"Choose one that exists: {choices}.", address=api.url)


def missing_queue(wanted: QueueId, existing: Collection[QueueId]) -> QueueMissingError:
    """Return the error for a name or a pattern that matches no queue, with a hint at what does exist."""
    elsewhere = [repr(queue.vhost) for queue in existing if queue.name == wanted.name]
    here = [queue.name for queue in existing if queue.vhost == wanted.vhost]
    do = "Check the name and the virtual host. If your programs declare the queue, start one of them first."
    if elsewhere:
        do = f"There is a queue with that name in {some(elsewhere)}. Choose its virtual host."
    elif similar := difflib.get_close_matches(wanted.name, here, n=1):
        do = f"Did you mean {similar[0]!r}?"
    which = f"that matches {wanted.name!r}" if "*" in wanted.name else repr(wanted.name)
    return QueueMissingError(
        f"There is no queue {which} in the virtual host {wanted.vhost!r}.",
        do=do,
        queue=wanted.name,
        reply_code=404,
    )


def _login_error(api: Management, error: AccessRefusedError) -> AccessRefusedError:
    user = api.username
    what = f"The password is wrong, or the broker at {api.url} has no user {user}."
    do = "Put both in the URL, as in https://user:password@host:15671, and percent-encode any special characters."
    reason = (error.reply_text or "").lower()
    if not user:
        what = f"The broker at {api.url} didn't accept the token."
        do = "Check that it hasn't expired, and that its scopes include rabbitmq.tag:monitoring."
    elif "basic auth disabled" in reason:
        what = f"The broker at {api.url} doesn't accept passwords, only OAuth 2 tokens."
        do = "Put an access token in the URL, with an empty user name: https://:TOKEN@host:15671."
    elif "management user" in reason:
        what = f"The password is right, but user {user} has no tag that allows access to the management API."
        do = f"Give the user the 'monitoring' tag: rabbitmqctl set_user_tags {user} monitoring"
    elif "localhost" in reason:
        what = f"User {user} can only log in from the broker's own machine."
        do = "Use an account with the 'monitoring' tag, as in https://user:password@host:15671."
    return AccessRefusedError(what, do=do, address=api.url, reply_code=error.reply_code)
