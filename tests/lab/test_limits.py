"""What counts towards a quorum queue's delivery limit, on the lab's broker and on others that Docker has."""

import pytest
from support.charts.chart_text import words

from labkit import charts, management
from labkit.brokers.compose_broker import ComposeBroker
from labkit.errors import EngineError, UsageError
from labkit.experiments import stale_resources
from labkit.lab import delivery_limits
from labkit.setup.docker_cli import docker

SECONDS_PER_DOT = 0.1


@pytest.mark.realtime
def test_reject_and_crash_always_count_but_nack_and_timeout_only_before_4_3(lab):
    counts = delivery_limits.matrix(lab, versions=[])
    ((here,),) = ({version for _, version in counts},)
    ends = None if lab.version >= (4, 3) else delivery_limits.DELIVERY_LIMIT + 1
    assert (
        counts[delivery_limits.REJECT, here]
        == counts[delivery_limits.CRASH, here]
        == delivery_limits.DELIVERY_LIMIT + 1
    )
    assert counts[delivery_limits.NACK, here] == ends
    timeout = (delivery_limits.TIMEOUT, here)
    if lab.broker.can_restart or timeout in counts:  # it may be skipped on a broker that the lab doesn't own
        assert counts[timeout] == ends
    with management.of(lab.broker) as api:
        assert api.queues("limits-") == []


def test_another_version_is_started_beside_the_labs_broker_and_deleted_afterwards(lab):
    try:
        ComposeBroker().require_engine()
    except EngineError as error:
        pytest.skip(str(error))
    other = next(
        (
            one
            for one in ("4.3", "4.0")
            if delivery_limits.image(one) and one != delivery_limits.short(lab.version)
        ),
        None,
    )
    if other is None:
        pytest.skip("Docker has no image of another version. Run: docker pull rabbitmq:4.0-management")
    said = []
    counts = delivery_limits.matrix(lab, versions=[other], on_progress=said.append)
    assert counts[delivery_limits.REJECT, other] == 2 and other in said[0]
    assert stale_resources.owner() not in docker("compose", "ls", "--all", "--quiet")


def test_the_chart_says_what_is_redelivered_forever_and_what_was_not_tried():
    counts = {("nack", "4.0"): 2, ("nack", "4.3"): None, ("timeout", "4.3"): None}
    chart = charts.limits(counts)
    assert chart.title == "The delivery limit ignores nack and timeout on RabbitMQ 4.3"
    assert "With nack on RabbitMQ 4.0, the message left the queue after 2 deliveries." in chart.sentence
    assert "With nack on RabbitMQ 4.3, the message kept coming back." in chart.sentence
    assert "not tested" in words(chart)
    with pytest.raises(UsageError):
        charts.limits({})
