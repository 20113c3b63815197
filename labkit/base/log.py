"""The ``labkit`` logger, which shows the exceptions that the lab deliberately ignores. Standard library only.

Set ``LABKIT_DEBUG=1`` to print its messages to stderr, or configure it like any other logger.
"""

import contextlib
import logging
import os
from types import TracebackType

from labkit.base.redaction import hide_url_passwords

SWITCH = "LABKIT_DEBUG"  # the environment variable
_FORMAT = "%(asctime)s %(name)s %(levelname)s [%(threadName)s] %(message)s"

logger = logging.getLogger("labkit")


class ignoring(contextlib.suppress):
    """Like ``contextlib.suppress``, but log the exception and its traceback at debug level."""

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> bool:
        ignored = super().__exit__(kind, error, traceback)
        if ignored:
            logger.debug("Ignored %s", type(error).__name__, exc_info=error)
        return ignored


class _PasswordHidingFormatter(logging.Formatter):
    """Hides the passwords in URLs, which other packages' exceptions may quote."""

    def format(self, record: logging.LogRecord) -> str:
        return hide_url_passwords(super().format(record))


def _print_debug_messages() -> None:
    handler = logging.StreamHandler()
    handler.setFormatter(_PasswordHidingFormatter(_FORMAT))
    logger.addHandler(handler)
    logger.setLevel(logging.DEBUG)
    logger.propagate = False  # a handler on the root logger would print everything again, passwords included


if os.environ.get(SWITCH, "0") not in ("", "0"):
    _print_debug_messages()
