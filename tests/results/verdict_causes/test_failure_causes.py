"""Why tasks went missing, were processed twice or finished out of order is taken from the run."""

import pytest
from support.results.simulated_runs import fault, scripted, workload

from labkit.ledger import Kind
from labkit.ledger.routing import Subscription
from labkit.results import Comparison
from labkit.results.verdict_causes import failure_causes
from labkit.results.verdict_causes import failure_findings as kinds
from labkit.results.verdict_causes.cause import Cause, attributed

pytestmark = pytest.mark.quick


def missing(result):
    cause = failure_causes.of_missing_tasks([result])
    return cause and cause.finding


# --- missing tasks ---------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("mode", "early_ack"), [("automatic", []), ("manual", [(0.1, Kind.ACKNOWLEDGED, 1, "Ada")])]
)
def test_tasks_that_are_lost_with_their_worker(mode, early_ack):
    events = [*early_ack, (0.5, Kind.CRASHED, None, "Ada")]
    attempts = [(1, "Ada", 0, 0, 0.5, [])]
    result = scripted("a", workload(1.0), attempts, events, modes={"Ada": mode})
    assert missing(result) == kinds.AcknowledgedEarly(("Ada",), mode == "automatic")
    assert missing(result).text() in Comparison((result,)).text
    assert missing(scripted("a", workload(1.0, 1.0), attempts, events, modes={"Ada": mode})) is None


def stranded(name, queues, gone=("Ada",), what="stop", lost=0, **about):
    """Return a run with one task left in each of the queues "0", "1"…, which have these consumers."""
    tasks = workload(*[1.0] * (1 + len(queues) + lost))
    events = [(1, Kind.LOST, len(tasks) - number, None) for number in range(lost)]
    faults = [fault(what, worker) for worker in gone]
    result = scripted(name, tasks, [(1, "Ada", 0, 0, 1)], events, faults=faults, **about)
    routing = result.run.ledger.routing
    routing.roster.amend("Zoe", subscription=Subscription("other", 1))
    for number, consumers in enumerate(queues):
        routing.add_task(tasks[number + 1].id, str(number), True)
        for name in consumers:
            routing.roster.amend(name, subscription=Subscription(str(number), 1))
    return result


@pytest.mark.parametrize(
    ("queues", "options", "expected"),
    [
        ([["Ada"]], {}, kinds.NoConsumerLeft(("Ada",), 1)),
        ([["Ada"]], {"what": "kill"}, kinds.NoConsumerLeft(("Ada",), 1)),
        ([["Ada"], ["Ben"]], {"gone": ["Ada", "Ben"], "lost": 1}, kinds.NoConsumerLeft(("Ada", "Ben"), 2)),
        ([["Ada"]], {"gone": ["Ada", "Zoe"]}, kinds.NoConsumerLeft()),
        ([["Ada"]], {"lost": 1}, None),
        ([["Ada", "Ben"]], {}, None),
        ([[]], {}, None),
        ([["Ada"]], {"what": "slow down"}, None),
        ([[]], {"strategy": {"ack": "forgotten"}}, kinds.NeverAcknowledged()),
        ([[]], {"strategy": {"ack": "forgotten"}, "lost": 1}, None),
    ],
)
def test_tasks_that_are_left_in_a_queue(queues, options, expected):
    assert missing(stranded("a", queues, **options)) == expected


def test_the_first_cause_is_given_for_all_strategies_that_share_it():
    forgetful = stranded("c", [[]], strategy={"ack": "forgotten"})
    results = [stranded("a", [[]]), stranded("b", [["Ada"]]), forgetful, stranded("d", [["Ada"]])]
    assert failure_causes.of_missing_tasks(results) == Cause(("b", "d"), kinds.NoConsumerLeft(("Ada",), 1))


# --- duplicates ------------------------------------------------------------------------------


def outage(down, up):
    return [(down, Kind.BROKER_DOWN, None, None), (up, Kind.BROKER_UP, None, None)]


def reconnection(left, back):
    return [(left, Kind.DISCONNECTED, None, "Ada"), (back, Kind.CONNECTED, None, "Ada")]


OUTAGE = outage(2.5, 4)
ACKED = [(1, "Ada", 0, 0, 1), (1, "Ada", 5, 5, 6)]
UNACKED = [(2, "Ada", 1, 1, 2, [Kind.FINISHED]), (2, "Ada", 6, 6, 7)]
ALSO_UNACKED = [(3, "Ada", 2, 2, 2.25, [Kind.FINISHED]), (3, "Ada", 7, 7, 8)]


@pytest.mark.parametrize(
    ("attempts", "events", "counts"),
    [
        (ACKED, OUTAGE, (1, 0)),
        ([*ACKED, (2, "Ada", 1, 1, 2), (2, "Ada", 6, 6, 7)], OUTAGE, (2, 0)),
        (UNACKED, reconnection(2.5, 4), (0, 1)),
        (ACKED + UNACKED, OUTAGE + reconnection(2.5, 4), (1, 1)),
        (ACKED + UNACKED + ALSO_UNACKED, reconnection(2.5, 4), (0, 2)),
        (ACKED + UNACKED, reconnection(2.5, 4), None),
        (UNACKED, reconnection(0.25, 0.5), None),
        (UNACKED, [], None),
        (ACKED, [], None),
        (ACKED, outage(5, 8), None),
        (ACKED, outage(0.5, 1), None),
    ],
)
def test_why_most_duplicates_happened(attempts, events, counts):
    cause = failure_causes.of_duplicates(scripted("a", workload(1.0, 1.0, 1.0), attempts, events))
    assert cause == attributed("a", counts and kinds.LostAcknowledgements(*counts))


# --- order -----------------------------------------------------------------------------------

REQUEUED = (1, "Ada", 0, 0, 0.1, [Kind.FAILED, Kind.REQUEUED])


@pytest.mark.parametrize(
    ("attempts", "slots", "expected"),
    [
        ([(1, "Ada", 0, 0, 2), (2, "Ben", 0, 0, 1)], 1, kinds.OvertakenElsewhere("1", "2", "Ada", "Ben")),
        ([REQUEUED, (2, "Ada", 0, 0.1, 1), (1, "Ada", 1, 1, 2)], 1, kinds.OvertakenOnRedelivery("1", "2")),
        ([(1, "Ada", 0, 0, 2), (2, "Ada", 0, 0, 1)], 2, kinds.OvertakenInPool("1", "2", "Ada")),
        ([(2, "Ada", 0, 0, 1), (1, "Ada", 1, 1, 2)], 2, None),
        ([(2, "Ada", 0, 0, 1), (1, "Ada", 1, 1, 2)], 1, None),
        ([REQUEUED, (1, "Ada", 1, 1, 2), (2, "Ada", 0, 2, 3), (3, "Ben", 0, 0, 1)], 1, None),
        (
            [REQUEUED, (1, "Ada", 1, 1, 2), (2, "Ada", 0, 2, 3), (3, "Ada", 0, 3, 4), (4, "Ben", 0, 0, 1)],
            1,
            kinds.OvertakenElsewhere("2", "4", "Ada", "Ben"),
        ),
    ],
)
def test_how_most_tasks_were_overtaken(attempts, slots, expected):
    tasks = workload(*[{"key": "k"}] * max(attempt[0] for attempt in attempts))
    result = scripted("a", tasks, attempts, slots={"Ada": slots})
    assert failure_causes.of_disorder(result) == attributed("a", expected)
