"""A saved run can be read as a workload again."""

from labkit import tasks


def attributes(workload):
    return [(task.key, task.task_class, task.priority) for task in workload]


def test_a_saved_run_keeps_the_attributes_of_its_tasks(lab, tmp_path):
    workload = tasks.workload([tasks.timed(0, key="acme", task_class="short", priority=3), tasks.timed(0)])
    queue = lab.queue("attributes")
    lab.workers(1, queue)
    lab.publish(queue, workload)
    path = tmp_path / "run.jsonl"
    lab.finish().save(path)
    assert attributes(tasks.read(path)) == attributes(workload)
    assert attributes(tasks.read(path, key="none"))[0] == ("", "short", 3)
