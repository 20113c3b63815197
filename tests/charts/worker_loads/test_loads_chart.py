"""``charts.loads`` draws what the management API reported over time, and nothing where it reported nothing."""

import re
from dataclasses import replace
from pathlib import Path

import pytest
from support.charts.chart_text import words
from support.charts.load_picture import baselines, cells_at, drawn_at, heights, labels
from support.loads.sampled_runs import (
    GONE,
    SILENT,
    automatic,
    crash,
    no_limit,
    prefetch_one,
    sampled,
)
from support.results.stories import story

from labkit import charts
from labkit.charts.timelines.timeline_styles import CROSS
from labkit.charts.worker_loads.loads_content import BRIEF_COUNTS
from labkit.charts.worker_loads.loads_marks import BRIEF, NO_DATA
from labkit.ledger.notices import NoticeKind
from labkit.loads import Load, Loads, Sample
from labkit.loads.loads import Depth
from labkit.loads.series import LoadSeries
from labkit.management.api_objects import DEFAULT_AGE, FRESH_AGE
from labkit.results.one_run.run import Run


def test_each_row_is_as_high_as_the_number_that_the_api_reported():
    (panel,) = charts.loads(no_limit()).axes
    assert list(baselines(panel)) == ["shared queue", "Ada", "Ben"]
    assert drawn_at(panel, 2.5) == [0, 8, 8]
    assert drawn_at(panel, 6.5) == [0, 4, 0]


def test_ready_comes_from_the_management_api_and_not_from_amqp():
    assert "The queue peaked at 13 ready messages" in charts.loads(prefetch_one()).sentence


def test_the_totals_of_a_crash_add_up_beside_the_rows():
    (panel,) = charts.loads(crash()).axes
    assert re.findall(r"\d+", labels(panel, "Ada")[-1]) == ["6", "4", "10"]
    assert re.findall(r"\d+", labels(panel, "Ben")[-1]) == ["6", "2", "4"]


@pytest.mark.parametrize("delivered", [[8, 8], [3, 3, 2], [4, 2, 3, 1, 2, 1]])
def test_every_worker_of_a_single_run_has_its_total(delivered):
    run = sampled(**{f"w{number}": [0, count, count, 1, 0] for number, count in enumerate(delivered)})
    totals = re.findall(r"(\d+) delivered", " ".join(words(charts.loads(run))))
    assert list(map(int, totals)) == delivered
    assert "delivered" not in " ".join(words(charts.loads([run, run])))


@pytest.mark.parametrize(
    ("run", "title"),
    [
        (no_limit, "Ben ran out of tasks about 6 s before Ada"),
        (automatic, "With auto_ack, RabbitMQ delivered 10 tasks and kept none"),
        (crash, "Ben disconnected, and 4 tasks were redelivered to Ada"),
        (prefetch_one, "The backlog stayed in the queue: no worker held more than 1 task"),
        (
            lambda: sampled(Ada=[5, 5, 5, 5, 5, 5], Ben=[1, 0, 0, 0, 0, 1]),
            "Tasks piled up at Ada while Ben had none",
        ),
        (lambda: [no_limit(), prefetch_one()], "Load per worker"),
        (lambda: sampled(Ada=[3] * 6, Ben=[2] * 6), "No worker held more than 3 tasks at a time"),
        (lambda: sampled(Ada=[1] * 6), "Ada held up to 1 task at a time"),
        (lambda: sampled(Ada=[0] * 6), "RabbitMQ never reported a worker holding a task"),
    ],
)
def test_the_title_states_what_the_numbers_show(run, title):
    assert charts.loads(run()).title == title


def test_a_difference_that_is_shorter_than_the_lag_is_no_finding():
    assert charts.loads(sampled(Ada=[4, 4, 4, 0, 0, 0], Ben=[4, 4, 0, 0, 0, 0])).title == (
        "No worker held more than 4 tasks at a time"
    )


