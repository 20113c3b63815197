"""Define what a panel is made of: its settings, its questions, and the function that runs it on the broker."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from labkit import tasks
from labkit.base.words import plural
from labkit.results.one_run.run import Run

QUEUE = "try-it"  # no lesson uses this name, which matters on a broker with only one virtual host
NAMES = ("Ada", "Ben", "Cleo", "Dev")

Values = Mapping[str, Any]  # the chosen value of each setting, by the setting's name


@dataclass(frozen=True)
class Control:
    """One control. ``options`` maps each value to its text; ``phrase`` puts that text into a list of settings.

    ``unit`` is what a slider counts, in the singular and the plural.
    """

    name: str
    label: str
    options: Mapping[Any, str]
    default: Any
    phrase: str = "{}"
    slider: bool = False
    unit: tuple[str, str] | None = None

    def value_of(self, text: str) -> Any:
        """Return the value of the option with this text. Raises KeyError if there is none."""
        return {option: value for value, option in self.options.items()}[text]

    def with_unit(self, value: Any) -> str:
        """Return an option's text, with the unit if it's a plain number: "8 tasks"."""
        text = self.options[value]
        if self.unit is None or not text.isdigit():
            return text
        return plural(value, *self.unit)


@dataclass(frozen=True)
class Measurement:
    """The result, in full (``sentence``) and in a few words (``summary``). ``run`` is None if nothing ran."""

    sentence: str
    summary: str
    run: Run | None = None

    @classmethod
    def of(cls, run: Run, summary: str) -> Measurement:
        """Return the result of a real run, which explains itself."""
        return cls(run.explain(), summary, run)


@dataclass(frozen=True)
class PanelExperiment:
    """``perform(lab, **values)`` runs it. ``shows_load`` adds the management API's load chart to the timeline."""

    settings: Sequence[Control]
    questions: Sequence[str]
    perform: Callable[..., Measurement]
    shows_load: bool = False
    restarts_broker: bool = False

    @property
    def defaults(self) -> Values:
        return {setting.name: setting.default for setting in self.settings}

    def describe(self, values: Values) -> str:
        """Return the values in words: "workers: 2 · equal tasks"."""
        phrases = [setting.phrase.format(setting.options[values[setting.name]]) for setting in self.settings]
        return " · ".join(phrases)


def count_setting(name: str, counts: Sequence[int], default: int) -> Control:
    """Return a slider for a number of things, such as "workers"."""
    options = {count: str(count) for count in counts}
    unit = (name.removesuffix("s"), name)
    return Control(name, name.capitalize(), options, default, f"{name}: {{}}", slider=True, unit=unit)


def emails(costs: Sequence[int]) -> list[tasks.Task]:
    """Return one task for each cost in dots, numbered from 1 in every run."""
    return [
        tasks.Task(f"t-{number}", f"email {number} {'.' * cost}".encode(), float(cost))
        for number, cost in enumerate(costs, 1)
    ]
