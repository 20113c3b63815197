"""Write the lines at the top of the page: the question before a run, and the verdict after it."""

from collections.abc import Sequence
from typing import NamedTuple

from labkit.base.words import listed, plural
from labkit.compare import SCENARIOS, Comparison, ComparisonPlan
from labkit.faults import FAIL
from labkit.playground.form import Form
from labkit.playground.playground import STOPPED, Playground
from labkit.playground.settings import Settings
from labkit.results.verdict_wording import verdict_text
from labkit.results.verdict_wording.circumstances import about_text

OWN_QUESTION = "Which strategy handles this workload best?"
SETUP_ARGUMENTS = {"workers", "speeds", "latency", "faults", "fail_once", "fail_always", "focus", "deadline"}


class Banner(NamedTuple):
    """A ``headline``, a line about the ``workload``, and a ``note``, which is an error if ``is_problem``.

    ``shortage`` says so if there are far too few workers, and ``warnings`` name the settings that won't take effect.
    """

    headline: str
    workload: str = ""
    note: str = ""
    is_problem: bool = False
    shortage: str = ""
    warnings: Sequence[str] = ()


def for_settings(form: Form) -> Banner:
    """Return the question and the workload that the controls are set to, or what is wrong with them."""
    headline = _question(form.workload, form.settings)
    if (offer := form.offer) is not None:
        return Banner(headline, offer.description, offer.note, offer.settings is None, offer.shortage)
    if form.settings is None or form.plan is None:
        return Banner(headline, note=str(form.problem), is_problem=True)
    return Banner(
        headline,
        _workload(form.settings, form.plan),
        form.plan.in_turn,
        shortage=form.plan.shortage,
        warnings=form.warnings,
    )


def for_results(playground: Playground) -> Banner:
    """Return the question while the comparison runs, and then its verdict."""
    race = playground.race
    results = playground.results
    settings = playground.last_settings
    question = _question(settings.workload, settings) if settings else OWN_QUESTION
    if playground.running and race is None:
        return Banner(question, playground.message)
    if playground.running and race is not None:
        return Banner(question, _titled(race.title, race.description), race.in_turn)
    if playground.problem is not None:
        return Banner("The comparison didn't finish", note=str(playground.problem), is_problem=True)
    if results is None:
        return Banner(
            "Stopped before any strategy had finished" if playground.message == STOPPED else "No results yet"
        )
    workload = _titled(results.title, about_text(results.results, "description"))
    if race is not None and len(results) < len(race.lanes):
        finished = f"{len(results)} of {plural(len(race.lanes), 'strategy', 'strategies')}"
        return Banner(f"Stopped early: only {finished} finished", workload)
    return Banner(results.headline, workload, results.in_turn)


def verdict_details(results: Comparison) -> str:
    """Return the verdict without its headline."""
    return verdict_text.details(results.verdict)


def _question(workload: str, settings: Settings | None) -> str:
    """Return a scenario's question, unless it may be about workers, latency, faults or a goal that has been changed."""
    scenario = SCENARIOS.get(workload)
    if scenario is None:
        return OWN_QUESTION
    if settings is not None and settings.arguments().keys() & SETUP_ARGUMENTS:
        return OWN_QUESTION
    return scenario.question


def _workload(settings: Settings, plan: ComparisonPlan) -> str:
    scenario = settings.source.scenario
    text = plan.description
    # A scenario's own description already mentions its faults, and every description mentions this one.
    faults = [fault for fault in settings.faults if fault.what != FAIL]
    if faults and (scenario is None or plan.description != scenario.description):
        clock = "" if plan.speed_up == 1 else " on your clock"
        text += f" {plural(len(faults), 'fault')}{clock}: {listed([*map(str, faults)])}."
    if "command" in settings._worker_kinds():
        text += f" These times assume that your command takes {plan.pace:g} s per dot."
    return _titled(plan.title, text)


def _titled(title: str, description: str) -> str:
    """Return the description after the title, unless it is that of an unchanged scenario and so says it all."""
    if any(description == scenario.description for scenario in SCENARIOS.values()):
        return description
    return f"{title}: {description}" if description else title
