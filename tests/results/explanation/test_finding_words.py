"""Each kind of finding in a run's explanation has one wording, which agrees with its numbers."""

import pytest
from support.results.stories import tasks

from labkit.ledger import Outcome
from labkit.ledger.notices import NoticeKind
from labkit.results.explanation import leftovers, redeliveries, removals, surprises, wording
from labkit.results.explanation.leftovers import EarlyAck
from labkit.results.explanation.redeliveries import Repetition, Retry
from labkit.results.explanation.scaler import Scaled
from labkit.results.explanation.text import Explanation
from labkit.results.explanation.trails import Removal
from labkit.results.run_facts.scaling import NO_API, NO_PROGRESS

ADA = ("Ada",)
BEN = ("Ben",)
BOTH = ("Ada", "Ben")
ONE = tasks("1")
TWO = tasks("1 2")

WORDS = {
    leftovers.StillHeld(ADA, 2): (
        "Ada still held 2 messages at the end, because RabbitMQ keeps waiting for an ack until the worker"
        " disconnects or any applicable consumer timeout expires"
    ),
    leftovers.WaitingElsewhere(1, ("a",), ADA, ("b",)): "1 task is waiting in `a`, but Ada consumed from `b`",
    leftovers.WaitingElsewhere(
        2, ("a",), ADA, ("b",)
    ): "2 tasks are waiting in `a`, but Ada consumed from `b`",
    leftovers.NoConsumer(1, True): "No worker was left to receive the waiting task",
    leftovers.NoConsumer(2, False): "No worker subscribed to the queue, so RabbitMQ kept the 2 waiting tasks",
    leftovers.HeldBack(
        2, ADA
    ): "RabbitMQ held back the 2 waiting tasks because Ada had reached the prefetch limit",
    leftovers.Unsubscribed(
        2, ADA
    ): "Ada no longer had a consumer on the queue, so RabbitMQ kept the 2 waiting tasks",
    leftovers.HandedOver(ADA, 1): (
        "Ada received 1 message with `auto_ack=True`, so RabbitMQ deleted it on delivery, and nothing shows whether"
        " the work was done"
    ),
    leftovers.HandedOver(BOTH, 2, BEN): (
        "Ada and Ben received 2 messages with `auto_ack=True`, so RabbitMQ deleted them on delivery, and the lab"
        " can't tell whether Ben left any work unfinished"
    ),
    leftovers.HastyAcks(ADA): (
        "Ada acknowledged tasks almost as soon as they arrived, so an ack doesn't prove that the work was done"
    ),
    leftovers.HastyAcks(ADA, True): (
        "Ada acknowledged tasks almost as soon as they arrived, so the lab can't tell whether any work was lost"
    ),
    leftovers.LuckyAcks(ADA, 1, EarlyAck.AUTOMATIC): (
        "Ada used `auto_ack=True` for 1 task but finished it, so nothing was lost"
    ),
    leftovers.LuckyAcks(ADA, 2, EarlyAck.BEFORE_WORK): (
        "Ada acknowledged 2 tasks before doing the work but finished them, so nothing was lost"
    ),
    leftovers.LuckyAcks(ADA, 2, EarlyAck.IN_CALLBACK): (
        "Ada acknowledged 2 tasks before the end of the callback but finished them, so nothing was lost"
    ),
    leftovers.Unidentified(): (
        "RabbitMQ reports only how many messages are left, so the lab can't tell which ones, and its tables and"
        " pictures show the likeliest"
    ),
    leftovers.Incomplete("a tap missed `X`."): "These numbers may be incomplete, because a tap missed 'X'",
    redeliveries.Returned(
        ONE, ADA
    ): "RabbitMQ put task 1 back in the queue, because no ack for it had arrived from Ada",
    redeliveries.Returned(TWO, ADA, 1, BEN): (
        "RabbitMQ requeued tasks 1 and 2 because no ack for them had arrived from Ada, and redelivered 1 of them to Ben"
    ),
    redeliveries.Returned(ONE, ADA, 1, BEN): (
        "RabbitMQ redelivered task 1 to Ben, because no ack for it had arrived from Ada"
    ),
    redeliveries.Returned(ONE, ADA, 1, ADA): (
        "RabbitMQ redelivered task 1 to Ada, because no ack for it had arrived from her"
    ),
    redeliveries.Returned(ONE, BOTH, 1, BOTH): (
        "RabbitMQ redelivered task 1 to Ada and Ben, because no ack for it had arrived from Ada and Ben"
    ),
    redeliveries.Released(ADA, ONE): (
        "Ada closed a channel or called `basic_recover` while holding task 1, which RabbitMQ then requeued"
    ),
    redeliveries.Duplicated(ONE, 3, "acknowledged"): "Task 1 was acknowledged more than once",
    redeliveries.Duplicated(ONE, 2, "done", Repetition.KEPT_WORKING, ADA): (
        "Task 1 was done twice: Ada kept working on messages that RabbitMQ had already taken back"
    ),
    redeliveries.Duplicated(ONE, 2, "done", Repetition.FINISHED_FIRST, ADA): (
        "Task 1 was done twice: Ada had already finished it, but RabbitMQ had no way of knowing that"
    ),
    redeliveries.Duplicated(TWO, 2, "done", Repetition.PUBLISHED_AGAIN): (
        "Tasks 1 and 2 were done twice, because they had been published more than once"
    ),
    redeliveries.MaybeRepeated(ADA, ONE): "Any work that Ada did on task 1 may have been repeated",
    redeliveries.Retried(Retry.REQUEUED, ADA, ONE, 2, BEN): (
        "Ada rejected task 1 with `requeue=True` twice, so RabbitMQ put it back in the queue; in the end, Ben"
        " acknowledged it"
    ),
    redeliveries.Retried(Retry.REPUBLISHED, ADA, TWO, 3): (
        "Ada republished tasks 1 and 2 for another attempt 3 times in total"
    ),
    redeliveries.Retried(Retry.DEAD_LETTERED, ADA, ONE, 1): (
        "Task 1 was dead-lettered and came back for another attempt"
    ),
    redeliveries.Starved(tasks("3"), TWO): (
        "RabbitMQ redelivered task 3 ahead of tasks 1 and 2, which were never delivered"
    ),
    redeliveries.LeftEmptyHanded(ADA): (
        "Ada had no unacknowledged messages at that point, so there was nothing to redeliver"
    ),
    removals.Removed(Removal.AUTO_ACK, ONE, BEN): (
        "Ben had set `auto_ack=True`, so RabbitMQ deleted each message as soon as it was delivered and had no copy"
        " of the unfinished task"
    ),
    removals.Removed(Removal.AUTO_ACK, TWO, BEN): (
        "Ben had set `auto_ack=True`, so RabbitMQ deleted each message as soon as it was delivered and had no copy"
        " of the 2 unfinished tasks"
    ),
    removals.Removed(Removal.EARLY_ACK, ONE, BEN): (
        "Ben acknowledged task 1 before the work was done, so RabbitMQ had already deleted the message and couldn't"
        " redeliver it"
    ),
    removals.Removed(Removal.ACK_IN_CALLBACK, ONE, BEN): (
        "Ben acknowledged task 1 but didn't finish the callback, so the lab counts it as lost: RabbitMQ had already"
        " deleted the message"
    ),
    removals.Removed(Removal.ACK_AFTER_FAILURE, ONE, BEN): (
        "Task 1 failed, but Ben acknowledged it, so RabbitMQ deleted it as if it had succeeded"
    ),
    removals.Removed(
        Removal.REJECTED, ONE, BEN
    ): "Ben rejected task 1 with `requeue=False`, so RabbitMQ discarded it",
    removals.Removed(Removal.REJECTED_TO_EXCHANGE, ONE, BEN): (
        "Ben rejected task 1 with `requeue=False`, so RabbitMQ passed it to the queue's dead-letter exchange"
    ),
    removals.Removed(Removal.GIVEN_UP, ONE, BEN): "Task 1 was dead-lettered because Ben gave up on it",
    removals.Removed(Removal.MOVED, ONE, BEN): (
        "Ben republished task 1 to another queue, which the lab counts as dead-lettering"
    ),
    removals.Removed(Removal.NON_DURABLE_QUEUE, ONE): (
        "The queue wasn't durable, so the restart deleted it, along with task 1"
    ),
    removals.Removed(Removal.TRANSIENT_MESSAGE, ONE): (
        "The queue was durable, but task 1 had been published without the `delivery_mode=2` property, and a classic"
        " queue discards such transient messages in a restart"
    ),
    removals.Removed(Removal.UNCONFIRMED, ONE): (
        "RabbitMQ hadn't confirmed task 1 when it went down, so there was no guarantee that it had reached the disk"
    ),
    removals.Removed(Removal.EXPIRED, ONE): (
        "Task 1 had an `expiration`, and RabbitMQ removes a message that is still in the queue when that time is up,"
        " even if it's persistent"
    ),
    removals.Removed(Removal.QUEUE_EMPTIED, ONE): "A client purged or deleted the queue that held task 1",
    removals.Removed(Removal.QUEUE_GONE, ONE): "The queue for task 1 no longer existed at the end of the run",
    removals.Removed(Removal.REFUSED, ONE): "RabbitMQ didn't accept task 1 from the producer",
    removals.Removed(Removal.UNKNOWN, ONE): "The lab can't tell why task 1 left the queue",
    removals.OverDeliveryLimit(ONE, 2, 1, Outcome.LOST): (
        "Task 1 was delivered twice, exceeding the delivery limit of 1, so RabbitMQ discarded it"
    ),
    removals.OverDeliveryLimit(ONE, 1, 0, Outcome.UNKNOWN): (
        "Task 1 was delivered once, exceeding the delivery limit of 0, so RabbitMQ removed it"
    ),
    removals.OverDeliveryLimit(TWO, 21, 20, Outcome.DEAD_LETTERED, True, True): (
        "Tasks 1 and 2 were rejected 21 times each, exceeding the default delivery limit"
        " of 20, so RabbitMQ dead-lettered them"
    ),
    removals.DroppedByQueue(ONE, ("max-length",)): (
        "Task 1 disappeared from a queue whose `max-length` setting lets RabbitMQ remove messages"
    ),
    removals.DroppedByQueue(ONE, ("message-ttl", "max-length")): (
        "Task 1 disappeared from a queue whose `message-ttl` and `max-length` settings let RabbitMQ remove messages"
    ),
    removals.Unroutable(ONE, ("a", "b")): (
        "There was no queue named `a` or `b`, so RabbitMQ dropped task 1 as unroutable"
    ),
    removals.DeadEnd(ONE, "nothing is bound"): "Task 1 was lost because nothing is bound",
    removals.Survived(1, 3, False): (
        "1 message survived the restart because it was persistent and the queue was durable"
    ),
    removals.Survived(2, 2, False): (
        "both messages survived the restart because they were persistent and the queue was durable"
    ),
    removals.Survived(3, 3, True): (
        "all 3 messages survived the restart because a quorum queue writes every message to disk, whether or not"
        " it's persistent"
    ),
    surprises.Noticed(NoticeKind.EXITED, ADA, "KeyError"): "Ada crashed with `KeyError`",
    surprises.Noticed(NoticeKind.EXITED, ADA, "exit status 3"): "Ada ended with exit status 3",
    surprises.Noticed(NoticeKind.STILL_PUBLISHING, ("shop.py",)): (
        "The run ended while shop.py, which had published tasks, was still running"
    ),
    surprises.Noticed(NoticeKind.HANDS_OFF, ADA): (
        "The lab couldn't follow the work in Ada, so it can't tell whether each task succeeded"
    ),
    surprises.Noticed(NoticeKind.SECOND_ANSWER, ADA, "basic_ack basic_ack"): (
        "Ada acknowledged a message twice, but each delivery can only be answered once"
    ),
    surprises.Noticed(NoticeKind.SECOND_ANSWER, ADA, "basic_nack basic_ack"): (
        "Ada called `basic_nack` and then `basic_ack` for the same message, but each delivery can only be answered"
        " once"
    ),
    surprises.Noticed(NoticeKind.SECOND_SUBSCRIPTION, ADA, "jobs"): (
        "Ada subscribed to `jobs` more than once, and every call to `basic_consume` adds a consumer"
    ),
    surprises.Noticed(NoticeKind.SAME_BODY, ("",)): "Every message had exactly the same body",
    surprises.Noticed(NoticeKind.LATE_PREFETCH, ADA, "7"): (
        "`prefetch_count=7` had no effect on the consumers that Ada already had, because `basic_qos` was called"
        " after `basic_consume`"
    ),
    surprises.Noticed(NoticeKind.PREFETCH_ELSEWHERE, ADA, "7"): (
        "`prefetch_count=7` had no effect for Ada, because `basic_qos` and `basic_consume` were called on different"
        " channels"
    ),
    surprises.Noticed(NoticeKind.POLLS, ADA): (
        "Ada asked for messages with `basic_get`, to which no prefetch limit applies"
    ),
    surprises.Noticed(NoticeKind.LATE_EXCEPTION, ADA, "exit status"): "Ada's callback raised `exit status`",
    surprises.Noticed(NoticeKind.LISTENER_FAILED, ADA, "Error: `{x}`"): (
        "The `listener` or `on_event` function of Ada raised `Error: '{x}'`"
    ),
    surprises.ProgramNote("Ada exited"): "Ada exited",
    surprises.Raised(BOTH, ("KeyError", "OSError"), TWO): (
        "The callback in Ada and Ben raised `KeyError` or `OSError` on tasks 1 and 2"
    ),
    surprises.TookNoTime(ADA, ONE, False): "Ada's callback took almost no time for task 1",
    surprises.TookNoTime(ADA, ONE, True): (
        "Ada's callback took almost no time for task 1, which was handled on another delivery"
    ),
    surprises.ClientClosed(
        "shop", "channel", "404 NOT_FOUND"
    ): "RabbitMQ closed a channel of shop (404 NOT_FOUND)",
    surprises.Stranded(ADA): "Ada didn't reconnect after the outage",
    surprises.PrefetchWithAutoAck(ADA, 3): (
        "`prefetch_count=3` had no effect for Ada, because it only limits unacknowledged messages, and with"
        " `auto_ack=True` there aren't any"
    ),
    surprises.SlowWorker("Ben", "Ada", 2.04): "Ben needed twice as long as Ada for tasks of the same cost",
    surprises.SlowWorker("Ben", "Ada", 10): "Ben needed 10 times as long as Ada for tasks of the same cost",
    surprises.SlowWorker(
        "Ben", "Ada", 10.1
    ): "Ben needed over 10 times as long as Ada for tasks of the same cost",
    Scaled(0): "the scaler ran no workers",
    Scaled(1): "the scaler never ran more than 1 worker",
    Scaled(2): "the scaler ran up to 2 workers at a time",
    Scaled(2, 1, NO_API): (
        "the scaler killed a busy worker, and the lab ended the run because the management API didn't answer"
    ),
    Scaled(2, 2, NO_PROGRESS): (
        "the scaler killed busy workers twice, and the lab ended the run because no task was finishing"
    ),
}


