"""Which strategies and measures a ranking contrasts, and which of its sentences a short verdict may leave out."""

import copy
from dataclasses import replace

import pytest
from support.results.simulated_runs import scripted, simulated, took, uneven, workload

from labkit.results.ranking.measures import (
    DROPPED,
    DUPLICATES,
    FINISH_MEAN,
    LONGEST_WAIT,
    OUT_OF_ORDER,
    TOTAL_TIME,
)
from labkit.results.ranking.verdict import TradeOff, Verdict
from labkit.results.verdict_causes import timing_causes
from labkit.results.verdict_wording import ranking_text
from labkit.results.verdict_wording.answer import Answer, Lead, answer_of, close_rivals, compromise, large_gap
from labkit.results.verdict_wording.word_budget import Priority, Sentence

pytestmark = pytest.mark.quick

RANDOM = {"random_workload": True}
PAIR = workload(1.0, 1.0)
ONE_KEY = workload(*[{"cost": 1.0, "key": "account"}] * 3)
CLASSES = workload({"cost": 0.5, "task_class": "short"}, *[{"cost": 1.0, "task_class": "long"}] * 2)
AVERAGE = "average time from publishing to finishing"


def timed(name, *spans, tasks=PAIR, **about):
    """Return a run without overhead, in which each task has its own worker, and starts and ends at these times."""
    attempts = [
        (number, f"worker-{number}", start, start, end) for number, (start, end) in enumerate(spans, 1)
    ]
    return scripted(name, tasks, attempts, simulated=True, **about)


def ordered(name, *ends, **about):
    return timed(name, *[(0, end) for end in ends], tasks=ONE_KEY, focus="order", **about)


def by_class(name, short_wait, total, long_wait=0, **about):
    spans = [(short_wait, short_wait + 0.5), (0, total), (long_wait, total)]
    return timed(name, *spans, tasks=CLASSES, **about)


def said(*results):
    """Return the ranking's sentences, apart from its cause."""
    sentences = ranking_text.sentences(Verdict(results))
    return [sentence for sentence in sentences if sentence.text and sentence.priority != Priority.CAUSE]


def texts(*results):
    return [sentence.text for sentence in said(*results)]


# Wins


@pytest.mark.parametrize(
    ("about", "gist"), [({}, "“a” did best"), (RANDOM, "“a” did best, which may be chance")]
)
def test_the_short_form_of_a_win_keeps_the_warning_about_chance(about, gist):
    (finding,) = said(*took(2.0, 2.4, about=about))
    caveat = "; the difference may be chance" if about else ""
    assert finding == Sentence(f"“a” finished first, in 2.0 s; “b” took 2.4 s{caveat}", gist=gist)


def test_a_narrow_lead_over_other_strategies_is_added_to_a_clear_one():
    assert texts(*took(6.0, 2.0, 2.4, 2.5, about=RANDOM)) == [
        "“b” finished first, in 2.0 s; “a” took 6.0 s; the lead over “c” and “d” may be chance"
    ]


def test_only_a_sole_close_rival_is_qualified_in_its_own_clause():
    slow = timed("x", (0, 30), (0, 30), **RANDOM)
    winner = timed("a", (0, 5), (0, 5))
    waiting = timed("b", (2, 5), (0, 5))
    assert texts(slow, winner, waiting, timed("c", (0, 6), (0, 6), **RANDOM)) == [
        "“a” finished first, in 5.0 s, and beat “b” on the longest wait; “x” took 30 s; the lead over “c” may be chance"
    ]


@pytest.mark.parametrize(("count", "subject"), [(2, "“b” and “c”"), (3, "3 strategies"), (6, "6 strategies")])
def test_winners_are_named_in_the_headline_or_after_it_unless_there_are_too_many(count, subject):
    finding, *others = said(*took(3.0, *[2.0] * count))
    assert finding.text == f"{subject} tied for first, taking about 2.0 s; “a” took 3.0 s"
    assert others == (
        [Sentence("The tie is between “b”, “c” and “d”", Priority.CONTEXT)] if count == 3 else []
    )


