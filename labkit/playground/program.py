"""Write the Python program that runs the same comparison as the playground."""

from collections.abc import Mapping, Sequence
from typing import Any

from labkit.compare import Fault, Strategy
from labkit.compare.course_file import course_behind
from labkit.compare.scenarios import is_built_in
from labkit.compare.strategies.pika_lines import literal
from labkit.experiments.fault_schedule import ScheduledFault

INDENT = "    "


def program(strategies: Sequence[Strategy], workload: str, arguments: Mapping[str, Any]) -> str:
    """Return the program's source code.

    ``workload`` is a Python expression, or "" for a scenario's tasks, and ``arguments`` are those of ``compare``.
    """
    lines = [*_imports(workload, arguments), *_course(strategies, arguments)]
    lines += ["", 'lab = Lab("playground")']
    lines += _definitions(strategies, workload)
    passed = _passed(workload, arguments)
    lines.append("with live.watch(lab):")
    lines += [f"{INDENT}results = lab.compare(", *(f"{2 * INDENT}{code}," for code in passed), f"{INDENT})"]
    return "\n".join([*lines, "print(results)", "charts.comparison(results)", ""])


def simulating_program(strategies: Sequence[Strategy], workload: str, arguments: Mapping[str, Any]) -> str:
    """Return the source code of a program that uses the model. The arguments are the same as for ``program``."""
    names = "Strategy, charts, tasks" if workload else "Strategy, charts"
    lines = [
        f"from labkit import {names}",
        "from labkit.compare import simulate",
        *_course(strategies, arguments),
        "",
    ]
    lines += _definitions(strategies, workload)
    lines += ["results = simulate(", *(f"{INDENT}{code}," for code in _passed(workload, arguments)), ")"]
    return "\n".join([*lines, "print(results)", "charts.comparison(results)", ""])


def _course(strategies: Sequence[Strategy], arguments: Mapping[str, Any]) -> list[str]:
    """Return the lines that provide a scenario or strategies that aren't built in."""
    scenario = arguments.get("scenario", "")
    lines = []
    if folder := course_behind(scenario, strategies):
        lines += ["from labkit.compare import load_course", "", f"load_course({literal(str(folder))})"]
    if scenario and not is_built_in(scenario) and not course_behind(scenario, ()):
        lines += ["", f"# Define the scenario here, and call its register({literal(scenario)}) method."]
    return lines


def _definitions(strategies: Sequence[Strategy], workload: str) -> list[str]:
    """Return the lines that define ``strategies`` and, unless a scenario supplies it, ``workload``."""
    expressions = [strategy.code() for strategy in strategies]
    own_classes = [
        code.partition("(")[0] for code in expressions if not code.startswith(("Strategy(", "Strategy."))
    ]
    lines = [f"# Define or import {name} here." for name in dict.fromkeys(own_classes)]
    lines += ["strategies = [", *(f"{INDENT}{code}," for code in expressions), "]"]
    if workload:
        lines.append(f"workload = {workload}")
    return lines


def _passed(workload: str, arguments: Mapping[str, Any]) -> list[str]:
    positional = ["strategies", "workload"] if workload else ["strategies"]
    return [*positional, *(f"{name}={_value(name, value)}" for name, value in arguments.items())]


def _imports(workload: str, arguments: Mapping[str, Any]) -> list[str]:
    fault_types = set(map(type, arguments.get("faults", ())))
    is_used = {
        "labkit": {"Lab": True, "Strategy": True, "charts": True, "live": True, "tasks": bool(workload)},
        "labkit.compare": {"Fault": Fault in fault_types},
        "labkit.playground": {"ScheduledFault": ScheduledFault in fault_types},
    }
    lines = []
    for module, candidates in is_used.items():
        if names := [name for name, used in candidates.items() if used]:
            lines.append(f"from {module} import {', '.join(names)}")
    return lines


def _value(name: str, value: Any) -> str:
    if name == "faults":
        return f"[{', '.join(map(_fault, value))}]"
    return literal(value)


def _fault(fault: Fault) -> str:
    arguments = [literal(fault.what)]
    if fault.worker:
        arguments.append(literal(fault.worker))
    arguments.append(f"after={fault.after:g}")
    if fault.seconds is not None:
        arguments.append(f"seconds={fault.seconds:g}")
    if isinstance(fault, ScheduledFault) and fault.which:
        arguments.append(f"which={fault.which}")
    return f"{type(fault).__name__}({', '.join(arguments)})"
