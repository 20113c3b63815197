"""This course's scenarios and strategies. They appear in the playground and in `labkit compare`."""

from labkit import Strategy, tasks
from labkit.compare import Scenario


class ShortestFirst(Strategy):
    """Short tasks get a higher priority, so they overtake long ones in the queue."""

    def priority_for(self, task: tasks.Task) -> int:
        return 1 if task.cost < 10 else 0

    def queue_arguments(self, queue: str) -> dict[str, object]:
        return {"x-max-priority": 1}


def exam_tasks() -> list[tasks.Task]:
    # Costs are in dots, and a dot takes 0.1 seconds.
    transcripts = [tasks.timed(25)] * 16
    emails = [tasks.timed(2)] * 40
    return transcripts + emails


exam = Scenario(
    name="exam",
    title="Exam results day",
    question="The same work has to be done either way. Can the order shorten the average wait?",
    description="4 workers share 16 transcripts (2.5 s each), followed by 40 grade emails (0.2 s each).",
    make_tasks=exam_tasks,
    strategies=(Strategy(prefetch=1), ShortestFirst(prefetch=1)),
    speeds=(1, 1, 1, 1),  # one for each worker
    focus="finish",  # the verdict is about how long each task takes to finish
)
