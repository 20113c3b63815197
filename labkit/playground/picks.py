"""Keep track of the strategies that are picked on the page, and of what has been typed into their settings."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import Field, dataclass, field, fields
from typing import Any, NamedTuple

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.words import brief
from labkit.clients.declaration import Control, declared, yes_or_no
from labkit.compare import STRATEGIES, Strategy
from labkit.compare.course_file import BUILT_IN_STRATEGIES
from labkit.compare.strategies.scaling.strategy import Autoscale
from labkit.compare.strategies.strategy import named_strategies, with_settings
from labkit.errors import UsageError
from labkit.playground.settings import MAX_STRATEGIES, without_scenario_name
from labkit.tasks.typed_durations import parse_duration

PREFETCH_SUMMARY = (
    "Each worker holds at most N unacknowledged tasks; the rest wait in the queue for a free worker."
)
RETRY_SETTINGS = ("retry_delays", "retry_limit")
FAILURE_SETTINGS = ("on_error", *RETRY_SETTINGS)  # every strategy has these controls, in a group of their own
ON_ERROR_TEXTS = frozendict(
    {
        "reject": "Reject it (the default)",
        "retry": "Retry it after a delay",
        "requeue": "Requeue it immediately",
        "dead-letter": "Dead-letter it",
        "acknowledge": "Acknowledge it anyway",
    }
)


class Option(NamedTuple):
    """The control for one setting of a strategy: a menu if it has ``choices``, and otherwise a text field."""

    name: str
    label: str
    text: str
    choices: Sequence[str]
    hint: str
    placeholder: str


@dataclass
class Pick:
    """One strategy in the comparison: the ``kind`` that is checked for it, and the settings ``typed`` since."""

    kind: str
    original: Strategy
    typed: dict[str, str] = field(default_factory=dict)

    def strategy(self) -> Strategy:
        """Return the strategy with the typed settings. Raises UsageError if one of them is invalid."""
        settings = {setting.name: setting for setting in self._settings()}
        typed = self.typed
        if not self._retries():
            # Their controls are hidden, and a strategy that doesn't retry refuses them.
            typed = typed | dict.fromkeys(RETRY_SETTINGS, "")
        changes = {name: self._parse(settings[name], text.strip()) for name, text in typed.items()}
        try:
            strategy = with_settings(self.original, **changes)
        except UsageError as error:
            raise UsageError(
                f"{title_of(self.original)}: {error.what}", do=error.do, field="strategies"
            ) from error
        return strategy if strategy == self.original else without_scenario_name(strategy)

    def _retries(self) -> bool:
        return self.typed.get("on_error", self.original.on_error) == "retry"

    def _settings(self) -> list[Field[Any]]:
        """Return the settings that have a control."""
        own = self.original.options()
        shared = [
            setting
            for setting in fields(self.original)
            if self._control(setting).always or setting.name in FAILURE_SETTINGS
        ]
        return own + [setting for setting in shared if setting not in own]

    def _control(self, setting: Field[Any]) -> Control:
        control: Control = declared(type(self.original), setting.name).get("control", Control())
        return control

    def _parse(self, setting: Field[Any], text: str) -> Any:
        if not text:
            return setting.default
        if setting.name == "retry_delays":
            return self._delays(text)
        try:
            return _parser(setting)(text)
        except ValueError, KeyError:
            if setting.metadata.get("check"):
                return text  # the check says what is wrong with it
            what = f"{title_of(self.original)}: {text!r} isn't a valid value for {setting.name}."
            raise UsageError(
                what, do=f"Use a value like {_as_text(setting.default)}.", field="strategies"
            ) from None

    def _delays(self, text: str) -> tuple[float, ...]:
        """Return the delays in a list with commas, as elsewhere on the page, or with the command line's slashes."""
        with ignoring(UsageError):
            delays = tuple(map(parse_duration, re.split("[,/]", text.rstrip(",/"))))
            if all(delays):
                return delays
        raise UsageError(
            f"{title_of(self.original)}: The retry delays can't be {brief(text)}.",
            do="Enter times longer than 0 seconds, with commas between them, such as 0.5, 1, 2.",
            field="strategies",
        )

    def latest(self) -> Strategy:
        """Return the strategy, or the original one while a typed setting is invalid."""
        try:
            return self.strategy()
        except UsageError:
            return self.original

    def options(self) -> list[Option]:
        """Return the controls for its settings."""
        options = []
        for setting in self._settings():
            name = setting.name
            if name in RETRY_SETTINGS and not self._retries():
                continue
            text = _as_text(getattr(self.original, name))
            if name == "retry_delays":
                text = ", ".join(f"{delay:.12g}" for delay in self.original.retry_delays)
            text = self.typed.get(name, text)
            choices = ("no", "yes") if _parser(setting) is yes_or_no else setting.metadata.get("choices", ())
            _, label, hint, placeholder = self._control(setting)
            if hint is None:
                hint = _as_sentence(setting.metadata.get("explanation", ""))
            placeholder = placeholder or _as_text(setting.default)
            label = label or name.replace("_", " ").capitalize()
            options.append(Option(name, label, text, choices, hint, placeholder))
        return options


