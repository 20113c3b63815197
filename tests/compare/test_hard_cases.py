"""Workloads that invite a wrong verdict, on a real broker. Each expected number follows from the workload itself."""

import pytest
from support.runner import undecided

from labkit import Run, Strategy, tasks
from labkit.compare import Fault
from labkit.results import Result

pytestmark = [pytest.mark.night, pytest.mark.realtime]

SECONDS_PER_DOT = 0.1


def compare(lab, strategies, workload, **options):
    comparison = lab.compare(strategies, workload, loads=False, **options)
    print(comparison)
    if doubt(comparison) == "busy":
        undecided.give_up("the comparison of times")
    return comparison


def doubt(comparison):
    return comparison.verdict.doubt and comparison.verdict.doubt.reason


def winners(comparison):
    return [result.name for result in comparison.winners]


def test_an_unfinished_experiment_does_not_leak_into_strategies_that_take_turns(lab):
    queue = lab.queue("unfinished")
    lab.workers(1, queue, loads=False)
    lab.publish(queue, tasks.equal(5, cost=20))
    comparison = compare(lab, ["prefetch=3,name=A", "prefetch=3,name=B"], [2] * 18, workers=3, in_turn=True)
    assert [(result.published, result.done) for result in comparison] == [(18, 18)] * 2
    assert winners(comparison) == ["A", "B"]


def test_two_flooders_are_not_counted_among_their_victims(lab):
    workload = [tasks.timed(30, key="archive")]
    workload += [tasks.timed(0.6, key=key) for key in ["import", "export"] for _ in range(45)]
    workload += [tasks.timed(0.5, key="shop", delay=0.15) for _ in range(10)]
    comparison = compare(
        lab, ["prefetch=1,name=shared", "queue-per-customer,name=apart"], workload, workers=2
    )
    assert winners(comparison) == ["apart"]
    assert (
        comparison["apart"].waits_by_key["shop"].median < comparison["shared"].waits_by_key["shop"].median / 3
    )


def test_a_stuck_task_in_a_deep_buffer_breaks_a_tie(lab):
    workload = [tasks.timed(30)] + [tasks.timed(0.3, delay=0.06) for _ in range(60)]
    comparison = compare(lab, ["prefetch=3,name=deep", "prefetch=1,name=fair"], workload, workers=4)
    assert comparison["deep"].longest_wait == pytest.approx(2.76, abs=0.2)
    assert winners(comparison) == ["fair"]


def test_one_fast_server_among_slow_ones_breaks_a_tie(lab):
    workload = [tasks.timed(1, delay=0.35) for _ in range(13)]
    strategies = ["prefetch=1,name=any", "consumer-priorities,name=fastest"]
    comparison = compare(lab, strategies, workload, speeds=[1, 0.4, 0.4])
    assert comparison["any"].times_to_finish.p95 == pytest.approx(0.25, abs=0.04)
    assert winners(comparison) == ["fastest"]


@pytest.mark.parametrize(("speed_up", "expected", "reason"), [(60, ["fair"], None), (2000, [], "speed-up")])
def test_a_difference_counts_only_above_the_resolution_of_the_speed_up(lab, speed_up, expected, reason):
    workload = tasks.read([{"enqueued_s": 0, "duration_s": seconds} for seconds in [40, 4] * 3])
    strategies = ["round-robin,name=turns", "prefetch=1,name=fair"]
    comparison = compare(lab, strategies, workload, workers=2, speed_up=speed_up)
    assert (winners(comparison), doubt(comparison)) == (expected, reason)


def test_a_message_ttl_is_sped_up_with_the_tasks(lab):
    class Expiring(Strategy):
        def queue_arguments(self, queue):
            return {"x-message-ttl": 25_000}

    # Three workers start three tasks each, at 0, 10 and 20 s, before the others expire.
    comparison = compare(
        lab, [Expiring(prefetch=1), "prefetch=1,name=kept"], [100] * 15, workers=3, speed_up=20
    )
    assert [result.lost for result in comparison] == [6, 0]
    assert winners(comparison) == ["kept"]
    assert comparison.verdict.price.other.name == "Expiring"  # its other tasks finished sooner


def test_a_polling_interval_is_sped_up_with_the_tasks(lab):
    workload = [tasks.timed(10, delay=7) for _ in range(8)]
    comparison = compare(lab, ["polling,interval=4,name=polls", "prefetch"], workload, workers=2, speed_up=20)
    assert 1 < comparison["polls"].longest_wait * 20 < 5


@pytest.mark.parametrize(("focus", "expected"), [(None, "order"), ("time", "time")])
def test_a_goal_that_was_only_assumed_can_be_changed(lab, focus, expected):
    rows = [{"enqueued_s": 0, "duration_s": [0.4, 0.05][row % 2], "user": f"u{row % 3}"} for row in range(18)]
    strategies = ["single-active-consumer,name=one", "prefetch=1,name=all"]
    comparison = compare(lab, strategies, tasks.read(rows), workers=3, focus=focus)
    assert comparison.focus == expected
    assert winners(comparison) == (["all"] if focus else [])


def test_a_baseline_whose_tasks_had_already_arrived_is_not_comparable(lab):
    workload = [tasks.timed(1, delay=0.2) for _ in range(12)]
    comparison = compare(
        lab, ["prefetch=2,publish_first=yes", "prefetch=2", "round-robin"], workload, workers=3
    )
    assert (winners(comparison), doubt(comparison)) == ([], "arrivals")


def test_a_graceful_stop_loses_nothing_and_the_saved_runs_agree(lab, tmp_path):
    strategies = ["prefetch=1,name=fair", "prefetch=8,name=deep"]
    comparison = compare(
        lab, strategies, [3] * 21, workers=3, faults=[Fault("stop", "worker-1", after=0.45)], baseline="deep"
    )
    assert [(result.done, result.done_twice) for result in comparison] == [(21, 0)] * 2
    assert comparison.baseline.name == "deep"
    for result in comparison:
        result.run.save(tmp_path / "run.json")
        saved = Result.from_run(Run.load(tmp_path / "run.json"))
        assert saved.redelivered == result.redelivered
        assert saved.longest_wait == pytest.approx(result.longest_wait, abs=0.001)


def test_lost_tasks_come_before_a_shorter_total_time(lab):
    strategies = ["ack=automatic,name=auto", "prefetch=1,name=manual"]
    comparison = compare(lab, strategies, [3] * 15, workers=3, faults=[Fault("kill", "worker-1", after=0.75)])
    assert [result.lost for result in comparison] == [3, 0]
    assert winners(comparison) == ["manual"]
