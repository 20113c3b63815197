"""The hook for dramatiq, which the judge loads as one more module on the ``dramatiq`` command line."""

from __future__ import annotations

import os
import threading
from typing import Any

import dramatiq

from . import judge_link

USE_ENVIRONMENT = (
    'Make the app read the address from the environment: RabbitmqBroker(url=os.environ["AMQP_URL"]). If it already'
    " reads a different variable, set that variable with --env NAME={url}."
)
NO_MAX_AGE = 10**12  # milliseconds; copies of a recorded message keep its timestamp

_running = threading.local()
_original_start = dramatiq.Worker.start


def _start(worker: Any) -> None:
    """Check and describe the worker before it connects; this is the first moment at which all actors are known."""
    broker = worker.broker
    if not hasattr(broker, "parameters"):
        judge_link.refuse(f"The app uses a {type(broker).__name__}, not RabbitMQ.", USE_ENVIRONMENT)
    parameters = broker.parameters if isinstance(broker.parameters, list) else [broker.parameters]
    judge_link.check_addresses([(address.host, address.port) for address in parameters], USE_ENVIRONMENT)
    names = {name: _function_name(actor) for name, actor in broker.actors.items()}
    name = judge_link.chosen_task(names)
    queues = sorted(broker.get_declared_queues() & set(worker.consumer_whitelist or broker.queues))
    actors = [broker.actors[actor_name] for actor_name in ([name] if name else names)]
    judge_link.report(
        tasks={actor_name: judge_link.parameters_of(actor.fn) for actor_name, actor in broker.actors.items()},
        task=name,
        queues=queues,
        task_queue=name and broker.actors[name].queue_name,
        settings=_settings(broker, actors),
        time_limit=_time_limit(broker, actors),
    )
    if name:
        _slow_down(broker.actors[name])
    _declare_in_turn(broker, queues)
    _original_start(worker)
    if name and broker.actors[name].queue_name in queues:
        _publish_calls(broker.actors[name])


def _declare_in_turn(broker: Any, queues: list[str]) -> None:
    """Declare the queues before the consumer threads race to do so. In each trial, none of them exists yet."""
    try:
        for queue in queues:
            broker.declare_queue(queue, ensure=True)
    except dramatiq.DramatiqError:
        return  # the consumers try again, and log the reason
    finally:
        del broker.connection  # this thread wouldn't send heartbeats on it


def _function_name(actor: Any) -> str:
    return f"{getattr(actor.fn, '__module__', '')}.{getattr(actor.fn, '__name__', '')}"


def _middleware(broker: Any, kind: type) -> Any:
    return next((middleware for middleware in broker.middleware if isinstance(middleware, kind)), None)


def _settings(broker: Any, actors: list[Any]) -> list[str]:
    """Return the facts that advice depends on."""
    facts = {
        "settings": True,
        "no_retries": not _middleware(broker, dramatiq.middleware.Retries),
        "no_time_limits": not _middleware(broker, dramatiq.middleware.TimeLimit),
        "time_limit": all("time_limit" in actor.options for actor in actors),
        "prefetch_variable": "dramatiq_queue_prefetch" in os.environ,
    }
    return [fact for fact, holds in facts.items() if holds]


def _time_limit(broker: Any, actors: list[Any]) -> float | None:
    """Return the seconds after which every one of these actors is interrupted; None if some never are."""
    middleware = _middleware(broker, dramatiq.middleware.TimeLimit)
    if middleware is None or not actors:
        return None
    milliseconds = max(actor.options.get("time_limit") or middleware.time_limit for actor in actors)
    return None if milliseconds == float("inf") else float(milliseconds) / 1000


class _RemembersMessage(dramatiq.Middleware):
    def before_process_message(self, broker: Any, message: Any) -> None:
        _running.message = message


def _slow_down(actor: Any) -> None:
    def current() -> tuple[str, dict[str, Any]]:
        message = getattr(_running, "message", None)  # the app may also call the actor directly
        return (message.message_id, message.options) if message else ("", {})

    actor.broker.add_middleware(_RemembersMessage())
    actor.fn = judge_link.slowed_down(actor.fn, current)
    if judge_link.plan.get("json") and not dramatiq.get_encoder().encode({}).startswith(b"{"):
        dramatiq.set_encoder(
            dramatiq.JSONEncoder()
        )  # the only format in which the judge can fill in placeholders


def _publish_calls(actor: Any) -> None:
    for call in judge_link.calls_to_publish():
        with judge_link.refusing_on_error(f"call {actor.actor_name}", f"Check {call['options_to_check']}."):
            message = actor.send_with_options(
                args=tuple(call["args"]), kwargs=call["kwargs"], max_age=NO_MAX_AGE, **call["instructions"]
            )
            judge_link.report(published=message.message_id, call=call["name"])


dramatiq.Worker.start = _start  # type: ignore[method-assign, assignment]
