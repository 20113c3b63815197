// Right: Node.js with amqplib, which connects and subscribes again.
const amqp = require("amqplib");
const [, , name, queue] = process.argv;
let leaving = false;
const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

async function consume() {
  const connection = await amqp.connect(process.env.AMQP_URL, { clientProperties: { connection_name: name } });
  connection.on("error", (error) => console.log("connection:", error.message));
  const over = new Promise((resolve) => connection.on("close", resolve));
  const channel = await connection.createChannel();
  const end = () => connection.close().catch(() => {});
  channel.on("error", (error) => console.log("channel:", error.message));
  channel.on("close", end);
  await channel.prefetch(1);
  let work = Promise.resolve();
  const { consumerTag } = await channel.consume(queue, (message) => {
    if (message === null) return end(); // the queue was deleted
    work = (async () => {
      const task = JSON.parse(message.content);
      if (task.operation !== "sleep") return channel.reject(message, false);
      await sleep(task.payload.seconds * 1000);
      channel.ack(message);
    })().catch((error) => console.log("cannot answer:", error.message));
  });
  process.once("SIGTERM", async () => {
    leaving = true;
    await channel.cancel(consumerTag);
    await work;
    await channel.close();
  });
  await over;
}

(async () => {
  while (!leaving) {
    await consume().catch((error) => console.log("connecting again:", error.message));
    if (!leaving) await sleep(300);
  }
})();
