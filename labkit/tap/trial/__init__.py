"""Run other people's code under observation. The judge uses this for programs, and the exercises for functions.

``queues`` has tasks for the code, ``start_tap`` puts a proxy between it and RabbitMQ, and ``wire_log`` has what the two
said to each other, which is the only evidence.
"""

from labkit.tap.trial.queues import TrialQueues, publish
from labkit.tap.trial.tap import start_tap
from labkit.tap.trial.wire_log import WireLog

__all__ = ["TrialQueues", "WireLog", "publish", "start_tap"]
