"""What a verdict says about losses, duplicates, costs and circumstances, and what it keeps when room is short."""

from dataclasses import replace

import pytest
from support.results.simulated_runs import fault, scripted, simulated, took, workload
from support.results.teams import run_with_team

from labkit.ledger import Kind
from labkit.results import Result
from labkit.results.ranking.verdict import Verdict
from labkit.results.run_facts import notes
from labkit.results.run_facts.scaling import NO_PROGRESS, Reading, Scaling, Shift
from labkit.results.verdict_causes import failure_causes, scaling_causes
from labkit.results.verdict_wording import circumstances, ranking_text, verdict_text
from labkit.results.verdict_wording.answer import answer_of, fragile_lead
from labkit.results.verdict_wording.word_budget import Priority, Sentence, within_budget

pytestmark = pytest.mark.quick

SIX = workload(*[1.0] * 6)
EIGHT = workload(*[1.0] * 8)
LONG_CAVEAT = " ".join(["word"] * 80) + "."
RANDOM = {"random_workload": True}


def with_about(result, **about):
    run = result.run
    return Result.from_run(run_with_team(run.name, run.ledger, run.loads, {**run.about, **about}))


def team(name, workers, tasks=SIX, **options):
    return with_about(simulated(name, tasks, workers, **options), focus="time")


def scaled(result, gave_up="", readings=()):
    return with_about(result, scaling=Scaling(0.0, readings, (), gave_up).to_about())


def headline(*results):
    return verdict_text.headline(Verdict(results))


def text(*results):
    return verdict_text.text(Verdict(results))


def essentials(first, *others):
    """Return what is left of a verdict when a long caveat takes up all of its room."""
    crowded = replace(with_about(first, caveats=[LONG_CAVEAT]), done_twice=first.done_twice)
    return text(crowded, *others).removeprefix(f"{LONG_CAVEAT} ")


def warnings(*results):
    """Return the circumstances without the goal that the lab assumed."""
    sentences = circumstances.sentences(Verdict(results))
    return [sentence for sentence in sentences if sentence.text and not sentence.text.startswith("Assumed")]


def command(name, *acks, tasks=SIX[:3]):
    attempts = [(number, "Ada", 0, None, ack, [Kind.ACKNOWLEDGED]) for number, ack in enumerate(acks, 1)]
    return scripted(name, tasks, attempts, modes={"Ada": "foreign"}, command="work", focus="time")


def with_duplicates(times, counts):
    results = took(*times, about={"focus": "time"})
    return [replace(result, done_twice=count) for result, count in zip(results, counts, strict=True)]


# Headlines


def test_runs_without_tasks_have_neither_warnings_nor_notes():
    verdict = Verdict([scripted(name, [], [], speed_up=2, notes=["A note."]) for name in "ab"])
    assert (verdict_text.text(verdict), verdict_text.notes(verdict)) == (
        "There were no tasks to compare.",
        [],
    )


def test_a_headline_says_how_much_of_the_comparison_was_simulated():
    first, second = took(2.0, 3.0)
    finding = headline(first, second)
    first = with_about(first, simulated=True)
    assert headline(first, second) == f"Partly simulated: {finding}"
    assert headline(first, with_about(second, simulated=True)) == f"Simulated: {finding}"


def test_a_headline_about_commands_says_that_it_rests_on_acks():
    fast = command("a", 1, 2, 3)
    assert (
        headline(fast, command("b", 1, 2, 3))
        == "Judging by acks, it's a tie: both strategies took about 3.0 s"
    )
    assert (
        headline(fast, command("b", 2, 4, 6))
        == "Judging by acks: “a” finished first, in 3.0 s; “b” took 6.0 s"
    )
    assert text(fast, command("b", 0, 1, 2)).startswith(
        "The lab can't rank “b”, because it can't tell when the work ended or whether any was lost."
    )
    assert "because they were acknowledged" not in text(fast)


@pytest.mark.parametrize(("count", "subject"), [(1, "“a”"), (2, "2 strategies")])
def test_a_title_has_only_a_short_form_of_the_caveats(count, subject):
    results = list(took(2.0, 3.0))
    finding = headline(*results)
    assert verdict_text.title(Verdict(results)) == finding
    results[:count] = [with_about(result, caveats=["It used prefetch 5."]) for result in results[:count]]
    assert verdict_text.title(Verdict(results)) == f"{subject} may not have run as labeled. {finding}"
    assert headline(*results) == f"It used prefetch 5. {finding}"


