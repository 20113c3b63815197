"""One account says how a run ended, and the caption, the explanation, the title and the repr all give it."""

import re
from collections import Counter

import pytest
from support.results import tapped_runs
from support.results.made_up_runs import some_history
from support.results.simulated_experiments import Experiment
from support.results.simulated_runs import scripted, workload

from labkit.charts.timelines import timeline_text
from labkit.ledger import Kind, Ledger
from labkit.ledger import task_states as states
from labkit.ledger.events import RETURNED_AT_ONCE
from labkit.ledger.evidence import AUTO_ACK, PROBED, PROBED_AUTO_ACK
from labkit.ledger.interventions import Intervention
from labkit.ledger.lab_actions import Action, LabAction
from labkit.live.scenes.picture import Picture
from labkit.live.state.run_state import RunState
from labkit.results import Run
from labkit.results.explanation.account import MANY_DELIVERIES, account_of, ending_of
from labkit.results.explanation.disturbances import disturbances_of, missed_crashes
from labkit.results.explanation.ending import Account, Ending, Place, Tasks
from labkit.results.explanation.intervention_text import (
    Disturbance,
    Mishap,
    MissedCrash,
    Moment,
    joined,
    lab_did,
    lab_does,
)
from labkit.results.explanation.tally import Sightings
from labkit.results.run_facts.facts import RunFacts
from labkit.results.run_facts.run_history import history_of

pytestmark = pytest.mark.quick

FINISH = (Kind.FINISHED,)
FINISH_AND_ACK = (Kind.FINISHED, Kind.ACKNOWLEDGED)
FAIL_AND_ACK = (Kind.FAILED, Kind.ACKNOWLEDGED)
REQUEUE = (Kind.FAILED, Kind.REQUEUED)
# The attribute of ``Counts`` for each word of the vocabulary
COUNTED_AS = {
    "done": "done",
    "acknowledged": "done",
    "handled": "done",
    "lost": "lost",
    "dead-lettered": "dead_lettered",
    "unroutable": "unroutable",
    "still with a worker": "in_flight",
    "still with workers": "in_flight",
    "still queued": "waiting",
}
SHARE = re.compile(
    rf"(the only|both|\d+)(?: of \d+)?(?: tasks?)?(?: was| were)? ({'|'.join(COUNTED_AS)})\b(?! twice| more| by)",
    re.IGNORECASE,
)


def facts_of(count, attempts, events=(), **settings):
    return scripted("run", workload(*[1.0] * count), attempts, events, **settings).facts


def generated(kind, seed):
    if kind == "random events":
        ledger = Ledger()
        list(some_history(seed, ledger, moves=120))
        return Run(kind, ledger)
    run = Experiment(seed).run()
    if kind == "experiment":
        return run
    modes = {"manual": PROBED, "forgotten": PROBED, AUTO_ACK: PROBED_AUTO_ACK}
    rows = []
    tags = {}
    for number, event in enumerate(run.ledger.before_cleanup().events(), 1):
        if event.kind in (Kind.DELIVERED, Kind.REDELIVERED):
            tags[event.task_id, event.worker] = number
        tag = tags.get((event.task_id, event.worker), 0)
        rows.append(
            (event.time, event.kind, event.task_id, event.worker, modes.get(event.note, event.note), tag)
        )
    return Run(kind, Ledger.from_events(rows))


def shown(text):
    """Return the number that a text gives for each word of the vocabulary, in the first clause that has any."""
    clauses = (SHARE.findall(clause) for clause in re.split(r"; |\. ", text))
    numbers = {"the only": 1, "both": 2}
    shares = {word: numbers.get(count.lower()) or int(count) for count, word in next(filter(None, clauses))}
    return {word: count for word, count in shares.items() if count}


@pytest.mark.parametrize("kind", ["random events", "experiment", "programs"])
def test_the_four_texts_agree_with_each_other_and_with_the_ledger(kind):
    seen = set()
    for seed in range(60):
        run = generated(kind, seed)
        counts = run.facts.counts
        state = RunState(run.ledger)
        state.read()
        caption = Picture(state, now=run.ledger.now(), final=True).scene()["caption"]
        title = timeline_text.title(history_of(run.facts))
        shares = shown(repr(run))
        seen.update(shares)

        assert sum(shares.values()) == counts.total, (seed, repr(run))
        assert all(count == getattr(counts, COUNTED_AS[word]) for word, count in shares.items()), seed
        assert shown(caption) == shown(run.explain()) == shares, (seed, caption, run.explain())
        setbacks = {word: count for word, count in shares.items() if COUNTED_AS[word] != "done"}
        assert shown(title) == (setbacks or shares), (seed, title)
        clause = ending_of(run.facts).text().lower()
        assert clause in caption.lower() and clause in run.explain().lower(), seed
        if "acknowledged" in shares:
            acks = {event.task_id for event in run.facts.ledger.events({Kind.ACKNOWLEDGED})}
            assert shares["acknowledged"] == len(acks), seed
    assert seen >= {"lost", "still queued", "still with workers"}
    assert ("done" in seen, "handled" in seen) == (kind != "programs", kind == "programs")


