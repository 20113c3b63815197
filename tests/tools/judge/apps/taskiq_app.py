"""A taskiq app. Run as a script, it publishes one task: python taskiq_app.py SECONDS."""

import asyncio
import os
import sys

from taskiq_aio_pika import AioPikaBroker

broker = AioPikaBroker(os.environ["AMQP_URL"])


@broker.task(task_name="resize")
async def resize(photo: int, seconds: float) -> None:
    if seconds < 0:
        raise ValueError("This photo is damaged.")
    await asyncio.sleep(seconds)


async def send() -> None:
    await broker.startup()
    await resize.kiq(7, float(sys.argv[1]))
    await broker.shutdown()


if __name__ == "__main__":
    asyncio.run(send())
