"""A dramatiq app with two queues and pickled messages, which reads the broker's address from its own variable."""

import os

import dramatiq
from dramatiq.brokers.rabbitmq import RabbitmqBroker

dramatiq.set_broker(RabbitmqBroker(url=os.environ["MAIL_BROKER"]))
dramatiq.set_encoder(dramatiq.PickleEncoder())


@dramatiq.actor
def clean_up():
    pass


@dramatiq.actor(queue_name="outgoing", max_age=3000, time_limit=4000, max_retries=0)
def welcome(address):
    if "@" not in address:
        raise ValueError(f"{address!r} is not an email address.")