def test_each_task_is_in_one_place_and_the_account_tells_refused_and_repeated_ones_apart():
    attempts = [
        (1, "Ada", 0, 0, 1, (Kind.FAILED, Kind.REJECTED)),
        (2, "Ada", 1, 1, 2, (Kind.FAILED, Kind.DELAYED)),
        (3, "Ben", 0, 0, 1, FINISH),
        (4, "Ben", 1, 1, 2, FINISH),
        (3, "Ada", 3, 3, 4),
        (6, "Ada", 4, 4, 5, FINISH),
    ]
    account = account_of(facts_of(6, attempts, [(2.5, Kind.CRASHED, None, "Ben")], speed_up=10))
    assert account == Account(
        Ending(
            {Place.DONE: 1, Place.LOST: 1, Place.IN_FLIGHT: 1, Place.WAITING: 3},
            seconds=50,
            workers=2,
            unacknowledged={Place.IN_FLIGHT: 1, Place.WAITING: 1},
            done_twice=1,
            most_done=2,
        ),
        [Disturbance(Mishap.CRASHED, ("Ben",), moment=Moment.AFTER_TASK, progress=2)],
        done_twice=Tasks(1, ("3",)),
        redelivered=Tasks(1, ("3",)),
        rejected=Tasks(1, ("1",)),
        retrying=Tasks(1, ("2",)),
    )
    assert account.text() == (
        "After Ben crashed, 1 of 6 tasks was done, 1 was lost, 1 was still with a worker (handled but not acknowledged)"
        " and 3 were still queued (1 of them handled but not acknowledged); task 1 was rejected and discarded;"
        " task 2 was waiting to be retried; task 3 was done twice"
    )


@pytest.mark.parametrize(
    ("mode", "ends", "done_word", "work_word"),
    [
        ("manual", [FINISH_AND_ACK, FINISH_AND_ACK], "done", "done"),
        (AUTO_ACK, [FINISH, FINISH], "done", "done"),
        ("foreign 1", [FINISH_AND_ACK, FINISH_AND_ACK], "acknowledged", "acknowledged"),
        (PROBED, [FINISH_AND_ACK, FINISH_AND_ACK], "acknowledged", "handled"),
        (PROBED, [FINISH_AND_ACK, FINISH], "acknowledged", "handled"),
        (PROBED, [FINISH_AND_ACK, (Kind.ACKNOWLEDGED,)], "acknowledged", "handled"),
        (PROBED, [FINISH_AND_ACK, FAIL_AND_ACK], "handled", "handled"),
        (PROBED_AUTO_ACK, [FINISH, FINISH], "handled", "handled"),
    ],
)
def test_a_programs_tasks_are_never_called_done(mode, ends, done_word, work_word):
    rows = [(0, Kind.CONNECTED, None, "Ada", mode, 0)]
    for tag, end in enumerate(ends, 1):
        rows.append((tag, Kind.PUBLISHED, f"t-{tag}", None, None, 0))
        rows += [(tag, kind, f"t-{tag}", "Ada", None, tag) for kind in (Kind.DELIVERED, Kind.STARTED, *end)]
    ending = ending_of(RunFacts(Ledger.from_events(rows), {}))
    assert (ending.done_word, ending.work_word) == (done_word, work_word)


def test_only_the_workers_that_finished_something_decide_the_word():
    modes = {"a.py": "foreign 1"}
    assert ending_of(facts_of(1, [(1, "Ada", 0, 0, 1)], modes=modes)).done_word == "done"
    both = facts_of(2, [(1, "Ada", 0, 0, 1), (2, "a.py", 0, 0, 1)], modes=modes)
    assert ending_of(both).done_word == "done or acknowledged"


def test_a_task_that_a_program_skipped_does_not_count_as_done():
    rows = [(0, Kind.CONNECTED, None, "Ada", PROBED, 0)]
    for tag, note in enumerate([None, None, RETURNED_AT_ONCE], 1):
        steps = [
            (Kind.DELIVERED, None),
            (Kind.STARTED, None),
            (Kind.FINISHED, note),
            (Kind.ACKNOWLEDGED, None),
        ]
        rows += [(tag, kind, f"t-{tag}", "Ada", text, tag) for kind, text in steps]
    ending = ending_of(RunFacts(Ledger.from_events(rows), {}))
    assert ending.places == {Place.DONE: 2, Place.SKIPPED: 1}
    assert (ending.done_word, ending.is_complete) == ("handled", False)


