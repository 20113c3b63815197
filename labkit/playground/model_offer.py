"""Offer to simulate a comparison that is too large to race."""

from dataclasses import dataclass, replace

from labkit.base.words import plural
from labkit.compare import ComparisonPlan
from labkit.compare.preparation.rough_plan import RoughPlan
from labkit.compare.strategies.layout import MAX_QUEUES
from labkit.errors import UsageError
from labkit.playground.limits import TooLargeError
from labkit.playground.settings import Settings

PRESS_SIMULATE = "Press Simulate to work out the results with a model of RabbitMQ instead."


@dataclass(frozen=True)
class ModelOffer:
    """What the page says about a race that is too large.

    Attributes:
        settings: The settings that simulate the race, or None if the model can't do that.
        description: The workers and the workload.
        note: Why there can't be a race, and what the user can do.
        shortage: A sentence that says so if there are far too few workers to keep up. Otherwise, it is empty.
    """

    settings: Settings | None
    description: str
    note: str
    shortage: str


def offer_for(settings: Settings, refusal: UsageError) -> ModelOffer | None:
    """Return the offer for a race that was refused, or None if its size isn't the reason or its workers are unsuitable.

    Raises:
        UsageError: The race is too large, and another setting is invalid too.
    """
    if settings._has_scaler() or "command" in settings._worker_kinds():
        return None
    is_too_large = isinstance(refusal, TooLargeError)
    # A strategy may have been refused for its number of queues.
    if not (is_too_large or refusal.field == "strategies"):
        return None
    simulated = replace(
        settings,
        simulated=True,
        options=replace(settings, simulated=True).source.options,
        worker_kind="threads",
        in_turn=False,
    )
    try:
        outline = simulated.outline()
    except UsageError:
        if is_too_large:
            raise
        return None
    if isinstance(outline, RoughPlan):
        plan = outline.sample
        description = f"{plural(outline.task_count, 'task')} for {plural(len(settings.speeds), 'worker')}."
    else:
        plan = outline
        description = plan.description
    if not is_too_large and all(len(entry.layout.queues) <= MAX_QUEUES for entry in plan.entries):
        return None
    description = f"{plan.title}: {description}"
    # The advice about queues is for the command line.
    advice = refusal.do if is_too_large else ""
    obstacle = _obstacle(settings, outline)
    note = " ".join(filter(None, [refusal.what, obstacle or PRESS_SIMULATE, advice]))
    return ModelOffer(None if obstacle else simulated, description, note, outline.shortage)


def _obstacle(settings: Settings, outline: ComparisonPlan | RoughPlan) -> str:
    """Return a sentence about why the model can't take over; "" if it can."""
    if settings.fail_once or settings.fail_always:
        faults = " and remove the faults" if settings.faults else ""
        return (
            "The model can't simulate failing tasks. To use Simulate, set both percentages under Failing tasks"
            f" to 0{faults}."
        )
    if settings.faults:
        return "To simulate it instead, remove the faults."
    try:
        outline.check_model()
    except UsageError as error:
        return error.what
    return ""
