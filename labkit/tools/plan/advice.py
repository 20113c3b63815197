"""Put a plan's recommendation into words: the decision, its reason, its drawback, and what else to know."""

from collections.abc import Iterator, Sequence

import numpy as np

from labkit.base.words import duration, listed, plural, some
from labkit.compare.preparation.timers import DEFAULT_CONSUMER_TIMEOUT
from labkit.compare.strategies.catalog import ReservedWorkers
from labkit.compare.strategies.layout import Layout
from labkit.compare.support.checking import check_model
from labkit.results.phrases import capitalized
from labkit.results.ranking.focus import class_groups, key_groups
from labkit.results.ranking.measures import LONGEST_WAIT, TOTAL_TIME, WAIT_95, Measure, task_measure
from labkit.results.verdict_causes import timing_causes
from labkit.tasks.reading.reading_error import Interface
from labkit.tools.plan import report
from labkit.tools.plan.findings import Findings
from labkit.tools.plan.recommendation import NEGLIGIBLE, SMALL_SAVING, Basis, contenders
from labkit.tools.plan.strategy_option import StrategyOption
from labkit.tools.plan.strategy_trials import StrategyTrial

MAX_MEASURED_DRAWBACKS = 2
MANY_QUEUES = 10
LOSES_TASKS = "Tasks are acknowledged before they are done, so a crash loses them."
NO_EASIER = "without being any easier to run safely"
# What a recommendation goes by, unless there is only one strategy
CRITERIA: dict[Basis, str] = {
    "focus": "the focus",
    "workers": "the size of the team that meets the target",
    "waits": "the wait at the target's percentile",
    "closest": "the share of tasks that start in time",
    "total time": "the total time",
}


def team_text(trial: StrategyTrial) -> str:
    """Return "4 workers", or "4 workers (64 slots)" if they have pools."""
    workers = plural(trial.workers, "worker")
    return workers if trial.slots == trial.workers else f"{workers} ({trial.slots:,} slots)"


def decision(plan: Findings) -> str:
    """Return what to do, as a clause, with whatever it assumes."""
    best = plan.recommended
    team = plan.team
    setup = f"{best.name} with {team_text(team)}"
    if plan.target is None:
        text = f"use {setup}, which finishes all tasks in {duration(team.total_time)}"
    elif team.on_time:
        goal = f"{plan.target.share * 100:g}% of the tasks wait less than {duration(plan.target.seconds)}"
        text = f"use {setup}, so that {goal}"
        if plan.has_team and not best.compared.on_time:
            text += f"; it misses that with {team_text(best.compared)}"
    elif plan.choice.basis == "focus":
        text = f"use {best.name}, although it missed the target of {plan.target.text} with every team tried"
    else:
        subject = "no strategy met" if len(plan.options) > 1 else f"{best.name} didn't meet"
        text = f"{subject} the target of {plan.target.text} with any team that was tried"
        return report.assuming(text, plan.workload)
    foresight = ["the producer knows which tasks are short"] if _needs_foresight(plan) else []
    return report.assuming(text, plan.workload, *foresight)


def _needs_foresight(plan: Findings) -> bool:
    """Return True if the recommended strategy uses classes that the lab derived from the tasks' durations."""
    columns = (plan.workload.classes, plan.workload.priorities)
    has_own = any(column is not None and len(set(column.tolist())) > 1 for column in columns)
    return plan.recommended.strategy.needs in ("class", "priority") and not has_own


def _names(options: Sequence[StrategyOption]) -> str:
    return some([option.name for option in options])


# --- the reason ------------------------------------------------------------------------------


def reason(plan: Findings, *, brief: bool = False) -> str:
    """Return why the recommended strategy was chosen; if ``brief``, without its waits and their cause."""
    best = plan.recommended
    team = plan.team
    numbers = (
        f"With {best.name} and {team_text(team)}, the median wait is {duration(team.waited_median)}, the 95th"
        f" percentile is {duration(team.waited_95)}, and the longest wait is {duration(team.waited_longest)}."
    )
    sentences = [*_basis(plan)] if brief else [*_basis(plan), numbers, *_cause(plan)]
    if best.fewest and best.fewest.workers < team.workers:
        sentences.append(f"It would also meet the target with {team_text(best.fewest)}.")
    return " ".join(sentences)