@pytest.mark.parametrize(("words", "count", "is_listed"), [(10, 2, True), (11, 2, False), (20, 1, True)])
def test_a_list_of_names_is_only_counted_if_it_exceeds_twelve_words(words, count, is_listed):
    first, second = took(2.0, 2.0)
    results = [replace(first, name=" ".join("a" * words)), second][:count]
    assert circumstances.names(results).startswith("“a a a") is is_listed


def test_up_to_four_strategies_are_named():
    results = took(*[2.0] * 5).results
    assert circumstances.names(results[:4]) == "“a”, “b”, “c” and “d”"
    assert circumstances.names(results) == "5 strategies"


# Missing tasks


@pytest.mark.parametrize(
    ("missing", "shortfall"),
    [
        ({"lost": 2}, "lost 2 of 6 tasks"),
        ({"stranded": 2}, "left 2 of 6 tasks stranded"),
        ({"lost": 1, "stranded": 2}, "lost 1 of 6 tasks and left 2 stranded"),
    ],
)
def test_a_headline_says_what_became_of_missing_tasks(missing, shortfall):
    incomplete = team("x", 3, **missing)
    assert headline(incomplete) == f"“x” {shortfall}"
    assert headline(incomplete, team("a", 3)) == f"“x” {shortfall}; “a” finished them all"


def test_unpublished_tasks_are_neither_lost_nor_stranded():
    assert headline(replace(team("x", 3), unpublished=2)) == "“x” finished only 6 of 8 tasks"


def test_only_the_largest_and_the_smallest_loss_are_given_and_only_if_there_is_room():
    results = [team(name, 3, lost=lost) for name, lost in zip("abc", (2, 1, 3), strict=True)]
    finding = "No strategy finished every task."
    assert text(*results).startswith(f"{finding} “c” lost 3 of 6 tasks; “b” lost 1 of 6 tasks.")
    assert essentials(*results) == finding


def test_a_command_that_acknowledges_early_is_not_said_to_have_finished_or_not():
    early = command("early", 0, 1, 2)
    honest = command("honest", 1, 2, 3)
    incomplete = replace(honest, name="x", done=2, lost=1)
    assert headline(incomplete, early) == "No strategy is known to have finished every task"
    assert headline(incomplete, early, honest) == "“x” lost 1 of 3 tasks"
    assert essentials(honest, command("slow", 2, 4, 6), early).endswith("or whether any was lost.")


def test_the_cause_of_missing_tasks_is_required_only_if_the_lab_ended_the_run():
    dropping = team("x", 3, lost=2, about={"queue_arguments": {"tasks": {"x-max-length": 2}}})
    reason = failure_causes.of_missing_tasks([dropping]).text()
    assert reason in text(dropping)
    assert reason not in essentials(dropping)
    cut_short = scaled(team("x", 3, stranded=2), NO_PROGRESS)
    assert headline(cut_short) == "“x” kept removing busy workers, so 2 of 6 tasks never finished"
    assert failure_causes.of_missing_tasks([cut_short]).text() in essentials(team("y", 3, lost=3), cut_short)


@pytest.mark.parametrize(
    ("dropped", "wait", "conclusion"),
    [(0, "7.0 s", "That's a trade-off."), (2, "5.0 s", "That's a trade-off: “a” dropped 2 of 8 tasks.")],
)
def test_dropping_tasks_is_described_as_a_trade_off(dropped, wait, conclusion):
    about = {"queue_arguments": {"tasks": {"x-max-length": 2}}}
    results = team("a", 1, EIGHT, lost=dropped, about=about), team("b", 1, EIGHT, lost=5, about=about)
    finding = f"“b” cut the 95th-percentile wait from {wait} with “a” to 2.0 s, but dropped 5 of 8 tasks."
    assert text(*results).startswith(f"{finding} {conclusion}")
    affected = "“a” and “b”" if dropped else "“b”"
    assert warnings(*results) == [Sentence(f"The times for {affected} cover only the tasks that were done")]


# Duplicates


