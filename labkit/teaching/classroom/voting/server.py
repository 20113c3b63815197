"""Run the voting server in its own process, so that a busy room can't hold up JupyterLab or the kernel."""

import asyncio
import contextlib
import json
import logging
import secrets
import signal
import socket
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass

from tornado import web
from tornado.httpserver import HTTPServer

from labkit.base.log import ignoring
from labkit.base.open_files import raise_file_limit
from labkit.base.ports import LOOPBACK
from labkit.errors import SetupError
from labkit.teaching.classroom.address import with_port
from labkit.teaching.classroom.voting.phone_site import phone_server
from labkit.teaching.classroom.voting.room import Room, Slide
from labkit.teaching.classroom.voting.slide_panel import slide_state

PORTS = range(8700, 8800)  # phones get the first free one
BACKLOG = 1024  # connections; a whole room may vote at the same moment
KEY_LETTERS = "bcdfghjkmnpqrstvwxz"  # no vowels, which could spell words, and no "l", which looks like "1"
KEY_LENGTH = 8


@dataclass(frozen=True, repr=False)
class VotingServer:
    """A running server. Each URL contains its own secret, and ``slides_url`` is always on loopback."""

    phone_url: str
    slides_url: str
    pid: int


@contextlib.contextmanager
def voting_server(host: str = LOOPBACK, *, address: str | None = None) -> Iterator[VotingServer]:
    """Listen for phones on the IP address ``host`` during the block. Raises SetupError if the server can't start.

    ``address`` is the host name or IP address in the phones' URL (default: ``host``).
    """
    command = [sys.executable, "-m", __name__, host, address or host]
    # The server exits when its input closes, which also happens if this process is killed.
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        assert process.stdout is not None
        urls = process.stdout.readline().split()
        if not urls:
            raise SetupError("The voting server didn't start.", do="Fix the error above, or omit --vote.")
        yield VotingServer(urls[0], urls[1], process.pid)


class _Slides(web.RequestHandler):
    """Takes a slide to ``show``, a ballot to ``leave``, ``start_over`` or nothing. Replies with the current ballot."""

    def initialize(self, room: Room, secret: str, phone_url: str) -> None:
        self._room = room
        self._secret = secret
        self._phone_url = phone_url

    def post(self, secret: str) -> None:
        if not secrets.compare_digest(secret.encode(), self._secret.encode()):
            raise web.HTTPError(404)
        message = json.loads(self.request.body)
        if "show" in message:
            self._room.show(Slide(**message["show"]))
        elif "leave" in message:
            self._room.leave(message["leave"])
        elif "start_over" in message:
            self._room.start_over()
        self.finish(slide_state(self._room.current, self._phone_url))


def _listen(server: HTTPServer, host: str, port: int) -> int:
    family = socket.AF_INET6 if ":" in host else socket.AF_INET
    listener = socket.create_server((host, port), family=family, backlog=BACKLOG)
    listener.setblocking(False)
    server.add_socket(listener)
    return int(listener.getsockname()[1])


def _listen_for_phones(server: HTTPServer, host: str) -> int:
    for port in PORTS:
        with ignoring(OSError):
            return _listen(server, host, port)
    sys.exit(f"No port from {PORTS[0]} to {PORTS[-1]} is available at {host}.")


async def _serve(host: str, address: str) -> None:
    room = Room()
    key = "".join(secrets.choice(KEY_LETTERS) for _ in range(KEY_LENGTH))
    phone_port = _listen_for_phones(phone_server(room, key), host)
    phone_url = f"http://{with_port(address, phone_port)}/{key}"
    secret = secrets.token_hex(24)
    slides = web.Application([("/(.*)", _Slides, {"room": room, "secret": secret, "phone_url": phone_url})])
    slides_url = f"http://{LOOPBACK}:{_listen(HTTPServer(slides), LOOPBACK, 0)}/{secret}"
    print(phone_url, slides_url, flush=True)
    await asyncio.to_thread(sys.stdin.read)


if __name__ == "__main__":
    # The terminal's Ctrl-C reaches this process too, but the lab stops everything in order.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    # Tornado would log the room's key and the voters' IP addresses.
    logging.getLogger("tornado").setLevel(logging.CRITICAL)
    raise_file_limit()
    asyncio.run(_serve(sys.argv[1], sys.argv[2]))
