"""Turn the user's own tasks into messages for the trials: fill in their placeholders, and give each copy new ids."""

import copy
import itertools
import random
import re
import string
import threading
import time
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import Any

import pika

from labkit.tasks import fresh_id
from labkit.tools.judge.messages.sample_tasks import LONGEST, SHORTEST, SampleTask, TaskSource, not_text

NUMBER = "{number}"  # becomes a new number in each copy of a task
SECONDS = "{seconds}"  # becomes the duration that a trial needs
SIMILAR = 0.3  # seconds between two tasks that count as equally long
SLOW = 3.0  # seconds: a longer task is only used where a trial needs a long one
VERY_SLOW = 12.0  # seconds: a longer task is not even used to check that every task works
HANGS = 600.0  # seconds: a task that takes this long stands for one that hangs
MAX_AT_A_TIME = 20  # tasks of a file
USUAL_SECONDS = 0.4  # of an adjustable task, where the duration doesn't matter
RANDOM_CHARACTERS = 12  # at the end of an id: the last group of a UUID


@dataclass(frozen=True, eq=False)
class UserTask(SampleTask):
    """One of the user's messages, which may contain placeholders.

    ``ids`` are strings in it that are replaced in each copy. Without a ``routing_key`` it is published straight to the
    worker's queue; ``queue`` says which one, for a worker that has several. If it contains {seconds}, then
    ``seconds`` is the shortest time that it can take.
    """

    ids: tuple[str, ...] = ()
    queue: str = ""
    exchange: str = ""
    routing_key: str | None = None

    def contains(self, text: str) -> bool:
        """Return True if the text occurs in the body or in the properties."""
        return text.encode() in self.body or text in repr(vars(self.properties))

    @property
    def varies(self) -> bool:
        """True if its copies can differ from each other."""
        return bool(self.ids) or self.contains(NUMBER) or self.contains(SECONDS)

    def with_text(self, old: str, new: str) -> UserTask:
        """Return a copy in which ``old`` is replaced everywhere."""
        properties = _changed_properties(self.properties, lambda text: text.replace(old, new))
        return replace(self, body=self.body.replace(old.encode(), new.encode()), properties=properties)

    def with_value(self, placeholder: str, number: str) -> UserTask:
        """Return a copy with a placeholder filled in. A JSON string with nothing else in it becomes a number."""
        body = self.body.replace(f'"{placeholder}"'.encode(), number.encode())
        return replace(self, body=body).with_text(placeholder, number)


