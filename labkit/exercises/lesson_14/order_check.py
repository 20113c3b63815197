"""Judge a request handler by its responses, the messages in the queue and the status in the database."""

import inspect
import threading
from collections.abc import Callable, Iterator
from http import HTTPStatus
from itertools import count

from pika.exceptions import AMQPConnectionError

from labkit.base.log import ignoring
from labkit.base.words import brief, plural
from labkit.exercises.lesson_14.site_trial import CLICK_TIMEOUT, Fault, Site, site_around
from labkit.exercises.shared.exercise import Function, Wrong, expect
from labkit.exercises.shared.learner_errors import describe_error, raised_by

FIRST_YEAR = 2026
MAX_STEPS = 8  # queries and publishes of one click, after each of which something else gets a turn
TURN_TIMEOUT = 2.0  # seconds for a second click to overtake the first; a lock in the answer prevents that


def check_order(answer: Function) -> None:
    """Raise Wrong, with the reason, unless the handler meets all of the exercise's requirements."""
    namespace = getattr(inspect.unwrap(answer), "__globals__", None)
    if namespace is None:
        raise Wrong("Define order_report with def, as in web.py.")
    # Each case orders a report of its own.
    years = count(FIRST_YEAR)
    with site_around(answer, namespace) as site:
        _expect_order(site, next(years), "A customer ordered a new report")
        _check_fast_worker(site, years, None)
        _check_later_clicks(site, years)
        _check_simultaneous_clicks(site, years)
        _check_second_server(site, years)
        for fault in Fault:
            _check_failed_publish(site, next(years), fault)
        _check_fast_worker(site, years, Fault.LOST_CONFIRM)


def _expect_order(site: Site, year: int, situation: str) -> None:
    site.errors.clear()
    code = _code(site, site.click(year))
    if site.errors:
        error = site.errors[0]
        raise Wrong(
            f"RabbitMQ was working, but publish raised {type(error).__name__}: {error}\n"
            "Pass it the queue's name and the year, both as strings."
        )
    bodies = site.trial.fetch(site.queue, 1)
    expect(bodies, f"{situation}, but no task arrived in the queue 'reports'.")
    expect(len(bodies) == 1, f"{situation}, and your function published {len(bodies)} tasks for it.")
    expect(
        bodies[0] == str(year).encode(),
        f"The worker expects only the year in the message, but the one for {year} contained {brief(bodies[0])}.",
    )
    status = site.reports.status(year)
    expect(
        status == "waiting",
        f"{situation}. Its task is in the queue, but its status is {status!r}, not 'waiting'.",
    )
    _expect_accepted(code, situation)


def _expect_accepted(code: int, situation: str) -> None:
    expect(
        code == HTTPStatus.ACCEPTED,
        f"{situation}, and your function responded with {code}. Which status code means “not done yet”?",
    )


def _check_later_clicks(site: Site, years: Iterator[int]) -> None:
    for status in ("waiting", "in progress", "done"):
        year = next(years)
        site.reports.save(year, status)
        situation = f"A customer clicked again while the report's status was {status!r}"
        code = _code(site, site.click(year))
        expect(not site.trial.fetch(site.queue), f"{situation}, and your function published another task.")
        saved = site.reports.status(year)
        expect(saved == status, f"{situation}, and your function overwrote it with {saved!r}.")
        if status == "waiting":
            _expect_accepted(code, situation)
        expect(
            code < HTTPStatus.INTERNAL_SERVER_ERROR,
            f"{situation}, and got a {code}, although nothing had failed.",
        )
    year = next(years)
    site.reports.save(year, "failed")
    _expect_order(site, year, "A customer ordered a failed report again")


def _check_simultaneous_clicks(site: Site, years: Iterator[int]) -> None:
    situation = "Two clicks arrived at the same time"
    for step in range(MAX_STEPS):
        year = next(years)
        results = _click_twice(site, year, step)
        bodies = site.trial.fetch(site.queue, 1)
        codes = [_code(site, result) for result in results]
        if len(results) == 1:
            return
        expect(
            len(bodies) == 1,
            f"{situation}, and your function published {plural(len(bodies), 'task')}. The second click can arrive"
            " between any two steps of the first, so check and save the status in one step, before you publish.",
        )
        for code in codes:
            _expect_accepted(code, situation)