def test_a_lead_over_the_runner_up_is_credited_only_to_the_winner_that_has_it():
    waits = {"a": 2.0, "b": 2.125, "c": 2.25}
    results = [timed(name, (wait, 5), (0, 5)) for name, wait in waits.items()]
    assert texts(timed("x", (2, 10), (0, 10)), *results) == [
        "“a” and “b” tied for first, taking about 5.0 s, and “a” beat “c” on the longest wait; “x” took 10 s"
    ]


@pytest.mark.parametrize(("duplicates", "word"), [(0, "no"), (1, "fewer")])
def test_a_win_on_duplicates_has_no_cause_and_does_not_reassure(duplicates, word):
    first, second = took(2.0, 2.0, about={"focus": "safety"})
    verdict = Verdict([replace(first, done_twice=duplicates), replace(second, done_twice=6)])
    sentences = [sentence.text for sentence in ranking_text.sentences(verdict) if sentence.text]
    assert sentences == [f"“a” did best, with {word} duplicates"]


def test_a_win_on_safety_first_says_that_nothing_was_lost():
    results = took(2.0, 3.0, about={"focus": "safety"}).results
    finding = "“a” finished first, in 2.0 s; “b” took 3.0 s"
    assert texts(*results) == [f"Nothing was lost. {finding}"]
    assert texts(*results, replace(results[0], name="c", done=5)) == [finding]


def test_several_strategies_can_win_by_keeping_the_order():
    assert texts(ordered("x", 2, 1, 3), ordered("a", 1, 2, 3), ordered("b", 1, 2, 3)) == [
        "“a” and “b” kept every task in order, while “x” finished 1 task out of order"
    ]


def test_winners_with_different_counts_are_each_given_with_their_own():
    tasks = workload(*[{"cost": 1.0, "key": "account"}] * 21)

    def overtaken(name, count):
        spans = [(0, 3)] * count + [(0, 2.99)] * (21 - count)
        return timed(name, *spans, tasks=tasks, focus="order")

    assert texts(overtaken("x", 20), overtaken("a", 1), overtaken("b", 2)) == [
        "“a” finished 1 task out of order and “b” finished 2 tasks out of order, while “x” finished 20 tasks out of"
        " order"
    ]


def test_the_price_of_a_win_names_its_rival_if_the_headline_has_two():
    baseline = by_class("x", 2, 8, long_wait=1)
    winner = by_class("a", 0, 8, long_wait=4)
    price = "With “a”, however, the longest wait for long tasks was 4.0 s instead of 1.0 s"
    assert said(baseline, winner)[1:] == [Sentence(price, Priority.PRICE)]
    assert said(baseline, winner, by_class("b", 0, 10))[1:] == [Sentence(f"{price} with “x”", Priority.PRICE)]


def test_a_win_has_a_cause_unless_some_strategy_missed_tasks():
    worse, better = uneven()
    lead = Lead(TOTAL_TIME, better, worse)
    reason = timing_causes.of_difference(*lead).text()
    assert Sentence(reason, Priority.CAUSE) in ranking_text.sentences(Verdict([worse, better]))
    assert ranking_text.cause(Verdict([worse, better, replace(worse, done=1)]), lead).text == ""


def test_random_runs_lead_with_a_measure_that_chance_cannot_explain():
    def lead(**about):
        return answer_of(Verdict([by_class("a", 0, 2, **about), by_class("b", 0.5, 20, **about)])).measure

    assert lead().noun == "the median wait for short tasks"
    assert lead(**RANDOM) is TOTAL_TIME


def test_the_runner_up_is_the_loser_that_came_closest():
    winner = timed("a", (0, 5), (0, 5))
    closest = timed("c", (2, 5.0625), (0, 5))
    verdict = Verdict([timed("x", (0, 9), (0, 9)), timed("b", (2, 5.125), (0, 5)), closest, winner])
    assert answer_of(verdict).decider == Lead(LONGEST_WAIT, winner, closest)