def test_a_task_that_vanished_after_its_time_to_live_has_expired():
    facts = facts_of(3, [], [(5, Kind.VANISHED, number, None) for number in (1, 2, 3)])
    facts.ledger.routing.ttl_of.update(zip(facts.ledger.task_ids(), (1, 2, 9), strict=True))
    ending = ending_of(facts)
    assert ending.places == {Place.EXPIRED: 2, Place.UNKNOWN: 1}
    assert ending.text() == "2 of 3 tasks expired and 1 was unaccounted for"


def test_what_only_an_unrecorded_cleanup_requeued_was_still_with_its_worker():
    assert ending_of(RunFacts(tapped_runs.cleared_away(), {})).places == {Place.DONE: 1, Place.IN_FLIGHT: 1}


def test_a_task_that_a_foreign_worker_has_acknowledged_is_not_called_unacknowledged():
    twice = [(at, "a.py", what, 1) for at, what in enumerate(("to", "ack", "again"))]
    ending = ending_of(RunFacts(tapped_runs.ledger((0, "a.py", "on", "foreign 1"), *twice), {}))
    assert (ending.places, ending.unacknowledged) == ({Place.IN_FLIGHT: 1}, {})


def test_printed_reports_refine_the_account_without_changing_the_facts():
    deliveries = [(2, "auto.py", what, number) for number in (1, 2, 3) for what in ("publish", "to")]
    facts = RunFacts(tapped_runs.ledger((0, "auto.py", "on", "handed over"), *deliveries), {})
    places = {0: states.DONE, 1: states.DONE, 2: states.LOST}
    sightings = Sightings(places, Counter({0: 1, 1: 2}), 7.0, {"auto.py": 3}, observed={"auto.py"})
    assert ending_of(facts, sightings) == Ending(
        {Place.DONE: 2, Place.LOST: 1}, 5, done_word="handled", work_word="handled", done_twice=1, most_done=2
    )
    assert (
        ending_of(facts).summary()
        == "0 of 3 tasks known to be done, 3 handed over (outcome unknown); 1 worker"
    )


@pytest.mark.parametrize(("workers", "is_named"), [(1, False), (2, True), (4, True), (5, False)])
def test_the_shares_of_a_few_workers_are_named(workers, is_named):
    modes = {f"w{number}": "manual" for number in range(workers)}
    account = account_of(facts_of(2, [(1, "w0", 0, 0, 1), (2, "w0", 1, 1, 2)], modes=modes))
    assert account.shares == (dict.fromkeys(modes, 0) | {"w0": 2} if is_named else {})


def test_shares_that_do_not_add_up_to_the_tasks_are_left_out():
    attempts = [(1, "Ada", 0, 0, 1, (Kind.FINISHED, Kind.REQUEUED)), (1, "Ben", 1, 1, 2), (2, "Ben", 2, 2, 3)]
    assert account_of(facts_of(2, attempts)).shares == {}


@pytest.mark.parametrize(
    ("deliveries", "named"),
    [([2], 0), ([3], 3), ([3, 1], 3), ([MANY_DELIVERIES - 1, 2], 0), ([MANY_DELIVERIES, 2], MANY_DELIVERIES)],
)
def test_a_task_that_kept_coming_back_is_named_with_its_deliveries(deliveries, named):
    attempts = [
        (task, "Ada", 100 * task + at, 100 * task + at, 100 * task + at + 0.5, REQUEUE)
        for task, count in enumerate(deliveries, 1)
        for at in range(count)
    ]
    account = account_of(facts_of(len(deliveries), attempts))
    assert account.most_deliveries == named
    assert account.most_delivered == (Tasks(1, ("1",)) if named else Tasks())


@pytest.mark.parametrize(("count", "labels"), [(4, ("1", "2", "3", "4")), (5, ())])
def test_only_a_few_tasks_are_named(count, labels):
    attempts = [
        (task, "Ada", task, task, task + 0.5, (Kind.FAILED, Kind.REJECTED)) for task in range(1, count + 1)
    ]
    assert account_of(facts_of(count, attempts)).rejected == Tasks(count, labels)


def test_a_disconnected_program_may_have_handled_a_redelivered_task():
    assert account_of(RunFacts(tapped_runs.swallowed(), {})).maybe_twice == 1
    assert account_of(RunFacts(tapped_runs.killed(), {})).maybe_twice == 0


