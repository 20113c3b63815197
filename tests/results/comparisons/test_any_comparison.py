"""Seeded, random comparisons: each measure agrees with a naive calculation, and each number in a verdict is true."""

import random
import re
from itertools import combinations

import pytest
from support.results.naive_measures import NaiveRun, statistic
from support.results.random_comparisons import SEEDS, USUAL_SEEDS, WORKERS, comparison_for, eventful_run
from support.results.simulated_runs import took

from labkit.results import Comparison, Result, Run

pytestmark = pytest.mark.quick

UNITS = {"ms": 0.001, "s": 1, "min": 60, "h": 3600, "days": 86_400}
TIME = r"([\d,.]+) (ms|s|min|h|days)\b"
STATISTIC = r"(median|p95|longest|average) (wait|time to finish)"


@pytest.mark.slow
def test_each_measure_agrees_with_a_naive_calculation():
    for seed in SEEDS:
        for result in comparison_for(seed):
            naive = NaiveRun(result.run)
            if not naive.done:
                continue
            waits = [naive.wait(task) for task in naive.done]
            times = [naive.time_to_finish(task) for task in naive.done]
            busy = [naive.busy(worker) for worker in naive.workers]
            finish = result.times_to_finish
            actual_and_expected = [
                (result.makespan, naive.total()),
                (result.waiting_median, statistic("median", waits)),
                (result.waiting_95, statistic("95th-percentile", waits)),
                (result.longest_wait, statistic("longest", waits)),
                (finish.median, statistic("median", times)),
                (finish.p95, statistic("95th-percentile", times)),
                (finish.mean, statistic("average", times)),
                (finish.longest, statistic("longest", times)),
                (result.throughput, len(naive.done) / naive.total()),
                (result.spread, sum(busy) ** 2 / len(busy) / sum(time * time for time in busy)),
                (result.out_of_order, naive.out_of_order()),
                (result.missing, len(naive.tasks) - len(naive.done)),
                (result.facts.busy_shares["Ada"], naive.busy("Ada") / naive.total()),
            ]
            for key, key_waits in result.waits_by_key.items():
                if own := [naive.wait(task) for task in naive.done if task.key == key]:
                    actual_and_expected.append((key_waits.median, statistic("median", own)))
            actual, expected = zip(*actual_and_expected, strict=True)
            assert actual == pytest.approx(expected, abs=1e-6), seed
            assert result.tasks_per_worker == {name: len(naive.finished_by(name)) for name in naive.workers}


@pytest.mark.slow
def test_without_overhead_each_worker_processes_its_tasks_back_to_back():
    for seed in SEEDS:
        for result in comparison_for(seed):
            naive = NaiveRun(result.run)
            expected = {}
            for worker, speed in result.run.about["speeds"].items():
                free = naive.start
                for task in sorted(
                    naive.finished_by(worker), key=lambda task: naive.ready(task) + naive.wait(task)
                ):
                    free = max(free, naive.ready(task)) + task.cost / speed
                    expected[task.id] = free - naive.start
            assert result.facts.times_without_overhead.finished == pytest.approx(expected), seed


def is_shown_as(number, unit, seconds):
    """Return True if these seconds round to the number in the text."""
    decimals = len(number.partition(".")[2])
    if (number, unit) == ("0", "s"):
        return seconds < 0.00051
    return abs(float(number.replace(",", "")) - seconds / UNITS[unit]) <= 0.5001 * 10**-decimals


def times_meant(sentence, run, comparison):
    """Return the true values, for one run, of every time that the sentence is about."""
    times = []
    if re.search(r"total time|tasks? in \d", sentence):
        times.append(run.total())
    for name, quantity in re.findall(STATISTIC, sentence):
        time_of = run.wait if quantity == "wait" else run.time_to_finish
        groups = [group for group in comparison.verdict.groups if f"for {group.name}" in sentence]
        members = [[task for task in run.done if group.label_of(task) in group.labels] for group in groups]
        if not groups or len(re.findall(STATISTIC, sentence)) > sentence.count(" for "):
            members.append(run.done)
        times += [
            statistic(name.replace("p95", "95th-percentile"), map(time_of, tasks))
            for tasks in members
            if tasks
        ]
    return [time * run.speed_up for time in times]


