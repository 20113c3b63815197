"""Define what the hands-on panel offers: its tasks, its settings, and its two editions."""

from dataclasses import dataclass
from typing import Any

from labkit.clients.worker_settings import Ack
from labkit.lab import Lab
from labkit.panels.experiment import NAMES, Control, Measurement, PanelExperiment, emails

QUEUE = "hands-on"
SECONDS_PER_DOT = 0.5
SHORT = 2  # dots
LONG = 8
# The costs that each button publishes. With two workers, round-robin gives all of a burst's long tasks to the same one.
BATCHES = {"short": (SHORT,), "long": (LONG,), "burst": (LONG, SHORT) * 4}
MAX_UNFINISHED = 64  # tasks


@dataclass(frozen=True)
class Setup:
    """The current position of the panel's switches."""

    prefetch: int | None = None
    ack: Ack = "manual"
    durable: bool = True
    persistent: bool = True


SWITCHES = (
    Control("prefetch", "Prefetch", {1: "1", 3: "3", None: "no limit"}, Setup.prefetch),
    Control("ack", "Acks", {"manual": "manual", "automatic": "auto-ack"}, Setup.ack),
    Control("durable", "Queue", {True: "durable", False: "non-durable"}, Setup.durable),
    Control("persistent", "Messages", {True: "persistent", False: "transient"}, Setup.persistent),
)


def switch_value(name: str, label: str) -> Any:
    """Return the value that a switch has in the position with this label. Raises KeyError if there is none."""
    return {switch.name: switch for switch in SWITCHES}[name].value_of(label)


@dataclass(frozen=True)
class Edition:
    """One version of the panel. Only an ``advanced`` one has the switches and can restart the broker."""

    names: tuple[str, ...]  # of the possible workers
    first_workers: int
    setup: Setup
    advanced: bool
    questions: tuple[str, ...]

    @property
    def demonstration(self) -> PanelExperiment:
        """A click on Burst as an experiment, which can be recorded for readers without a kernel."""
        return PanelExperiment((), self.questions, self._burst, shows_load=True)

    def _burst(self, lab: Lab) -> Measurement:
        names = self.names[: self.first_workers]
        lab.queue(QUEUE)
        lab.workers(
            len(names), QUEUE, names=names, prefetch=self.setup.prefetch, seconds_per_dot=SECONDS_PER_DOT
        )
        run = lab.run(emails(BATCHES["burst"]), QUEUE)
        done = f"{run.counts.done} of {run.counts.total}"
        return Measurement(f"This run shows one click on Burst. {run.explain()}", f"{done} done", run)


# With prefetch 1, the backlog stays in the queue, which is the only place that lesson 00 has introduced.
FIRST_STEPS = Edition(
    names=NAMES[:1],
    first_workers=1,
    setup=Setup(prefetch=1),
    advanced=False,
    questions=(
        "Publish a burst. Where do the tasks wait while Ada is busy?",
        "Publish a long task. When does its outline disappear from the queue?",
        "How fast can you publish short tasks before the queue starts to grow?",
        "Kill Ada in the middle of a long task, and then start her again. What happens to that task?",
    ),
)
EVERYTHING = Edition(
    names=NAMES,
    first_workers=2,
    setup=Setup(),
    advanced=True,
    questions=(
        "Publish a burst with no prefetch limit, and another with prefetch 1. When is a worker idle?",
        "Kill a busy worker, once with manual acknowledgements and once with auto-ack. Where do its tasks go?",
        "Which combination of queue and messages survives a restart?",
    ),
)
