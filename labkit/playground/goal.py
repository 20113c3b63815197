"""Hold the goal and the deadline as they are entered on the page, and say which number then decides."""

from dataclasses import dataclass

from labkit.errors import UsageError
from labkit.tasks.typed_durations import parse_duration

GOALS = frozendict(  # by focus
    {
        "": "Automatic",
        "time": "All the work finishes soon",
        "finish": "Each task finishes soon",
        "class": "The most urgent class finishes soon",
        "key": "No customer holds up the others",
        "order": "Each customer's tasks stay in order",
        "safety": "No task is lost or done twice",
    }
)
NUMBERS = frozendict(  # what decides without a deadline, by focus
    {
        "": "one number that suits the workload decides",
        "time": "the total time decides, or the p95 time to finish if tasks arrive over time",
        "finish": "the p95 time to finish decides",
        "class": "the p95 time to finish of the most urgent class decides",
        "key": "the p95 time to finish decides, not counting the busiest customers",
        "order": "the number of tasks out of order decides, and time breaks a tie",
        "safety": "the number of tasks done twice decides, and time breaks a tie",
    }
)
FAVORED_TASKS = frozendict(
    {"class": "the most urgent class's tasks", "key": "the less busy customers' tasks"}
)


@dataclass(frozen=True)
class TypedGoal:
    """The choice in the Goal menu, where "" is Automatic, and the text in the Deadline field."""

    focus: str = ""
    deadline: str = ""

    @classmethod
    def of(cls, focus: str, deadline: float | None) -> TypedGoal:
        """Return the controls' values for a focus and a deadline in seconds."""
        if deadline is None:
            return cls(focus)
        return cls(focus, str(deadline).removesuffix(".0"))

    def seconds(self) -> float | None:
        """Return the deadline in seconds, or None if there is none. Raise UsageError if it is invalid."""
        if not self.deadline.strip():
            return None
        advice = "Enter a time such as 2 or 500ms, or leave it empty."
        try:
            seconds = parse_duration(self.deadline, "The deadline")
        except UsageError as error:
            raise UsageError(error.what, do=advice, field="deadline") from error
        if not seconds:
            raise UsageError("The deadline must be longer than 0 seconds.", do=advice, field="deadline")
        # The generated code should say 2, not 2.0.
        return int(seconds) if seconds.is_integer() else seconds

    @property
    def problem(self) -> str:
        """What is wrong with the deadline, or ""."""
        try:
            self.seconds()
        except UsageError as error:
            return str(error)
        return ""

    def rule(self, focus: str) -> str:
        """Return how the winner is picked. ``focus`` is the one in force, or "" if the lab hasn't picked it yet."""
        if self.deadline.strip():
            tasks = FAVORED_TASKS.get(focus, "tasks")
            return f"All that matters is the share of {tasks} that finish on time. An undone task counts as late."
        return f"The strategies with the fewest undone tasks come first. Among them, {NUMBERS[focus]}."
