"""The playground with a workload that is too large to race. Nothing here needs a broker."""

import json

import pytest
from bs4 import BeautifulSoup
from support.waiting import until

from labkit.compare import Strategy
from labkit.errors import UsageError
from labkit.playground import Playground, ScheduledFault, Settings
from labkit.playground.chart_gallery import ChartGallery
from labkit.playground.page import Page
from labkit.tasks.reading.recorded import RecordedWorkload


def jobs(count=101, *, every=60, seconds=600, customers=3):
    rows = [f"{every * number},{seconds},shop-{number % customers}\n" for number in range(count)]
    return "enqueued_s,duration_s,customer\n" + "".join(rows)


@pytest.fixture
def page(tmp_path, monkeypatch):
    monkeypatch.setenv("LABKIT_HOME", str(tmp_path))
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(ChartGallery, "draw", lambda gallery, title: None)  # drawing is slow
    monkeypatch.setattr("labkit.playground.playground.Lab", None)
    page = Page(Playground(Settings(speeds=(1.0, 1.0))))
    yield page
    page._background.shutdown(cancel_futures=True)


def texts(page, selector):
    shown = BeautifulSoup(json.loads(page.widget.state)["markup"], "html.parser")
    return [" ".join(element.get_text().split()) for element in shown.select(selector)]


def upload(page, content):
    page.receive({"action": "upload", "value": "<b>jobs.csv"}, [content.encode()])


def enter(page, name, value):
    page.receive({"action": "set", "name": name, "value": value})


def button(page):
    """Return the text of the main button, or None if it is disabled."""
    return next(iter(texts(page, ".lkp-run[aria-disabled=false]")), None)


def simulate(page):
    assert button(page) == "Simulate"
    page.receive({"action": "run"})
    until(lambda: texts(page, ".lkp-toolbar [role=tab], [role=alert]"), "the results are shown")
    assert page.playground.problem is None
    return page.playground.results


def test_a_long_file_is_simulated_in_its_own_time_and_shown_like_a_race(page):
    upload(page, jobs())
    enter(page, "option.speed_up", "2")
    (banner,) = texts(page, ".lkp-banner")
    assert "about 11 workers" in banner and "<b>jobs.csv" in banner
    results = simulate(page)
    assert [result.makespan for result in results] == pytest.approx([51 * 600] * 2, abs=1)
    assert texts(page, ".lkp-toolbar [role=tab]") == ["Verdict", "Timeline", "Waits", "Table"]
    assert texts(page, ".lkp-headline")[0].startswith("Simulated") and not page.is_outdated
    enter(page, "speeds", "11")
    assert page.is_outdated and "too few" not in page.form.offer.shortage


def test_a_simulation_is_saved_with_a_program_that_repeats_it(page, monkeypatch):
    monkeypatch.setattr("labkit.charts.comparison_charts", lambda *_, **__: {"Verdict": list})
    monkeypatch.setattr("labkit.charts.to_bytes", lambda *_: b"")
    upload(page, jobs(3, seconds=200_000))  # too many dots for a task, at the usual 0.1 s per dot
    results = simulate(page)
    folder = page.playground.save()
    names = {}
    exec((folder / "program.py").read_text(encoding="utf-8").partition("print(")[0], names)
    assert names["results"].simulated and names["results"].text == results.text
    assert results[0].makespan == pytest.approx(400_000, abs=1)
    enter(page, "scenario", "flood")
    page.receive({"action": "tab", "value": "results"})
    page.receive({"action": "open", "value": folder.name})
    assert page.playground.results is not results and page.playground.results.simulated
    assert button(page) == "Simulate" and not page.is_outdated


@pytest.mark.parametrize(("workers", "expected"), [(64, "▶ Run"), (65, "Simulate"), (1001, None)])
def test_more_workers_than_a_race_can_have_are_simulated(page, workers, expected):
    enter(page, "speeds", str(workers))
    assert button(page) == expected


def test_more_queues_than_a_race_can_have_are_simulated(page):
    upload(page, jobs(140, every=0, seconds=0.1, customers=70))
    assert button(page) == "▶ Run"
    enter(page, "strategy.queue-per-customer", True)
    assert len(simulate(page)[-1].run.about["queue_arguments"]) == 70


def test_the_page_says_what_keeps_the_model_from_taking_over(page):
    upload(page, jobs())
    page.receive({"action": "add-fault"})
    assert button(page) is None and "remove the faults" in texts(page, "[role=alert]")[0]
    page.receive({"action": "remove-fault", "value": "0"})
    assert button(page) == "Simulate"
    page.playground.settings = Settings(speeds=(1.0,) * 65, strategies=(Strategy(publish_first=True),))
    page.update()
    assert button(page) is None and "publish_first" in texts(page, "[role=alert]")[0]


def test_a_keystroke_does_not_create_every_task_of_a_large_file(page, monkeypatch):
    created = []
    tasks = RecordedWorkload.tasks
    monkeypatch.setattr(
        RecordedWorkload, "tasks", lambda self, *pace: created.append(len(self)) or tasks(self, *pace)
    )
    upload(page, jobs(30_000, every=1))
    assert "about 601 workers" in page.form.offer.shortage
    enter(page, "speeds", "700")
    assert button(page) == "Simulate" and 0 < max(created) < 600


def test_a_speedup_is_not_suggested_if_the_tasks_would_be_too_short_to_measure(page):
    upload(page, jobs(seconds=1, every=3600))
    assert button(page) == "Simulate" and "speedup" not in texts(page, "[role=alert]")[0]


@pytest.mark.parametrize(
    ("changes", "wrong"),
    [
        ({"scheduled_faults": (ScheduledFault("pause", "worker-1"),)}, "scheduled_faults"),
        ({"worker_kind": "processes"}, "worker_kind"),
        ({"seconds_per_dot": 0}, "seconds_per_dot"),
    ],
)
def test_simulated_settings_refuse_what_the_model_would_ignore(changes, wrong):
    with pytest.raises(UsageError, match=wrong):
        Playground(Settings(simulated=True, **changes)).start()
