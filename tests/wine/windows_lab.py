"""The lab under Wine: a copy of the checkout on drive C:, and a Linux node for it to use."""

import contextlib
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from labkit.base.progress import say
from labkit.brokers import Broker
from labkit.brokers.private_broker import PrivateBroker
from wine import pytest_report
from wine.prefix import Prefix
from wine.windows_program import WindowsProgram

CHECKOUT = "Zoë/my lab"  # on drive C:, with a space and a letter outside ASCII, like many home folders
REPORT = "report.xml"


@dataclass(frozen=True)
class WindowsLab:
    """The copy of the checkout under Wine, and the node that it uses."""

    prefix: Prefix
    broker: Broker

    @property
    def checkout(self) -> Path:
        return self.prefix.drive_c / CHECKOUT

    def labkit(self, *arguments: str, with_broker: bool = True) -> WindowsProgram:
        """Start ``python -m labkit``, which creates or updates the copy's own .venv first."""
        variables = {
            "LABKIT_AMQP_URL": self.broker.amqp_url,
            "LABKIT_MANAGEMENT_URL": self.broker.management_url or "",
            "LABKIT_PROMETHEUS_URL": self.broker.prometheus_url or "",
        }
        return self.prefix.python(
            ["-m", "labkit", *arguments], self.checkout, variables if with_broker else {}
        )

    def test(self, arguments: Sequence[str]) -> tuple[list[pytest_report.Case], int]:
        """Run ``labkit test``, and return the results and the exit status."""
        report = self.checkout / REPORT
        report.unlink(missing_ok=True)
        options = ["-pwine.limits", "-pwine.early_failures", f"--junitxml={REPORT}", "--durations=5"]
        status = self.labkit("test", *options, *arguments).wait()
        return pytest_report.read(report), status


@contextlib.contextmanager
def running(folder: Path) -> Iterator[WindowsLab]:
    """Run Wine and an empty node during the block. The prefix stays in ``folder`` for the next run."""
    with contextlib.ExitStack() as cleanup:
        prefix = Prefix(folder / "prefix")
        cleanup.callback(prefix.shut_down)
        prefix.boot()
        broker = PrivateBroker(root=folder)
        broker.delete(on_progress=lambda _: None)  # the node of a run that was killed
        cleanup.callback(broker.delete, on_progress=lambda _: None)
        broker.start(on_progress=say)
        yield WindowsLab(prefix, broker)