def with_brief_tasks(run, worker, per_second):
    """Return the run, but the worker also receives and acknowledges this many tasks between each two samples."""
    for number, sample in enumerate(run.loads.samples, 1):
        extra = Load("", number * per_second, number * per_second)
        loads = tuple(load + extra if load.worker == worker else load for load in sample.loads)
        run.loads.samples[number - 1] = replace(sample, loads=loads)
        run.loads.final = {load.worker: load for load in loads}
    return run


def test_a_worker_whose_tasks_the_api_missed_is_not_shown_as_idle():
    run = with_brief_tasks(sampled(Ada=[7] * 8, Ben=[0] * 8, ready=[3] * 8), "Ben", 7)
    chart = charts.loads(run)
    assert LoadSeries(run.loads, 0).workers["Ben"].real_peak == (1, 7)
    assert labels(chart.axes[0], "Ben") == ["56 delivered"]
    assert list(heights(chart.axes[0], BRIEF, 4.5)) == ["Ben"]
    assert "Ben" not in chart.title


@pytest.mark.parametrize("compact", [False, True])
def test_in_a_comparison_equal_counters_look_the_same_whichever_way_the_snapshots_fell(compact):
    run = sampled(Ada=[1] * 8, Ben=[0] * 8, Cleo=[1, 0] * 4, Dan=[0] * 8)
    for worker in ("Ada", "Ben", "Cleo"):
        with_brief_tasks(run, worker, 5)
    heat_map = charts.loads([run, run], style="heatmap", compact=compact)
    areas = charts.loads([run, run], style="areas", compact=compact)
    for second in (2.5, 3.5, 4.5, 5.5):
        assert cells_at(heat_map.axes[0], second) == ["1", "1", "1", "0"]
        assert drawn_at(areas.axes[0], second)[1:] == [1, 1, 1, 0]
    assert BRIEF.label not in [*words(heat_map), *words(areas)]
    assert BRIEF_COUNTS in " ".join(words(heat_map))


def test_a_sliver_of_brief_tasks_gets_neither_a_mark_nor_a_legend_entry():
    run = with_brief_tasks(sampled(Ada=[7] * 8, Ben=[1] * 4 + [0] + [1] * 3), "Ben", 7)
    assert LoadSeries(run.loads, 0).workers["Ben"].brief
    chart = charts.loads(run)
    assert BRIEF.label not in [*words(chart), *(drawn.get_label() for drawn in chart.axes[0].collections)]


def test_a_prefetch_limit_makes_a_missed_peak_exact():
    run = with_brief_tasks(sampled(Ada=[0] * 8, prefetch=1), "Ada", 7)
    assert LoadSeries(run.loads, 0).workers["Ada"].real_peak == (1, 1)


def test_a_worker_that_left_says_how_many_tasks_were_requeued():
    run = crash()
    run.loads.final = {"Ada": Load("Ada", 9, 9, 3), "Ben": Load("Ben", 6, 3, stale=True)}
    assert [step.value for step in LoadSeries(run.loads, 0).workers["Ben"].steps] == [6, 5, 4, 3]
    assert any(word.endswith(" 3 requeued") for word in words(charts.loads(run)))


def test_redeliveries_to_a_worker_that_rejects_tasks_are_not_blamed_on_a_disconnect():
    run = crash()
    run.loads.final["Ada"] = Load("Ada", delivered=110, acknowledged=10, redelivered=104)
    assert "redelivered" not in charts.loads(run).title


def test_the_time_between_two_connections_is_not_hatched_but_missing_statistics_are():
    run = sampled(Ada=[2] * 12, Ben=[1, 1, 1, *[GONE] * 5, SILENT, 1, 1, 1])
    ben = LoadSeries(run.loads, 0).workers["Ben"]
    assert (ben.absences, ben.gaps) == ([(3, 8)], [(8, 9)])
    assert "not connected" in labels(charts.loads(run).axes[0], "Ben")