def _basis(plan: Findings) -> Iterator[str]:
    best, basis, ties = plan.choice
    team = team_text(best.compared)
    if basis == "only":
        yield f"{best.name} is the only strategy that was simulated."
    elif basis == "workers":
        yield from _by_workers(plan)
    elif basis == "focus":
        yield _by_focus(plan)
    elif basis == "waits" and not any(
        option.compared.on_time for option in plan.options if option is not best
    ):
        yield f"Only {best.name} meets the target with {team}."
    elif basis == "waits":
        yield f"{best.name} meets the target with {team}, and no strategy beats it by a margin that matters."
    elif basis == "closest":
        yield f"{best.name} comes closest with {team}: {report.share(best.compared.share_on_time)} start in time."
    else:
        yield f"No strategy finishes the tasks clearly sooner than {best.name}."
    if ties and basis != "workers":
        yield f"{_names(ties)} {'does' if len(ties) == 1 else 'do'} about as well, {NO_EASIER}."


def _by_workers(plan: Findings) -> Iterator[str]:
    best = plan.recommended
    unit = (
        "slots"
        if any(option.compared.slots > option.compared.workers for option in plan.options)
        else "workers"
    )
    others = [option for option in plan.options if option is not best]
    fewer = [option for option in others if option.fewest_slots < best.fewest_slots]
    equal = [option for option in others if option.fewest_slots == best.fewest_slots]
    more = [option for option in others if option.fewest and option.fewest_slots > best.fewest_slots]
    if fewer:
        least = min(fewer, key=lambda option: option.fewest_slots)
        yield (
            f"{least.name} meets the target with {least.fewest_slots:,} {unit} instead of {best.fewest_slots:,}, but"
            f" that saves less than {SMALL_SAVING:.0%}, and {best.name} is easier to run safely."
        )
    elif equal:
        yield f"No strategy meets the target with fewer {unit} than {best.name}."
    elif more:
        yield f"{best.name} meets the target with the fewest {unit}."
    else:
        yield f"Only {best.name} met the target with any team that was tried."
    if equal:
        yield f"{_names(equal)} {'needs' if len(equal) == 1 else 'need'} just as many, {NO_EASIER}."
    if more:
        closest = min(more, key=lambda option: option.fewest_slots)
        yield f"Of those that need more, {closest.name} comes closest, with {closest.fewest_slots:,} {unit}."


def _by_focus(plan: Findings) -> str:
    best = plan.recommended
    measure = plan.comparison.verdict.measures[-1]
    team = team_text(best.compared)
    if plan.focus == "order":
        if best.result.out_of_order:
            return f"No strategy keeps every key's tasks in order with {team}, but none does clearly better."
        in_order = f"With {team}, {best.name} keeps every key's tasks in order"
        keepers = [option for option in contenders(plan.options, "order") if option is not best]
        return (
            f"{in_order}, and {_names(keepers)} can't clearly beat it on {measure.noun}."
            if keepers
            else f"{in_order}."
        )
    is_limited = len(contenders(plan.options, plan.focus)) < len(plan.options)
    rivals = "no strategy that can meet the target" if is_limited else "no strategy"
    return (
        f"With {best.name} and {team}, {measure.noun} is {measure.text(best.result)}, and {rivals} does clearly"
        " better."
    )


def _cause(plan: Findings) -> Iterator[str]:
    """Yield what goes wrong with the first strategy whose waits are clearly longer, unless the verdict says it."""
    best = plan.recommended
    worse = next((option for option in plan.options if WAIT_95.beats(best.result, option.result)), None)
    if worse is None or plan.target is None or plan.focus != "time":
        return
    cause = timing_causes.of_difference(WAIT_95, best.result, worse.result)
    if cause and cause.text() not in plan.comparison.text:
        yield f"With {worse.name} and {team_text(worse.compared)}, the 95th percentile is {WAIT_95.text(worse.result)}."
        yield f"{cause.text()}."


