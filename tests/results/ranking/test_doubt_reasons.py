"""Which runs a doubt is about, on which measure, and when there is no reason for one."""

from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, scripted, simulated, took, workload

from labkit.ledger import Kind
from labkit.results.ranking import doubts
from labkit.results.ranking.doubts import Doubt
from labkit.results.ranking.measures import DUPLICATES, TOTAL_TIME
from labkit.results.ranking.verdict import Verdict
from labkit.results.verdict_wording import answer

pytestmark = pytest.mark.quick

SIX = workload(*[1.0] * 6)
CANNOT_TELL = "The lab can't tell which strategy is better"


def said(*results):
    """Return the headline, and what follows it about the doubt."""
    verdict = Verdict(results)
    return [answer.answer(verdict), *filter(None, answer.doubt_details(verdict, verdict.doubt))]


def hit(name, *faults):
    return simulated(name, SIX, 2, about={"faults": list(faults)})


def interrupted(name, outages, reconnects, end, **about):
    """Return a run of one task, with outages from and until these times, after which Ada reconnects."""
    events = [(down, Kind.BROKER_DOWN, None, None) for down, _ in outages]
    events += [(up, Kind.BROKER_UP, None, None) for _, up in outages]
    events += [(down, Kind.DISCONNECTED, None, "Ada") for down, _ in outages]
    events += [(time, Kind.CONNECTED, None, "Ada") for time in reconnects]
    return scripted(name, SIX[:1], [(1, "Ada", end - 1, end - 1, end)], events, **about)


# Runs that aren't comparable


def test_each_fault_is_listed_once_with_the_runs_that_it_hit():
    first = hit("a", fault("pause", "worker-1", 2.0), fault("pause", "worker-1", 2.25))
    second = hit("b", fault("pause", "worker-2", 1.0), fault("pause", "worker-1", 2.125))
    listed = [(record.after, victims) for record, victims in doubts.faults_with_victims([first, second])]
    assert listed == [(1.0, [second]), (2.0, [first, second]), (2.25, [first])]


def test_an_unplanned_loss_of_the_broker_rules_out_a_ranking_of_several_runs():
    results = [hit(name, fault("disconnection")) for name in "ab"]
    assert doubts.incomparability(results) == Doubt("outage", results)
    assert said(*results) == [f"{CANNOT_TELL}, because of a broker outage", "Run the comparison again"]
    assert doubts.incomparability(results[:1]) is None


def test_nobody_leads_on_any_measure_if_a_fault_spared_a_run():
    results = [hit("a", fault("pause", "worker-1")), hit("b")]
    assert (Verdict(results).winners, Verdict(results).doubt) == ([], Doubt("faults", results))
    assert said(*results) == [f"{CANNOT_TELL}, because the runs didn't all experience the same faults"]


def test_only_the_workloads_of_complete_runs_have_to_match():
    six = hit("a")
    five = simulated("b", SIX[:5])
    incomplete = simulated("c", SIX[:4], lost=1)
    assert doubts.incomparability([six, incomplete, five]) == Doubt("workloads", [six, five])
    assert doubts.incomparability([six, incomplete, scripted("empty", [], [])]) is None


@pytest.mark.parametrize(("head_start", "is_fair"), [(1.25, True), (1.75, False)])
def test_head_starts_may_differ_by_as_much_as_total_times_that_tie(head_start, is_fair):
    tasks = workload(1.0, {"cost": 1.0, "delay": 10.0})
    usual = simulated("a", tasks, head_start=1.0)
    early = simulated("b", tasks, head_start=head_start)
    assert doubts.incomparability([usual, early]) == (None if is_fair else Doubt("arrivals", [early, usual]))


def test_a_head_start_is_reported_in_the_workloads_own_time_with_its_remedy():
    tasks = workload(1.0, {"cost": 1.0, "delay": 10.0})
    about = {"speed_up": 2}
    assert said(simulated("a", tasks, about=about), simulated("b", tasks, head_start=3.0, about=about))[
        1:
    ] == [
        "With “b”, the clock started only after tasks had been arriving for 6.0 s",
        "Use publish_first for all of the strategies or for none",
    ]


# Outages


@pytest.mark.parametrize(
    ("outages", "reconnects", "seconds"),
    [
        ([], [], 0),
        ([(0.5, 3)], [4], 3.5),
        ([(2, 3)], [], 1),
        ([(2, 3), (6, 7)], [4, 7.5], 3.5),
        ([(2, 3), (4, 5)], [6], 4),
        ([(8, 12)], [13], 2),
        ([(2, 3), (11, 12)], [4, 13], 2),
    ],
)
def test_the_time_without_the_broker_lasts_until_a_worker_is_back_or_the_run_ends(
    outages, reconnects, seconds
):
    assert doubts.time_without_broker(interrupted("a", outages, reconnects, 10)) == seconds