def test_a_worker_that_left_before_the_first_task_has_no_part_in_the_account():
    events = [
        (0, "Ben", "on", "manual"),
        (1, "Ben", "crash"),
        (2, "Ada", "on", "manual"),
        (3, None, "publish", 1),
    ]
    account = account_of(RunFacts(tapped_runs.ledger(*events), {}))
    assert account == Account(Ending({Place.WAITING: 1}, most_done=0), [])


def test_only_a_program_that_the_lab_started_is_known_to_have_crashed():
    facts = RunFacts(tapped_runs.killed(), {})
    assert disturbances_of(facts) == [
        Disturbance(Mishap.VANISHED, ("worker.py 2",), moment=Moment.AFTER_ACKS, progress=1)
    ]
    (crash,) = account_of(facts, Sightings(programs={"worker.py 2"})).disturbances
    assert crash.what is Mishap.CRASHED


@pytest.mark.parametrize(
    ("count", "end", "is_late"),
    [
        (1, FINISH_AND_ACK, True),
        (1, FAIL_AND_ACK, True),
        (1, (Kind.FAILED, Kind.REJECTED), True),
        (1, (Kind.FAILED, Kind.DEAD_LETTERED), True),
        (1, (Kind.ACKNOWLEDGED,), False),
        (1, REQUEUE, False),
        (2, FINISH_AND_ACK, False),
    ],
)
def test_a_crash_is_late_only_if_every_task_was_settled(count, end, is_late):
    (crash,) = disturbances_of(facts_of(count, [(1, "Ada", 0, 0, 1, end)], [(2, Kind.CRASHED, None, "Ada")]))
    assert crash.is_late == is_late


@pytest.mark.parametrize(
    ("down", "expected"),
    [
        (0.1, {"moment": Moment.BEFORE_TASKS, "is_disruption": False}),
        (0.9, {"moment": Moment.BEFORE_TASKS}),
        (1.1, {}),
        (3.1, {"moment": Moment.AFTER_TASKS, "is_late": True}),
    ],
)
def test_an_outage_is_placed_before_during_or_after_the_tasks(down, expected):
    work = [(1, None, "publish", 1), (2, "a", "on", "foreign 1"), (2, "a", "to", 1), (3, "a", "ack", 1)]
    ledger = tapped_runs.ledger(*work, (down, None, "down"), (down + 0.5, None, "up"))
    assert disturbances_of(RunFacts(ledger, {})) == [Disturbance(Mishap.OUTAGE, **expected)]


def test_repeated_crashes_are_one_disturbance_with_the_task_that_they_share():
    life = [("on", "manual"), ("again", 1), ("start", 1), ("crash",)]
    events = [(10 * turn + at, "Ada", *event) for turn in range(3) for at, event in enumerate(life)]
    (crashes,) = disturbances_of(RunFacts(tapped_runs.ledger(*events, published=1), {}))
    assert crashes == Disturbance(Mishap.CRASHED, ("Ada",), count=3, held_task="#1")
    assert crashes.text() == "Ada crashed 3 times while holding task #1"


def test_a_title_leaves_out_minor_faults_and_a_caption_leaves_out_a_stop_at_the_end():
    result = scripted("run", workload(1.0), [(1, "Ada", 0, 0, 1)], [(3, Kind.STOPPED, None, "Ada")])
    result.run.ledger.actions = (LabAction(0.5, Action.DELAY, "Ada"), LabAction(2, Action.STOP, "Ada"))
    facts = RunFacts(result.run.ledger, {})
    assert [disturbance.what for disturbance in disturbances_of(facts)] == [Action.DELAY, Action.STOP]
    account = account_of(facts)
    assert (
        account.text() == "After the lab added latency to Ada's connection, the only task was done in 1.0 s"
    )
    assert account.headline() == "The only task was done in 1.0 s"


@pytest.mark.parametrize(("number", "missed"), [(1, []), (2, [MissedCrash("Ada", 2)])])
def test_a_crash_is_missed_if_its_task_never_arrived(number, missed):
    facts = facts_of(1, [(1, "Ada", 0, 0, 1)])
    facts.conditions = type("Conditions", (), {"planned_crashes": {"Ada": number}})
    assert list(missed_crashes(facts)) == missed


ALL_DONE = Ending({Place.DONE: 3}, seconds=2.0, workers=2)
KILL = Disturbance(Action.KILL, ["Ben"], moment=Moment.DURING_TASK, progress=3)