# --- the drawback ----------------------------------------------------------------------------


def drawback(plan: Findings, *, brief: bool = False) -> str:
    """Return where another strategy does better on this workload, and what the design itself costs.

    If ``brief``, return only the first drawback, and any about the order or the loss of tasks.
    """
    best = plan.recommended
    sentences = list(_measured_drawbacks(plan))[: 1 if brief else MAX_MEASURED_DRAWBACKS]
    if late := best.result.out_of_order:
        sentences.append(
            f"It doesn't keep order: with {team_text(best.compared)}, {plural(late, 'task finishes', 'tasks finish')}"
            " after a later task with the same key."
        )
    for sentence in _design_drawbacks(best.layout):
        if not brief or not sentences or sentence == LOSES_TASKS:
            sentences.append(sentence)
    return " ".join(sentences)


def _measured_drawbacks(plan: Findings) -> Iterator[str]:
    best = plan.recommended
    # A strategy that can't meet the target is no alternative, whatever it does for one group.
    rivals = [option for option in plan.options if option is not best and (option.fewest or not best.fewest)]
    if not rivals:
        return
    cheapest = min(rivals, key=lambda option: option.fewest_slots)
    if best.fewest and cheapest.fewest and cheapest.fewest_slots < (1 - SMALL_SAVING) * best.fewest_slots:
        yield (
            f"It needs {team_text(best.fewest)} to meet the target, while {cheapest.name} needs only"
            f" {team_text(cheapest.fewest)}."
        )
    negligible = NEGLIGIBLE * plan.target.seconds if plan.target else 0.0
    for measure in _measures(plan):
        rival = min(rivals, key=lambda option: measure.value(option.result))
        gain = measure.value(best.result) - measure.value(rival.result)
        if measure.beats(rival.result, best.result) and gain > negligible:
            other_team = (
                "" if rival.compared.slots == best.compared.slots else f" and {team_text(rival.compared)}"
            )
            yield (
                f"With {team_text(best.compared)}, {measure.noun} is {measure.text(best.result)}, versus"
                f" {measure.text(rival.result)} with {rival.name}{other_team}."
            )


def _measures(plan: Findings) -> Iterator[Measure]:
    results = plan.comparison.results
    yield LONGEST_WAIT
    for groups in (key_groups(results), class_groups(results)):
        for group in groups:
            yield task_measure("p95", "wait", group)
    yield WAIT_95
    yield TOTAL_TIME


def _design_drawbacks(layout: Layout) -> Iterator[str]:
    """Yield the costs that follow from the layout. There is always one, because every prefetch setting has one."""
    if any(arguments.get("x-single-active-consumer") for arguments in layout.queues.values()):
        yield "Only one worker per queue is active, so more workers add no capacity."
    if len({destination.priority for destination in layout.distinct_destinations}) > 1:
        yield "During a backlog, low-priority tasks wait for as long as more urgent ones keep arriving."
    if len({role.queues for role in layout.roles}) > 1:
        yield "Workers don't share all queues, so one can be idle while another has a backlog."
    if len(layout.queues) >= MANY_QUEUES:
        yield f"It needs {len(layout.queues):,} queues."
    settings = [role.settings for role in layout.roles if role.queues]
    if any(own.ack == "automatic" or own.ack_when == "before" for own in settings):
        yield LOSES_TASKS
    yield _delivery_drawback(layout)


def _delivery_drawback(layout: Layout) -> str:
    most_held = 0.0  # beyond a worker's slots
    for _, queues, settings in layout.roles:
        if queues and settings.poll_interval is not None:
            return f"A task can wait up to {duration(settings.poll_interval)} for an idle worker's next poll."
        limits = [settings.on_queue(queue).prefetch or 0 for queue in queues]
        if queues and (0 in limits or settings.ack == "automatic"):
            return "Without a prefetch limit, a backlog piles up in the workers, where a new worker can't get at it."
        running = 0 if settings.ack_when == "before" else settings.concurrency
        most_held = max(most_held, sum(limits) - running)
    if most_held > 0:
        return (
            f"A busy worker can hold up to {plural(int(most_held), 'more task')}, even while another is idle."
        )
    return "A worker waits for a round trip to the broker between tasks, which matters if the broker is far away."