class Choice(NamedTuple):
    """One checkbox in the list of strategies; ``variants`` says how its picks differ, if they do."""

    kind: str
    title: str
    summary: str
    variants: str
    checked: bool


class Picks:
    """The strategies on offer, by kind, and those that are picked. The ``edited`` one has its settings shown."""

    def __init__(self, own: Iterable[Strategy] = ()) -> None:
        self.picked: list[Pick] = []
        self.edited = 0
        self._own = {
            kind: strategy for kind, strategy in STRATEGIES.items() if kind not in BUILT_IN_STRATEGIES
        }
        # The built-in strategies fill the screen, so a course's come first.
        self.offered = self._own | named_strategies()
        for strategy in own if isinstance(own, Iterable) and not isinstance(own, str) else [own]:
            if not isinstance(strategy, Strategy):
                raise checks.refused(
                    "A strategy", strategy, "Pass instances, as in strategies=[VipLane(prefetch=1)]."
                )
            self._offer(strategy)

    def _offer(self, strategy: Strategy) -> str:
        kind = f"own-{len(self._own) + 1}"
        self._own[kind] = strategy
        self.offered[kind] = strategy
        return kind

    def _kind_of(self, strategy: Strategy) -> str:
        """Return the kind that a strategy belongs to; one of an unknown class is offered from now on."""
        equal = [kind for kind, offered in self.offered.items() if offered == strategy]
        similar = [kind for kind, offered in self.offered.items() if type(offered) is type(strategy)]
        similar.sort(key=lambda kind: kind in self._own)
        return (equal or similar or [self._offer(strategy)])[0]

    def put(self, strategies: Iterable[Strategy]) -> None:
        """Pick exactly these strategies."""
        self.picked = [Pick(self._kind_of(strategy), strategy) for strategy in strategies]
        self.edited = 0

    @property
    def is_full(self) -> bool:
        """True if no more strategies can be picked."""
        return len(self.picked) >= MAX_STRATEGIES

    @property
    def has_scaler(self) -> bool:
        """True if a scaler decides the number of workers for at least one picked strategy."""
        return any(isinstance(pick.original, Autoscale) for pick in self.picked)

    @property
    def current(self) -> Pick | None:
        """The pick whose settings are shown."""
        return self.picked[self.edited] if self.picked else None

    def choices(self) -> list[Choice]:
        """Return a checkbox for each strategy on offer."""
        choices = []
        for kind, offered in self.offered.items():
            strategies = [pick.latest() for pick in self.picked if pick.kind == kind]
            title = offered.label if kind in self._own else title_of(offered)
            is_prefetch = type(offered) is Strategy and kind not in self._own
            summary = PREFETCH_SUMMARY if is_prefetch else offered.summary
            choices.append(Choice(kind, title, summary, _variants(title, strategies), bool(strategies)))
        return choices

    def check(self, kind: str, checked: bool) -> None:
        """Pick a kind of strategy if there is room, or drop all of its picks."""
        if not checked:
            self.picked = [pick for pick in self.picked if pick.kind != kind]
            self.edited = 0
        elif not self.is_full and all(pick.kind != kind for pick in self.picked):
            self.picked.append(Pick(kind, self.offered[kind]))
            self.edited = len(self.picked) - 1

    def duplicate(self) -> None:
        """Pick the current strategy once more, and show the copy's settings."""
        if self.current is not None and not self.is_full:
            self.picked.insert(self.edited + 1, Pick(self.current.kind, self.current.latest()))
            self.edited += 1

    def remove(self) -> None:
        """Drop the current strategy."""
        if self.picked:
            del self.picked[self.edited]
            self.edited = max(0, self.edited - 1)


def title_of(strategy: Strategy) -> str:
    """Return what this kind of strategy is called, whatever its settings are."""
    if type(strategy) is Strategy:
        return "Prefetch"
    title = strategy.title or type(strategy).__name__
    return title[0].upper() + title[1:]


def _variants(title: str, strategies: Sequence[Strategy]) -> str:
    """Return what the labels of these strategies add to their title, such as "N = 1, 5" or "quorum; default"."""
    additions = []
    for strategy in strategies:
        label = strategy.label
        additions.append(
            label[len(title) :].strip(", ") if label.lower().startswith(title.lower()) else label
        )
    if not any(additions):
        return ""
    if all(addition.isdigit() for addition in additions):
        return f"N = {', '.join(additions)}"
    return "; ".join(addition or "default" for addition in additions)


def _parser(setting: Field[Any]) -> Any:
    """Return the function that reads a setting from text; a user's plain field has its default's type."""
    if "parse" in setting.metadata:
        return setting.metadata["parse"]
    parsers: dict[type, Any] = {bool: yes_or_no, int: int, float: float}
    return parsers.get(type(setting.default), str)


def _as_sentence(explanation: str) -> str:
    """Return a setting's explanation, which is written for ``--help``, with a capital letter and a period."""
    if not explanation:
        return ""
    return f"{explanation[0].upper()}{explanation[1:].rstrip('.')}."


def _as_text(value: object) -> str:
    if isinstance(value, bool):
        return "yes" if value else "no"
    if isinstance(value, tuple):
        return "/".join(map(str, value))
    return "" if value is None else str(value)
