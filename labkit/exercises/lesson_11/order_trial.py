"""Put a learner's ``do`` through repeats, outages, kills and races, and judge it by the effects of its orders."""

import contextlib
import itertools
import shutil
import sqlite3
import tempfile
import time
from pathlib import Path

from labkit.base.log import ignoring
from labkit.base.words import listed
from labkit.exercises.lesson_11.order_process import OrderProcess
from labkit.exercises.lesson_11.shop_effects import PRICE, SMTP_COMMANDS, Shop
from labkit.exercises.shared.closed_port import closed_port
from labkit.exercises.shared.exercise import Wrong, expect
from labkit.tasks import Task

PHOTO_SIZE = (160, 120)  # pixels; small, because a check processes dozens of orders
REDELIVERIES = 3  # as in service.py
RETRY_DELAY = 1.0  # seconds, as in service.py
LOCK_TIMEOUT = 0.05  # seconds that SQLite waits while the checker has locked the database
LOCK_SECONDS = 2.0  # the longest time that the checker keeps the database locked
RIVAL_TIMEOUT = 1.5  # seconds after which the second worker is taken to be waiting for the first
RIVAL_SLOWDOWN = 3  # on a busy machine, it may instead take this many times as long as for its first order
LOCKED_RIVAL_TIMEOUT = 0.1  # seconds to wait for it if the first worker holds SQLite's write lock
MAX_STEPS = 40  # of an order, at which a worker is killed or overtaken
# SQLite's scratch files, which say nothing about what has been committed.
SCRATCH_FILES = ("-journal", "-shm")


def try_orders(program: Path) -> None:
    """Raise Wrong if the function ``do`` in this file loses an effect of an order, or repeats one needlessly."""
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory(ignore_cleanup_errors=True))
        trial = OrderTrial(program, Path(folder).resolve() / "home", cleanup)
        trial.repeat_an_order()
        trial.stop_the_mail_server()
        trial.refuse_an_email()
        trial.lock_the_database()
        trial.kill_at_each_step()
        trial.race_at_each_step()


