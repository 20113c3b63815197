"""The judge: try any worker program, in any language, under real faults, and give a verdict with its evidence.

``judge("worker.py")`` starts the program for each trial behind a tap, gives it tasks, causes a fault (``kill -9``,
SIGTERM, a cut connection, a deleted queue), and says what happened to every task. The evidence is only what passed
between the program and RabbitMQ. The verdicts are passed, warning, failed, not shown and left out.
"""

from labkit.judge.judge import judge
from labkit.judge.judgement import Finding, Judgement
from labkit.judge.trials import TRIALS
from labkit.judge.verdicts import Verdict

__all__ = ["TRIALS", "Finding", "Judgement", "Verdict", "judge"]
