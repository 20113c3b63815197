// A mailer that forgets to wait for its work.
const amqp = require("amqplib");
const work = (task) => new Promise((done) => setTimeout(done, task.payload.seconds * 1000));
(async () => {
  const channel = await (await amqp.connect(process.env.AMQP_URL)).createChannel();
  await channel.prefetch(1);
  await channel.consume(process.argv[3], async (message) => {
    work(JSON.parse(message.content));
    channel.ack(message);
  });
})();
