"""Ask the learner to find something in RabbitMQ's management UI, and check the answer against the broker."""

import html
import os
import re
from collections.abc import Callable, Collection
from typing import Any
from urllib.parse import quote, urlsplit

lazy import ipywidgets

from labkit import brokers, management
from labkit.base import notebook_server
from labkit.base.log import ignoring
from labkit.base.notebook import in_notebook, show_note
from labkit.errors import LabError, ManagementError, UsageError
from labkit.lab import Lab
from labkit.lesson import changes
from labkit.lesson.asking import ask, feedback_area
from labkit.lesson.cards import card, html_lines
from labkit.lesson.given_answers import answers

_PAGES = {  # by name: what its tab says, and its path
    "overview": ("Overview", "#/"),
    "connections": ("Connections", "#/connections"),
    "channels": ("Channels", "#/channels"),
    "exchanges": ("Exchanges", "#/exchanges"),
    "queues": ("Queues and Streams", "#/queues"),
    "admin": ("Admin", "#/users"),
}

EXPERIMENT_OVER = (
    "The experiment that this question refers to has ended. Run this section's cells again, then take"
    " another look."
)


def page(lab: Lab, name: str, queue: str = "") -> tuple[str, str]:
    """Return the title and the URL of a page in the management UI.

    Args:
        lab: The lab whose broker serves the page.
        name: "overview", "connections", "channels", "exchanges", "queues" or "admin".
        queue: With "queues", selects the page of this queue instead of the list.

    Returns:
        The title as it appears on the page's tab, and the URL, which contains no credentials. The URL is an empty
        string if the broker has no management UI.

    Raises:
        UsageError: If there is no page with that name.
    """
    if name not in _PAGES:
        raise UsageError(
            f"The management UI has no page named {name!r}.", do=f"Use one of {', '.join(_PAGES)}."
        )
    title, path = _PAGES[name]
    with ignoring(ManagementError), management.of(lab.broker) as api:
        title = api.tab_title(path) or title
    if queue:
        title, path = (
            f"{title} → {queue}",
            f"{path}/{quote(lab.broker.vhost, safe='')}/{quote(queue, safe='')}",
        )
    return title, f"{base}{path}" if (base := _base(lab.broker)) else ""


def _base(broker: brokers.Broker) -> str:
    """Return the address of the management page up to the "#".

    JupyterLab's server shows the page with the login if the broker is the lab's own, or the learner has an account of a
    class, to which LABKIT_VHOST belongs.
    """
    url = broker.management_url
    forwarded = os.environ.get(notebook_server.FORWARDED) if notebook_server.has_lab() else None
    if url and forwarded and in_notebook() and (broker.can_restart or os.environ.get("LABKIT_VHOST")):
        return f"{forwarded}{urlsplit(url).netloc}/?vhost={quote(broker.vhost, safe='')}"
    return f"{url.rstrip('/')}/" if url else ""


def login_advice(broker: brokers.Broker, address: str) -> str:
    """Return how to log in to the lab's own broker at this address, or "" if JupyterLab does that for the learner."""
    if not broker.can_restart or not broker.management_url or not address.startswith(broker.management_url):
        return ""
    if broker.password_file:
        return f"Log in as {broker.username}. The password is in {broker.password_file}."
    if broker.management_credentials == ("guest", "guest"):  # RabbitMQ's default, so it is no secret
        return "Log in as guest, with the password guest."
    return ""