@pytest.mark.parametrize(("end", "is_doubtful"), [(6.75, True), (7.0, False)])
def test_a_lead_that_a_sooner_reconnection_explains_is_doubtful(end, is_doubtful):
    sooner = interrupted("a", [(1, 2)], [3], 6)
    later = interrupted("b", [(1, 2)], [3.5], end)
    doubt = doubts.uneven_outage([sooner], [later], TOTAL_TIME)
    assert doubt == (Doubt("outage", [sooner, later], TOTAL_TIME) if is_doubtful else None)


def test_a_sooner_reconnection_explains_neither_a_tie_nor_fewer_duplicates():
    sooner = interrupted("a", [(1, 2)], [3], 6)
    tied = interrupted("b", [(1, 2)], [5], 6)
    later = interrupted("c", [(1, 2)], [5], 8)
    assert doubts.uneven_outage([sooner], [tied], TOTAL_TIME) is None
    assert doubts.uneven_outage([sooner], [replace(later, done_twice=1)], DUPLICATES) is None
    assert doubts.uneven_outage([sooner], [tied, later], TOTAL_TIME).results == [sooner, later]


def test_an_outage_that_held_up_both_runs_equally_casts_no_doubt_on_a_lead():
    results = [interrupted("a", [(1, 2)], [3], 6), interrupted("b", [(1, 2)], [3], 8)]
    assert doubts.uneven_outage(results[:1], results, TOTAL_TIME) is None


def test_an_uneven_outage_is_reported_with_the_extra_time_without_the_broker():
    assert said(interrupted("a", [(1, 2)], [3], 6), interrupted("b", [(1, 2)], [5], 8)) == [
        f"{CANNOT_TELL}, because of a broker outage",
        "The total time was 6.0 s with “a” and 8.0 s with “b”, whose workers went 2.0 s longer without the broker",
        "Run the comparison again",
    ]


# Timing errors


def distorted(name, workers=2, fetch=0.0, **about):
    """Return a run of 2 seconds on two workers, plus 8 times the overhead ``fetch``."""
    tasks = workload(*[0.25] * 16)
    return simulated(name, tasks, workers, speeds=[1] * workers, fetch=fetch, about=about)


@pytest.mark.parametrize(("about", "reason"), [({"busy": True}, "busy"), ({"speed_up": 1.5}, "speed-up")])
def test_a_doubt_says_why_the_leaders_are_too_close_to_tell(about, reason):
    calm = distorted("a", **about)
    slowed = distorted("b", fetch=0.0625, **about)
    verdict = Verdict([slowed, distorted("c", 1, **about), calm])
    assert (verdict.winners, verdict.doubt) == ([], Doubt(reason, [slowed, calm], TOTAL_TIME))


def test_several_contenders_are_reported_with_their_range_and_their_lead_over_the_loser():
    slowed = [distorted(name, fetch=0.0625, busy=True) for name in "bc"]
    assert said(distorted("a"), *slowed, distorted("d", 1))[1:] == [
        "The total time was 2.0 s to 2.5 s, but without the overhead, the ranking would be different",
        "“d” lost, with 4.0 s",
        "Try again when the load is lower",
    ]


# The same settings with different results


def test_twins_that_differ_are_reported_with_a_remedy():
    first, second, third = took(2.0, 3.0, 6.0)
    twins = [replace(result, settings={"prefetch": 1}) for result in (first, second)]
    assert said(*twins, third)[1:] == [
        "The total time was 2.0 s with “a” and 3.0 s with “b”",
        "“c” lost, with 6.0 s",
        "Try more tasks, or several rounds with repeat",
    ]


@pytest.mark.parametrize(
    ("about", "are_twins"),
    [
        ({}, True),
        ({"command": ""}, True),
        ({"command": "work"}, False),
        ({"latency": 0.01}, False),
        ({"caveats": ["It used prefetch 5."]}, False),
        ({"queue_arguments": {"tasks": {"x-max-priority": 2}}}, False),
    ],
)
def test_runs_are_twins_only_if_they_were_set_up_alike(about, are_twins):
    settings = {"strategy": {"prefetch": 1}}
    fast = took(2.0, about=settings | about)[0]
    slow = took(3.0, about=settings)[0]
    doubt = doubts.inconsistency([fast], [slow], TOTAL_TIME)
    assert doubt == (Doubt("chance", (fast, slow), TOTAL_TIME) if are_twins else None)


def test_twins_that_tie_raise_no_doubt():
    results = took(2.0, 2.05, settings={"prefetch": 1}).results
    assert doubts.inconsistency(results, results, TOTAL_TIME) is None