# Trade-offs


def test_a_trade_off_has_a_short_form_and_the_price_that_a_group_pays():
    baseline = by_class("x", 2, 8)
    leader = by_class("a", 0, 10, long_wait=4)
    assert said(baseline, leader) == [
        Sentence(
            "“a” cut the median wait for short tasks from 2.0 s with “x” to 0 s, but took 10 s overall"
            " instead of 8.0 s",
            gist="No strategy did best on every measure",
        ),
        Sentence("That's a trade-off", gist="That's a trade-off"),
        Sentence(
            "With “a”, however, the longest wait for long tasks was 4.0 s instead of 0 s", Priority.CONTEXT
        ),
    ]
    assert texts(by_class("slowest", 3, 12, long_wait=1), baseline, leader)[-1].endswith(
        "was 4.0 s instead of 1.0 s with “slowest”"
    )


def test_a_trade_off_does_not_state_its_price_twice():
    assert texts(by_class("x", 2, 8), by_class("a", 0, 12))[1:] == ["That's a trade-off"]


@pytest.mark.parametrize(("wait", "total", "is_close"), [(20, 200, False), (6, 50, True), (100, 25, True)])
def test_a_trade_off_may_be_chance_if_either_its_gain_or_its_cost_may_be(wait, total, is_close):
    def run(name, wait, total):
        paced = {"speeds": {"worker-1": 1}, "seconds_per_dot": 2}
        return replace(by_class(name, wait, 1, **RANDOM, **paced), makespan=total)

    results = [run("x", wait, 20), run("a", 0, total)]
    finding = said(*results)[0]
    for text in (finding.text, finding.gist):
        assert text.endswith("; the difference may be chance") is is_close
    assert close_rivals(Verdict(results)) == (results[:1] if is_close else [])


def test_a_trade_off_on_order_says_what_the_rival_got_wrong():
    assert texts(ordered("x", 2, 1, 3), ordered("a", 2, 4, 6)) == [
        "“a” kept every task in order, but took 6.0 s overall instead of 3.0 s with “x”",
        "That's a trade-off: “x” finished 1 task out of order",
    ]


def test_a_trade_off_on_a_count_is_not_measured_against_a_baseline_that_is_no_rival():
    rival = ordered("b", 2, 1, 3)
    leader = ordered("a", 2, 4, 6)
    verdict = Verdict([ordered("x", 4, 2, 6), rival, leader])
    assert answer_of(verdict) == Answer(OUT_OF_ORDER, Lead(OUT_OF_ORDER, leader, rival))


def test_even_slightly_fewer_duplicates_make_a_trade_off_with_the_cleanest_loser():
    results = [
        replace(result, done_twice=count)
        for result, count in zip(took(2.0, 3.0, 4.0), (5, 4, 3), strict=True)
    ]
    verdict = Verdict(results)
    assert (verdict.winners, verdict.trade_off) == (
        [],
        TradeOff(results[2], results[0], DUPLICATES, TOTAL_TIME),
    )
    assert texts(*results) == [
        "“c” had fewer duplicates, but took 4.0 s overall instead of 2.0 s with “a”",
        "That's a trade-off",
    ]


@pytest.mark.parametrize(("times", "counts", "winners"), [((2.0, 3.0), (3, 3), 1), ((2.0, 2.0), (4, 3), 2)])
def test_duplicates_are_no_price_if_they_are_equal_or_the_strategies_tie(times, counts, winners):
    results = [replace(result, done_twice=count) for result, count in zip(took(*times), counts, strict=True)]
    assert Verdict(results).winners == results[:winners]


