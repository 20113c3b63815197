"""Spoilers for lesson 01: its outcomes, explanations and self-checks, which the notebook's folded cells call."""

from labkit import lesson
from labkit.base.words import listed, plural
from labkit.exercises.shared import shares
from labkit.lab import Lab
from labkit.lesson import Prediction
from labkit.lesson.claims import Timed
from labkit.results.one_run.run import Run


def reveal_who(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Two workers, one queue”."""
    prediction.reveal(
        shares.who_got_which(run),
        "RabbitMQ delivers each message to one worker, and the workers take turns whether they're busy or not."
        " Ben finishes early but can't help Ada, because her tasks have already been delivered to her.",
        restated="Who got which tasks?",
    )
    ada_seconds = sum(span.ended - span.started for span in run.ledger.spans() if span.worker == "Ada")
    lesson.claims(
        lab,
        {
            "the workers took turns": (shares.who_got_which(run), "Ada 1 3 5 7, Ben 2 4 6 8"),
            "Ada's four tasks took at least eight seconds": ada_seconds > 7.9,
            "every task was done": (run.counts.done, 8),
            "no task was done twice": (run.counts.done_twice, 0),
        },
    )


def reveal_surprise(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “Workers that start late”."""
    prediction.reveal(
        shares.how_many_each(run),
        "RabbitMQ delivers the whole backlog as soon as the first worker subscribes, and Ada subscribed first."
        " She keeps all the tasks even though Ben is idle. Lesson 05 fixes this with a per-worker limit.",
        restated=None,
    )
    lesson.claims(lab, {"Ada received all 20 tasks": (shares.delivery_counts(run), {"Ada": 20, "Ben": 0})})


def ask_ui_question(lab: Lab) -> None:
    """Ask the question that only the management UI can answer."""
    published = len(lab.ledger.task_ids())

    def held() -> int:
        return published - lab.depth("tasks")[0]

    lab.wait(lambda: lab.management.queue("tasks").unacknowledged == held(), "the queue's statistics")
    lab.wait(lambda: lab.samples[-1].unacknowledged == held(), "the workers' statistics")
    lesson.look(
        lab,
        f"We have published {plural(published, 'task')}. How many are Unacked?",
        at="queues",
        queue="tasks",
        answer=lambda: lab.management.queue("tasks").unacknowledged,
        why="No tasks are Ready, so a third worker would receive nothing.",
    )


def check_more(lab: Lab, runs: dict[str, Run], seconds: dict[str, float]) -> None:
    """Check the results for “Do more workers finish faster?”"""
    deliveries = [[run.loads.final[name].delivered for name in run.workers] for run in runs.values()]
    lesson.claims(
        lab,
        {
            "RabbitMQ gave every worker an equal share": (deliveries, [[30], [15] * 2, [10] * 3, [6] * 5]),
            "three workers were faster than one": Timed(seconds["3 workers"] < seconds["1 worker"]),
        },
    )


def reveal_restart(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “A worker that restarts”."""
    counts = shares.delivery_counts(run)
    after_restart = counts["new Ben"]
    finished_by_ben = len(run.ledger.acknowledged_by("Ben"))
    prediction.reveal(
        plural(after_restart, "task") if after_restart else "nothing",
        "When Ben stopped, his unacknowledged tasks went back to the queue. Ada was the only consumer at that"
        " moment, so RabbitMQ redelivered all of them to her.\nYou run into the same problem when you add a"
        " worker to deal with a backlog: the other workers already hold every task.",
        restated="What did Ben receive after the restart?",
    )
    lesson.claims(
        lab,
        {
            "Ben initially received ten tasks": (counts["Ben"], 10),
            "the tasks he hadn't started went to Ada": (counts["Ada"], 20 - finished_by_ben),
            "nothing was left for him after the restart": (after_restart, 0),
            "every task was done": (run.counts.done, 20),
            "no task was done twice": (run.counts.done_twice, 0),
        },
    )


def reveal_joins(lab: Lab, prediction: Prediction, run: Run) -> None:
    """Show the outcome for “A worker joins halfway through”."""
    counts = {name: run.loads.final[name].delivered for name in run.workers}
    prediction.reveal(
        counts["Cleo"],
        "Only the 12 tasks published after Cleo subscribes are split three ways, which comes to 4 per worker."
        " Cleo ends up idle while Ada and Ben still hold tasks they haven't started.",
        restated="How many tasks did Cleo receive?",
    )
    lesson.claims(
        lab,
        {"Ada and Ben received 8 tasks each, and Cleo received 4": (counts, {"Ada": 8, "Ben": 8, "Cleo": 4})},
    )


def reveal_rare(lab: Lab, prediction: Prediction, seconds: dict[str, float]) -> None:
    """Show the outcome for “When more workers don't help”."""
    alone, *_, together = seconds.values()
    speedup = alone / together
    options = {1: "about as fast", 2: "about twice as fast", 3: "about three times as fast"}
    happened = f"{speedup:.1f} times as fast"
    if abs(speedup - round(speedup)) <= 0.25:
        happened = options.get(round(speedup), happened)
    prediction.reveal(
        happened,
        "One worker was already keeping up, so there was no backlog to share. More workers help only while tasks"
        " are waiting, so check the management UI for a backlog before you add any. Lesson 13 shows how to"
        " calculate how many workers you need.",
        measured=f"The tasks took {_times(seconds)}.",
        restated=None,
    )
    lesson.claims(lab, {"three workers weren't clearly faster": Timed(speedup < 1.25)})


def _times(seconds: dict[str, float]) -> str:
    return listed([f"{total:.1f} seconds with {setup}" for setup, total in seconds.items()])


def reveal_compute(lab: Lab, prediction: Prediction, seconds: dict[str, list[float]]) -> None:
    """Show the outcome for “CPU-bound work: threads or processes?”"""
    # A setup is clearly faster if even its slower measurement beats the baseline by 20%.
    baseline, *others = seconds
    winners = [name for name in others if min(seconds[baseline]) > 1.2 * max(seconds[name])]
    happened = " and ".join(winners) or "neither"
    if len(winners) == len(others) == 2:
        happened = "both"
    best_times = {name: min(measurements) for name, measurements in seconds.items()}
    prediction.reveal(
        happened,
        "In standard Python, the global interpreter lock (GIL) lets only one thread run Python code at a"
        " time, so two threads can win only by chance, on a busy machine. Two processes really do run in"
        " parallel, as long as two cores are free.\nFor CPU-bound work, start one worker process per free"
        " core. For work that mostly waits, such as email, HTTP and database calls, threads are enough,"
        " and you can run many more workers than you have cores.",
        measured=f"At best, the tasks took {_times(best_times)}.",
        restated=f"Which setup was clearly faster than {baseline}?",
    )
    unfinished = [name for name, measurements in seconds.items() if 0 in measurements]
    lesson.claims(lab, {"all three setups finished their tasks": (unfinished, [])})
