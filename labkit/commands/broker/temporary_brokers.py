"""Start brokers on which lessons can run unattended, without disturbing the user's own."""

import contextlib
import os
from collections.abc import Iterator, Sequence
from pathlib import Path

from labkit.commands.shared import arguments
lazy from labkit.brokers import ports
lazy from labkit.brokers.private_broker import PrivateBroker


@contextlib.contextmanager
def temporary_brokers(folder: Path, count: int, *, yes: bool) -> Iterator[Sequence[Path | None]]:
    """Start ``count`` private nodes inside ``folder``, and yield the ``LABKIT_HOME`` of each. Delete them afterward.

    If the lab's broker is not a private node, start that instead, and yield ``[None]``.
    """
    with contextlib.ExitStack() as undo:
        if not isinstance(arguments.find_broker(yes=yes), PrivateBroker):
            undo.enter_context(arguments.broker_meanwhile(yes=yes))
            yield [None]
            return
        # These ports are meant for the user's own broker. The nodes here, and the kernels, must choose free ones.
        for variable in [name for name in os.environ if name.startswith(tuple(ports.VARIABLES.values()))]:
            undo.callback(os.environ.__setitem__, variable, os.environ.pop(variable))
        homes = [folder / f"broker-{number}" for number in range(count)]
        for home in homes:
            for cluster in (True, False):  # lesson 09 leaves one
                broker = PrivateBroker(root=home, cluster=cluster)
                undo.callback(broker.delete)
            broker.start(on_progress=lambda _: None)  # for which port it takes
        yield homes
