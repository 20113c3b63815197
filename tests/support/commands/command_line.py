"""``labkit`` in the test's own process, which costs a hundredth of another one."""

import signal

from labkit.commands import cli


def labkit_here(*arguments):
    """Run the command; return its exit status. What it prints is in ``capsys``."""
    names = [name for name in ("SIGTERM", "SIGHUP") if hasattr(signal, name)]
    before = {name: signal.getsignal(getattr(signal, name)) for name in names}
    try:
        return cli.main(arguments)
    except SystemExit as usage:
        return usage.code
    finally:
        for name, handler in before.items():
            signal.signal(getattr(signal, name), handler)