def _click_twice(site: Site, year: int, step: int) -> list[int | Exception]:
    """Click, and click again right after the given step. There is only one result if the click has fewer steps."""
    results: list[int | Exception] = []

    def click_again() -> None:
        try:
            results.append(site.click(year))
        except Wrong as error:
            results.append(error)

    second_click = threading.Thread(target=click_again, name="second click", daemon=True)

    def overtake() -> None:
        second_click.start()
        second_click.join(TURN_TIMEOUT)

    _after_step(site, step, overtake)
    results.append(site.click(year))
    site.on_step = lambda: None
    # A thread that was never started can't be joined.
    with ignoring(RuntimeError):
        second_click.join(2 * CLICK_TIMEOUT)
    return results


def _check_second_server(site: Site, years: Iterator[int]) -> None:
    for step in range(MAX_STEPS):
        result, other_won = _click_on_two_servers(site, next(years), step)
        _code(site, result)
        if not other_won:
            site.trial.fetch(site.queue, 1)
            return
        expect(
            not site.trial.fetch(site.queue),
            "During a click, another server took an order for the same report, and your function published a second"
            " task for it. A lock in your program can't stop another server, so let the database decide: check and"
            " save the status in one SQL statement.",
        )


def _click_on_two_servers(site: Site, year: int, step: int) -> tuple[int | Exception, bool]:
    """Click, and let the original web.py try to take the order after this step. Also return whether it did."""
    wins: list[bool] = []
    _after_step(site, step, lambda: wins.append(site.reports.mark_waiting(year)))
    result = site.click(year)
    site.on_step = lambda: None
    return result, any(wins)


def _check_fast_worker(site: Site, years: Iterator[int], fault: Fault | None) -> None:
    for step in range(MAX_STEPS):
        year = next(years)
        if not _click_with_worker(site, year, step, fault):
            return
        status = site.reports.status(year)
        situation = "The confirm was lost, but the task had arrived. A" if fault else "A"
        expect(
            status == "done",
            f"{situation} fast worker saved 'done', and then your function overwrote it with {status!r}."
            " The customer never sees the finished report.",
        )


def _click_with_worker(site: Site, year: int, step: int, fault: Fault | None) -> bool:
    """Click, and finish the report this many steps after the publish. Return False if the click has fewer steps."""
    finished = threading.Event()

    def finish() -> None:
        site.reports.save(year, "done")
        finished.set()

    site.fault = fault
    site.has_published = False
    _after_step(site, step, finish, counts=lambda: site.has_published)
    result = site.click(year)
    site.on_step = lambda: None
    site.fault = None
    site.trial.fetch(site.queue, 1)
    _code(site, result)
    return finished.is_set()


def _after_step(
    site: Site, step: int, action: Callable[[], None], counts: Callable[[], bool] = lambda: True
) -> None:
    """Run the action once, after the handler's step with this index among those for which ``counts()`` is true."""
    steps = count()

    def on_step() -> None:
        if counts() and next(steps) == step:
            action()

    site.on_step = on_step


def _check_failed_publish(site: Site, year: int, fault: Fault) -> None:
    site.fault = fault
    site.errors.clear()
    result = site.click(year)
    site.fault = None
    site.trial.fetch(site.queue)
    if isinstance(result, Exception) and result in site.errors:
        kind = type(result)
        name = f"{kind.__module__.lstrip('_')}.{kind.__name__}".removeprefix("builtins.")
        note = ""
        if isinstance(result, AMQPConnectionError):
            note = " That isn't a subclass of Python's built-in ConnectionError."
        raise Wrong(
            f"{fault.value}, so publish raised {name}.{note} The error escaped from your function, and the customer"
            " got a 500 error page. A publish can fail with several unrelated types of exception."
        )
    code = _code(site, result)
    expect(
        code == HTTPStatus.SERVICE_UNAVAILABLE,
        f"{fault.value}, and your function responded with {code}. Which status code means “try again later”?",
    )
    status = site.reports.status(year)
    expect(
        status not in ("waiting", "in progress", "done"),
        f"{fault.value}, but the database still says {status!r}. The task may not be in the queue, and another"
        " click won't publish it.",
    )
    _expect_order(site, year, "After a failed publish, the customer ordered the report again")


def _code(site: Site, result: int | Exception) -> int:
    """Return the HTTP status of a click. Raise Wrong if the click ended with an error instead."""
    if isinstance(result, int):
        return result
    if isinstance(result, Wrong):
        raise result
    answer = site.trial.function
    if raised_by(inspect.unwrap(answer), result) or not isinstance(result, TypeError):
        raise Wrong(f"order_report(…) raised {describe_error(answer, result)}") from result
    raise Wrong(
        "Flask couldn't turn your function's return value into a response. In every case, return a body and a status"
        ' code, such as {"status": "waiting"}, 202.'
    ) from result
