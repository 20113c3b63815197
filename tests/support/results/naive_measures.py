"""Calculate a run's measures straight from its events, slowly and without the lab's code, to check the lab's facts."""

from labkit.ledger import Kind


class NaiveRun:
    """The times of a run in which every task was processed once, by a worker that the lab could observe."""

    def __init__(self, run):
        self.events = list(run.ledger.events())
        self.speed_up = run.about.get("speed_up", 1)
        self.tasks = [run.ledger.task(event.task_id) for event in self.events if event.kind == Kind.PUBLISHED]
        self.workers = [event.worker for event in self.events if event.kind == Kind.CONNECTED]
        self.start = max(self.first(Kind.PUBLISHED).time, self.first(Kind.CONNECTED).time)
        self.done = [task for task in self.tasks if self.first(Kind.FINISHED, task)]

    def first(self, kind, task=None):
        for event in self.events:
            if event.kind == kind and (task is None or event.task_id == task.id):
                return event
        return None

    def ready(self, task):
        return max(self.start, self.first(Kind.PUBLISHED, task).time)

    def wait(self, task):
        return self.first(Kind.STARTED, task).time - self.ready(task)

    def time_to_finish(self, task):
        return self.first(Kind.FINISHED, task).time - self.ready(task)

    def worker(self, task):
        return self.first(Kind.STARTED, task).worker

    def total(self):
        return max([0.0] + [self.first(Kind.FINISHED, task).time - self.start for task in self.done])

    def finished_by(self, worker):
        return [task for task in self.done if self.worker(task) == worker]

    def busy(self, worker):
        return sum(self.time_to_finish(task) - self.wait(task) for task in self.finished_by(worker))

    def out_of_order(self):
        count = 0
        for position, task in enumerate(self.done):
            end = self.first(Kind.FINISHED, task).time
            later = [other for other in self.done[position + 1 :] if task.key and other.key == task.key]
            count += any(self.first(Kind.FINISHED, other).time < end for other in later)
        return count


def statistic(name, values):
    """Return the "median", "95th-percentile", "longest" or "average" of the values."""
    values = sorted(values)
    if name == "median":
        return (values[(len(values) - 1) // 2] + values[len(values) // 2]) / 2
    if name == "95th-percentile":
        return next(value for rank, value in enumerate(values, 1) if 100 * rank >= 95 * len(values))
    return values[-1] if name == "longest" else sum(values) / len(values)