@pytest.mark.parametrize("about", [{}, RANDOM])
def test_a_trade_off_between_tie_breakers_follows_the_lead_that_both_strategies_have(about):
    baseline = timed("x", (0, 10), (0, 10), **about)
    prompt = timed("a", (0, 5), (0, 5), **about)
    quick = timed("b", (0, 1), (2, 5), **about)
    caveat = "; the difference may be chance" if about else ""
    assert answer_of(Verdict([baseline, prompt, quick])).lead == Lead(TOTAL_TIME, prompt, baseline)
    assert said(baseline, prompt, quick) == [
        Sentence(f"“a” and “b” took about 5.0 s, versus 10 s with “x”{caveat}"),
        Sentence(f"There's a trade-off between the two leaders{caveat}"),
        Sentence(
            f"“a” kept the longest wait to 0 s, versus 2.0 s with “b”, but had an {AVERAGE} of 5.0 s instead of 3.0 s",
            Priority.PRICE,
        ),
    ]


def test_a_trade_off_between_tie_breakers_leads_if_the_baseline_lost_on_nothing_else():
    prompt = timed("a", (0, 5), (0, 5))
    quick = timed("b", (0, 1), (2, 5))
    assert answer_of(Verdict([quick, prompt])).lead == Lead(LONGEST_WAIT, prompt, quick)
    assert answer_of(Verdict([replace(prompt, done_twice=1), quick, prompt])).lead == Lead(
        LONGEST_WAIT, prompt, quick
    )


def test_a_cost_that_dwarfs_the_gain_turns_the_trade_off_around():
    rival = by_class("a", 1, 20)
    leader = by_class("b", 2, 10)
    verdict = Verdict([rival, leader])
    assert verdict.trade_off == TradeOff(leader, rival, TOTAL_TIME, verdict.measures[0])


def test_no_amount_of_time_dwarfs_a_count():
    leader = ordered("a", 2, 4, 60)
    rival = ordered("x", 2, 1, 3)
    assert Verdict([rival, leader]).trade_off == TradeOff(leader, rival, OUT_OF_ORDER, TOTAL_TIME)


def test_the_rival_in_a_trade_off_is_the_baseline_or_else_the_best_of_the_fastest():
    leader = by_class("a", 0, 10)
    rivals = [by_class("b", 1, 8), by_class("c", 3, 6), by_class("d", 2, 6)]
    assert Verdict([*rivals, leader]).trade_off[:2] == (leader, rivals[0])
    assert Verdict([leader, *rivals]).trade_off[:2] == (leader, rivals[2])


def test_the_compromise_with_the_largest_gain_is_named():
    results = [by_class("x", 3, 6), by_class("a", 0, 10), by_class("b", 2, 6), by_class("c", 1, 6)]
    verdict = Verdict(results)
    assert compromise(verdict, verdict.trade_off) is results[3]


def test_the_cost_of_a_trade_off_is_its_least_important_measure():
    tasks = workload(*[1.0] * 20)
    leader = timed("a", *[(0, 1)] * 17, *[(0, 6)] * 3, tasks=tasks, focus="finish")
    rival = timed("b", *[(0, 4)] * 20, tasks=tasks)
    assert Verdict([leader, rival]).trade_off == TradeOff(leader, rival, FINISH_MEAN, TOTAL_TIME)


# Dropping tasks by design


def limited(name, dropped, tasks=None, **about):
    about["queue_arguments"] = {"tasks": {"x-max-length": 2}}
    return simulated(name, tasks or workload(*[1.0] * 8), 1, lost=dropped, about=about)


def test_the_shortest_wait_from_dropping_tasks_is_contrasted_with_the_fewest_drops():
    most = limited("a", 6, **RANDOM)
    fewest = limited("c", 1, **RANDOM)
    verdict = Verdict([limited("b", 3, **RANDOM), most, fewest])
    gain = verdict.shedding.gain
    assert verdict.trade_off == verdict.shedding == TradeOff(most, fewest, gain, DROPPED)
    assert gain.noun == "the 95th-percentile wait"
    assert answer_of(verdict) == Answer(gain, Lead(gain, most, fewest))
    assert close_rivals(verdict) == []


