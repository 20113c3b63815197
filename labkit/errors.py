"""The errors that the lab raises. Each one says what happened and what to do about it.

If the underlying error came from pika, requests or the operating system, it is available as ``__cause__``.
"""

from labkit.base.typed_commands import as_typed

__all__ = [
    "AccessRefusedError",
    "BrokenProgramError",
    "BrokerDownError",
    "BrokerError",
    "BrokerNotInstalledError",
    "BrokerStartError",
    "BrokerTooOldError",
    "CancelledError",
    "EngineError",
    "ExchangeMissingError",
    "FeatureRefusedError",
    "ForeignQueueError",
    "ImageMissingError",
    "LabError",
    "ManagementError",
    "NotOurBrokerError",
    "PortTakenError",
    "ProgramError",
    "QueueMismatchError",
    "QueueMissingError",
    "ResourceAlarmError",
    "SavedRunError",
    "SetupError",
    "TaskError",
    "UnknownSettingError",
    "UsageError",
    "VirtualHostError",
    "WaitTimeoutError",
]


class LabError(Exception):
    """The base class of all errors that the lab raises.

    Attributes:
        what: A sentence that says what happened.

    Example:
        >>> from labkit import Strategy
        >>> try:
        ...     Strategy(prefech=1)
        ... except LabError as error:
        ...     print(error.what)
        ...     print(error.do)
        Strategy has no setting 'prefech'.
        Did you mean 'prefetch'?
    """

    def __init__(self, what: str, *, do: str = "", **fields: object) -> None:
        """Take a sentence about ``what`` happened, optional advice on what to ``do``, and any subclass fields."""
        super().__init__(what, do)
        self.what = what
        self.do = do
        for name, value in fields.items():
            if not hasattr(type(self), name):
                raise TypeError(f"{type(self).__name__} has no field {name!r}")
            setattr(self, name, value)

    @property
    def do(self) -> str:
        """What to do about the error, with the lab's commands as the user would type them on this system."""
        return as_typed(self._do)

    @do.setter
    def do(self, advice: str) -> None:
        self._do = advice

    def __str__(self) -> str:
        return f"{self.what}\n{self.do}" if self.do else self.what

    def __reduce__(self) -> tuple[object, ...]:
        """Support pickle and copy, which would otherwise call the constructor with ``args``."""
        return _restore, (type(self), self.what, self._do), vars(self)

    def _render_traceback_(self) -> list[str]:
        """Return what notebooks show instead of a traceback. IPython calls this method."""
        return [f"{type(self).__name__}: {self.what}", *([f"→ {self.do}"] if self.do else [])]


def _restore(error_class: type[LabError], what: str, do: str) -> LabError:
    """Create an error without calling its own constructor, since a subclass may take other arguments."""
    error = error_class.__new__(error_class)
    LabError.__init__(error, what, do=do)
    return error


class UsageError(LabError, ValueError):
    """An argument or a setting has an invalid value.

    Attributes:
        field: The name of the argument or setting.
    """

    field = ""


class UnknownSettingError(UsageError, TypeError):
    """There is no setting with the name in ``field``. Like any unexpected keyword argument, this is a ``TypeError``."""


class SetupError(LabError):
    """The lab couldn't create its environment or install a program."""


class BrokerError(LabError):
    """Something went wrong with the broker. Attributes that aren't known are None.

    Attributes:
        queue: The queue involved.
        reply_code: The AMQP reply code or the HTTP status.
        reply_text: The AMQP reply text or the HTTP reason.
        address: The broker's host and port.
        setting: The environment variable to change.
    """

    queue: str | None = None
    reply_code: int | None = None
    reply_text: str | None = None
    address: str | None = None
    setting: str | None = None


class BrokerNotInstalledError(BrokerError):
    """RabbitMQ isn't installed on this machine, and the lab couldn't install it."""


class BrokerTooOldError(BrokerError):
    """This version of RabbitMQ is too old for the lab."""


class BrokerDownError(BrokerError):
    """No AMQP server is responding at the broker's address."""


class BrokerStartError(BrokerError):
    """The broker didn't start. The message includes the last lines of its output."""


class PortTakenError(BrokerError):
    """Another program is listening on a port that the broker or a tap needs."""


class NotOurBrokerError(BrokerError):
    """The broker is remote, so the lab can't start, stop, restart or kill it."""


class AccessRefusedError(BrokerError):
    """The user is unknown, the password is wrong, or a permission is missing."""


class VirtualHostError(BrokerError):
    """The virtual host doesn't exist, is down or has reached its connection limit, or the user has no access to it."""


class ResourceAlarmError(BrokerError):
    """The broker is blocking publishers because it is low on memory or disk space."""


class ForeignQueueError(BrokerError):
    """The queue exists, but the lab didn't create it, and therefore won't use, change or delete it."""


class QueueMismatchError(BrokerError):
    """The queue already exists with different arguments (406 PRECONDITION_FAILED)."""


class QueueMissingError(BrokerError):
    """The queue does not exist (404 NOT_FOUND)."""


class ExchangeMissingError(QueueMissingError):
    """The exchange does not exist (404 NOT_FOUND)."""


class FeatureRefusedError(BrokerError):
    """The broker doesn't allow a deprecated feature."""


class EngineError(BrokerError):
    """Docker isn't installed, isn't running, or denied permission."""


class ImageMissingError(EngineError):
    """The image named in ``compose.yaml`` isn't on this machine and couldn't be downloaded."""


class ManagementError(LabError):
    """A request to the management API failed.

    Attributes:
        url: The URL of the request.
        status: The HTTP status, if there was a response.
        reason: The reason that RabbitMQ gave, if any.
    """

    url: str | None = None
    status: int | None = None
    reason: str | None = None


class WaitTimeoutError(LabError, TimeoutError):
    """The lab timed out while waiting for something.

    Attributes:
        limit: The timeout in seconds, if known.
    """

    limit: float | None = None


class ProgramError(LabError):
    """A program didn't start, or exited too early.

    Attributes:
        name: The name of the program.
        exit_code: Its exit status, or None if it never ran.
        output: The last lines of its output.
    """

    name = ""
    exit_code: int | None = None
    output = ""


class BrokenProgramError(ProgramError, WaitTimeoutError):
    """A program has a bug, such as a forgotten ack, that keeps the experiment from finishing.

    This is also a ``WaitTimeoutError``, because it is raised in place of a timeout that would otherwise follow.
    """


class CancelledError(LabError):
    """Another thread stopped the experiment before it finished."""


class TaskError(LabError, ValueError):
    """A task is invalid.

    Attributes:
        field: The name of the invalid field.
    """

    field = ""


class SavedRunError(LabError):
    """The file isn't a saved run, or it is damaged."""