@pytest.mark.parametrize(
    ("counts", "summary", "evidence"),
    [
        ((2, 2), "every strategy processed 2 tasks twice", None),
        ((0, 1), "“b” had a duplicate", "“b” processed 1 task twice; “a” had no duplicates."),
        ((1, 2), "every strategy had duplicates", "“b” processed 2 tasks twice; “a” processed 1 task twice."),
    ],
)
def test_a_large_gap_shares_the_headline_with_the_duplicates(counts, summary, evidence):
    results = with_duplicates((2.0, 4.0), counts)
    gap = (
        "“a” finished first, in 2.0 s; “b” took 4.0 s"
        if counts[0]
        else "“b” took 4.0 s, versus 2.0 s with “a”"
    )
    assert headline(*results) == f"{gap}; {summary}"
    assert evidence is None or evidence in text(*results)
    assert text(*results).count("twice") == len(set(counts) - {0})
    assert "twice" not in essentials(*results).removeprefix(headline(*results))


@pytest.mark.parametrize("times", [(3.0, 2.0, 4.0), (4.0, 2.05, 2.0)])
def test_a_gap_between_other_strategies_than_the_ranking_contrasts_is_stated_separately(times):
    results = with_duplicates(times, (1, 1, 1))
    assert " took 4.0 s, versus 2.0 s with " in headline(*results)
    assert "first" in verdict_text.details(Verdict(results))


@pytest.mark.parametrize(("count", "subject"), [(1, "“a”"), (2, "Every strategy"), (3, "Every strategy")])
def test_without_a_large_gap_the_duplicates_are_the_headline(count, subject):
    assert headline(*with_duplicates([2.0] * count, [2] * count)) == f"{subject} processed 2 tasks twice"


def test_strategies_with_as_many_duplicates_share_a_clause():
    assert headline(*with_duplicates([2.0] * 3, (0, 2, 2))) == (
        "“b” and “c” each processed 2 tasks twice; “a” had no duplicates"
    )


# Costs


def test_a_cheaper_loser_is_mentioned_if_there_is_room():
    results = team("a", 1), team("b", 4)
    assert "“a” was cheaper: it used 6 worker-seconds, versus 8 with “b”." in text(*results)
    assert "cheaper" not in essentials(*results)


def test_a_cheaper_strategy_that_the_ranking_leaves_out_is_given_with_its_time():
    assert (
        "“a” was cheaper: it used 6 worker-seconds and took 6.0 s, versus 8 worker-seconds and 2.0 s with “b”."
    ) in text(team("x", 2, fetch=1.0), team("a", 1), team("b", 4))


def test_a_cheaper_strategy_that_ties_or_loses_on_a_count_is_given_with_its_total_time():
    bill = "“a” was cheaper: it used 6 worker-seconds and took 1.0 s, versus 8 worker-seconds and 1.0 s with “b”."
    large = team("b", 8)
    small = team("a", 6)
    assert bill in text(large, small)
    assert bill in text(large, replace(large, name="x", done_twice=1), replace(small, done_twice=1))


def test_a_cheaper_strategy_is_given_with_the_time_that_it_lost_on():
    tasks = workload(1.0, 1.0, {"cost": 1.0, "delay": 9.0})
    results = team("x", 2, tasks, fetch=0.3), team("a", 1, tasks), team("b", 2, tasks)
    assert "“a” was cheaper: it used 10 worker-seconds and took 1.5 s per burst" in text(*results)


def test_costs_are_compared_only_between_different_teams_in_a_fair_comparison():
    small = team("a", 1)
    large = team("b", 4)
    assert Verdict([small, large]).cheaper_rival == (large, small)
    assert Verdict([replace(small, workers=4), large]).cheaper_rival is None
    assert Verdict([small, team("b", 3)]).cheaper_rival is None
    assert Verdict([replace(small, done=5), replace(large, done=5)]).cheaper_rival is None
    paused = with_about(large, faults=[fault("pause", "worker-1")])
    assert Verdict([small, paused]).cheaper_rival is None
    assert Verdict([scaled(small), paused]).scaler_and_fixed_team is None


def test_without_a_winner_the_cheapest_strategy_is_contrasted_with_a_leader_or_the_fastest():
    cheapest = replace(team("a", 1), done_twice=5)
    fastest = replace(team("b", 8), done_twice=5)
    cleanest = team("c", 4)
    assert Verdict([cheapest, fastest, cleanest]).cheaper_rival == (cleanest, cheapest)
    twins = [replace(result, settings={"prefetch": 1}) for result in (cheapest, fastest)]
    assert Verdict(twins).cheaper_rival == (twins[1], twins[0])


