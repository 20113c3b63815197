"""Right: aio-pika."""

import asyncio
import json
import os
import signal
import sys

import aio_pika

name, queue_name = sys.argv[1:3]


async def work(message):
    task = json.loads(message.body)
    if task["operation"] == "sleep":
        await asyncio.sleep(task["payload"]["seconds"])
        await message.ack()
    else:
        print("cannot do it:", task["operation"])
        await message.reject(requeue=False)


async def consume(connection, leaving):
    channel, tasks = await connection.channel(), asyncio.Queue()
    await channel.set_qos(prefetch_count=1)

    async def over(*_):
        await tasks.put(None)

    channel.close_callbacks.add(over)
    (await channel.get_underlay_channel()).on_consumer_cancel_callbacks.add(over)
    asyncio.create_task(leaving.wait()).add_done_callback(lambda _: tasks.put_nowait(None))
    queue = await channel.get_queue(queue_name, ensure=False)
    await queue.consume(tasks.put)
    while (message := await tasks.get()) is not None and not leaving.is_set():
        await work(message)


async def main():
    leaving = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leaving.set)
    while not leaving.is_set():
        try:
            async with await aio_pika.connect(os.environ["AMQP_URL"]) as connection:
                await consume(connection, leaving)
        except (
            aio_pika.exceptions.AMQPError,
            aio_pika.exceptions.ChannelInvalidStateError,
            OSError,
        ) as error:
            print("connecting again:", repr(error))
            await asyncio.sleep(0.5)


asyncio.run(main())
