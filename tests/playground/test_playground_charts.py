"""The playground's heading, chart tabs and saved charts follow the run. Nothing here needs a broker."""

import shutil
from pathlib import Path

import pytest
from support.results import simulated_runs

from labkit.compare import SCENARIOS, Comparison, save, simulate
from labkit.playground import Playground, Settings, banner
from labkit.playground.chart_gallery import ChartGallery
from labkit.playground.form import Form
from labkit.tasks import equal

STORED = Path(__file__).parents[1] / "stored"


@pytest.mark.parametrize(
    ("scenario", "changes", "still_applies"),
    [
        ("slow-worker", {}, True),
        ("slow-worker", {"seconds_per_dot": 0.2}, True),
        ("slow-worker", {"speeds": (1, 1)}, False),
        ("slow-worker", {"speeds": (1, 2, 3, 4)}, False),
        ("latency", {"latency": 0}, False),
        ("crash", {"scheduled_faults": ()}, False),
    ],
)
def test_a_scenarios_question_is_asked_only_about_its_own_setup(scenario, changes, still_applies):
    settings = Settings.for_scenario(scenario, **changes)
    form = Form(settings)
    form.review(None)
    running = Playground(settings)
    running.last_settings = settings
    running.running = True
    for shown in (banner.for_settings(form), banner.for_results(running)):
        assert (shown.headline == SCENARIOS[scenario].question) == still_applies
        assert still_applies or SCENARIOS[scenario].description not in shown.workload


def test_the_tabs_have_the_waits_but_not_the_tasks_per_worker():
    gallery = ChartGallery(simulated_runs.uneven())
    assert gallery.titles == ["Verdict", "Timeline", "Worker load", "Waits"]
    assert gallery.download("Waits", "png").content.startswith(b"\x89PNG")


def test_a_simulation_is_saved_with_its_waits_over_the_folder_of_an_earlier_release(tmp_path):
    folder = shutil.copytree(STORED / "comparison-0.9.0", tmp_path / "results")
    files = save(simulate(["round-robin", "prefetch=2"], equal(8), workers=2), folder)
    assert {"waits.png", "waits.svg", "tasks-per-worker.png"} <= {path.name for path in files}
    assert all(path.stat().st_size for path in files)
    assert [result.done for result in Comparison.load(folder)] == [8, 8]
