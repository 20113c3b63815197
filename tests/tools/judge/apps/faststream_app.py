"""A FastStream app that needs its routing key. Run as a script, it publishes: python faststream_app.py SECONDS."""

import asyncio
import os
import sys

from faststream import FastStream, Path
from faststream.rabbit import ExchangeType, RabbitBroker, RabbitExchange, RabbitQueue

broker = RabbitBroker(os.environ["AMQP_URL"])
app = FastStream(broker)
exchange = RabbitExchange("media", type=ExchangeType.TOPIC, durable=True)


@broker.subscriber(RabbitQueue("photos", routing_key="resize.{size}"), exchange)
async def resize(photo: int, seconds: float, size: str = Path()) -> None:
    if seconds < 0:
        raise ValueError("This photo is damaged.")
    await asyncio.sleep(seconds)


async def send() -> None:
    async with broker:
        message = {"photo": 7, "seconds": float(sys.argv[1])}
        await broker.publish(message, exchange=exchange, routing_key="resize.small")


if __name__ == "__main__":
    asyncio.run(send())
