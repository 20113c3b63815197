"""How long nobody led a queue, and who did before and after, from a run's figures."""

import re

import pytest
from matplotlib.text import Text
from support.base.error_messages import explains

from labkit import charts
from labkit.errors import UsageError
from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action, LabAction
from labkit.loads import Loads, Sample
from labkit.results.failover import Failover, LeaderTerm
from labkit.results.one_run.run import Run

pytestmark = pytest.mark.quick


def led(*samples, confirms=(1.0, 2.0, 5.0, 6.0)):
    """Return a run with confirms at these seconds; ``samples`` are time, leader, term and index."""
    rows = [(at, kind, str(at), None, None) for at in confirms for kind in (Kind.PUBLISHED, Kind.CONFIRMED)]
    ledger = Ledger.from_events(rows)
    found = [Sample(at, (), 0, 0, node, term, index) for at, node, term, index in samples]
    return Run("failover", ledger, Loads(samples=found))


def test_the_gap_is_the_longest_time_without_a_confirm():
    found = Failover.of(led())
    assert (found.began, found.ended, found.gap) == (2.0, 5.0, 3.0)


def test_a_longer_pause_before_the_leader_changed_is_not_the_gap():
    found = Failover.of(led((0.5, "b", 1, 5), (7.5, "c", 2, 12)))
    assert (found.began, found.ended) == (5.0, 6.0)


def test_the_gap_follows_the_kill_even_if_the_new_leader_is_reported_late():
    run = led((0.5, "b", 1, 5), (8.5, "c", 2, 12), confirms=(1.0, 2.0, 5.0, 6.0, 7.0, 8.0, 9.0))
    assert Failover.of(run).gap == 1.0
    run.ledger.actions = (LabAction(1.9, Action.KILL_NODE),)
    failover = Failover.of(run)
    assert (failover.began, failover.ended, failover.terms[1].since) == (2.0, 5.0, 5.0)


def test_each_leader_has_its_term_and_how_far_the_log_was_committed():
    run = led((0.5, "b", 1, 5), (1.5, "b", 1, 9), (3.0, "", 0, 0), (5.5, "c", 2, 12), (6.0, "c", 2, 20))
    before, after = Failover.of(run).terms
    assert (before.node, before.term, before.committed) == ("b", 1, 9)
    assert (after.node, after.term, after.committed, after.since) == ("c", 2, 20, 5.0)


def test_the_chart_names_the_leaders_without_their_raft_numbers():
    chart = charts.failover(led((0.5, "b", 1, 616), (5.5, "c", 2, 987)))
    shown = [text.get_text() for text in chart.figure.findobj(Text)]
    assert {"node b", "node c"} <= set(shown)
    assert not re.search("term|index|616|987", " ".join([*shown, chart.sentence]))


def test_the_chart_reports_no_failover_if_the_leader_stayed():
    chart = charts.failover(led((0.5, "b", 1, 5), (5.5, "b", 1, 12)))
    shown = " ".join(text.get_text() for text in chart.figure.findobj(Text))
    assert "Node b stayed the leader" in shown
    assert "stopped" not in shown


def test_a_sample_of_the_next_term_does_not_count_for_the_old_leader():
    run = led((0.5, "b", 1, 5), (1.5, "b", 2, 9), (5.5, "c", 2, 12))
    assert [(reign.term, reign.committed) for reign in Failover.of(run).terms] == [(1, 5), (2, 12)]


def test_leaders_are_known_without_a_raft_term():
    run = led((0.5, "b", 0, 0), (5.5, "c", 0, 0))
    assert "The leader was node b, then node c." in charts.failover(run).sentence


@pytest.mark.parametrize("confirms", [(), (1.0,)])
def test_a_run_with_fewer_than_two_confirms_is_refused(confirms):
    with pytest.raises(UsageError, match="confirmed") as error:
        Failover.of(led(confirms=confirms))
    assert explains(error.value) and "publisher confirms" in error.value.do


def test_two_confirms_are_enough():
    assert Failover.of(led(confirms=(1.0, 4.0))).gap == 3.0


@pytest.mark.parametrize(
    ("reported", "gap"),
    [(10.0, (7.0, 9.0)), (10.5, (10.0, 15.0)), (16.9, (10.0, 15.0)), (17.0, (15.0, 18.0))],
)
def test_the_gap_is_the_pause_in_which_the_new_leader_was_reported_or_up_to_two_seconds_earlier(
    reported, gap
):
    run = led((0.5, "b", 1, 5), (reported, "c", 2, 12), confirms=(1.0, 7.0, 9.0, 10.0, 15.0, 18.0))
    failover = Failover.of(run)
    assert (failover.began, failover.ended) == gap


@pytest.mark.parametrize("other_change", [2.0, 7.0])
def test_only_the_leader_that_ended_the_gap_leads_from_the_first_confirm(other_change):
    first, second = sorted([4.0, other_change])
    run = led((0.5, "a", 1, 5), (first, "b", 2, 9), (second, "c", 3, 12))
    assert [term.since for term in Failover.of(run).terms] == [0.5, *sorted([5.0, other_change])]


def test_a_leader_without_a_raft_term_has_no_log_position_either():
    assert Failover.of(led((0.5, "b", 0, 7))).terms == (LeaderTerm(0.5, "b"),)


def test_a_leader_without_a_term_does_not_hide_the_next_term_from_its_predecessor():
    run = led((0.2, "a", 1, 5), (0.4, "a", 3, 9), (0.6, "b", 0, 0), (5.5, "c", 3, 12))
    assert [term.term for term in Failover.of(run).terms] == [1, 0, 3]


def test_the_same_run_always_gives_the_same_failover():
    run = led((0.5, "b", 1, 5), (5.5, "c", 2, 12))
    assert len({Failover.of(run), Failover.of(run)}) == 1