class PageQuestion:
    """A question that the learner answers by looking something up in the management UI. Create one with :func:`look`.

    Attributes:
        question: The text of the question.
        title: The title of the page that shows the answer.
        address: The URL of that page, or an empty string if the broker has no management UI.
        why: The explanation that follows a correct answer.
    """

    def __init__(
        self, question: str, title: str, address: str, answer: Callable[[], object], why: str, hint: str = ""
    ) -> None:
        self.question, self.title, self.address, self.why = question, title, address, why
        self._answer, self._ended = answer, False
        self._hint = hint

    def matches(self, answer: object) -> bool:
        """Return True if the answer matches what the broker currently reports.

        Case, extra whitespace and any words around a single number are ignored.
        """
        text = _normalized(answer)
        return bool({text, _number_in(text)} & self._accepted())

    def _accepted(self) -> set[str]:
        """Return the right answers, normalized."""
        right = self._answer()
        many = isinstance(right, Collection) and not isinstance(right, str)
        return {_normalized(each) for each in right} if many else {_normalized(right)}  # type: ignore[attr-defined]

    def _judged(self, found: str) -> tuple[str, str]:
        """Return the style and the text of the card that answers the learner."""
        try:
            if self.matches(found):
                return self._praise()
            result = "wrong", f"✘ Not quite. {self._advice(found.strip())} {self._hint}".rstrip()
        except LabError as error:
            result = "neutral", str(error)
        return ("neutral", EXPERIMENT_OVER) if self._ended else result

    def _praise(self) -> tuple[str, str]:
        return "right", f"✔ That's right. {self.why}".rstrip()

    def _advice(self, typed: str) -> str:
        """Return what to try after this wrong answer, without giving the right one away."""
        accepted = self._accepted()
        if not accepted:
            return "RabbitMQ isn't reporting this yet. Wait a few seconds, then check again."
        if not all(answer.isdecimal() for answer in accepted):
            return f"“{typed}” isn't the right answer. Take another look at {self.title}."
        number = _number_in(typed)
        if not number:
            return "Enter a single whole number."
        size = "a different"
        if all(int(answer) > int(number) for answer in accepted):
            size = "a higher"
        elif all(int(answer) < int(number) for answer in accepted):
            size = "a lower"
        return (
            f"RabbitMQ reports {size} number than {number}. Take another look at {self.title}; its numbers can"
            " lag by about 5 seconds."
        )

    def end(self) -> None:
        """Mark the experiment as over, so that a late answer gets an explanation instead of being marked wrong."""
        self._ended = True

    def _ask(self, login: str = "") -> None:
        """Show the question. A notebook adds a field for the answer and the ``login`` advice."""
        where = f"Open the management UI → {self.title}"
        plain = f"Find out: {self.question}\n  {where}" + (f": {self.address}" if self.address else "")
        link = (
            f'<a href="{html.escape(self.address)}" target="_blank" style="color:inherit; text-decoration:underline">'
            f"{html.escape(where)}</a>"
        )
        title = card("question", f"Find out: {html.escape(self.question)}", link if self.address else where)
        ask(title, plain, lambda: self._widgets(login))

    def _widgets(self, login: str = "") -> list[Any]:
        entry = ipywidgets.Text(
            description="Your answer", placeholder="Your answer", layout={"width": "22em"}
        )
        button = ipywidgets.Button(description="Check")
        result = feedback_area()

        def show_feedback(typed: str, style: str, message: str) -> None:
            if style == "right":
                answers.remember(self.question, typed)
            saved = answers.markup(self.question, f"Your answer: {typed}\n{message}")
            result.value = card(style, "", html_lines(message)) + saved

        def check(_: object) -> None:
            if entry.value.strip():
                show_feedback(entry.value, *self._judged(entry.value))

        # The broker's numbers change, so only an answer that was right is kept, and it isn't checked again.
        right_answer = answers.recall(self.question)
        if right_answer is not None:
            show_feedback(right_answer, *self._praise())
        button.on_click(check)
        entry.observe(check, "value")  # after Enter, or when the field loses the focus
        entry.continuous_update = False
        widgets = [ipywidgets.HBox([entry, button], layout={"margin": ".3em 0 .3em 1em"}), result]
        if login:
            widgets.insert(0, ipywidgets.HTML(html.escape(login), layout={"margin": "0 0 0 1em"}))
        return widgets

    def _ipython_display_(self) -> None:
        """Show nothing: a cell that ends with it would show it twice."""

    def __repr__(self) -> str:
        return f"<PageQuestion {self.question!r}>"


def look(
    lab: Lab,
    question: str,
    *,
    at: str,
    answer: Callable[[], object],
    queue: str = "",
    why: str = "",
    hint: str = "",
) -> PageQuestion:
    """Ask the learner to look something up in the management UI, and return without waiting for the answer.

    Args:
        lab: The lab whose broker the learner inspects.
        question: The text of the question.
        at: The page to link to: "overview", "connections", "channels", "exchanges", "queues" or "admin".
        answer: Called each time the learner submits an answer. It queries the broker and returns the answer that is
            correct at that moment: a string, a number, or a collection of acceptable answers.
        queue: With ``at="queues"``, links to the page of this queue instead of the list.
        why: Shown after a correct answer.
        hint: Shown after a wrong answer.

    Returns:
        The question, which has already been displayed.

    Raises:
        UsageError: If ``at`` is not one of the pages above.
    """
    if changes.current.adapted:  # the explanation is about the lab's version of the experiment
        why = ""
    asked = PageQuestion(question, *page(lab, at, queue), answer, why, hint)
    lab.at_end(asked.end)
    login = login_advice(lab.broker, asked.address)
    asked._ask(login)
    if login and in_notebook() and notebook_server.lacks_lab():
        _explain_direct_link(login)
    return asked


def _explain_direct_link(login: str) -> None:
    note = (
        "This Jupyter server hasn't loaded the lab's extensions, so the link only works in a browser on the same"
        " machine. If it doesn't open, skip this question."
    )
    if "ipywidgets" in notebook_server.missing_widgets():  # the advice is part of the widget
        note += f" {login}"
    show_note(note)


def _number_in(text: str) -> str | None:
    """Return the digits of the only number in the text, as in "37 teapots" or "5,000"; None if there isn't just one."""
    number = re.fullmatch(r"\D*?([\d,]{0,20}\d)\D*", text)
    return number[1].replace(",", "") if number else None


def _normalized(value: object) -> str:
    """Return the value as a string without capitals and superfluous spaces."""
    return " ".join(str(value).split()).casefold()