class UserTasks(TaskSource):
    """Takes the user's tasks in turn, and uses all of them before it repeats one.

    ``origin`` is the option that they came from: "--tasks", "--task" or "--sender".
    """

    from_user = True

    def __init__(self, tasks: Sequence[UserTask], origin: str = "--tasks") -> None:
        super().__init__()
        self._origin = origin
        self._good = [task for task in tasks if not task.fails] or list(tasks)
        self._failing = [task for task in tasks if task.fails]
        self._uses: Counter[UserTask] = Counter()
        self._lock = threading.Lock()
        self._numbers = itertools.count(int(time.time()))  # new even to a program that remembers the last run

    @property
    def adjustable(self) -> bool:
        """True if some task takes as long as a trial wants."""
        return any(task.contains(SECONDS) for task in self._good)

    def make(
        self, count: int, seconds: float, *, equal: bool = False, measure: bool = False
    ) -> list[SampleTask]:
        measure = measure or seconds > SLOW
        if measure and seconds <= SLOW and not self.adjustable:
            seconds = self._within_usual_range(seconds)
        usable = [task for task in self._good if seconds >= HANGS or (task.seconds or 0.0) < HANGS]
        distances = {task: self._distance(task, seconds) for task in usable or self._good}
        closest = min(distances.values())
        limit = closest + SIMILAR if measure else max(SLOW, closest)
        fitting = [task for task, distance in distances.items() if distance <= limit]
        if not equal and not any(task.varies for task in fitting):
            count = min(count, len(fitting))
        with self._lock:
            fitting.sort(key=lambda task: (self._uses[task], distances[task]))
            return [self._use(task, seconds) for task in itertools.islice(itertools.cycle(fitting), count)]

    def _within_usual_range(self, seconds: float) -> float:
        """Map the judge's own range of durations onto the user's, so that short and long tasks really differ."""
        known = [task.seconds for task in self._good if task.seconds is not None]
        usual = [duration for duration in known if duration <= SLOW] or sorted(known)[:1]
        if not usual:
            return seconds
        share = min(1.0, max(0.0, (seconds - SHORTEST) / (LONGEST - SHORTEST)))
        return min(usual) + share * (max(usual) - min(usual))

    def _distance(self, task: UserTask, seconds: float) -> float:
        """Return how far the task's duration is from the wanted one. An unknown duration is the last resort."""
        duration = _duration(task, seconds)
        if duration is not None:
            return abs(duration - seconds)
        if seconds > SLOW or self.adjustable:
            return seconds + SLOW
        return 0.0

    def all(self) -> list[SampleTask]:
        """Return one copy of each task, except for very long ones."""
        tasks = [task for task in self._good if (task.seconds or 0.0) <= VERY_SLOW]
        if not tasks:
            return self.make(1, USUAL_SECONDS)
        with self._lock:
            return [self._use(task, USUAL_SECONDS) for task in tasks[:MAX_AT_A_TIME]]

    def _use(self, task: UserTask, seconds: float) -> SampleTask:
        self._uses[task] += 1
        return self._copy(task, seconds, used_before=self._uses[task] > 1)

    def _copy(self, template: UserTask, seconds: float, *, used_before: bool = False) -> SampleTask:
        """Return the task as a message of its own, with a new number and new ids."""
        duration = _duration(template, seconds)
        task = template.with_value(NUMBER, str(next(self._numbers)))
        if duration is not None:
            task = task.with_value(SECONDS, f"{duration:g}")
        for old_id in template.ids:
            task = task.with_text(old_id, similar_id(old_id))
        if used_before and task.properties.message_id == template.properties.message_id is not None:
            task.properties.message_id = fresh_id()
        # New ids don't make it a new task: a program may recognize it by its content.
        repeated = used_before and NUMBER.encode() not in template.body
        return replace(task, seconds=duration, repeated=repeated, from_user=True)

    def with_known_ids(self, task: SampleTask, *, same_message_id: bool) -> SampleTask:
        new = replace(task, properties=copy.copy(task.properties), repeated=True)
        if not same_message_id:
            new.properties.message_id = fresh_id()
        return new

    def impossible(self) -> SampleTask:
        """Return the user's failing task, or else bytes that aren't text."""
        return self._copy(self._failing[0], 0.0) if self._failing else not_text()

    def how_to_add(self, seconds: float) -> str:
        """Return how to supply a task of this duration; "" if there already is one."""
        if self.adjustable:
            return ""
        if self._origin == "--sender":
            return "Pass {seconds} to the --sender command, and make the task take that many seconds."
        return (
            f'Add a longer task to the --tasks file: {{"body": …, "seconds": {seconds:g}}}. Alternatively, put'
            ' "{seconds}" in the field that tells your worker how long to work.'
        )

    def advice_on_tasks(self) -> str:
        """Return what these tasks lack for a clear verdict; "" if they lack nothing."""
        steps = []
        if self.adjustable:
            if self._origin != "--task":
                steps.append("Check that the task really takes the time given in {seconds}.")
        elif self._origin == "--sender":
            steps.append(self.how_to_add(1.0))
        elif any(task.seconds is None for task in self._good):
            steps.append('In the --tasks file, say how long each task takes: {"body": …, "seconds": 1.5}.')
        elif not any(0.5 <= (task.seconds or 0.0) <= 2 for task in self._good):
            steps.append("Add a few tasks that take 0.5 to 2 seconds to the --tasks file.")
        if not any(task.contains(NUMBER) for task in self._good):
            steps.append("If your worker skips tasks that it has seen before, put {number} in each task.")
        return " ".join(steps)


def similar_id(old_id: str) -> str:
    """Return a new id of the same length and format, so that it also fits into a binary message."""
    kept = max(1, len(old_id) - RANDOM_CHARACTERS)  # a number must not get a leading zero
    # Digits are valid in a UUID, a ULID and every other usual format.
    return old_id[:kept] + re.sub("[0-9A-Za-z]", lambda _: random.choice(string.digits), old_id[kept:])


def _duration(task: UserTask, wanted: float) -> float | None:
    """Return how long the task takes when a trial asks for the ``wanted`` seconds; None if that is unknown."""
    if task.contains(SECONDS):
        return round(max(wanted, task.seconds or 0.0), 3)
    return task.seconds


def _changed_properties(
    properties: pika.BasicProperties, change: Callable[[str], str]
) -> pika.BasicProperties:
    """Return a copy of the properties, with ``change`` applied to every string in them."""

    def changed(value: Any) -> Any:
        if isinstance(value, dict):
            return {key: changed(element) for key, element in value.items()}
        if isinstance(value, list):
            return [changed(element) for element in value]
        return change(value) if isinstance(value, str) else value

    return pika.BasicProperties(**changed(vars(properties)))
