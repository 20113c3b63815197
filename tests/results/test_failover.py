"""How long nobody led a queue, and who did before and after, from a run's figures."""

import pytest

from labkit import charts
from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger
from labkit.loads import Loads, Sample
from labkit.results.failover import Failover
from labkit.results.run import Run

pytestmark = pytest.mark.quick


def led(*samples):
    """A run that is confirmed at 1, 2, 5 and 6 s; ``samples`` are time, leader, term and index."""
    rows = [
        (at, kind, str(at), None, None)
        for at in (1.0, 2.0, 5.0, 6.0)
        for kind in (Kind.PUBLISHED, Kind.CONFIRMED)
    ]
    ledger = Ledger.from_events(rows)
    found = [Sample(at, (), 0, 0, node, term, index) for at, node, term, index in samples]
    return Run("failover", ledger, Loads(samples=found))


def test_the_gap_is_the_longest_time_without_a_confirm():
    found = Failover.of(led())
    assert (found.began, found.ended, found.gap) == (2.0, 5.0, 3.0)


def test_a_longer_pause_before_the_leader_changed_is_not_the_gap():
    found = Failover.of(led((0.5, "b", 1, 5), (7.5, "c", 2, 12)))
    assert (found.began, found.ended) == (5.0, 6.0)


def test_each_leader_has_its_term_and_how_far_the_log_was_committed():
    run = led((0.5, "b", 1, 5), (1.5, "b", 1, 9), (3.0, "", 0, 0), (5.5, "c", 2, 12), (6.0, "c", 2, 20))
    before, after = Failover.of(run).reigns
    assert (before.node, before.term, before.committed) == ("b", 1, 9)
    assert (after.node, after.term, after.committed, after.since) == ("c", 2, 20, 5.0)
    assert "b (term 1, index 9), then c (term 2, index 20)" in charts.failover(run).sentence


def test_a_sample_of_the_next_term_does_not_count_for_the_old_leader():
    run = led((0.5, "b", 1, 5), (1.5, "b", 2, 9), (5.5, "c", 2, 12))
    assert [(reign.term, reign.committed) for reign in Failover.of(run).reigns] == [(1, 5), (2, 12)]


def test_leaders_are_known_without_a_raft_term():
    run = led((0.5, "b", 0, 0), (5.5, "c", 0, 0))
    assert "The leader was b, then c." in charts.failover(run).sentence


def test_a_run_without_confirms_is_refused():
    with pytest.raises(UsageError, match="confirmed"):
        Failover.of(Run("nothing", Ledger()))