@pytest.mark.parametrize("style", ["areas", "heatmap"])
@pytest.mark.parametrize(("ending", "has_cross"), [("stopped", False), ("crashed", True)])
def test_a_worker_that_stopped_does_not_get_the_mark_of_a_crash(style, ending, has_cross):
    ledger = story(f"""Ada connected: manual; +0 Ben connected: manual; +0 published 1 2; +0.1 Ada delivered 1
        +0 Ben delivered 2; +2 Ben completes 2; +0.5 Ben {ending}; +5 Ada completes 1""").ledger
    chart = charts.loads(Run("", ledger, sampled(Ada=[1] * 8, Ben=[1, 1, 0, *[GONE] * 5]).loads), style=style)
    marks = [line for line in chart.axes[0].lines if line.get_marker() == CROSS["marker"]]
    assert (bool(marks) or "✕" in " ".join(words(chart))) == has_cross


def test_the_time_before_a_worker_connected_is_not_hatched():
    run = sampled(Ada=[2] * 10, Ben=[SILENT] * 6 + [1] * 4)
    run.loads.samples[:6] = [replace(sample, loads=sample.loads[:1]) for sample in run.loads.samples[:6]]
    assert LoadSeries(run.loads, 0).workers["Ben"].gaps == [pytest.approx((4.9, 6))]
    assert "not connected" in words(charts.loads(run))


def test_a_queue_without_workers_is_drawn():
    samples = [Sample(second, (), 0, 0, api_depth=Depth(second, 0)) for second in range(8)]
    chart = charts.loads(Loads(samples=samples, statistics_age=FRESH_AGE, note="Only the last 8 s."))
    assert chart.title == "RabbitMQ reported no workers, and up to 7 ready messages"
    assert "Only the last 8 s." in chart.sentence


def test_the_zeros_before_the_first_statistics_are_not_drawn():
    (panel,) = charts.loads(no_limit()).axes
    assert drawn_at(panel, 0.5) == drawn_at(panel, 1.5) == [None, None, None]


def test_a_worker_that_has_not_reported_is_not_drawn_as_idle_however_long_that_takes():
    (panel,) = charts.loads(sampled(Ada=[2] * 8, Ben=[SILENT] * 6 + [0, 0])).axes
    assert drawn_at(panel, 5.5)[2] is None
    assert drawn_at(panel, 6.5)[2] == 0


def test_an_idle_worker_is_drawn_as_zero_once_the_statistics_have_caught_up():
    (panel,) = charts.loads(sampled(Ada=[0] + [2] * 7, Ben=[0] * 8)).axes
    assert [drawn_at(panel, second)[2] for second in (0.5, 1.5)] == [None, 0]


def test_nothing_is_drawn_while_the_api_does_not_answer():
    run = sampled(Ada=[2] * 14, ready=[5] * 14)
    del run.loads.samples[4:10]
    (panel,) = charts.loads(run).axes
    assert drawn_at(panel, 6.5) == [None, None]
    assert None not in drawn_at(panel, 2.5) + drawn_at(panel, 11.5)


def test_a_run_whose_api_stopped_responding_is_not_said_to_have_ended():
    cut_off = prefetch_one()
    cut_off.loads.problem = "The request timed out."
    chart = charts.loads([no_limit(), cut_off])
    assert len(heights(chart.axes[1], NO_DATA, 8)) == 3
    assert "run ended" not in words(chart)


def test_a_queue_that_does_not_report_leaves_a_gap():
    (panel,) = charts.loads(sampled(Ada=[2] * 7, ready=[5, 5, 5, SILENT, SILENT, 5, 5])).axes
    assert [drawn_at(panel, second)[0] is None for second in (2.5, 3.5, 5.5)] == [False, True, False]


