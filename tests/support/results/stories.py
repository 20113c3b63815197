"""Made-up runs, told as one short line per step, for tests that assert the findings of an explanation."""

from itertools import count

from labkit.ledger import Kind, Ledger
from labkit.ledger.lab_actions import Action, LabAction
from labkit.ledger.routing import QueueSettings
from labkit.results.explanation.sentences import findings
from labkit.results.explanation.wording import TaskWords
from labkit.tasks import Task
from support.results.teams import run_with_team

QUEUE = "jobs"
STEP = 2.0  # seconds, which is longer than any margin that ties two events together
_SHORTHANDS = {
    "processes": (Kind.STARTED, Kind.FINISHED),
    "completes": (Kind.STARTED, Kind.FINISHED, Kind.ACKNOWLEDGED),
    "fails": (Kind.STARTED, Kind.FAILED),
}


def story(text, *, settings=None, queue_of=None, transient="", cost=1, about=None):
    """Return a run with these steps, which are separated by semicolons or line breaks.

    A step is "[+SECONDS] [WORKER] KIND [TASK ...][: NOTE]", such as "Ada delivered 1 2" or "Ada connected: probed",
    or "lab ACTION [WORKER]". The time counts from the previous step. All tasks go to one queue with these
    ``settings``, unless ``queue_of`` names another one for them.
    """
    events = []
    actions = []
    tags = {}
    numbers = count(1)
    time = 0.0
    for step in filter(str.strip, text.replace("\n", ";").split(";")):
        words, _, note = step.strip().partition(": ")
        words = words.split()
        time += float(words.pop(0)) if words[0].startswith("+") else STEP
        if words[0] == "lab":
            actions.append(LabAction(time, Action[words[1].upper()], *words[2:]))
            continue
        worker = words.pop(0) if words[0][0].isupper() else None
        verb, *labels = words
        for task_id in [f"t-{label}" for label in labels] or [None]:
            for kind in _SHORTHANDS.get(verb) or [Kind[verb.upper()]]:
                if kind in (Kind.DELIVERED, Kind.REDELIVERED):
                    tags[worker, task_id] = next(numbers)
                events.append((time, kind, task_id, worker, note or None, tags.get((worker, task_id), 0)))
    ledger = Ledger.from_events(events)
    ledger.actions = tuple(actions)
    task_ids = ledger.task_ids()
    ledger.add([Task(task_id, b"", cost=cost) for task_id in task_ids])
    for task_id in task_ids:
        label = task_id.removeprefix("t-")
        queue = (queue_of or {}).get(label, QUEUE)
        ledger.routing.add_task(task_id, queue, persistent=label not in transient.split())
    ledger.routing.queues[QUEUE] = settings or QueueSettings()
    return run_with_team("story", ledger, about=about or {})


def tasks(labels):
    """Return the tasks with these labels, such as "1 2", as a finding holds them."""
    return TaskWords(labels.split())


def found(run, *kinds):
    """Return the findings of these kinds in the run's explanation, in order."""
    return [finding for finding in findings(run.facts) if isinstance(finding, kinds)]
