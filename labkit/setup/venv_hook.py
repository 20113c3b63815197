"""Give any program that runs in the lab's ``.venv`` the broker's address when it asks for ``AMQP_URL``.

An editor's terminal doesn't have the variable, and a file with the address would hold the password and go stale when
the port changes. So the address is looked up when a program first reads it.

``venv_files`` copies this module into ``.venv``, where every start of Python imports it. That's why it imports only
what Python has already loaded, and never ``labkit``, which a program may want from another checkout.

The lookup covers all of ``VARIABLES``, and works only when a Python program reads the variable by name. A program
that only tests for it, or copies the whole environment, needs ``labkit shell``.

A program that ignores ``AMQP_URL`` usually logs in as guest. If it crashes because that's refused, it gets advice.
"""

import atexit
import os
import sys

VARIABLES = ("AMQP_URL", "MANAGEMENT_URL", "PROMETHEUS_URL")
LOOKUP_MODULE = "labkit.commands.broker.broker_variables"
PRINT_ADVICE = "from labkit.brokers.guest_password import GUEST_ADVICE; print(GUEST_ADVICE)"


class NoBrokerError(KeyError):
    """A variable isn't set, and the lab has no broker to fill it in."""

    def __str__(self) -> str:
        return f"{self.args[0]} isn't set. {self.args[1]}"


class LabEnviron(os._Environ[str]):
    """``os.environ`` with defaults for ``VARIABLES``, which apply only as long as ``AMQP_URL`` isn't set."""

    def __getitem__(self, key: str) -> str:
        if key in VARIABLES and key not in self and "AMQP_URL" not in self:
            for name, value in _look_up(key).items():
                self.setdefault(name, value)
        return super().__getitem__(key)

    # Programs and python-dotenv use these two before they set a value of their own, so neither looks anything up.

    def __contains__(self, key: object) -> bool:
        try:
            super().__getitem__(key)  # type: ignore[index]
        except KeyError:
            return False
        return True

    def setdefault(self, key: str, value: str) -> str:
        if key not in self:
            self[key] = value
        return self[key]


def install() -> None:
    """Add the defaults to ``os.environ``, unless the user has chosen a broker."""
    atexit.unregister(_explain_crash)  # both labkit.pth and sitecustomize.py get here
    atexit.register(_explain_crash)
    if "AMQP_URL" not in os.environ:
        os.environ.__class__ = LabEnviron


def _explain_crash() -> None:
    if "Login was refused" in repr(getattr(sys, "last_exc", None)):
        import subprocess

        subprocess.run(
            [sys.executable, "-I", "-c", PRINT_ADVICE], stdin=subprocess.DEVNULL, stdout=sys.__stderr__
        )


def _look_up(key: str) -> dict[str, str]:
    """Return the variables for the lab's broker. Raises NoBrokerError for ``key`` if there is none."""
    import json
    import subprocess

    # In a separate, isolated process, because a learner's folder may have files named like the modules that it imports.
    command = [sys.executable, "-I", "-m", LOOKUP_MODULE]
    lookup = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True)
    if lookup.returncode != 0:
        reason = lookup.stderr.decode("utf-8", "replace").strip()
        raise NoBrokerError(key, reason)
    variables: dict[str, str] = json.loads(lookup.stdout.splitlines()[-1])
    return variables