# --- the notes -------------------------------------------------------------------------------


def notes(plan: Findings, interface: Interface) -> list[str]:
    """Return what the tables don't show."""
    lines = list(_other_winner(plan))
    lines += [caveat.text(interface) for caveat in plan.workload.caveats]
    lines += report.recorded_waits(plan.workload)
    lines += plan.left_out
    lines += _ignored_settings(plan)
    lines += _never_enough(plan)
    if any(
        isinstance(option.strategy, ReservedWorkers) and not option.fewest
        for option in plan.options
        if plan.target
    ):
        lines.append(
            'The search never adds reserved workers. To reserve more, use "reserved-workers,reserved=N".'
        )
    return [*lines, *_search_limit(plan), *_consumer_timeout(plan)]


def warnings(plan: Findings) -> list[str]:
    """Return what could make the recommendation wrong, for the command line."""
    lines = [caveat.text("command line") for caveat in plan.workload.caveats]
    lines += dict.fromkeys(plan.assumptions)
    lines += _ignored_settings(plan)
    if plan.left_out:
        count = plural(len(plan.left_out), "strategy was", "strategies were")
        lines.append(f"{count} left out, and --details explains why.")
    return [*lines, *_search_limit(plan), *_consumer_timeout(plan)]


def _ignored_settings(plan: Findings) -> Iterator[str]:
    for option in plan.options:
        yield from option.layout.caveats
        yield from option.layout.notes
        yield from check_model(option.strategy, option.layout)


def _search_limit(plan: Findings) -> Iterator[str]:
    if not plan.is_exhaustive:
        yield (
            "The search didn't try every number of workers. One worker fewer than shown misses the target, but with"
            " round-robin or a hash, a still smaller team can meet it by luck."
        )


def _other_winner(plan: Findings) -> Iterator[str]:
    """Yield why the verdict and the recommendation name different strategies, if they do."""
    best, basis, _ = plan.choice
    verdict = plan.comparison.verdict
    winners = [option for option in plan.options if option.result.is_among(verdict.winners)]
    if not winners or best in winners:
        return
    lost_on = next(
        measure for measure in verdict.measures if not best.result.is_among(verdict.after(measure))
    )
    rules = [f"goes by {CRITERIA[basis]}", "breaks ties by how easy a strategy is to run safely"]
    if best.fewest and not all(winner.fewest for winner in winners):
        rules.insert(0, "considers only strategies that can meet the target")
    yield (
        f"The verdict ranks {_names(winners)} ahead of {best.name} on {lost_on.noun}. The recommendation"
        f" differs because it {listed(rules)}."
    )


def _never_enough(plan: Findings) -> Iterator[str]:
    by_largest: dict[int, list[str]] = {}
    for option in plan.options:
        if plan.target and not option.fewest:
            by_largest.setdefault(option.largest_tried, []).append(option.name)
    for largest, names in by_largest.items():
        yield capitalized(
            f"{listed(names)} missed the target with every team tried, up to {plural(largest, 'worker')}."
        )


def _consumer_timeout(plan: Findings) -> Iterator[str]:
    best = plan.recommended
    replayed = best.replayed
    settings = best.layout.worker_settings
    is_manual = np.array([own.ack == "manual" for own in settings])[replayed.workers]
    acks_early = np.array([own.ack_when == "before" for own in settings])[replayed.workers]
    held = np.where(acks_early, replayed.started, replayed.finished) - replayed.delivered
    too_long = int((is_manual & (held > DEFAULT_CONSUMER_TIMEOUT)).sum())
    if too_long:
        yield (
            f"With {best.name} and {team_text(best.compared)}, {plural(too_long, 'task stays', 'tasks stay')}"
            f" unacknowledged for more than {DEFAULT_CONSUMER_TIMEOUT / 60:g} minutes, RabbitMQ's default consumer"
            " timeout. The model assumes that you raise consumer_timeout, because RabbitMQ may otherwise redeliver"
            f" {'it' if too_long == 1 else 'them'}."
        )
