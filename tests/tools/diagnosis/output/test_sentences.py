"""Whatever the API reports, the diagnosis finishes and its sentences are well formed."""

import re
from dataclasses import replace
from random import Random

import pytest
from support.tools.simulated_api import channel, report

from labkit.management.api_objects import DEFAULT_AGE
from labkit.tools.diagnosis.api_readers.reports import BrokerState, Holder
from labkit.tools.diagnosis.output import rendering, summary
from labkit.tools.diagnosis.queue_watch import DELETED, QueueWatch

COUNTERS = ("published", "delivered", "acknowledged", "redelivered", "fetched", "automatic")
SETTINGS = {
    "x-message-ttl": 5000,
    "x-max-length": 10,
    "x-max-length-bytes": 1000,
    "x-dead-letter-exchange": "dlx",
    "x-consumer-timeout": 10_000,
    "x-max-priority": 5,
    "x-single-active-consumer": True,
}
MALFORMED = re.compile(
    r"\bNone\b(?! is needed)|\binf\b|\bnan\b| -\d|(?<![\d,.])1 (messages|deliveries|consumers|workers)|\.\.|  "
)


def random_reports(random):
    """Yield reports in which each number has a trend of its own, whether or not they fit together."""
    rates = {name: random.choice([0, 0, 0.1, 1, 10]) for name in (*COUNTERS, "ready", "held")}
    arguments = {name: value for name, value in SETTINGS.items() if random.random() < 0.25}
    library = random.choice(["Pika", "py-amqp", "other"])
    workers = random.randint(0, 3)
    turnover = random.choice([0, 0, 0.3])
    is_hidden = random.random() < 0.1
    targets = random.choice([None, (), ("parked",)])
    prefetch = random.choice([0, 1, 10])
    for index in range(30):
        counts = {name: int(rate * index) for name, rate in rates.items()}
        held = counts.pop("held") + random.choice([0, 1])
        own = {name: counts[name] for name in ("delivered", "acknowledged", "redelivered")}
        channels = [
            channel(
                f"w{number}",
                port=number,
                held=held * (not number),
                prefetch=prefetch,
                library=library,
                **(own if not number else {}),
            )
            for number in range(workers)
            if random.random() >= turnover
        ]
        sample = report(*channels, arguments=arguments, unacknowledged=held, **counts)
        yield replace(
            sample,
            queue=None if is_hidden else sample.queue,
            broker=BrokerState((4, 2, 5), unroutable=counts["fetched"]),
            holders=(Holder("paused", 3),) * (workers == 1),
            dead_letter_targets=targets,
        )


@pytest.mark.parametrize("seeds", [range(start, start + 60) for start in range(0, 240, 60)], ids=str)
def test_every_finding_has_causes_and_well_formed_sentences(seeds):
    problems = set()
    for seed in seeds:
        random = Random(seed)
        watch = QueueWatch("jobs", DEFAULT_AGE, random.choice([None, None, 5]))
        interval = random.choice([2, 2, 2, 13, 30])
        for index, sample in enumerate(random_reports(random)):
            if random.random() < 0.02:
                watch.add_gap(interval * index, random.choice(["The broker is down.", DELETED]))
            else:
                watch.add(interval * index, sample)
            texts = [watch.verdict.sentence]
            for finding in watch.findings:
                problems.add(finding.problem)
                assert 1 <= len(finding.causes) <= 3, (seed, finding)
                texts += [
                    finding.sentence,
                    finding.evidence,
                    *(cause.summary + " " + cause.fix for cause in finding.causes),
                ]
            assert [text for text in texts if MALFORMED.search(text)] == [], seed
            if watch.verdict.health == "healthy":
                assert watch.balance.finished > 0, seed
                assert not watch.balance.missing.is_certain, seed
        lines = rendering.text_lines(summary.queue_blocks(watch, watch.findings), 80)
        assert max(map(len, lines)) <= 80
    assert len(problems) >= 8