@pytest.mark.parametrize(
    ("focus", "noun"),
    [
        ("finish", f"the {AVERAGE}"),
        ("class", "the median wait for short tasks"),
        ("safety", None),
        ("order", None),
    ],
)
def test_what_dropping_tasks_gains_depends_on_the_focus(focus, noun):
    short = {"cost": 0.5, "task_class": "short", "key": "account"}
    tasks = workload(short, *[1.0] * 4, *[short] * 3)
    shedding = Verdict([limited("a", 0, tasks, focus=focus), limited("b", 6, tasks)]).shedding
    assert (shedding and shedding.gain.noun) == noun


def test_dropping_a_whole_group_does_not_shorten_its_wait():
    tasks = workload(*[1.0] * 4, {"cost": 0.5, "task_class": "short"})
    assert Verdict([limited("a", 0, tasks), limited("b", 1, tasks)]).shedding is None


def test_dropping_tasks_is_no_trade_off_next_to_duplicates_or_accidental_losses():
    complete = limited("a", 0)
    dropping = limited("b", 5)
    assert Verdict([replace(complete, done_twice=1), dropping]).shedding is None
    assert Verdict([complete, dropping, simulated("c", complete.facts.tasks, 1, lost=1)]).shedding is None


def test_dropping_tasks_is_no_trade_off_against_a_strategy_that_drops_as_many():
    slow = limited("a", 2)
    fast = simulated("b", slow.facts.tasks, 4, lost=2, about=slow.run.about)
    assert Verdict([slow, fast]).shedding is None


# Ties and single results


@pytest.mark.parametrize(
    ("times", "values"),
    [
        ((4.0, 4.1), "“a” took 4.0 s and “b” took 4.1 s"),
        ((4.1, 4.0, 4.1), "all 3 strategies took between 4.0 s and 4.1 s"),
    ],
)
def test_a_tie_gives_both_times_or_their_range(times, values):
    assert said(*took(*times)) == [Sentence(f"It's a tie: {values}")]


def test_a_tie_on_order_gives_both_counts_or_their_range():
    once = ordered("a", 2, 1.99, 3)
    twice = ordered("b", 3, 2, 1.99)
    assert texts(once, twice) == [
        "It's a tie: “a” finished 1 task out of order and “b” finished 2 tasks out of order"
    ]
    assert texts(once, twice, twice) == [
        "It's a tie: all 3 strategies finished between 1 and 2 tasks out of order"
    ]


@pytest.mark.parametrize(("about", "priority"), [({}, Priority.CONTEXT), (RANDOM, Priority.REQUIRED)])
def test_a_tie_next_to_missing_tasks_is_required_only_if_a_warning_refers_to_it(about, priority):
    first, second, third = took(2.0, 2.0, 2.0, about=about)
    assert said(first, second, replace(third, done=5)) == [Sentence("“a” and “b” took about 2.0 s", priority)]
    assert said(first, replace(third, done=5)) == [
        Sentence("“a” finished 6 tasks in 2.0 s", Priority.CONTEXT)
    ]


def test_a_large_gap_is_between_the_extremes_of_a_time_and_needs_complete_runs():
    middle, slow, fast = took(3.0, 4.0, 2.0)
    slow = replace(slow, done_twice=3)
    assert large_gap(Verdict([middle, slow, fast])) == Lead(TOTAL_TIME, fast, slow)
    assert large_gap(Verdict([replace(middle, done=5), slow, fast])) is None
    assert large_gap(Verdict([replace(result, settings={"prefetch": 1}) for result in (slow, fast)])) is None


def test_without_a_winner_nobody_is_a_close_rival():
    verdict = took(2.0, 2.4, about=RANDOM, settings={"prefetch": 1}).verdict
    assert (verdict.doubt.reason, close_rivals(verdict)) == ("chance", [])


def test_a_verdict_without_results_has_no_ranking():
    verdict = Verdict([])
    assert (verdict.baseline, verdict.deciding, verdict.winners, verdict.trade_off) == (None, None, [], None)
    assert (said(), large_gap(verdict), verdict.cheaper_rival) == ([], None, None)


def test_a_copy_of_a_verdict_has_the_same_winners():
    verdict = took(3.0, 2.0).verdict
    assert copy.copy(verdict).winners == [verdict.results[1]]
