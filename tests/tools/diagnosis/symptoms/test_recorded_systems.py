"""``labkit loads`` on recordings of broken and healthy systems, from RabbitMQ 3.13, 4.2 and 4.3.

Each system ran in a virtual host of its own name, on a broker with default statistics. Half of them rebuild public bug
reports. The name of every healthy one starts with "healthy".
"""

import functools
import itertools
from types import SimpleNamespace

import pytest
from support.tools.recorded_api import VERSIONS, recording, replay

from labkit.tools.diagnosis.api_readers.reports import QueueId
from labkit.tools.diagnosis.output import rendering, summary
from labkit.tools.diagnosis.symptoms import causes, loss_symptoms
from labkit.tools.diagnosis.symptoms.findings import MAX_CAUSES

pytestmark = pytest.mark.slow  # the tests share replays that take ten seconds each

every_version = pytest.mark.parametrize("version", VERSIONS)

# The system's top finding, whether that is a warning, and its true cause or a part of the cause's summary.
BROKEN = {
    "aio_no_qos": ("too-few-workers", True, "no prefetch limit"),
    "batch_over_prefetch": ("too-few-workers", True, "multiples of 10"),
    "cancelled_holder": ("stranded", True, causes.CANCELED),
    "celery_eta": ("not-acknowledging", None, "countdown"),
    "celery_rate_limit": ("too-few-workers", True, causes.CELERY_RATE_LIMIT),
    "celery_stale_worker": ("rejected", True, loss_symptoms.UNKNOWN_TASK),
    "crash_loop": ("redelivery-loop", True, causes.CRASH),
    "dead_letter_cycle": ("rejected", True, loss_symptoms.ENDLESS_RETRIES),
    "double_ack": ("redelivery-loop", True, causes.CHANNEL_ERROR),
    "error_path_no_ack": ("not-acknowledging", True, causes.SKIPPED_ACK),
    "forgets": ("not-acknowledging", True, causes.SKIPPED_ACK),
    "hoarder": ("hoarding", True, "too high or unlimited"),
    "leaked_consumers": ("consumer-leak", True, causes.LEAKED_CONSUMERS),
    "length_limit": ("dropped", True, "full at 20 messages"),
    "long_ttl_no_workers": ("no-workers", True, causes.WORKER_DOWN),
    "missing_dlx": ("rejected", True, "dead-letter exchange doesn't exist"),
    "overloaded": ("too-few-workers", True, "too few workers"),
    "own_expiration": ("dropped", True, loss_symptoms.OWN_EXPIRATION),
    "republishes": ("republishing", False, "publishing it again"),
    "requeue_loop": ("redelivery-loop", True, "always fails"),
    "ttl_drops": ("dropped", True, "TTL of 5"),
    "uncommitted": ("not-acknowledging", True, causes.UNCOMMITTED),
    "wrong_key": ("unroutable", False, "routing key"),
}


@functools.cache
def watched(version):
    """Return the sampler after the whole recording, and each queue's findings after each sample."""
    history = {}
    for sampler in replay(recording("systems", version)):
        for queue, watch in sampler.watches.items():
            history.setdefault(queue, []).append(watch.findings)
    return SimpleNamespace(sampler=sampler, history=history)


def watch_of(version, system, queue=None):
    return watched(version).sampler.watches[QueueId(system, queue or system)]


@every_version
def test_a_broken_system_shows_its_symptom_with_the_true_cause_first(version):
    for system, (problem, is_warning, cause) in BROKEN.items():
        watch = watch_of(version, system)
        finding = watch.findings[0]
        assert (system, finding.problem, finding.last_seen) == (system, problem, None)
        assert is_warning in (None, finding.warning), system
        assert getattr(cause, "summary", cause) in finding.causes[0].summary, system
        assert watch.verdict.sentence == f"{finding.title}."


