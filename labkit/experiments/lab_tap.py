"""A tap that belongs to a lab, and knows which connections are a program's."""

from collections.abc import Callable, Iterable
from concurrent import futures

from labkit.base.log import logger
from labkit.management.api_objects import Channel
from labkit.programs.program import Program
from labkit.tap import Tap, TapParameters, TappedConnection


class LabTap(Tap):
    """A tap opened by ``Lab.tap``. Entering it in a ``with`` statement gives you its connection parameters."""

    _marks_connections = True
    loads = False  # True: the broker's metrics are taken for its clients, too
    is_automatic = False  # True: ``Lab.program`` opened it, for one experiment
    # Called once, with the tap, when it is closed.
    on_close: Callable[[LabTap], object] = staticmethod(lambda _: None)

    def __enter__(self) -> TapParameters:  # type: ignore[override]
        return self.parameters

    @property
    def open(self) -> list[TappedConnection]:
        """The connections that are currently open. The list is empty while the tap is closing."""
        try:
            return self.connections
        except TimeoutError, futures.CancelledError, RuntimeError:
            logger.debug("Could not list the tap's connections", exc_info=True)
            return []

    def client_name(self, channel: Channel) -> str | None:
        """Return the recorded name of the client behind one of the API's channels, or None if it isn't this tap's."""
        if channel.tap_id:
            return self._recorder.marked_name(channel.tap_id)
        # The API can list a channel after its connection is gone.
        return self._recorder.recent_consumer(channel.tags)

    def reserve_names(self, names: Iterable[str]) -> None:
        """Keep these names for the lab's programs that have them, whatever the others call their connections."""
        self._recorder.program_names |= frozenset(names)

    def connections_of(self, program: Program) -> list[TappedConnection]:
        """Return this program's open connections."""
        return [one for one in self.open if program.has_process(one.pid) or one.name == program.name]

    def consuming(self, program: Program) -> list[TappedConnection]:
        """Return the open connections on which this program is consuming."""
        return [one for one in self.connections_of(program) if one.consumers]

    def close(self) -> None:
        """Close the tap and every connection that goes through it. It's safe to call this twice."""
        super().close()
        on_close, self.on_close = self.on_close, lambda _: None
        on_close(self)