def test_a_scaler_is_contrasted_with_the_cheapest_of_the_best_fixed_teams():
    scaler = scaled(team("a", 3))
    smaller = team("c", 6)
    assert Verdict([scaler, team("b", 8), smaller]).scaler_and_fixed_team == (scaler, smaller)
    assert Verdict([scaler, scaled(team("b", 3))]).teams_differ


def test_the_details_are_everything_after_the_headline():
    verdict = Verdict([team("a", 1), team("b", 4, about={"notes": ["Watch out!"]})])
    assert verdict_text.text(verdict) == f"{verdict_text.headline(verdict)}. {verdict_text.details(verdict)}"


def test_the_wait_next_to_a_cost_is_that_of_the_favored_tasks():
    tasks = workload({"cost": 0.5, "task_class": "short"}, {"cost": 1.0, "task_class": "long"})
    assert Verdict([simulated("a", tasks)]).tail_wait.noun == "the 95th-percentile wait for short tasks"


# Faults and outages


@pytest.mark.parametrize(
    ("count", "place"), [(1, "During the run"), (2, "In both runs"), (3, "In every run")]
)
def test_a_fault_that_hit_every_run_is_only_context(count, place):
    results = took(*[2.0] * count, about={"faults": [fault("crash", "worker-1")]})
    assert warnings(*results) == [Sentence(f"{place}, worker-1 was killed after 1.0 s", Priority.CONTEXT)]


def test_a_fault_that_spared_a_run_is_the_evidence_against_a_ranking():
    crashed = with_about(team("a", 3), faults=[fault("crash", "worker-1")])
    assert warnings(crashed, team("b", 3)) == [
        Sentence("With “a”, worker-1 was killed after 1.0 s", Priority.EVIDENCE)
    ]


def test_an_unplanned_outage_in_one_run_is_the_reason_in_the_headline():
    results = with_about(team("a", 3), faults=[fault("disconnection")]), team("b", 3)
    assert text(*results) == (
        "With “a”, every worker lost its connection to the broker after 1.0 s, so the lab can't tell which strategy is"
        " better. Run the comparison again. RabbitMQ was probably restarted or unreachable."
    )


def restarted(last_arrival=0.0, **about):
    """Return a run whose broker is down from 1 to 3 seconds."""
    tasks = workload(1.0, {"cost": 1.0, "delay": last_arrival})
    outage = [(1, Kind.BROKER_DOWN, None, None), (3, Kind.BROKER_UP, None, None)]
    return scripted("a", tasks, [(1, "Ada", 4, 4, 5), (2, "Ada", 5, 5, 6)], outage, **about)


@pytest.mark.parametrize(("last_arrival", "is_warned"), [(1.0, False), (1.25, True)])
def test_waits_come_with_a_warning_if_tasks_were_due_after_the_broker_went_down(last_arrival, is_warned):
    downtime, *others = warnings(restarted(last_arrival))
    assert downtime == Sentence("The broker was down for 2.0 s", Priority.CONTEXT)
    warning = Sentence("Waits leave out any time that the producer spent reconnecting")
    assert others == ([warning] if is_warned else [])


def test_an_outage_is_listed_again_only_next_to_another_fault():
    result = restarted(faults=[fault("crash", "Ben", 2.0)])
    assert headline(result) == "The broker went down after 1.0 s. “a” finished 2 tasks in 6.0 s"
    assert (
        warnings(result)[-1].text
        == "During the run, the broker went down after 1.0 s and Ben was killed after 2.0 s"
    )


@pytest.mark.parametrize(
    ("counts", "faults", "is_warned"),
    [((0, 1), True, True), ((0, 1), False, False), ((0, 2), True, False), ((1, 1), True, False)],
)
def test_a_single_duplicate_after_a_fault_may_be_a_matter_of_timing(counts, faults, is_warned):
    results = took(2.0, 2.0, about={"faults": [fault("crash", "worker-1")] if faults else []})
    results = [replace(result, done_twice=count) for result, count in zip(results, counts, strict=True)]
    warning = Sentence(
        "A duplicate depends on a fault's exact timing, so another run may differ",
        gist="Another run may differ",
    )
    assert (warning in warnings(*results)) is is_warned


