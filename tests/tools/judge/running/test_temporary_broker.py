"""The judge restarts a broker of its own, and leaves nothing of it behind."""

from pathlib import Path

import pytest

from labkit import brokers
from labkit.brokers.private_broker import PrivateBroker
from labkit.experiments import stale_resources
from labkit.judge import Verdict, judge
from labkit.tools.judge.running.temporary_broker import FOLDER

WORKER = Path(__file__).parents[1] / "workers" / "main_thread.py"


def test_the_restart_trial_leaves_the_labs_broker_alone(broker, monkeypatch):
    if not isinstance(broker, PrivateBroker):
        pytest.skip("The lab's broker isn't a private node.")
    monkeypatch.setenv("LABKIT_AMQP_PORT", str(broker.parameters("port").port))
    homes = broker.directory.parent / FOLDER
    # The same process ID with another start time stands for a judge that was killed.
    (homes / f"{stale_resources.owner()}0+killed").mkdir(parents=True)
    with brokers.connect(broker.parameters("bystander", heartbeat=0)) as connection:
        channel = connection.channel()
        queue = channel.queue_declare("", exclusive=True).method.queue
        channel.confirm_delivery()
        channel.basic_publish("", queue, b"transient")
        (finding,) = judge(WORKER, ["restart"], broker=broker, on_progress=str).findings
        assert finding.verdict is Verdict.PASSED and finding.evidence["redelivered"] >= 1, finding
        assert channel.queue_declare(queue, passive=True).method.message_count == 1
    assert list(homes.glob(f"{stale_resources.owner()}*")) == []
