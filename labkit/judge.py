"""Test a worker program, written in any language, under real faults.

``judge("worker.py")`` runs a series of trials. In each trial, it starts the worker behind a proxy, publishes tasks,
injects a fault (such as ``kill -9``, SIGTERM, a dropped connection or a deleted queue), and reports what happened to
every task. The verdict is based on the traffic between the worker and RabbitMQ. A trial can pass, pass with a warning,
fail, be inconclusive or be skipped.
"""

from labkit.tools.judge.judge import judge
from labkit.tools.judge.judgement import Finding, Judgement
from labkit.tools.judge.trials.catalog import TRIALS as TRIALS
from labkit.tools.judge.verdicts import Verdict

__all__ = ["Finding", "Judgement", "Verdict", "judge"]
