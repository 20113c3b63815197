"""Write a case as a user would: as a ``Strategy``, and as the arguments of a comparison."""

import functools
from dataclasses import dataclass

from labkit import Strategy
from labkit.compare import STRATEGIES
from support.compare.pairs import factors


class ByKey(Strategy):
    def queue_for(self, task, workers):
        return "vip" if task.key == "ann" else "others"


class Dedicated(ByKey):
    def queues_for(self, worker, queues):
        return ["vip"] if worker == 0 else ["others"]


class LeastLoaded(Strategy):
    def choose_queue(self, task, loads, random):
        return loads.index(min(loads))


BASES = {
    None: Strategy(),
    "shared queues": ByKey(prefetch=1),
    "dedicated queues": Dedicated(prefetch=1),
    "choose_queue": LeastLoaded(prefetch=1),
    "autoscale": Strategy.named("autoscale"),
    **{name: STRATEGIES[name] for name in factors.BUILT_IN},
}


def comparison_arguments(recipe, *, failing=False, **changes):
    """Return the arguments that ``Lab.compare``, ``simulate`` and ``study`` share. ``changes`` are for the strategy."""
    return {
        "strategies": [strategy_of(recipe, **changes)],
        "workload": recipe.tasks(failing=failing),
        "workers": recipe.default_workers(),
        "seconds_per_dot": recipe.dot,
        "latency": recipe.latency,
    }


def typed_command(recipe, *, own):
    return " ".join(f'"{word}"' for word in recipe.command("{prefetch}", "{queue}", own=own))


def strategy_of(recipe, **changes):
    case = recipe.case
    base = BASES[recipe.strategy]
    fields = {"prefetch": base.prefetch, **recipe.team_fields()}
    fields |= {name: case[name] for name in factors.FIELDS if name in case}
    for name in fields.keys() & {"interval", "refresh"}:
        fields[name] *= recipe.dot
    if "command" in case:
        fields["command"] = typed_command(recipe, own=True)
    fields |= changes
    form = case.get("subclass", "none")
    if form != "none":
        return _subclass(_with_parameter(type(base), form), recipe)(**{"level": 1, **fields})
    if factors.needs_subclass(case):
        return _subclass(type(base), recipe)(**fields)
    return Strategy.named(recipe.strategy, **fields) if recipe.strategy else Strategy(**fields)


@functools.cache
def _with_parameter(base, form):
    @dataclass(frozen=True)
    class WithField(base):
        level: int = 0

    class WithParameter(base):
        def __init__(self, level=0, **settings):
            super().__init__(**settings)
            self.level = level

    return WithField if form == "dataclass field" else WithParameter


def _subclass(base, recipe):
    class Generated(base):
        def queue_arguments(self, queue):
            return {**super().queue_arguments(queue), **recipe.queue_arguments(queue)}

        def settings_for(self, worker, speeds):
            # A copy that has lost its parameter behaves very differently.
            if getattr(self, "level", 1) == 0:
                return {"speed": 10}
            return {**super().settings_for(worker, speeds), **recipe.overrides(worker)}

        if "priority_for" in recipe.case:

            def priority_for(self, task):
                return task.priority + 1

        if recipe.extra_queues():

            def queue_names(self, tasks, workers):
                return [*super().queue_names(tasks, workers), *recipe.extra_queues()]

            def queues_for(self, worker, queues):
                return super().queues_for(worker, [queue for queue in queues if queue in recipe.queues()])

    return Generated