def unchecked_numbers(sentence, comparison, runs):
    """Check the numbers in a sentence against the naive runs, and return those that no check applies to."""
    named = [runs[name] for name in re.findall(r"“(\w)”", sentence) if name in runs]
    run = named[0] if named else None

    def check(pattern, is_true):
        nonlocal sentence
        for match in re.finditer(pattern, sentence):
            assert is_true(*match.groups()), match[0]
        sentence = re.sub(pattern, "…", sentence)

    def shows(number, unit, seconds):
        return is_shown_as(number, unit, seconds * run.speed_up)

    def task(label):
        return run.tasks[int(label) - 1]

    def is_idle_share(workers, percent):
        shares = [1 - run.busy(name) / run.total() for name in re.findall("|".join(WORKERS), workers)]
        return abs(100 * sum(shares) / len(shares) - int(percent)) <= 0.501

    def went_to(count, workers):
        longest = sorted(run.tasks, key=lambda task: -task.cost)[: int(count)]
        return {run.worker(task) for task in longest} == set(re.findall("|".join(WORKERS), workers))

    def slow_share(workers, count, other, fewer):
        names = re.findall("|".join(WORKERS), workers)
        counts = [sum(len(naive.finished_by(name)) for name in names) for naive in (run, runs[other])]
        return [int(count), int(fewer.replace("none", "0"))] == counts

    def were_running(waiting, count):
        begin = run.ready(task(waiting))
        end = begin + run.wait(task(waiting))
        running = [
            other
            for other in run.done
            if run.ready(other) + run.wait(other) < end + 1e-9
            and run.ready(other) + run.time_to_finish(other) > begin
        ]
        return 0 < int(count) <= len(running)

    def went_first(waiting, count):
        start = run.ready(task(waiting)) + run.wait(task(waiting))
        later = run.tasks[int(waiting) :]
        return int(count) == sum(run.ready(other) + run.wait(other) < start - 1e-9 for other in later)

    def idle_during(worker):
        begin = run.ready(task(waiting[1]))
        end = begin + run.wait(task(waiting[1]))
        busy = 0
        for other in run.finished_by(worker):
            started = run.ready(other) + run.wait(other)
            busy += max(0, min(end, run.ready(other) + run.time_to_finish(other)) - max(begin, started))
        return end - begin - busy

    def overtook(first, second):
        ends = [run.ready(task(label)) + run.time_to_finish(task(label)) for label in (first, second)]
        return int(first) > int(second) and ends[0] < ends[1] and task(first).key == task(second).key

    def cost(name):
        return len(runs[name].workers) * runs[name].total() * runs[name].speed_up

    def is_count(count, values):
        return int(count.replace("no", "0")) in values

    waiting = re.search(r"task (\d+)\b[^.]*? waited", sentence)
    if "worker-second" in sentence:
        costs = [cost(name) for name in runs if f"“{name}”" in sentence]
        check(
            r"(?:used only|used|versus) (\d(?:[\d,.]*\d)?)",
            lambda number: any(is_shown_as(number, "s", seconds) for seconds in costs),
        )
    if counted := re.search(r"tasks? (out of order|left undone)", sentence):
        counts = [
            naive.out_of_order() if counted[1] == "out of order" else len(naive.tasks) - len(naive.done)
            for naive in runs.values()
        ]
        check(
            r"(?:with|had|to|versus) (\d+)(?= tasks? (?:out|left)| to \d+ tasks| with)",
            lambda n: is_count(n, counts),
        )
    check(r"mostly busy with (\d+)", lambda count: were_running(waiting[1], count))
    check(r"while (\d+) newer tasks?", lambda count: went_first(waiting[1], count))
    check(rf"(\w+) was idle for {TIME} of that time", lambda worker, *time: shows(*time, idle_during(worker)))
    check(rf"task (\d+)\b[^.]*? waited {TIME}", lambda label, *time: shows(*time, run.wait(task(label))))
    check(r"task (\d+) before [\w ]*task (\d+)", overtook)
    check(r"the (\d+) longest tasks all went to ([\w, ]+?)(?=, so)", went_to)
    check(r"(?:so|while) ([\w, ]+) (?:was|were) idle (\d+)% of the time", is_idle_share)
    check(rf"(\w+) got {TIME} of work", lambda worker, *time: shows(*time, run.busy(worker)))
    check(r", ([\w, ]+) got (\d+) tasks? despite being slower; “(\w)” gave \w+ (\w+)", slow_share)
    check(rf"an average of {TIME} waiting", lambda *time: shows(*time, 0.08) or shows(*time, 0.001))
    check(
        rf"arriving for {TIME}",
        lambda *time: shows(*time, min(0.7, sum(task.delay for task in run.tasks[1:]))),
    )
    check(
        r"(?:lost|left) (\d+) of (\d+) tasks?",
        lambda missing, total: (int(missing), int(total)) == (1, comparison[0].total),
    )
    check(
        r"finished only (\d+) of (\d+)",
        lambda *counts: [*map(int, counts)] == [len(run.done), len(run.tasks)],
    )
    check(r"(?<=finished )(\d+)(?= tasks? in)", lambda count: int(count) == len(run.done))
    check(r"Between (\d) strategies", lambda count: int(count) == len(comparison.verdict.doubt.results))
    check(r"(\d) strategies", lambda count: 1 < int(count) <= len(runs))
    check(r"ran at ([\d,]+)× speed", lambda factor: int(factor.replace(",", "")) == comparison.speed_up)
    return sentence, named


