"""Tell a mistake in a command's arguments, which exits with status 2, from a failure, which exits with 1."""

import contextlib
from collections.abc import Iterator

from labkit.errors import TaskError, UsageError


class InvalidArgumentsError(UsageError):
    """The command can't run with these arguments, or with the files that they name."""


@contextlib.contextmanager
def blaming_arguments() -> Iterator[None]:
    """Raise InvalidArgumentsError for any value that the block refuses."""
    try:
        yield
    except (UsageError, TaskError) as error:
        raise InvalidArgumentsError(error.what, do=error.do, field=error.field) from error
