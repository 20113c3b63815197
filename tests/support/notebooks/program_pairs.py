"""Generate pairs of programs for lesson 05a's specification, and say which items each pair must fail."""

import random
import textwrap
from dataclasses import dataclass, fields

PRODUCER = """
import json, os, sys
import pika

operation, start, end = sys.argv[1:]
with pika.{connection}(pika.URLParameters(os.environ["AMQP_URL"])) as connection:
    channel = connection.channel()
    channel.queue_declare("calculations", {declaration})
    body = json.dumps(dict(end=int(end), start=int(start), task=operation))
    channel.basic_publish("", "calculations", body, pika.BasicProperties(delivery_mode={mode}))
"""
WORKER = """
import json, math, os, threading, time
import pika
import result_store

connection = pika.{connection}(pika.URLParameters(os.environ["AMQP_URL"]))
channel = connection.channel()
channel.queue_declare("calculations", {declaration})

def handle(channel, method, properties, body):
    tag = method.delivery_tag
    {before}
    try:
        task = json.loads(body)
        result = dict(sum=sum, multiply=math.prod)[task["task"]](range(task["start"], task["end"] + 1))
    except Exception:
        {malformed}
        return
    try:
        result_store.save_result(task, result)
    except TimeoutError:
{timeout}
    {after}

{prefetch}
{consume}
"""
CONSUME = {
    "background": 'channel.basic_consume("calculations", handle, auto_ack={auto})\ninput()',
    "blocking": 'channel.basic_consume("calculations", handle, auto_ack={auto})\nchannel.start_consuming()',
    "threads": (
        "spawn = lambda *delivery: threading.Thread(target=handle, args=delivery).start()\n"
        'channel.basic_consume("calculations", spawn, auto_ack={auto})\ninput()'
    ),
    "polling": (
        'while True:\n    delivery = channel.basic_get("calculations", auto_ack={auto})\n'
        "    handle(channel, *delivery) if delivery[0] else time.sleep(0.05)"
    ),
}
REPUBLISH = 'channel.basic_publish("", "calculations", body, properties)\nchannel.basic_ack(tag)\nreturn'
CHOICES = {
    "style": tuple(CONSUME),
    "call": ("basic_reject", "basic_nack"),
    "queue": ("durable", "quorum", "transient"),
    "mode": (2, 1),
    "prefetch": (1, 3, 0),
    "ack": ("after", "before", "automatic"),
    "malformed": ("discard", "acknowledge", "requeue", "raise"),
    "timeout": ("requeue", "in place", "republish", "discard", "raise"),
}


@dataclass(frozen=True)
class Pair:
    """The choices behind a producer and a worker. The defaults are correct."""

    style: str = "background"
    call: str = "basic_reject"
    queue: str = "durable"
    mode: int = 2
    prefetch: int = 1
    ack: str = "after"
    malformed: str = "discard"
    timeout: str = "requeue"

    def sources(self):
        """Return the producer's code and the worker's."""
        connection = "BlockingConnection" if self.style in ("blocking", "polling") else "Connection"
        queue_type = "quorum" if self.queue == "quorum" else "classic"
        declaration = f"durable={self.queue != 'transient'}, arguments={ {'x-queue-type': queue_type} }"
        acknowledge = "channel.basic_ack(tag)"
        answers = {
            "discard": f"channel.{self.call}(tag, requeue=False)",
            "requeue": f"channel.{self.call}(tag, requeue=True)",
            "acknowledge": acknowledge,
        }
        if self.ack != "after":  # the delivery already has its answer
            answers = dict.fromkeys(answers, "pass")
        answers["raise"] = "raise"
        on_timeout = {
            "in place": "result_store.save_result(task, result)",
            "republish": REPUBLISH if self.ack == "after" else "return",
        }
        timeout = on_timeout.get(self.timeout) or f"{answers[self.timeout]}\nreturn"
        worker = WORKER.format(
            connection=connection,
            declaration=declaration,
            before=acknowledge if self.ack == "before" else "",
            malformed=answers[self.malformed],
            timeout=textwrap.indent(timeout, " " * 8),
            after=acknowledge if self.ack == "after" else "",
            prefetch=f"channel.basic_qos(prefetch_count={self.prefetch})",
            consume=CONSUME[self.style].format(auto=self.ack == "automatic"),
        )
        return PRODUCER.format(connection=connection, declaration=declaration, mode=self.mode), worker

    def failing_items(self):
        """Return the items that the pair must fail, worked out from its choices and RabbitMQ's rules alone."""
        is_late = self.ack == "after"
        exits_on_error = self.style in ("blocking", "polling")
        if self.style == "polling":
            is_fair = True
        elif self.style == "threads":
            is_fair = is_late and self.prefetch > 0
        else:
            is_fair = is_late and self.prefetch == 1
        if is_late:
            gets_past_malformed = self.malformed in ("discard", "acknowledge")
        else:
            gets_past_malformed = not (self.malformed == "raise" and exits_on_error)
        verdicts = {
            "fair": is_fair,
            "kill": is_late,
            "restart": self.queue == "quorum" or (self.queue == "durable" and self.mode == 2),
            "malformed": gets_past_malformed,
            "retry": is_late and self.timeout in ("requeue", "in place", "republish"),
        }
        return {item for item, passes in verdicts.items() if not passes}


def random_pair(seed):
    """Return a pair in which about half of the choices are the defaults, so that some pairs are correct."""
    generator = random.Random(seed)
    names = [field.name for field in fields(Pair) if field.name == "style" or generator.random() < 0.5]
    return Pair(**{name: generator.choice(CHOICES[name]) for name in names})
