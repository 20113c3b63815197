"""Decide how a program reaches the broker, and put that address into its environment variables."""

import os
from urllib.parse import quote

import pika

from labkit.base import paths
from labkit.base.ca_file import for_any_client
from labkit.base.location import SERVES
from labkit.brokers.ownership import Ownership
from labkit.programs import program_environment
from labkit.programs.program_lookup import console_python
from labkit.programs.surroundings import BrokerSession, Taps
lazy from labkit.tap import TapParameters, TcpProxy


class BrokerAccess:
    """Connects programs through the lab's latest tap, or else directly to the broker."""

    def __init__(self, session: BrokerSession, taps: Taps, relays: list[TcpProxy]) -> None:
        """Any relay that a program needs is added to ``relays``, which the caller has to close."""
        self._session = session
        self._taps = taps
        self._relays = relays

    def for_program(self, parameters: pika.ConnectionParameters | None, *, use_tap: bool) -> dict[str, str]:
        """Return the environment variables for any command."""
        return self._environment(parameters, use_tap=use_tap)[1]

    def for_lab_worker(self, parameters: pika.ConnectionParameters | None) -> dict[str, str]:
        """Return the environment variables for ``labkit worker``."""
        url, environment = self._environment(parameters, relay=False)
        if parameters is None and self._taps.latest_parameters is not None:
            environment.pop("AMQP_URLS", None)
        path = ["" if paths.INSTALLED else str(paths.ROOT), environment.get("PYTHONPATH", "")]
        return environment | {
            "LABKIT_BROKER": "remote",
            "LABKIT_AMQP_URL": environment.get("AMQP_URLS", url),  # of every node, for when one is gone
            "LABKIT_MANAGEMENT_URL": self._management_url(),
            "PYTHONPATH": os.pathsep.join(filter(None, path)),
            SERVES: console_python(),
        }

    def _environment(
        self, parameters: pika.ConnectionParameters | None, *, relay: bool = True, use_tap: bool = True
    ) -> tuple[str, dict[str, str]]:
        """Return the broker's URL and the environment variables from which programs take it.

        With a ``relay``, one that knows only host and port, and so asks for the virtual host "/", gets the lab's. In a
        virtual host that others use too, every address then leads through the guard that keeps it from their queues.
        """
        session = self._session
        gets_all_nodes = parameters is None and (not use_tap or not self._taps.has_users_tap)
        if parameters is None and use_tap:
            parameters = self._taps.latest_parameters
        direct = session.parameters("program")
        url = session.broker.amqp_url
        if parameters is None:
            parameters = direct
        else:
            url = program_environment.url_with_password(parameters)
        # A tap relays and guards by itself.
        if relay and not isinstance(parameters, TapParameters):
            is_labs_broker = (parameters.host, parameters.port) == (direct.host, direct.port)
            if is_labs_broker and parameters.virtual_host not in session.ownership.vhosts:
                parameters = self._relay(parameters, session.ownership)
                parameters.ssl_options = None  # the guard has to read the traffic, so the relay speaks TLS
                url = program_environment.url_with_password(parameters)
            elif parameters.virtual_host != "/" and not parameters.ssl_options:
                parameters = self._relay(parameters, session.ownership if is_labs_broker else None)
        url, trust = for_any_client(url)
        more = {"MANAGEMENT_URL": session.broker.management_url or ""}
        if gets_all_nodes:
            nodes = [for_any_client(address.amqp)[0] for address in session.broker.addresses.values()]
            needs_guard = relay and session.broker.vhost not in session.ownership.vhosts
            more["AMQP_URLS"] = url if needs_guard else ",".join(nodes)
        return url, program_environment.environment(url, parameters) | trust | more

    def _relay(
        self, parameters: pika.ConnectionParameters, ownership: Ownership | None
    ) -> pika.ConnectionParameters:
        """Open a relay to this address, and return the parameters that lead through it."""
        vhosts = self._session.vhosts_for(parameters.virtual_host)
        self._relays.append(TcpProxy(parameters, vhosts=vhosts, ownership=ownership))
        return self._relays[-1].parameters_to(parameters)

    def _management_url(self) -> str:
        """Return the URL of the management API with user and password; "" if there is none."""
        broker = self._session.broker
        if not broker.management_url:
            return ""
        user, password = (quote(text, safe="") for text in broker.management_credentials)
        scheme, _, rest = broker.management_url.partition("://")
        return f"{scheme}://{user}:{password}@{rest}"