@pytest.mark.parametrize(("what", "is_mentioned"), [("crash", True), ("stop", True), ("pause", False)])
def test_only_a_scaler_can_replace_a_worker_that_is_gone(what, is_mentioned):
    fixed = with_about(team("a", 3), faults=[fault(what, "worker-1")])
    remark = Sentence(
        "A scaler can replace a worker that crashes or stops, but a fixed team can't", Priority.CONTEXT
    )
    assert (remark in warnings(fixed, scaled(fixed))) is is_mentioned
    assert remark not in warnings(scaled(fixed), scaled(fixed))


def test_a_scaler_s_mistake_explains_its_defeat_but_is_left_out_of_a_crowded_verdict():
    shifts = (Shift("Ada", 0), Shift("Ben", 0, 0.5, 0.5, was_killed=True))
    attempts = [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 0.5, ()), (2, "Ada", 1, 1, 2)]
    events = [(0.5, Kind.CRASHED, None, "Ben")]
    loser = scripted("a", SIX[:2], attempts, events, scaling=Scaling(0.0, (), shifts).to_about())
    results = team("b", 2, SIX[:2]), loser
    verdict = Verdict(results)
    mistake = scaling_causes.of_scaling(loser).text()
    assert ranking_text.cause(verdict, answer_of(verdict).lead) == Sentence(mistake, Priority.CAUSE)
    assert mistake not in essentials(*results)


def test_a_single_duplicate_is_no_matter_of_timing_if_the_strategies_acknowledge_differently():
    crashed = with_about(team("a", 3), faults=[fault("crash", "worker-1")])
    automatic = with_about(crashed, strategy={"ack": "auto"})
    assert [sentence.priority for sentence in warnings(automatic, replace(crashed, done_twice=1))] == [
        Priority.CONTEXT
    ]


def test_a_scaler_that_had_no_counts_is_always_mentioned_unless_an_outage_explains_it():
    readings = (Reading(0.0, None, None, 1), Reading(5.5, 1, 0, 1))
    blind = scaled(team("a", 1), readings=readings)
    remark = scaling_causes.of_missing_counts(blind).text()
    assert remark in essentials(team("b", 3), blind)
    assert remark not in essentials(scaled(restarted(), readings=readings))


# Measurements


def test_only_a_tie_of_random_runs_may_be_chance():
    assert warnings(*took(2.0, 2.0, about=RANDOM)) == [Sentence("The tie may be chance")]
    assert warnings(*took(2.0, 6.0, about=RANDOM)) == []


def test_a_scaler_s_narrow_win_comes_with_a_warning_unless_it_is_on_a_count():
    first, second = took(2.0, 2.5)
    assert warnings(scaled(first), second) == [
        Sentence(
            "A scaler's timing varies, so the lead over “b” may not hold in another run",
            gist="The lead may not hold in another run",
        )
    ]
    assert fragile_lead(Verdict([scaled(first), replace(second, done_twice=1)])) is None


@pytest.mark.parametrize(("names", "others"), [("a", None), ("ab", "“b”"), ("abc", "“b” and “c”")])
def test_the_first_damaged_record_is_described_and_the_others_are_named(names, others):
    results = [team(name, 3) for name in names]
    for result in results:
        result.facts.counts = replace(result.facts.counts, problems=(f"Problem of {result.name}",))
    first, *rest = (sentence.text for sentence in warnings(*results))
    assert first.startswith("“a”: ")
    assert rest == ([f"The record has problems with {others} too"] if others else [])


@pytest.mark.parametrize(
    ("short", "about", "is_warned"), [(2, {}, False), (3, {}, True), (3, {"simulated": True}, False)]
)
def test_measured_times_are_doubtful_if_over_a_quarter_of_the_tasks_were_too_short(short, about, is_warned):
    result = replace(team("a", 1, EIGHT, about=about), too_short=short)
    assert bool(warnings(result)) is is_warned


def test_a_single_simulated_task_is_not_too_short():
    assert warnings(team("a", 1, SIX[:1], about={"simulated": True})) == []


def test_different_speed_ups_are_listed_in_order():
    results = [team("a", 3, about={"speed_up": speed_up}) for speed_up in (10, 1)]
    assert warnings(*results) == [
        Sentence("The workload ran at 1× and 10× speed, and times are converted back")
    ]


