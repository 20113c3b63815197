"""Serve the voting page and take votes. This is all that the network can reach.

Phones poll instead of staying connected, so one that wakes up has nothing to restore.
"""

import json
import re
import secrets
from collections import Counter
from http import HTTPStatus
from pathlib import Path
from time import monotonic
from typing import Any

from tornado import web
from tornado.httpserver import HTTPServer
from tornado.iostream import IOStream

from labkit.base.package_files import read_text
from labkit.teaching.classroom.voting.room import Room, RoomFullError, VotingClosedError

MAX_BODY = 1024  # bytes
MAX_HEADERS = 8192  # bytes
MAX_CONNECTIONS = 480  # on Windows, Tornado can't watch more than 512 sockets
MAX_VOTER_RATE = 10  # requests per second
MAX_ADDRESS_RATE = 2000  # requests per second; a whole room may share one IP address
REQUEST_TIMEOUT = 10  # seconds for the headers, and again for the body
VOTER_ID = re.compile("[0-9a-f]{32}")
PAGE = read_text(Path(__file__).with_name("phone.html"))
HEADERS = {
    "Cache-Control": "no-store",
    "Connection": "close",
    "Content-Security-Policy": (
        "default-src 'none'; script-src 'unsafe-inline'; style-src 'unsafe-inline'; img-src data:;"
        " connect-src 'self'; frame-ancestors 'none'"
    ),
    "Referrer-Policy": "no-referrer",
    "X-Content-Type-Options": "nosniff",
}


def phone_server(room: Room, key: str) -> HTTPServer:
    """Return a server that has the page at ``/KEY``, and the question and the votes at ``/KEY/vote``."""
    shared = {"room": room, "key": key, "limiter": _RateLimiter()}
    application = web.Application([("/([^/]*)/vote", _Vote, shared), ("/(.*?)/?", _Page, shared)])
    return _BoundedServer(
        application,
        no_keep_alive=True,
        max_header_size=MAX_HEADERS,
        max_body_size=MAX_BODY,
        max_buffer_size=4 * MAX_HEADERS,
        idle_connection_timeout=REQUEST_TIMEOUT,
        body_timeout=REQUEST_TIMEOUT,
    )


class _BoundedServer(HTTPServer):
    """Drops the oldest connection when there are too many, so that stalled phones can't lock out the others."""

    def initialize(self, *args: Any, **kwargs: Any) -> None:
        super().initialize(*args, **kwargs)
        self._streams: list[IOStream] = []

    def handle_stream(self, stream: IOStream, address: tuple[Any, ...]) -> None:
        self._streams = [earlier for earlier in self._streams if not earlier.closed()]
        if len(self._streams) >= MAX_CONNECTIONS:
            self._streams.pop(0).close()
        self._streams.append(stream)
        super().handle_stream(stream, address)


class _RateLimiter:
    """Counts the requests that were accepted in the current second."""

    def __init__(self) -> None:
        self._second = 0
        self._requests: Counter[str] = Counter()

    def admit(self, limits: dict[str, int]) -> None:
        """Count a request against each sender's limit. Raises HTTPError, and counts nothing, if one is used up."""
        second = int(monotonic())
        if second != self._second:
            self._second = second
            self._requests.clear()
        if any(self._requests[sender] >= limit for sender, limit in limits.items()):
            raise web.HTTPError(HTTPStatus.TOO_MANY_REQUESTS)
        self._requests.update(limits.keys())


class _NeedsKey(web.RequestHandler):
    def initialize(self, room: Room, key: str, limiter: _RateLimiter) -> None:
        self._room = room
        self._key = key
        self._limiter = limiter

    def set_default_headers(self) -> None:
        self.clear_header("Server")
        for name, value in HEADERS.items():
            self.set_header(name, value)

    def prepare(self) -> None:
        # A phone's keyboard may capitalize what is typed.
        if not secrets.compare_digest(self.path_args[0].lower().encode(), self._key.encode()):
            raise web.HTTPError(HTTPStatus.NOT_FOUND)
        self._limiter.admit(self._limits())

    def _limits(self) -> dict[str, int]:
        return {str(self.request.remote_ip): MAX_ADDRESS_RATE}

    def write_error(self, status_code: int, **kwargs: Any) -> None:
        self.set_header("Content-Type", "text/plain")
        self.finish(f"{HTTPStatus(status_code).phrase}. Check the address on the screen, and try again.")


class _Page(_NeedsKey):
    def get(self, _key: str) -> None:
        self.finish(PAGE)


class _Vote(_NeedsKey):
    @property
    def _voter(self) -> str:
        voter = self.request.headers.get("X-Voter", "")
        if not VOTER_ID.fullmatch(voter):
            raise web.HTTPError(HTTPStatus.BAD_REQUEST)
        return voter

    def _limits(self) -> dict[str, int]:
        return {**super()._limits(), self._voter: MAX_VOTER_RATE}

    def get(self, _key: str) -> None:
        self.finish(self._room.phone_state(self._voter))

    def post(self, _key: str) -> None:
        try:
            vote = json.loads(self.request.body)
            self._room.vote(self._voter, vote["ballot"], vote["choice"])
        except VotingClosedError:
            self.set_status(HTTPStatus.CONFLICT)
        except RoomFullError:
            self.set_status(HTTPStatus.FORBIDDEN)
        except ValueError, TypeError, KeyError, RecursionError:
            self.set_status(HTTPStatus.BAD_REQUEST)
        self.finish(self._room.phone_state(self._voter))
