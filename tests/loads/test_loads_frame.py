"""The DataFrame of the loads has the load chart's numbers and gaps."""

from dataclasses import replace

from support.loads.sampled_runs import GONE, READY_OVER_AMQP, SILENT, sampled, swamped

from labkit.loads import Loads, Sample


def by_worker(loads, column):
    return {name: rows[column].fillna(-1).tolist() for name, rows in loads.to_dataframe().groupby("worker")}


def test_a_worker_s_load_is_missing_until_it_reports_and_after_it_leaves():
    loads = sampled(
        ready=[SILENT, 9, 7, 5, 3], Ada=[SILENT, 3, 2, 1, 0], Ben=[SILENT, 2, 2, GONE, GONE]
    ).loads
    assert by_worker(loads, "unacknowledged") == {"Ada": [-1, 3, 2, 1, 0], "Ben": [-1, 2, 2, -1, -1]}
    assert by_worker(loads, "acknowledged")["Ada"] == [-1, 0, 1, 2, 3]
    assert by_worker(loads, "ready")["Ben"] == [-1, 9, 7, 5, 3]
    assert by_worker(loads, "total_unacknowledged")["Ada"] == [-1, 5, 4, 1, 0]
    assert by_worker(loads, "own_ready")["Ada"] == [0] * 5


def test_a_worker_s_own_queue_has_a_column():
    assert by_worker(swamped().loads, "own_ready") == {"Ada": [2, 4, 6, 8, 6, 4], "Ben": [0] * 6}


def test_samples_before_the_first_task_have_negative_times():
    loads = sampled(Ada=[0, 0, 3, 2]).loads
    frame = replace(loads, origin=loads.samples[2].time).to_dataframe()
    assert frame[["seconds", "unacknowledged"]].to_numpy().tolist() == [[-2, 0], [-1, 0], [0, 3], [1, 2]]
    assert {*frame.direct_ready} == {READY_OVER_AMQP}


def test_a_queue_without_workers_keeps_its_rows():
    frame = Loads(samples=[Sample(5.0, (), 3, 0), Sample(6.0, (), 8, 0)]).to_dataframe()
    assert frame[["seconds", "ready"]].to_numpy().tolist() == [[0, 3], [1, 8]]
    assert frame.worker.isna().all()


def test_totals_that_may_be_too_low_are_marked():
    loads = sampled(Ada=[2, 1, 0], Ben=[2, 2, GONE]).loads
    ada, ben = loads.samples[-1].loads
    frame = replace(loads, final={"Ada": ada, "Ben": replace(ben, at_least=True)}, origin=0.0).to_dataframe()
    assert frame.groupby("worker").at_least.last().to_dict() == {"Ada": False, "Ben": True}