def test_a_curve_ends_when_its_worker_disconnects_and_resumes_when_it_is_back():
    chart = charts.loads(crash())
    assert drawn_at(chart.axes[0], 6.5)[2] is None and any("✕" in word for word in words(chart))
    back = charts.loads(sampled(Ada=[2, 2, 2, GONE, GONE, 1, 1]))
    assert [drawn_at(back.axes[0], second)[1] is None for second in (2.5, 3.5, 5.5)] == [False, True, False]
    assert not any("✕" in word for word in words(back))


def test_a_reconnected_worker_in_a_run_of_an_earlier_release_is_not_called_disconnected():
    run = sampled(Ada=[2] * 6)
    for second in (3, 4, 5):
        reconnected = Load("Ada", second, unacknowledged=2, stale=True)
        run.loads.samples[second] = replace(run.loads.samples[second], loads=(reconnected,))
    chart = charts.loads(run)
    assert drawn_at(chart.axes[0], 4.5)[1] and not any("✕" in word for word in words(chart))


def test_totals_that_were_never_reported_are_not_shown_as_zero():
    run = sampled(Ada=[2] * 6)
    run.loads.final["Ben"] = Load("Ben", late=True)
    run.loads.total = None
    assert labels(charts.loads(run).axes[0], "Ben") == ["no data"]
    bars = charts.loads(Loads(run.loads.final))
    assert bars.title == "RabbitMQ reported no totals for Ben"
    assert "no data" in words(bars) and "0 delivered" not in words(bars)


def test_a_worker_that_never_reported_got_nothing_if_the_others_got_everything():
    final = {"Ada": Load("Ada", 20, 20), "Ben": Load("Ben", late=True)}
    assert (
        charts.loads(Loads(final, total=Load("", 20, 20))).title
        == "Ada received all 20 tasks, while Ben received none"
    )


def test_a_run_that_was_too_short_for_the_api_has_no_say_in_the_title():
    chart = charts.loads([no_limit(), sampled("short", Ada=[0, 0], Ben=[0, 0])])
    assert "short" not in chart.title and "both" not in chart.title


@pytest.mark.parametrize(
    ("run", "caveat"),
    [
        (lambda: sampled(Ada=[0] * 5 + [4] * 5, age=DEFAULT_AGE), "refreshes its statistics only about every 5 s"),
        (lambda: sampled(Ada=[SILENT] * 20), "too slowly, so most of the run has no data"),
        (lambda: sampled(Ada=[0, 0]), "too short to show load over time"),
        (lambda: [no_limit(), sampled("quick", Ada=[0, 0])], "quick: This run was too short"),
    ],
)  # fmt: skip
def test_the_description_says_when_the_statistics_cannot_keep_up(run, caveat):
    assert caveat in charts.loads(run()).sentence


def test_the_broker_is_not_blamed_for_the_missing_loads_of_a_program_that_polls():
    run = sampled(Ada=[SILENT] * 20)
    run.ledger.record_notice(NoticeKind.POLLS, "Ada")
    sentence = charts.loads(run).sentence
    assert "basic_get" in sentence and "collect_statistics_interval" not in sentence


@pytest.mark.parametrize("run", [no_limit, lambda: sampled(Ada=[4] * 40, age=DEFAULT_AGE)])
def test_a_run_that_is_long_enough_has_no_caveat(run):
    assert " too " not in charts.loads(run()).sentence


def test_a_run_without_samples_says_how_to_get_them():
    assert "consumers=QUEUE" in charts.loads(Loads()).sentence


def test_a_saved_run_gives_the_same_picture(tmp_path):
    run = prefetch_one()
    assert charts.loads(Run.load(run.save(tmp_path / "run.jsonl"))).png() == charts.loads(run).png()


def test_a_run_saved_by_an_earlier_release_is_drawn_and_names_its_other_source():
    chart = charts.loads(Run.load(Path(__file__).parents[2] / "stored" / "run-format-3-tap.jsonl"))
    assert chart.title == "Ben disconnected, and 1 task was redelivered to Ada"
    assert "ready from AMQP" in " ".join(words(chart))