@every_version
def test_no_healthy_system_ever_gets_a_warning(version):
    healthy = {
        queue: history
        for queue, history in watched(version).history.items()
        if queue.vhost.startswith("healthy")
    }
    assert len({queue.vhost for queue in healthy}) == 14
    assert [
        (queue, each)
        for queue, history in healthy.items()
        for findings in history
        for each in findings
        if each.warning
    ] == []
    for system in ("bursts", "celery", "polling", "random", "rpc"):
        assert watch_of(version, f"healthy_{system}").verdict.health == "healthy", system
    assert watch_of(version, "healthy_retries", "retry").verdict.health == "delaying"
    recycling = watch_of(version, "healthy_recycling").findings
    assert not any("multiples of" in cause.summary for finding in recycling for cause in finding.causes)
    assert watch_of(version, "healthy_rolling").findings[0].causes[0] == causes.PLANNED_EXIT


@every_version
def test_a_warning_never_disappears_and_has_one_to_three_causes(version):
    for history in watched(version).history.values():
        for earlier, later in itertools.pairwise(history):
            warnings = {finding.problem for finding in earlier if finding.warning}
            assert warnings <= {problem for each in later for problem in (each.problem, *each.covers)}
            assert all(each.warning for each in later if each.problem in warnings and each.last_seen is None)
            assert all(1 <= len(finding.causes) <= MAX_CAUSES for finding in later)


@every_version
def test_the_balance_matches_the_rates_that_the_programs_ran_at(version):
    expiring = watch_of(version, "ttl_drops").balance
    assert abs(expiring.left_otherwise.value - 8 * expiring.seconds) <= expiring.left_otherwise.margin <= 120
    assert abs(expiring.workers_acknowledged - expiring.acknowledged) <= 10
    parked = watch_of(version, "healthy_parking", "held").balance
    assert parked.published == 0
    assert parked.arrived_otherwise == pytest.approx(parked.seconds / 2, abs=5)
    recycled = watch_of(version, "healthy_recycling").balance
    assert recycled.redelivered > 1000
    assert not recycled.left_otherwise.is_likely


@pytest.mark.parametrize("version", ["3.13", "4.2"])  # 4.3 refuses to declare a classic queue with a timeout
def test_the_consumer_timeout_is_named_when_a_worker_loses_its_channel_to_it(version):
    finding = watch_of(version, "ack_timeout").findings[0]
    assert finding.problem in ("no-workers", "not-acknowledging")
    assert "timeout of 10 s" in finding.causes[0].summary or "timeout is 10 s" in finding.evidence


@every_version
def test_a_consumer_timeout_is_only_mentioned_where_it_exists(version):
    summary_text = watch_of(version, "celery_eta").findings[0].causes[0].summary
    assert ("consumer timeout" in summary_text) == (version != "4.3")


@every_version
def test_the_worker_or_client_at_fault_is_named(version):
    assert watch_of(version, "celery_stale_worker").findings[0].workers == ("stale@celery_stale_worker",)
    assert "paused-worker (30)" in watch_of(version, "cancelled_holder").findings[0].evidence


@every_version
def test_an_alarm_is_reported_once_and_a_blocked_worker_is_not_blamed(version):
    *_, sampler = replay(recording("alarm", version))
    assert [(finding.problem, finding.warning) for finding in sampler.watch.findings] == [
        ("blocked", True),
        ("alarm", True),
    ]
    assert sampler.watch.findings[0].workers == ("worker-1", "worker-2")
    text = "\n".join(rendering.text_lines(summary.blocks(sampler), 200))
    assert (len(sampler.watches), text.count("[!] A memory alarm")) == (2, 1)


@every_version
def test_of_fifty_queues_the_two_broken_ones_come_first_after_thirty_seconds(version):
    *_, sampler = replay(recording("systems", version), vhost="fifty_queues", seconds=30.5)
    watches = summary.by_urgency(sampler)
    assert [watch.queue for watch in watches[:2]] == ["fleet.33", "fleet.7"]
    assert [watch.verdict.health for watch in watches] == ["warning"] * 2 + ["healthy"] * 48


@every_version
def test_one_queue_alone_gets_the_same_finding_as_among_all(version):
    for system in ("cancelled_holder", "celery_stale_worker", "missing_dlx"):
        *_, sampler = replay(recording("systems", version), system, system)
        assert sampler.watch.findings[0] == watch_of(version, system).findings[0]
