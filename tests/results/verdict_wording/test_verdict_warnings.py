"""What a verdict says about losses, duplicates and circumstances, and what it keeps when room is short."""

import re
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
from labkit.results.verdict_wording import circumstances, verdict_text
from labkit.results.verdict_wording.word_budget import Priority, Sentence, within_budget

pytestmark = pytest.mark.quick

SIX = workload(*[1.0] * 6)
EIGHT = workload(*[1.0] * 8)
LONG_CAVEAT = " ".join(["word"] * 100) + "."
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
    assert headline(fast, command("b", 1, 2, 3)) == "Judging by acks, it's a tie, with a total time of 3.0 s"
    assert (
        headline(fast, command("b", 2, 4, 6))
        == "Judging by acks: “a” won with a total time of 3.0 s, versus 6.0 s with “b”"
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


def test_unpublished_tasks_are_neither_lost_nor_stranded():
    assert "“x” finished only 6 of 8 tasks." in text(replace(team("x", 3), unpublished=2))


def test_the_largest_loss_and_those_of_the_headline_s_strategies_are_always_given():
    results = [team(name, 3, lost=lost) for name, lost in zip("abcd", (2, 3, 1, 4), strict=True)]
    losses = re.findall(r"“(\w)” lost (\d)", essentials(*results))
    assert losses == [("d", "4"), ("a", "2"), ("c", "1")]


def test_a_command_that_acknowledges_early_is_not_said_to_have_finished_or_not():
    early = command("early", 0, 1, 2)
    honest = command("honest", 1, 2, 3)
    incomplete = replace(honest, name="x", done=2, lost=1)
    assert headline(incomplete, early).startswith("The lab can't rank “early”")
    assert "“x” lost 1 of 3 tasks" in text(incomplete, early, honest)
    assert essentials(honest, command("slow", 2, 4, 6), early).endswith("or whether any was lost.")


def test_the_cause_of_missing_tasks_is_required_only_if_the_lab_ended_the_run():
    forgetful = team("x", 3, stranded=2, about={"strategy": {"ack": "forgotten"}})
    reason = failure_causes.of_missing_tasks([forgetful]).text()
    assert reason in text(forgetful)
    assert reason not in essentials(forgetful)
    cut_short = scaled(team("x", 3, stranded=2), NO_PROGRESS)
    assert failure_causes.of_missing_tasks([cut_short]).text() in essentials(team("y", 3, lost=3), cut_short)


# Duplicates


def test_duplicates_are_reported_even_if_there_is_no_room():
    results = with_duplicates([2.0, 4.0, 4.0], (2, 0, 2))
    assert "“a” and “c” each had 2 tasks done twice." in text(*results)
    assert "Some tasks were done twice." in essentials(*results)


def test_the_details_are_everything_after_the_headline():
    verdict = Verdict([team("a", 1), team("b", 4, about={"notes": ["Watch out!"]})])
    assert verdict_text.text(verdict) == f"{verdict_text.headline(verdict)}. {verdict_text.details(verdict)}"


# Faults and outages


@pytest.mark.parametrize(
    ("count", "place"), [(1, "During the run"), (2, "In both runs"), (3, "In every run")]
)
def test_a_fault_that_hit_every_run_is_only_context(count, place):
    results = took(*[2.0] * count, about={"faults": [fault("crash", "worker-1")]})
    assert warnings(*results) == [Sentence(f"{place}, worker-1 was killed after 1.0 s", Priority.CONTEXT)]


def test_a_fault_that_spared_a_run_is_the_evidence_against_a_ranking():
    crashed = with_about(team("a", 3), faults=[fault("crash", "worker-1")])
    assert warnings(crashed, team("b", 3)) == [Sentence("With “a”, worker-1 was killed after 1.0 s")]


def test_an_unplanned_outage_in_one_run_is_the_reason_in_the_headline():
    results = with_about(team("a", 3), faults=[fault("disconnection")]), team("b", 3)
    assert text(*results) == (
        "The lab can't tell which strategy is better, because of a broker outage. Run the comparison again. With “a”,"
        " every worker lost its connection to the broker after 1.0 s. RabbitMQ was probably restarted or unreachable."
    )


def restarted(last_arrival=0.0, **about):
    """Return a run whose broker is down from 1 to 3 seconds."""
    tasks = workload(1.0, {"cost": 1.0, "delay": last_arrival})
    outage = [(1, Kind.BROKER_DOWN, None, None), (3, Kind.BROKER_UP, None, None)]
    return scripted("a", tasks, [(1, "Ada", 4, 4, 5), (2, "Ada", 5, 5, 6)], outage, **about)


@pytest.mark.parametrize(("last_arrival", "is_warned"), [(1.0, False), (1.25, True)])
def test_times_come_with_a_warning_if_tasks_were_due_after_the_broker_went_down(last_arrival, is_warned):
    outage, downtime, *others = warnings(restarted(last_arrival))
    assert outage == Sentence("During the run, the broker went down after 1.0 s")
    assert downtime == Sentence("The broker was down for 2.0 s", Priority.CONTEXT)
    warning = Sentence("The times leave out any time that the producer spent reconnecting")
    assert others == ([warning] if is_warned else [])


@pytest.mark.parametrize("queue_type", ["classic", "quorum"])
def test_an_outage_of_a_quorum_queue_comes_with_a_warning_that_there_is_only_one_node(queue_type):
    about = {"queue_arguments": {"tasks": {"x-queue-type": queue_type}}}
    assert ("only one node" in essentials(restarted(**about))) is (queue_type == "quorum")
    assert "only one node" not in text(team("a", 3, about=about))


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


def test_a_scaler_s_mistake_is_mentioned_if_there_is_room():
    shifts = (Shift("Ada", 0), Shift("Ben", 0, 0.5, 0.5, was_killed=True))
    attempts = [(1, "Ada", 0, 0, 1), (2, "Ben", 0, 0, 0.5, ()), (2, "Ada", 1, 1, 2)]
    events = [(0.5, Kind.CRASHED, None, "Ben")]
    loser = scripted("a", SIX[:2], attempts, events, scaling=Scaling(0.0, (), shifts).to_about())
    results = team("b", 2, SIX[:2]), loser
    mistake = scaling_causes.of_scaling(loser).text()
    assert mistake in text(*results)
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
    assert warnings(*took(2.0, 2.0, about=RANDOM)) == [
        Sentence("The tie may be chance, so try several seeds", gist="The tie may be chance")
    ]
    assert warnings(*took(2.0, 6.0, about=RANDOM)) == []


def test_a_scaler_s_narrow_win_comes_with_a_warning_unless_it_is_on_a_count():
    first, second = took(2.0, 2.5)
    assert warnings(scaled(first), second) == [
        Sentence(
            "A scaler's timing varies, so the lead over “b” may not hold in another run",
            gist="The lead may not hold in another run",
        )
    ]
    assert warnings(scaled(first), replace(with_about(second, focus="safety"), done_twice=1)) == []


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
        (Priority.EVIDENCE, Priority.CAUSE),
        (Priority.CAUSE, Priority.CONTEXT),
    ],
)
def test_the_last_room_goes_to_the_more_important_sentence(kept, dropped):
    answer = Sentence(" ".join(["word"] * 99))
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