@pytest.mark.slow
def test_each_number_in_a_verdict_is_true():
    for seed in SEEDS:
        comparison = comparison_for(seed)
        runs = {result.name: NaiveRun(result.run) for result in comparison}
        for sentence in re.split(r"(?<=\.) (?=[A-Z“\d])", comparison.text):
            rest, named = unchecked_numbers(sentence, comparison, runs)
            # A sentence may also speak for a group of strategies, or go on about the one in the headline.
            speaks_for_others = not named or re.search(r"\d strategies", sentence)
            candidates = list(runs) if speaks_for_others else re.findall(r"“(\w)”", sentence)

            # These sentences go on about the deciding number.
            noun = comparison.verdict.deciding.noun if re.search("came next|lost, with", sentence) else ""

            def values(name, topic=sentence + noun, runs=runs, comparison=comparison):
                return times_meant(topic, runs[name], comparison) if runs[name].done else []

            for number, unit, name in re.findall(rf"{TIME}(?: with “(\w)”(?! and “|, “))?", rest):
                true_times = [time for owner in ([name] if name else candidates) for time in values(owner)]
                assert any(is_shown_as(number, unit, time) for time in true_times), (seed, sentence, number)
            assert not re.search(r"\d", re.sub(f"{TIME}|p95", "", rest)), (seed, sentence)


@pytest.mark.slow
def test_any_verdict_is_consistent_and_readable():
    outcomes = set()
    for seed in SEEDS:
        comparison = comparison_for(seed)
        verdict = comparison.verdict
        text = comparison.text
        reasons = [
            bool(comparison.winners),
            bool(verdict.doubt),
            not any(result.done for result in comparison),
        ]
        assert sum(reasons) == 1, seed
        assert bool(verdict.doubt) == bool(re.search("can't tell|too close to tell", text)), seed
        assert text.startswith(f"{comparison.headline}."), seed
        assert not re.search(r"\b1 (tasks|strategies)|nan|None|  |\.\.|\{|\[", text), (seed, text)
        assert not re.search(r";|\. ", comparison.headline), seed
        assert len(text.split()) <= 100 and len(str(comparison).splitlines()) <= 30, seed
        reversed_order = Comparison(comparison.results[::-1])
        assert reversed_order.winners == comparison.winners[::-1], seed
        outcomes.add(verdict.doubt.reason if verdict.doubt else reasons.index(True))
    assert outcomes >= {0, "busy", "speed-up", "arrivals"} or len(SEEDS) < USUAL_SEEDS


@pytest.mark.slow
def test_a_winner_never_hides_a_much_longer_wait():
    costly = 0
    for seed in SEEDS:
        for pair in combinations(comparison_for(seed).verdict.complete, 2):
            comparison = Comparison(pair)
            if len(comparison.winners) != 1 or any(result.facts.is_distorted for result in pair):
                continue
            loser, winner = sorted(pair, key=lambda result: result.is_among(comparison.winners))
            if winner.longest_wait > 1.2 * loser.longest_wait + 0.1:
                costly += 1
                assert f"With “{winner.name}”, however" in comparison.text, seed
    assert costly or len(SEEDS) < USUAL_SEEDS


@pytest.mark.slow
def test_a_saved_comparison_gives_the_same_table_and_verdict(tmp_path):
    for seed in SEEDS[:20]:
        comparison = comparison_for(seed)
        runs = [Run.load(result.run.save(tmp_path / "run.jsonl")) for result in comparison]
        assert str(Comparison(tuple(map(Result.from_run, runs)))) == str(comparison), seed


@pytest.mark.slow
def test_a_verdict_can_be_given_for_any_eventful_run():
    for seed in SEEDS:
        dice = random.Random(seed)
        tasks = comparison_for(seed)[0].facts.tasks
        comparison = Comparison(tuple(eventful_run(name, tasks, dice) for name in "abc"))
        assert not re.search(r"\b1 (tasks|strategies)|nan|None|  |\.\.|-\d", comparison.text), seed
        assert " ".join(str(comparison).split()).startswith(comparison.text)
        assert len(comparison.text.split()) <= 100 and len(str(comparison).splitlines()) <= 30, seed


def test_a_tie_gives_its_lowest_and_its_highest_time():
    for seed in range(30):
        dice = random.Random(seed)
        times = [dice.uniform(5.75, 6.0) for _ in range(dice.randint(2, 4))]
        shown = {number for number, _ in re.findall(TIME, took(*times).headline)}
        assert shown == {f"{min(times):.1f}", f"{max(times):.1f}"}, seed
