// Runs each task in a shell command, and acknowledges it whenever that command ends, even if it was killed.
const amqp = require("amqplib");
const { exec } = require("child_process");

(async () => {
  const connection = await amqp.connect(process.env.AMQP_URL);
  const channel = await connection.createChannel();
  await channel.prefetch(1);
  await channel.consume(process.env.QUEUE, (message) => {
    const seconds = Number(JSON.parse(message.content).payload.seconds) || 0;
    exec(`sleep ${seconds} && echo done`, () => channel.ack(message));
  });
})();