@pytest.mark.parametrize(
    ("busy", "fetch", "is_warned"), [(True, 0.5, True), (True, 0, False), (False, 0.5, False)]
)
def test_a_busy_computer_is_mentioned_only_if_it_slowed_a_run_down(busy, fetch, is_warned):
    result = team("a", 1, speeds=[1], fetch=fetch, about={"busy": busy})
    warning = Sentence("This computer was busy, so the times may be longer than usual")
    assert warnings(result) == ([warning] if is_warned else [])


def test_the_start_of_the_clock_is_explained_if_tasks_had_been_arriving_in_every_run():
    def late(seconds):
        return team("a", 1, workload(1.0, {"cost": 1.0, "delay": 10.0}), head_start=seconds)

    remark = "The times count from when the first worker connected"
    assert warnings(late(0.06)) == [Sentence(remark, Priority.CONTEXT)]
    assert warnings(late(0.06), late(0.05)) == []
    assert warnings(late(1.0), late(5.0)) == []
    with_scaler = with_about(late(1.0), scaling=Scaling(1.0, (), ()).to_about())
    assert warnings(with_scaler) == [Sentence(f"{remark} or the scaler started", Priority.CONTEXT)]


# Notes


@pytest.mark.parametrize("focus", ["class", "time"])
def test_classes_that_the_lab_added_are_explained_only_if_they_decide(focus):
    tasks = workload({"cost": 0.5, "task_class": "short"}, {"cost": 1.0, "task_class": "long"})
    result = simulated("a", tasks, about={"focus": focus, "notes": [notes.SPLIT_NOTE]})
    assert ("count as short" in text(result)) is (focus == "class")
    assert warnings(with_about(result, notes=["Something else."])) == []


def test_a_routine_note_is_recognized_by_its_beginning():
    recorded = [
        notes.SPLIT_NOTE,
        notes.PRIORITY_NOTE.format("short"),
        notes.OVERHEAD_NOTE.format("1 ms"),
        "Other.",
    ]
    conditions = [team("a", 1, about={"notes": [note]}).facts.conditions for note in recorded]
    assert [notes.is_routine(note) for note in recorded] == [True, True, True, False]
    assert list(map(notes.has_added_classes, conditions)) == [True, False, False, False]
    assert list(map(notes.has_added_priorities, conditions)) == [False, True, False, False]


def test_what_a_crowded_verdict_leaves_out_is_among_its_notes():
    about = {
        "caveats": [LONG_CAVEAT],
        "faults": [fault("crash", "worker-1")],
        "in_turn": "They took turns",
        "notes": ["Watch out!", LONG_CAVEAT],
    }
    verdict = took(2.0, 3.0, about=about).verdict
    assert verdict_text.text(verdict).endswith(" See the notes under the full table.")
    assert verdict_text.notes(verdict) == [
        "In both runs, worker-1 was killed after 1.0 s.",
        "They took turns.",
        "Watch out!",
    ]
    assert "They took turns." not in verdict_text.notes(Verdict(verdict.results[:1]))


@pytest.mark.parametrize(
    ("kept", "dropped"),
    [
        (Priority.NOTE, Priority.EVIDENCE),
        (Priority.EVIDENCE, Priority.PRICE),
        (Priority.PRICE, Priority.CAUSE),
        (Priority.CAUSE, Priority.CONTEXT),
    ],
)
def test_the_last_room_goes_to_the_more_important_sentence(kept, dropped):
    answer = Sentence(" ".join(["word"] * 79))
    assert within_budget([answer, Sentence("Dropped", dropped), Sentence("Kept", kept)])[1:] == ["Kept."]


def test_several_long_caveats_give_way_to_a_summary_and_the_first_caveat():
    verdict = took(2.0, about={"caveats": [LONG_CAVEAT, "It used prefetch 5."]}).verdict
    assert verdict_text.headline(verdict).startswith(f"“a” may not have run as labeled. {LONG_CAVEAT} “a”")
    assert verdict_text.notes(verdict) == ["It used prefetch 5."]


def test_an_unknown_focus_is_ignored_and_one_that_does_not_apply_is_named():
    def verdict_with(focus):
        return took(2.0, 3.0, about={"focus": focus}).text

    assert verdict_with("order").endswith(
        "The focus “order” doesn't apply to these tasks. Assumed goal: finish quickly."
    )
    assert verdict_with("speed") == verdict_with("")