@pytest.mark.parametrize("finding", WORDS, ids=lambda finding: type(finding).__name__)
def test_the_words_for_a_finding(finding):
    assert finding.text() == WORDS[finding]


def test_a_long_reason_is_cut():
    assert "x" * 90 in surprises.ClientClosed("shop", "channel", "x" * 90).text()
    assert "…" in surprises.ClientClosed("shop", "channel", "x" * 91).text()


def test_up_to_four_things_are_named():
    assert wording.names(["w10", "w2", "w2", "b", "a"]) == "a, b, w2 and w10"
    assert wording.names("abcde") == "5 workers"
    assert wording.queue_names([*"abcd", None]) == "`a`, `b`, `c` and `d`"
    assert wording.queue_names("abcdef", "or") == "`a`, `b`, `c`, `d` or 2 more"
    assert str(tasks("1 2 3 4")) == "tasks 1, 2, 3 and 4"
    assert str(tasks("1 2 3 4 5")) == "5 tasks"
    assert str(tasks("1 1")) == str(wording.TaskWords(["1", "2"], named=False)) == "2 tasks"


def test_words_agree_with_their_tasks_and_workers():
    assert (TWO.it, TWO.they, TWO.was, TWO.messages) == ("them", "they", "were", "messages")
    assert [" ".join(wording.pronouns(name)) for name in ("Ada", "Ben (2) (3)", "Cleo", "Dev", "w-1")] == [
        "she her her",
        "he him his",
        "she her her",
        "he him his",
        "it it its",
    ]
    assert [wording.all_of(count) for count in (1, 2, 3)] == ["the task", "both tasks", "all 3 tasks"]


def test_ordinals():
    numbers = [*range(15), 21, 22, 23, 101, 111, 1004]
    assert " ".join(map(wording.ordinal, numbers)) == (
        "0th first second third fourth fifth sixth seventh eighth ninth tenth 11th 12th 13th 14th 21st 22nd 23rd"
        " 101st 111th 1,004th"
    )


@pytest.mark.parametrize("word", ["the", "task", "tasks", "all", "both", "this"])
def test_a_sentence_is_capitalized_unless_it_starts_with_a_name(word):
    assert wording.sentence_case(f"{word} x y") == f"{word.title()} x y"
    assert wording.sentence_case(f"{word}-1 crashed") == f"{word}-1 crashed"


def test_a_notebook_lists_the_sentences_after_the_first():
    explanation = Explanation.of(["One <b>.", "Two `x`.", "Three."])
    assert explanation == "One <b>. Two `x`. Three."
    assert explanation._repr_html_() == (
        '<div style="max-width:52em">One &lt;b&gt;.<ul style="margin:.3em 0">'
        "<li>Two <code>x</code>.</li><li>Three.</li></ul></div>"
    )
    assert ">Alone.<" in Explanation("Alone.")._repr_html_()