@pytest.mark.parametrize(
    ("finding", "text"),
    [
        (Ending({}), "the lab didn't see any tasks"),
        (Ending({Place.IN_FLIGHT: 1}, workers=2), "the only task was still with a worker"),
        (Ending({Place.IN_FLIGHT: 2}), "both tasks were still with a worker"),
        (Ending({Place.IN_FLIGHT: 2}, 1, workers=2), "both tasks were still with workers"),
        (
            Account(ALL_DONE, shares={"Ada": 3, "Ben": 0}),
            "All 3 tasks were done in 2.0 s: 3 by Ada and none by Ben",
        ),
        (
            Account(ALL_DONE, [KILL], {"Ada": 3}, redelivered=Tasks(2, ("1", "3")), maybe_twice=1),
            "After Ben was killed, all 3 tasks were done in 2.0 s; tasks 1 and 3 were redelivered,"
            " and 1 may have been handled twice",
        ),
        (
            Account(ALL_DONE, [Disturbance(Action.RESTART_BROKER, count=2, is_late=True)]),
            "All 3 tasks were done in 2.0 s; afterward, RabbitMQ was restarted twice",
        ),
        (KILL, "Ben was killed during his third task"),
        (Disturbance(Action.RESTART, ["Ada"], has_antecedent=True), "the lab restarted her"),
        (
            Disturbance(Action.CUT, ["Ada"], dropped_ack=True),
            "the lab dropped an ack from Ada and then cut her connection",
        ),
        (
            Disturbance(Mishap.CHANNEL_CLOSED, ["b", "a"], count=3, reason="406 {tag}"),
            "RabbitMQ closed a channel on the connections of a and b (406 {tag}) 3 times in total",
        ),
        (MissedCrash("Ada", 2), "Ada didn't crash, because she never received her second task"),
    ],
)
def test_wording(finding, text):
    assert finding.text() == text


def test_joined_clauses_name_the_lab_once_and_stop_after_four():
    assert joined(["the lab a", "the lab b"]) == "the lab a, and b"
    assert joined(["the lab a", "b", "the lab c", "d"]) == "the lab a, b, the lab c, and d"
    assert joined(list("abcde")) == "a, b, c, d, and more disruptions followed"


@pytest.mark.parametrize(
    ("action", "past", "present"),
    [
        (Action.PLANNED_CRASH, "crashed Ben", "crashes Ben"),
        (Action.RESTART, "restarted Ben", "restarts Ben"),
        (Action.CUT, "cut @", "cuts @"),
        (Action.DISCONNECT, "closed @", "closes @"),
        (Action.DROP_ACK, "cut @", "cuts @"),
        (Action.DROP_CONFIRM, "dropped a confirm and cut @", "drops a confirm and cuts @"),
        (Action.SILENCE, "blocked @", "blocks @"),
        (Action.DELAY, "added latency to @", "adds latency to @"),
        (Action.LIMIT, "throttled @", "throttles @"),
        (Action.CLOSE_CHANNEL, "made RabbitMQ close a channel on @", "makes RabbitMQ close a channel on @"),
        (Action.KILL_NODE, "killed a RabbitMQ node", "kills a RabbitMQ node"),
        (Action.END_LOOP, "ended a redelivery loop", "ends a redelivery loop"),
    ],
)
def test_wording_of_each_action(action, past, present):
    deed = Intervention(0, action, "Ben")
    expected = [f"the lab {words}".replace("@", "Ben's connection") for words in (past, present)]
    assert [lab_did([deed]), lab_does(deed)] == expected


@pytest.mark.parametrize(
    ("action", "clause"),
    [
        (Action.KILL, "Ben {} killed"),
        (Action.STOP, "Ben {} stopped"),
        (Action.RESTART_BROKER, "RabbitMQ {} restarted"),
        (Action.KILL_BROKER, "RabbitMQ {} killed"),
    ],
)
def test_what_a_learner_can_do_with_a_button_is_not_attributed_to_the_lab(action, clause):
    deed = Intervention(0, action, "Ben")
    assert [lab_did([deed]), lab_does(deed)] == [clause.format("was"), clause.format("is")]


def test_a_kill_follows_the_disconnect_that_the_tap_recorded_a_moment_later():
    ledger = tapped_runs.ledger((0, "a", "on", "foreign 1"), (1, "a", "to", 1), (3, "a", "cut"), published=1)
    ledger.actions = (LabAction(2, Action.DROP_ACK, "a"), LabAction(2.99, Action.KILL, "a"))
    disturbances = disturbances_of(RunFacts(ledger, {}))
    assert [disturbance.what for disturbance in disturbances] == [Action.DROP_ACK, Action.KILL]