class OrderTrial:
    """A shop in the new folder ``home``, and workers that run a copy of ``program`` there until ``cleanup`` closes."""

    def __init__(self, program: Path, home: Path, cleanup: contextlib.ExitStack) -> None:
        home.mkdir()
        self._file = home / f"{program.stem}.py"
        shutil.copy(program, self._file)
        self._imports = program.resolve().parent
        self._cleanup = cleanup
        self._shop = Shop(home, mail_seconds=0, photo_size=PHOTO_SIZE)
        cleanup.callback(self._shop.close)
        self._ids = itertools.count(1)
        self._worker = self._start_worker()

    def repeat_an_order(self) -> None:
        """Process two orders that differ only in their ids, and then the first one again."""
        first = self._new_order()
        second = self._new_order()
        self._process(first, "The checker ran order 1 once")
        self._process(second, "The checker ran order 2, a separate order with the same customer and price")
        self._expect_effects(first, "The checker ran order 2, and then looked at order 1 again")
        self._replace_worker()
        self._process(first, "The checker ran order 1 a second time, in a new process")

    def stop_the_mail_server(self) -> None:
        """Process an order while the mail server refuses connections, and then again."""
        order = self._new_order()
        with closed_port() as port:
            worker = self._start_worker(smtp_port=port)
            worker.process(order)
        self._after_outage(worker, order, "The mail server was down")
        worker.kill()

    def refuse_an_email(self) -> None:
        """For each SMTP command, process an order while the mail server answers with a temporary error."""
        for command, part in SMTP_COMMANDS.items():
            order = self._new_order()
            with self._shop.refusing(command):
                self._worker.process(order)
            story = f"The mail server refused the email's {part} with “try again later”"
            self._after_outage(self._worker, order, story)

    def lock_the_database(self) -> None:
        """Process an order while another connection holds the write lock, and then again."""
        order = self._new_order()
        worker = self._start_worker(lock_timeout=LOCK_TIMEOUT)
        with contextlib.closing(sqlite3.connect(self._shop.database)) as books:
            try:
                books.execute("begin immediate")
            except sqlite3.OperationalError:
                raise Wrong(
                    "The database was still locked after do() had returned. Is a commit missing?"
                ) from None
            worker.begin(order)
            worker.ends_within(LOCK_SECONDS)
        worker.finish()
        self._after_outage(worker, order, "Another program had locked the database")
        worker.kill()

    def kill_at_each_step(self) -> None:
        """Kill a worker after each change that an order makes, and let a new worker take over."""
        for step in range(MAX_STEPS):
            order = self._new_order()
            place = self._run_until_change(order, step)
            if not place:
                return
            self._replace_worker()
            # Nothing can tell the next worker about an email that has been sent but not recorded.
            max_emails = self._shop.counts["email"][order.id] + 1
            self._redeliver(order, f"The checker killed your worker {place}", max_emails)

    def race_at_each_step(self) -> None:
        """Pause a worker before each SQL statement and email, and let a second worker process the same order."""
        rival = self._start_worker()
        started = time.monotonic()
        # The first order also loads the program, which would make the rival late.
        rival.process(self._new_order())
        patience = max(RIVAL_TIMEOUT, RIVAL_SLOWDOWN * (time.monotonic() - started))
        for step in range(MAX_STEPS):
            order = self._new_order()
            pauses = (pause for pause in self._worker.steps(order) if pause.before != "call")
            pause = next(itertools.islice(pauses, step, None), None)
            if pause is None:
                return
            story = f"One worker was paused {pause.place} while a second worker processed the same order"
            timeout = LOCKED_RIVAL_TIMEOUT if self._is_locked() else patience
            rival.begin(order)
            overtook = rival.ends_within(timeout)
            if overtook and not rival.finish():
                self._expect_nothing_missing(order, f"{story}. In the second worker,")
            for _ in pauses:
                pass
            if not overtook:
                rival.finish()
            if self._worker.error or rival.error:
                self._redeliver(order, story, max_emails=2)
            else:
                self._expect_effects(order, story, max_emails=2)

    def _new_order(self) -> Task:
        return self._shop.order(str(next(self._ids)), "zoe@example.org")

    def _start_worker(self, smtp_port: int = 0, lock_timeout: float | None = None) -> OrderProcess:
        worker = OrderProcess(self._file, self._imports, smtp_port or self._shop.port, lock_timeout)
        self._cleanup.callback(worker.kill)
        return worker

    def _replace_worker(self) -> None:
        self._worker.kill()
        self._worker = self._start_worker()

    def _process(self, order: Task, story: str) -> None:
        error = self._worker.process(order)
        expect(not error, f"{story}. It failed with {error}")
        self._expect_effects(order, story)

    def _after_outage(self, worker: OrderProcess, order: Task, story: str) -> None:
        if not worker.error:
            self._expect_nothing_missing(order, f"{story}, but")
        self._redeliver(order, story)

    def _redeliver(self, order: Task, story: str, max_emails: int = 1) -> None:
        """Retry an order as service.py does, and check its effects."""
        story += ", and then the order was redelivered"
        for attempt in range(REDELIVERIES):
            time.sleep(RETRY_DELAY if attempt else 0)
            if not self._worker.process(order):
                self._expect_effects(order, story, max_emails)
                return
        raise Wrong(
            f"{story}. It failed {REDELIVERIES} times, so RabbitMQ would dead-letter it."
            f" The last error was {self._worker.error}"
        )

    def _run_until_change(self, order: Task, step: int) -> str:
        """Leave the worker paused at this step, and return the place, or an empty string if the order ends first."""
        state = self._state()
        steps = itertools.count()
        for pause in self._worker.steps(order):
            previous = state
            state = self._state()
            # The email always counts, because the program may keep its records outside the folder.
            if (state != previous or pause.before == "email") and next(steps) == step:
                return pause.place
        return ""

    def _state(self) -> tuple[int, dict[Path, bytes]]:
        """Return what would survive a kill: the number of emails, and the files."""
        files = {}
        for path in self._file.parent.rglob("*"):
            if not path.name.endswith(SCRATCH_FILES):
                files[path] = b""
                # A folder can't be read, and on Windows, neither can a locked file.
                with ignoring(OSError):
                    files[path] = path.read_bytes()
        return len(self._shop.emails), files

    def _is_locked(self) -> bool:
        with contextlib.closing(sqlite3.connect(self._shop.database, timeout=0)) as books:
            try:
                books.execute("begin immediate")
            except sqlite3.OperationalError:
                return True
        return False

    def _missing(self, order: Task) -> list[str]:
        return [f"no {kind}" for kind, counts in self._shop.counts.items() if not counts[order.id]]

    def _expect_nothing_missing(self, order: Task, lead_in: str) -> None:
        if missing := self._missing(order):
            raise Wrong(
                f"{lead_in} do() didn't raise an error. The worker would acknowledge an order that has"
                f" {listed(missing)}."
            )

    def _expect_effects(self, order: Task, story: str, max_emails: int = 1) -> None:
        """Raise Wrong unless the order has its picture, one sale at its price, and its email."""
        counts = self._shop.counts
        sales = counts["sale"][order.id]
        emails = counts["email"][order.id]
        problems = self._missing(order)
        advice = ""
        picture = self._shop.folder / f"{order.id}.png"
        if picture.exists() and not picture.stat().st_size:
            problems.append("an empty picture file")
            advice = " A file can exist without being complete, so write the picture again."
        if sales > 1:
            problems.append(f"{sales} sales")
        for sale in self._shop.sales():
            if sale.order_id == order.id and sale.euros not in (None, PRICE, str(PRICE)):
                problems.append(f"a sale of {sale.euros} euros instead of {PRICE}")
        if emails > max_emails:
            problems.append(f"{emails} emails")
            if self._shop.emails[-1]["Message-ID"]:
                advice = (
                    " A Message-ID doesn't prevent a second email, and not all mailboxes hide duplicates."
                )
        if problems:
            raise Wrong(f"{story}. The order now has {listed(problems)}.{advice}")
