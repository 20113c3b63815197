"""Lesson 11: a shop whose orders leave pictures, sales and emails, which can be counted."""

import asyncio
import base64
import contextlib
import functools
import html
import io
import json
import os
import re
import sqlite3
from collections import Counter
from collections.abc import Iterator
from email import message_from_bytes, policy
from email.message import EmailMessage
from pathlib import Path
from typing import Any, NamedTuple

from aiosmtpd.controller import Controller
from PIL import Image, ImageOps

from labkit.base.learner_files import reporting_write_errors
from labkit.base.log import logger
from labkit.base.ports import LOOPBACK
from labkit.base.shared_files import write_if_changed
from labkit.lab import Lab
from labkit.lesson import card
from labkit.lesson.experiment_files import clear_results
from labkit.lesson.program_file import back_up
from labkit.tasks import JSON, Task

FOLDER = "shop"  # below the folder in which the programs run
EFFECT = re.compile(r"(\d+|[0-9a-f-]{36})\.png|books\.db.*")  # files of an earlier run
MAIL_SECONDS = 0.5  # that the mail server takes for an email; slow enough to follow in the picture
PRICE = 12  # euros, of every order
READY_TIMEOUT = 30.0  # seconds until the mail server must answer, also on a busy machine
PHOTO_SIZE = (1600, 1200)  # pixels
ORDER_ID = re.compile(r"\border (\S+)")  # in the subject of its mail
# The steps of sending an email, and what each one names. smtplib raises a different error for each refusal.
SMTP_COMMANDS = {"MAIL": "sender", "RCPT": "recipient", "DATA": "content"}
TRY_LATER = "451 Try again later"

Effects = dict[str, Counter[str]]  # by kind ("picture", "sale", "email") and order: how many exist


class Sale(NamedTuple):
    """A row of the table ``sales``. ``euros`` is None if the table has no such column."""

    order_id: str
    euros: object


@functools.cache
def _photo(size: tuple[int, int]) -> Image.Image:
    fractal = Image.effect_mandelbrot(size, (-2.2, -1.2, 1, 1.2), 60)
    return ImageOps.colorize(fractal, "#0b2a4a", "#ffffff", "#e69f00")


def _write_photo(path: Path, size: tuple[int, int]) -> None:
    """Write the photo that the orders name. If a different one is there, back it up first."""
    jpeg = io.BytesIO()
    _photo(size).save(jpeg, "JPEG")
    with reporting_write_errors(f"{path} can't be saved"):
        if path.exists() and path.read_bytes() != jpeg.getvalue():
            print(f"This lesson needs its own {path}, so the previous one is now in {back_up(path)}.")
        write_if_changed(path, jpeg.getvalue())


class _MailServer(Controller):
    """A mail server on any free port; aiosmtpd itself would look for it at port 0, which was asked for."""

    def _trigger_server(self) -> None:
        assert isinstance(self.server, asyncio.Server)
        self.port = self.server.sockets[0].getsockname()[1]
        super()._trigger_server()


