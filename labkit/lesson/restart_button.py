"""Offer to restart RabbitMQ below a cell that failed while the lab's own broker was down."""

from http import HTTPStatus
from typing import Any

lazy import ipywidgets

from labkit.base.log import ignoring
from labkit.base.notebook import edit_tracebacks, interrupted, show_widget
from labkit.base.notebook_server import missing_widgets
from labkit.brokers.local_broker import LocalBroker
from labkit.errors import BrokerDownError, LabError, ManagementError
from labkit.lab import Lab, open_labs
from labkit.lesson.asking import feedback_area, question_box
from labkit.lesson.cards import card, html_lines

LABEL = "Restart RabbitMQ"
RESTARTING = "RabbitMQ is restarting…"
DOWN = "RabbitMQ isn't running."
IN_PROGRESS = (
    "RabbitMQ is being restarted or stopped, for example by another notebook. Wait a few seconds, and then run this"
    " cell again."
)
CONNECTION_FORCED = 320  # the reply code with which a stopping broker closes its connections
BACK = "RabbitMQ is back. Run this cell again, or start from the cell where its experiment begins."


class RestartButton:
    """A button with a status line, as a ``widget``. The slide show reads its state from ``data-labkit-broker``."""

    def __init__(self, lab: Lab) -> None:
        self._lab = lab
        self._status = feedback_area()
        layout = {"width": "max-content", "height": "auto", "padding": ".3em 1em"}
        self._button = ipywidgets.Button(description=LABEL, button_style="primary", layout=layout)
        self._button.on_click(lambda _: self._restart())
        self.widget = question_box([self._status, self._button])
        self._show("down", DOWN)

    def _show(self, state: str, text: str) -> None:
        self._button.disabled = state != "down"
        markup = card("right" if state == "up" else "hint", "", html_lines(text))
        self._status.value = f'<div data-labkit-broker="{state}">{markup}</div>'

    def _restart(self) -> None:
        if _is_starting_or_stopping(self._lab):
            self._show("down", IN_PROGRESS)
            return
        self._show("restarting", RESTARTING)
        try:
            # If the broker has come back in the meantime, another experiment may be using it.
            if not self._lab.broker.running():
                self._lab.restart_broker()
                self._lab.abandon()
        except LabError as error:
            self._show("down", str(error))
        else:
            self._show("up", BACK)


def _is_starting_or_stopping(lab: Lab) -> bool:
    with ignoring(LabError):
        return isinstance(lab.broker, LocalBroker) and lab.broker.is_starting_or_stopping()
    return False


def _failed_during_restart(error: BaseException) -> bool:
    """Return True if a cell with this error failed while a lab's broker was being restarted or stopped."""
    if interrupted(error):
        return False
    labs: list[Lab] = open_labs.labs()
    for lab in filter(_is_starting_or_stopping, labs):
        # Opening a lab also counts as starting the broker, so there must be a sign of an outage, too.
        with ignoring(LabError):
            if _shows_outage(error) or not lab.broker.running():
                return True
    return False


def _shows_outage(error: BaseException) -> bool:
    if isinstance(error, ManagementError):
        return error.status is None or error.status >= HTTPStatus.INTERNAL_SERVER_ERROR
    return isinstance(error, BrokerDownError) or getattr(error, "reply_code", None) == CONNECTION_FORCED


def _lab_to_restart(error: BaseException | None) -> Lab | None:
    """Return the lab for which a cell with this error gets the button, or None."""
    if error is None or interrupted(error):
        return None
    labs: list[Lab] = open_labs.labs()
    for lab in labs:
        if _is_starting_or_stopping(lab):
            continue
        with ignoring(LabError):
            if lab.broker.can_restart and not lab.broker.running() and "ipywidgets" not in missing_widgets():
                return lab
    return None


def offer_restarts(shell: Any) -> None:
    """Show the button in this kernel from now on, in place of the advice to use a terminal."""

    def adjust_advice(error: BaseException, lines: list[str]) -> list[str]:
        if _failed_during_restart(error):
            if isinstance(error, LabError) and _shows_outage(error):
                lines = lines[:1]
            return [*lines, f"→ {IN_PROGRESS}"]
        if isinstance(error, (BrokerDownError, ManagementError)) and _lab_to_restart(error):
            return lines[:1]
        return lines

    def after_cell(result: Any) -> None:
        lab = _lab_to_restart(result.error_in_exec or result.error_before_exec)
        if lab is not None:
            saved = "RabbitMQ wasn't running when this cell failed."
            show_widget(RestartButton(lab).widget, saved, html_lines(saved), uses_anywidget=False)

    edit_tracebacks(adjust_advice)
    shell.events.register("post_run_cell", after_cell)
