"""A file's times can be ignored, and numbers that may be times of day aren't silently read as seconds."""

import random

import pytest
from support.results.simulated_runs import simulated, workload

from labkit import tasks

STARTS_ONLY = "started,duration_s\n2026-01-01 10:00:00,600\n2026-01-01 10:10:00,60\n"
FILES = {
    "starts.csv": STARTS_ONLY,
    "total.csv": STARTS_ONLY + "Total,660\n",
    "ends.csv": "enqueued,start,end\n0,7,607\n90,607,667\n",
    "dates.csv": "x,y,duration_s\n2026-01-01 10:00,2026-01-02 10:00,600\n2026-01-03 10:00,2026-01-04 10:00,60\n",
    "jobs.swf": f"1 0 5 600{' -1' * 14}\n2 90 5 60{' -1' * 14}\n",
}


@pytest.mark.parametrize("name", [*FILES, "run.jsonl"])
def test_any_file_can_be_read_as_one_batch(tmp_path, name):
    path = tmp_path / name
    if name in FILES:
        path.write_text(FILES[name], encoding="utf-8")
    else:
        simulated("run", workload(600, {"cost": 60, "delay": 90})).run.save(path)
    batch = tasks.read(path, arrival="none")
    assert list(batch.arrivals) == [0, 0]
    assert list(batch.seconds) == [600, 60]
    assert not batch.caveats and not batch.stand_in_share
    assert "one batch" in batch.understood


def test_the_warning_about_start_times_offers_a_batch(tmp_path):
    path = tmp_path / "jobs.csv"
    path.write_text(STARTS_ONLY, encoding="utf-8")
    (caveat,) = tasks.read(path).caveats
    assert "--arrival none" in caveat.text("command line")
    assert 'arrival="none"' in caveat.text("python")
    assert "none" not in caveat.text("upload")


def doubts_clocks(spans, **options):
    recorded = tasks.read([{"date": 17092023, "start": start, "end": end} for start, end in spans], **options)
    return any("time of day" in caveat.what and caveat.assumption for caveat in recorded.caveats)


@pytest.mark.parametrize("form", ["{}{:02}", "{:02}{:02}", "{}{:02}30"])
def test_times_of_day_without_a_colon_are_doubted_and_other_numbers_are_not(form):
    for seed in range(8):
        dice = random.Random(seed)
        spans = [(start, start + dice.randint(1, 90)) for start in dice.sample(range(60, 1300), 10)]
        clocks = [[form.format(*divmod(minutes, 60)) for minutes in span] for span in spans]
        assert doubts_clocks(clocks), seed
        assert doubts_clocks(clocks, arrival="none"), seed
        assert not doubts_clocks(clocks, unit="s"), seed
        assert not doubts_clocks(spans), seed