class Shop:
    """A folder for the effects of orders, with a photo in it, and a mail server on loopback at ``port``.

    ``emails`` has every email that the mail server accepted, including duplicates, and ``counts`` counts all effects.
    """

    def __init__(
        self, home: Path, *, mail_seconds: float = MAIL_SECONDS, photo_size: tuple[int, int] = PHOTO_SIZE
    ) -> None:
        """Start the mail server; ``home`` is the folder in which the programs run."""
        self.folder = home / FOLDER
        self.database = self.folder / "books.db"
        self.folder.mkdir(exist_ok=True)
        clear_results(self.folder, [file for file in self.folder.iterdir() if EFFECT.fullmatch(file.name)])
        _write_photo(self.folder / "photo.jpg", photo_size)
        self.emails: list[EmailMessage] = []  # oldest first
        self.busy = 0  # clients that are waiting to hand over an email
        self.unanswered = 0  # clients that don't know yet that their email was accepted
        self._stalled = False
        self._withholding = False
        self._refused_command = ""
        self._mail_seconds = mail_seconds
        # Windows' default loop logs an error when a worker is killed in the middle of an email.
        loop = asyncio.SelectorEventLoop()
        self._server = _MailServer(self, hostname=LOOPBACK, port=0, loop=loop, ready_timeout=READY_TIMEOUT)
        self._server.start()
        self.port: int = self._server.port

    def close(self) -> None:
        """End the mail server; the effects of the orders stay. Harmless when repeated."""
        if self._server.server is not None:
            self._server.stop()

    @contextlib.contextmanager
    def stalled(self) -> Iterator[None]:
        """Let all clients of the mail server wait until the block ends: each of them is in the middle of an order."""
        self._stalled = True
        try:
            yield
        finally:
            self._stalled = False

    @contextlib.contextmanager
    def withholding_replies(self) -> Iterator[None]:
        """Accept emails, but don't tell their senders until the block ends."""
        self._withholding = True
        try:
            yield
        finally:
            self._withholding = False

    @contextlib.contextmanager
    def refusing(self, command: str) -> Iterator[None]:
        """Answer one of the ``SMTP_COMMANDS`` with a temporary error until the block ends."""
        self._refused_command = command
        try:
            yield
        finally:
            self._refused_command = ""

    async def handle_MAIL(
        self, server: object, session: object, envelope: Any, address: str, options: list[str]
    ) -> str:
        """Accept a sender after a moment; a client that disconnects before that sends no mail. Called by aiosmtpd."""
        if self._refused_command == "MAIL":
            return TRY_LATER
        self.busy += 1
        try:
            await asyncio.sleep(self._mail_seconds)  # cancelled when the client disconnects
            while self._stalled:
                await asyncio.sleep(0.01)
        finally:
            self.busy -= 1
        envelope.mail_from = address
        return "250 OK"

    async def handle_RCPT(
        self, server: object, session: object, envelope: Any, address: str, options: list[str]
    ) -> str:
        """Accept a recipient. Called by aiosmtpd."""
        if self._refused_command == "RCPT":
            return TRY_LATER
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server: object, session: object, envelope: Any) -> str:
        """Store the email, and return the reply to the client. Called by aiosmtpd."""
        if self._refused_command == "DATA":
            return TRY_LATER
        email = message_from_bytes(envelope.content, policy=policy.default)
        assert isinstance(email, EmailMessage)
        self.emails.append(email)
        self.unanswered += 1
        try:
            while self._withholding:
                await asyncio.sleep(0.01)
        finally:
            self.unanswered -= 1
        return "250 OK"

    def orders(self, number: int) -> list[Task]:
        """Return ``number`` orders with the ids 1, 2, 3, …, each of another customer."""
        return [self.order(str(n), f"customer{n}@example.org") for n in range(1, number + 1)]

    def order(self, order_id: str, customer: str, photo: str = "photo.jpg") -> Task:
        """Return an order as a task with JSON; ``photo`` is a file in the shop's folder."""
        order = {"customer": customer, "euros": PRICE, "photo": f"{FOLDER}/{photo}"}
        return Task(order_id, json.dumps(order).encode(), 1.0, "order", JSON)

    @property
    def counts(self) -> Effects:
        """Return how many pictures, sales and emails each order has produced so far."""
        return {
            "picture": Counter(picture.stem for picture in self._pictures),
            "sale": Counter(sale.order_id for sale in self.sales()),
            "email": _count_by_order(self.emails),
        }

    def sales(self) -> list[Sale]:
        """Return the sales in the books, whichever order the learner's table has its columns in."""
        with contextlib.closing(sqlite3.connect(self.database, timeout=10)) as books:
            books.row_factory = sqlite3.Row
            try:
                return [_sale(row) for row in books.execute("select * from sales")]
            except sqlite3.DatabaseError:  # no table yet
                logger.debug("Could not read the shop's database", exc_info=True)
                return []

    def __repr__(self) -> str:
        return "\n".join(f"{kind}: {text}" for kind, text in self._newest().items())

    def _repr_html_(self) -> str:
        effects = "<br>".join(
            f"<b>{kind}</b>&ensp;{html.escape(text)}" for kind, text in self._newest().items()
        )
        small = base64.b64encode(self._pictures[-1].read_bytes()).decode() if self._pictures else ""
        picture = f'<img alt="the latest thumbnail" style="height:6em" src="data:image/png;base64,{small}">'
        inside = f'<div style="display:flex; gap:1.5em; align-items:center">{picture * bool(small)}<div>{effects}</div>'
        return card("neutral", "", f"{inside}</div>")

    @property
    def _pictures(self) -> list[Path]:
        return sorted(self.folder.glob("*.png"), key=lambda picture: picture.stat().st_mtime)

    def _newest(self) -> dict[str, str]:
        """Return a description of the newest effect of each kind."""
        pictures = [picture.name for picture in self._pictures]
        sales = [f"order {order_id}, {euros} euros" for order_id, euros in self.sales()]
        emails = [f"to {email['To']}: {email['Subject']}" for email in self.emails]
        descriptions = {"picture": pictures, "sale": sales, "email": emails}
        return {kind: texts[-1] if texts else "none" for kind, texts in descriptions.items()}


def _sale(row: sqlite3.Row) -> Sale:
    columns = {name.lower(): value for name, value in dict(row).items()}
    order_id = columns.get("order_id", columns.get("id", row[0]))
    return Sale(str(order_id), columns.get("euros"))


def _count_by_order(emails: list[EmailMessage]) -> Counter[str]:
    matches = [ORDER_ID.search(str(email["Subject"])) for email in emails]
    return Counter(match[1] for match in matches if match)


def shop(lab: Lab) -> Shop:
    """Begin an experiment with a shop in the notebook's folder; SMTP_PORT has the port of its mail server."""
    lab.begin()  # the same cell may have left a worker
    opened = Shop(Path())
    lab.at_end(opened.close)
    os.environ["SMTP_PORT"] = str(opened.port)
    return opened
