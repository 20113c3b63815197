"""Test a worker program, written in any language, under real faults.

``judge("worker.py")`` runs a series of trials. In each trial, it starts the worker behind a proxy, publishes tasks,
injects a fault (such as ``kill -9``, SIGTERM, a dropped connection or a deleted queue), and reports what happened to
every task. The verdict is based on the traffic between the worker and RabbitMQ. A trial can pass, pass with a warning,
fail, be inconclusive or be skipped.
"""

from labkit.judge.judge import judge
from labkit.judge.judgement import Finding, Judgement
from labkit.judge.trials import TRIALS
from labkit.judge.verdicts import Verdict

__all__ = ["TRIALS", "Finding", "Judgement", "Verdict", "judge"]
