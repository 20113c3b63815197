"""Measure the voting server with a hall full of simulated phones, while a browser draws the live view."""

import asyncio
import json
import secrets
import socket
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import Any
from urllib.parse import urlsplit

import psutil

from labkit.base.open_files import raise_file_limit
from labkit.bench import picture
from labkit.bench.browser import chromium, missing_browser
from labkit.bench.costs import alternate
from labkit.bench.results import Measure, Section
from labkit.errors import LabError
from labkit.lab import Lab
from labkit.teaching.classroom.voting.server import VotingServer, voting_server

PHONES = 300
PHONE_INTERVAL = 2.0  # seconds between polls, as in phone.html
SLIDE_INTERVAL = 0.3  # seconds between polls, as in slide_show.js
MAX_DELAY = 1.0  # seconds
MAX_MEMORY = 100  # MB
CHUNK = 16384  # bytes that are read at a time
QUESTION = {"text": "Who gets more tasks?", "options": ["Ada", "Ben", "Neither"]}


def measure(lab: Lab, scale: float, rounds: int) -> Section:
    """Play a recorded run in Chromium, with and without phones that poll and all vote at the same moment."""
    if reason := missing_browser():
        return Section(note=reason)
    raise_file_limit()
    scenes = picture.record_scenes(lab, scale, "voting")
    with voting_server() as server, chromium() as browser, ThreadPoolExecutor(1) as pool:
        hall = Hall(server)

        def frame_rate() -> float:
            return float(picture.play(browser, scenes, slowdown=1)["fps"])

        def frame_rate_with_phones() -> float:
            finished = threading.Event()
            voting = pool.submit(asyncio.run, hall.vote_until(finished))
            try:
                return frame_rate()
            finally:
                finished.set()
                voting.result()

        rates = alternate({"with": frame_rate_with_phones, "without": frame_rate}, rounds)
    ratios = [busy / quiet for busy, quiet in zip(rates["with"], rates["without"], strict=True)]
    results = [
        Measure("all votes counted, median delay", median(hall.delays), "s", MAX_DELAY),
        Measure("all votes counted, longest delay", max(hall.delays), "s", MAX_DELAY),
        Measure("votes not counted", hall.missing_votes, "votes", 0),
        Measure("the server's memory", hall.memory, "MB", MAX_MEMORY),
        Measure("frame rate, relative to no phones", median(ratios), "×"),
    ]
    note = f"{PHONES * len(hall.delays):,} votes. A slide fetches the count every {SLIDE_INTERVAL} s."
    return Section([*results], note)


class Hall:
    """``PHONES`` simulated phones, and the slides that ask them questions."""

    def __init__(self, server: VotingServer) -> None:
        self._server = server
        self._url = f"{server.phone_url}/vote"
        self._voters = [secrets.token_hex(16) for _ in range(PHONES)]
        self._turns: dict[str, asyncio.Lock] = {}  # by voter
        # Seconds from the moment everyone votes until the slides have the count
        self.delays: list[float] = []
        self.missing_votes = 0
        self.memory = 0.0  # the largest resident set size after a question, in MB

    async def vote_until(self, finished: threading.Event) -> None:
        """Vote on at least one question, and on more until ``finished`` is set. Raises LabError if a request fails."""
        self._turns = {voter: asyncio.Lock() for voter in self._voters}
        polls = [self._poll(number, finished) for number in range(PHONES)]
        try:
            await asyncio.gather(self._ask_questions(finished), *polls)
        except (OSError, ValueError) as error:
            raise LabError(
                f"A simulated phone's request failed: {error}", do="Try again on an idle machine."
            ) from error

    async def _sync(self, voter: str, vote: object) -> None:
        # As in phone.html, a vote waits for a poll that is in flight.
        async with self._turns[voter]:
            await _request(self._url, vote, voter)

    async def _poll(self, number: int, finished: threading.Event) -> None:
        await asyncio.sleep(PHONE_INTERVAL * number / PHONES)
        while not finished.is_set():
            await self._sync(self._voters[number], None)
            await asyncio.sleep(PHONE_INTERVAL)

    async def _ask_questions(self, finished: threading.Event) -> None:
        while not (self.delays and finished.is_set()):
            slide = {"place": secrets.token_hex(8), "question": QUESTION, "asked": "once"}
            state = await _request(self._server.slides_url, {"show": slide})
            await asyncio.sleep(PHONE_INTERVAL)
            vote = {"ballot": state["ballot"], "choice": 0}
            began = time.perf_counter()
            await asyncio.gather(*(self._sync(voter, vote) for voter in self._voters))
            state = await _request(self._server.slides_url, {})
            self.delays.append(time.perf_counter() - began)
            self.missing_votes += PHONES - state["votes"]
            # On Windows, a virtual environment's Python only launches the real one.
            process = psutil.Process(self._server.pid)
            size = sum(part.memory_info().rss for part in [process, *process.children()])
            self.memory = max(self.memory, size / 1e6)


async def _request(url: str, message: object, voter: str = "") -> Any:
    """POST a message, or GET if it's None. An HTTP library would take more CPU time than the server being measured."""
    parts = urlsplit(url)
    method = "GET" if message is None else "POST"
    body = "" if message is None else json.dumps(message)
    headers = f"Host: {parts.netloc}\r\nX-Voter: {voter}\r\nContent-Length: {len(body)}"
    reply = b""
    with socket.socket() as connection:
        loop = asyncio.get_running_loop()
        connection.setblocking(False)
        await loop.sock_connect(connection, (parts.hostname, parts.port))
        connection.sendall(f"{method} {parts.path} HTTP/1.0\r\n{headers}\r\n\r\n{body}".encode())
        while chunk := await loop.sock_recv(connection, CHUNK):
            reply += chunk
    return json.loads(reply.partition(b"\r\n\r\n")[2])
