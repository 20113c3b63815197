"""Start a lane's workers as threads, as processes behind a tap, or with the user's own command."""

from collections.abc import Callable, Sequence
from itertools import groupby
from typing import Any

import pika

from labkit.base.redaction import Command
from labkit.compare.preparation.entry import Entry
from labkit.compare.preparation.failure_handling import would_discard
from labkit.compare.preparation.planning import ComparisonPlan
from labkit.compare.racing import own_command
from labkit.compare.racing.lane_queues import LaneQueues
from labkit.compare.strategies.layout import PlannedSettings
from labkit.compare.support.checking import check_worker, used_by_worker
from labkit.experiments.workspace import Workspace
from labkit.programs.program_launcher import CONSUMERS_TIMEOUT

Route = pika.ConnectionParameters | None  # a tap, or None for the broker itself


class LaneTeam:
    """The workers of one lane, numbered from 0.

    Attributes:
        kind: ``"threads"``, ``"processes"`` or ``"command"``.
        command: The command that starts one worker, if that is their kind.
        names: The name of each worker, whether or not it has started.
        speeds: The initial speed of each worker.
        planned: The settings of each worker that has started, by name.
        queues: The lane's queues.
        route: Returns the tap that the thread with this name has to connect through, if any.
    """

    def __init__(self, workspace: Workspace, entry: Entry, plan: ComparisonPlan) -> None:
        self.kind = plan.setup.kind_of(entry.strategy)
        self.command = Command(entry.strategy.command or plan.setup.command)
        self.names = list(entry.names)
        self.speeds = list(entry.speeds)
        self.planned: dict[str, PlannedSettings] = {}
        self.queues = LaneQueues(workspace, entry.strategy.queue_type, self.kind)
        self.route: Callable[[str], Route] = lambda name: None
        self._workspace = workspace
        self._entry = entry
        self._plan = plan

    def start(self, workers: Sequence[int]) -> None:
        """Start these workers in order, those with the same queues and settings in one call."""
        subscriptions = self._entry.layout.subscriptions
        roles = {worker: (subscriptions[worker], *self._settings_and_tap(worker)) for worker in workers}
        for (queues, settings, tap), alike in groupby(workers, key=roles.__getitem__):
            if queues:
                self._start_alike(list(alike), queues, settings, tap)

    def join(self, name: str, queues: tuple[str, ...]) -> None:
        """Add a worker of normal speed."""
        worker = len(self.names)
        self.names.append(name)
        self.speeds.append(1.0)
        settings, tap = self._settings_and_tap(worker)
        if self.kind != "threads":  # the plan didn't foresee a worker that is added with a button
            used = used_by_worker(settings, len(queues))
            check_worker(used, "command" if self.kind == "command" else "processes")
        self._start_alike([worker], queues, settings, tap)

    def _settings_and_tap(self, worker: int) -> tuple[PlannedSettings, Route]:
        tap = self.route(self.names[worker]) if self.kind == "threads" else None
        settings = self._entry.worker_settings(worker, self.speeds)
        if self._plan.setup.has_failures and would_discard(settings, self._entry.layout):
            settings = settings.derive(on_error="dead-letter")
        return settings, tap

    def _start_alike(
        self, workers: list[int], queues: tuple[str, ...], settings: PlannedSettings, tap: Route
    ) -> None:
        full_names = [self.queues.names[queue] for queue in queues]
        names = [self.names[worker] for worker in workers]
        prepared = self.queues.prepare_worker(queues, settings)
        team = [prepared.in_force(self.speeds[worker], self._plan.pace) for worker in workers]
        self.planned |= dict.fromkeys(names, settings)
        experiment = self._workspace.experiment
        loads = self._plan.setup.loads
        waiting: dict[str, Any] = {"timeout": CONSUMERS_TIMEOUT, "parameters": None}
        if self.kind == "threads":
            experiment.add_workers(
                full_names, team, names=names, loads=loads, latency=self._plan.latency, parameters=tap
            )
        elif self.kind == "processes":
            for name, own in zip(names, team, strict=True):
                experiment.add_processes(1, full_names[0], own, names=[name], loads=loads, **waiting)
        else:
            words = own_command.command_words(self.command, full_names[0], settings.prefetch)
            # Without a count, the copies subscribe in order, as threads do.
            experiment.add_programs(
                words, None, names=names, consumers=full_names[0], use_tap=True, **waiting
            )
