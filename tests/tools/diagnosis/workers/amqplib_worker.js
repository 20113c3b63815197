// An amqplib worker that sleeps for each task, one at a time. The environment says which mistake it makes, if any.
const amqp = require("amqplib");
const { setTimeout: sleep } = require("timers/promises");

const { AMQP_URL, QUEUE, MISTAKE = "", PREFETCH = "1", SLOWNESS = "1" } = process.env;

async function work(channel, message) {
  await sleep(JSON.parse(message.content)[0][0] * Number(SLOWNESS) * 1000);
  if (MISTAKE === "requeue" || MISTAKE === "reject") channel.nack(message, false, MISTAKE === "requeue");
  else if (MISTAKE !== "auto-ack" && MISTAKE !== "forget") channel.ack(message);
}

async function main() {
  const channel = await (await amqp.connect(AMQP_URL)).createChannel();
  await channel.assertQueue(QUEUE, { durable: MISTAKE !== "transient" });
  await channel.prefetch(Number(PREFETCH));
  let previous = Promise.resolve();
  const onMessage = (message) => (previous = previous.then(() => work(channel, message)));
  await channel.consume(QUEUE, onMessage, { noAck: MISTAKE === "auto-ack" });
}

main();
