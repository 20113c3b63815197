"""Keep track of a strategy's parameters: the attributes that a subclass sets itself, such as in ``__init__``.

``dataclasses.replace`` and ``asdict`` know only about fields, so they would reset or drop these.
"""

import copy
import functools
import inspect
import json
import re
from annotationlib import Format
from collections.abc import Callable, Mapping
from dataclasses import fields, replace
from typing import Any, NamedTuple

from labkit.base import checks
from labkit.base.log import ignoring
from labkit.base.redaction import hide_url_passwords, is_secret_name
lazy from labkit.clients.worker_settings import TeamSettings

CREATION = "_labkit_creation"
LIMITS_PREFETCH = "_labkit_limits_prefetch"  # set if ``settings_for`` is known to give a worker a limit
SAVED_CALL = "__init__"


class Creation(NamedTuple):
    """The call of a handwritten ``__init__``, and the attributes that it left behind."""

    arguments: tuple[Any, ...]
    keywords: dict[str, Any]
    attributes: dict[str, Any]


def remembering_arguments(initialize: Callable[..., None]) -> Callable[..., None]:
    """Wrap a subclass's ``__init__``, so that it can be called again with other settings."""

    @functools.wraps(initialize)
    def remember(self: Any, /, *arguments: Any, **keywords: Any) -> None:
        initialize(self, *arguments, **keywords)
        vars(self).pop(CREATION, None)  # of a base class
        vars(self)[CREATION] = Creation(arguments, keywords, vars(self).copy())

    return remember


def parameters_of(strategy: TeamSettings) -> dict[str, Any]:
    """Return the attributes that aren't fields."""
    others = {CREATION, LIMITS_PREFETCH, *(field.name for field in fields(strategy))}
    return {name: value for name, value in vars(strategy).items() if name not in others}


def saved_call(strategy: TeamSettings) -> list[Any] | None:
    """Return the arguments and the keywords of ``__init__``, or None if they aren't plain data or may be secret."""
    creation = vars(strategy)[CREATION]
    names = {field.name for field in fields(strategy)}
    # The fields turn their lists back into tuples.
    keywords = {
        name: list(value) if name in names and isinstance(value, tuple) else value
        for name, value in creation.keywords.items()
    }
    call = [list(creation.arguments), keywords]
    with ignoring(TypeError, ValueError):
        text = hide_url_passwords(json.dumps(call, allow_nan=False))
        names_in_call = re.findall(
            r"[\w-]+", f"{inspect.signature(type(strategy), annotation_format=Format.STRING)}{text}"
        )
        if json.loads(text) == call and not any(map(is_secret_name, names_in_call)):
            return call
    return None


def restored[Settings: TeamSettings](
    strategy_class: type[Settings], saved: Mapping[str, Any]
) -> Settings | None:
    """Return the strategy with these saved settings, or None if its arguments couldn't be saved."""
    settings = dict(saved)
    if SAVED_CALL not in settings:
        return strategy_class(**settings)
    call = settings.pop(SAVED_CALL)
    if call is None:
        return None
    arguments, keywords = call
    strategy = strategy_class(*arguments, **keywords)
    _assign(strategy, settings)
    return strategy


def have_same_parameters(first: TeamSettings, second: TeamSettings) -> bool:
    """Return True if the parameters are known to be equal."""
    with ignoring(ValueError):  # from arrays
        return parameters_of(first) == parameters_of(second)
    return False


def with_settings[Settings: TeamSettings](strategy: Settings, /, **settings: Any) -> Settings:
    """Return a copy of the strategy with these settings changed, and with the same parameters."""
    creation: Creation | None = vars(strategy).get(CREATION)
    if creation is None:
        changed = replace(strategy, **settings)
        vars(changed).update(vars(strategy) | vars(changed))
        return changed
    changed = _created_again(strategy, creation, settings)
    for name, value in vars(strategy).items():
        is_set_later = name not in creation.attributes or creation.attributes[name] is not value
        if is_set_later and name != CREATION:
            vars(changed)[name] = value
    _assign(changed, settings)
    return changed


def _assign(strategy: TeamSettings, settings: Mapping[str, Any]) -> None:
    """Set and check the settings that a new strategy's ``__init__`` hasn't taken."""
    checks.setting_names("This strategy", settings, [field.name for field in fields(strategy)])
    if any(getattr(strategy, name) != value for name, value in settings.items()):
        vars(strategy).update(settings)
        strategy.__post_init__()


def _created_again[Settings: TeamSettings](
    strategy: Settings, creation: Creation, settings: dict[str, Any]
) -> Settings:
    """Repeat the call with the new settings, since it may derive parameters from them. Copy if it takes none."""
    with ignoring(TypeError):
        call = inspect.signature(type(strategy), annotation_format=Format.STRING).bind(
            *creation.arguments, **creation.keywords
        )
        others = {name: value for name, value in settings.items() if name not in call.arguments}
        call.arguments.update({name: settings[name] for name in settings.keys() - others.keys()})
        return type(strategy)(*call.args, **call.kwargs | others)
    return copy.copy(strategy)
