"""Lessons 07 to 14 give a true answer when the learner changes an experiment."""

import pytest
from support.notebooks.changed_lessons import YOUR_VERSION, learner_in

pytestmark = [pytest.mark.night, pytest.mark.timeout(900)]

REFUSE_ALL = 'lab.queue("ordres", arguments={"x-max-length": 0, "x-overflow": "reject-publish"})'
NO_FAULTS = [("count = 24", "count = 16"), ("=True", "=False")]

# By lesson: the outcome cell, the learner's edits by cell, and the end of the line that states the outcome.
CHANGES = {
    "07": [
        (
            "typo-outcome",
            {"typo-run": ('lab.queue("orders")', f'lab.queue("orders")\n{REFUSE_ALL}')},
            "a nack.",
        ),
        ("doubt-outcome", {"doubt-told": ("tap.swallow_confirm", "lambda: None")}, "a confirm."),
        (
            "drop-outcome",
            {"drop-run": (": 3}", ': 3, "x-overflow": "reject-publish"}')},
            "3 of 10 orders, and the queue holds order 1, order 2 and order 3.",
        ),
        (
            "drop-outcome",
            {"drop-run": (": 3}", ": 2}")},
            "10 of 10 orders, and the queue holds order 9 and order 10.",
        ),
    ],
    "08": [
        (
            "claim-forgetful",
            {"run-forgetful": ('{"crash_in": 14}', '{"ack": "forgotten", "prefetch": 3}')},
            "3 unacknowledged, 1 consumer and 0 acks in total.",
        ),
        ("claim-six", {"run-six": ("failures(lab)", "failures(lab)[:1]")}, "no consumer"),
        ("claim-late", {"run-late": ('30, "reports": 8', '90, "reports": 2')}, "emails, with 90 tasks"),
    ],
    "09": [
        ("outcome-alone", {"alone-run": [("in others:", "in []:")]}, "confirms, as before"),
    ],
    "10": [
        ("who-outcome", {"who-client": ("ssl.CERT_NONE", "ssl.CERT_REQUIRED")}, "the connection fails"),
        ("limits-outcome", {"limits-set": ('"value": 2', '"value": 9')}, "the shop and the bank"),
        (
            "bodies-outcome",
            {"bodies-pickle": ("return print", "return len")},
            "nothing is printed, and the result is 5",
        ),
    ],
    "11": [
        ("claim-week", {"run-week": NO_FAULTS}, "nothing"),
        ("claim-celery", {"run-celery": ("killed_once()", 'killed_once("late")')}, "nothing"),
        ("claim-twice", {"run-twice": ('"safe_orders"', '"orders"')}, "9"),
    ],
    "12": [
        (
            "prefetch-outcome",
            {"prefetch-run": ("low = 1", "low = 100")},
            "1.0 times as high with prefetch 100 as with prefetch 100.",
        ),
    ],
    "13": [
        (
            "reveal-wait",
            {"run-busy": ("(0.5, 0.7, 0.9)", "(0.5,)")},
            "at 50% utilization.",
        ),
        (
            "reveal-fifth",
            {"run-fifth": ("[4, 5, 6, 8]", "[20, 21]")},
            "0 s with 20 workers and 0 s with 21 workers.",
        ),
        (
            "autoscale-reveal",
            {"autoscale-run": ("lab.compare(scalers,", 'lab.compare([scalers[3], "prefetch,workers=3"],')},
            "s with “prefetch 1, 3 workers”.",
        ),
        (
            "bursts-reveal",
            {"bursts-run": ("0.5]", "0.1]")},
            "times as long without a prefetch limit as with prefetch 1.",
        ),
    ],
    "14": [
        ("reveal-click", {"run-click": ("requests.post(url), ", "")}, "202, 1 task"),
        ("reveal-full", {"run-full": ("max_length=1", "max_length=2")}, "202, waiting"),
        ("reveal-outage", {"run-outage": ("with lesson_14.outage():", "if True:")}, "202, then done"),
        ("reveal-night", {"run-night": ("time.sleep(6)", 'lab.delete("reports")')}, "503, try again later"),
        ("later-reveal", {"later-run": (": 1}", ": 3}")}, "3, the newest"),
        ("testing-reveal", {"testing-run": ("emials", "emails")}, "neither: both tests pass"),
        ("formats-reveal", {"formats-worker": ("['pages']", ".get('pages')")}, "both reports are written"),
    ],
}


def test_without_the_cancel_the_card_says_that_the_report_still_waits(broker, tmp_path):
    with learner_in("14", tmp_path) as learner:
        learner.run("web-py", ("reports.cancel(year)", "pass"))
        shown = learner.outcome("reveal-full", {"run-full": ("poll(url)", "poll(url, timeout=1)")})
        assert "/reports/2026 got 503 and 202, and its last status was “waiting”" in shown


@pytest.mark.parametrize("lesson", CHANGES)
def test_a_changed_experiment_gets_its_real_outcome(lesson, broker, tmp_path):
    with learner_in(lesson, tmp_path) as learner:
        for outcome_id, edits, expected in CHANGES[lesson]:
            shown = learner.outcome(outcome_id, edits)
            assert f" {expected}\n" in shown, outcome_id
            assert YOUR_VERSION in shown, outcome_id
