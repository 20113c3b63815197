"""The hook for Celery, which the judge loads with ``celery worker --include``."""

from __future__ import annotations

import warnings
from typing import Any

from celery import current_app, signals
from celery.app import trace
from celery.exceptions import SecurityWarning

from . import judge_link

USE_ENVIRONMENT = (
    "The judge passes its address in CELERY_BROKER_URL. Make sure that the app doesn't overwrite that variable, for"
    " example with load_dotenv(override=True)."
)
ROUTING_OPTIONS = ("queue", "exchange", "routing_key", "priority")  # that a task can set for itself
POOLS_WITH_TIME_LIMITS = ("prefork", "gevent")


def _own_tasks(app: Any) -> dict[str, str]:
    return {
        name: f"{type(task).__module__}.{type(task).__name__}"
        for name, task in app.tasks.items()
        if not name.startswith("celery.")
    }


def _prepare(sender: Any, **_: object) -> None:
    """Check and describe the worker before it connects."""
    with judge_link.refusing_on_error("read the app's settings", "Report this as a bug in the lab."):
        app = sender.app
        connections = (app.connection_for_read(), app.connection_for_write())
        judge_link.check_addresses([(link.hostname, link.port) for link in connections], USE_ENVIRONMENT)
        if connections[0].ssl:
            judge_link.refuse(
                "The app sets broker_use_ssl, but the judge's address doesn't use TLS.",
                "Set broker_use_ssl only if the broker's URL starts with amqps://.",
            )
        names = _own_tasks(app)
        name = judge_link.chosen_task(names)
        queues = list(app.amqp.queues.consume_from)
        tasks = [app.tasks[task_name] for task_name in ([name] if name else names)]
        judge_link.report(
            tasks={task_name: judge_link.parameters_of(app.tasks[task_name].run) for task_name in names},
            task=name,
            queues=queues,
            task_queue=name and _queue_of(app.tasks[name]),
            settings=_settings(sender, tasks),
            time_limit=_time_limit(sender, tasks),
        )
        # With quorum queues, Celery declares 28 delay queues in each trial. As quorum queues, they take seconds.
        app.conf.broker_native_delayed_delivery_queue_type = "classic"
        if name:
            _slow_down(app.tasks[name])
            _accept_json(sender)


def _queue_of(task: Any) -> str:
    call = (judge_link.plan.get("calls") or [{}])[0]
    options = {name: getattr(task, name, None) for name in ROUTING_OPTIONS}
    route = task.app.amqp.router.route(options, task.name, call.get("args", ()), call.get("kwargs", {}), task)
    return str(route["queue"].name)


def _pool(worker: Any) -> str:
    """Return the name of the worker's pool, which Celery holds as a name or as a class."""
    pool = worker.pool_cls
    name = pool if isinstance(pool, str) else pool.__module__.rpartition(".")[2]
    return "prefork" if name == "processes" else str(name)


def _settings(worker: Any, tasks: list[Any]) -> list[str]:
    """Return the facts that advice depends on. A task's own options override the app's."""
    conf = worker.app.conf
    acks_early = not any(task.acks_late for task in tasks)
    facts = {
        "settings": True,
        "acks_early": acks_early,
        "acks_late_overridden": acks_early and conf.task_acks_late,
        "reject_on_worker_lost": all(task.reject_on_worker_lost for task in tasks),
        "rejects_failures": all(_rejects_failures(task) for task in tasks),
        "acks_on_failure_exists": hasattr(worker.app.Task, "acks_on_failure"),
        "multiplier_one": worker.prefetch_multiplier == 1,
        "concurrency_one": worker.concurrency == 1,
        "solo": _pool(worker) == "solo",
        "in_process": _pool(worker) != "prefork",
        "no_time_limits": _pool(worker) not in POOLS_WITH_TIME_LIMITS,
        "time_limit": worker.time_limit or all(task.time_limit for task in tasks),
        "soft_time_limit": worker.soft_time_limit or all(task.soft_time_limit for task in tasks),
        "no_retry": not conf.broker_connection_retry,
        "few_retries": 0 < (conf.broker_connection_max_retries or 0) < 100,  # 100 is the default
        "channel_retry": conf.get("broker_channel_error_retry"),
        "cancels_on_loss": conf.get("worker_cancel_long_running_tasks_on_connection_loss"),
    }
    return [fact for fact, holds in facts.items() if holds]


def _rejects_failures(task: Any) -> bool:
    return task.acks_on_failure_or_timeout is False or getattr(task, "acks_on_failure", None) is False


def _time_limit(worker: Any, tasks: list[Any]) -> float | None:
    """Return the seconds after which every one of these tasks is interrupted; None if some never are."""
    if _pool(worker) not in POOLS_WITH_TIME_LIMITS:
        return None
    limits = []
    for task in tasks:
        both = (task.time_limit or worker.time_limit, task.soft_time_limit or worker.soft_time_limit)
        if not any(both):
            return None
        limits.append(float(min(filter(None, both))))
    return max(limits, default=None)


def _slow_down(task: Any) -> None:
    def current() -> tuple[str, dict[str, Any]]:
        return task.request.id, task.request.headers or {}

    # With autoretry_for, Celery has wrapped the function itself, and a failure must pass through that wrapper.
    attribute = "_orig_run" if hasattr(task, "_orig_run") else "run"
    setattr(task, attribute, judge_link.slowed_down(getattr(task, attribute), current))
    task.slowed_by_labkit = True


def _accept_json(worker: Any) -> None:
    """Let the worker accept JSON, the only format in which the judge can fill in placeholders."""
    conf = worker.app.conf
    if not {"json", "application/json"} & set(conf.accept_content):
        conf.accept_content = [*conf.accept_content, "json"]
        trace.setup_worker_optimizations(worker.app, worker.hostname)


def _prepare_child(**_: object) -> None:
    """Slow the task down in a child that wasn't forked, and so has imported the app again."""
    app = current_app._get_current_object()
    name = judge_link.chosen_task(_own_tasks(app))
    if name and not hasattr(app.tasks[name], "slowed_by_labkit"):
        task = app.tasks[name]
        _slow_down(task)
        task.__trace__ = trace.build_tracer(name, task, app.loader, app=app)


def _publish_calls(sender: Any, **_: object) -> None:
    app = sender.app
    name = judge_link.chosen_task(_own_tasks(app))
    if not name or (queue := _queue_of(app.tasks[name])) not in app.amqp.queues.consume_from:
        return
    for call in judge_link.calls_to_publish():
        app.conf.task_compression = None
        with judge_link.refusing_on_error(f"call {name}", f"Check {call['options_to_check']}."):
            result = app.tasks[name].apply_async(
                call["args"],
                call["kwargs"],
                headers=call["instructions"],
                serializer="json",
                compression=None,
                expires=None,
                # Straight to the queue: the app's exchange may also lead to queues that aren't the judge's.
                queue=queue,
                exchange="",
                routing_key=queue,
            )
            judge_link.report(published=result.id, call=call["name"])


# The warning about running as root would be quoted as if it were the worker's last error.
warnings.filterwarnings("ignore", category=SecurityWarning)
signals.worker_init.connect(_prepare)
signals.worker_process_init.connect(_prepare_child)
signals.worker_ready.connect(_publish_calls)
