// RabbitMQ's tutorial two, with amqplib.
const amqp = require("amqplib/callback_api");
amqp.connect(process.env.AMQP_URL, (error0, connection) => {
  if (error0) throw error0;
  connection.createChannel((error1, channel) => {
    if (error1) throw error1;
    channel.prefetch(1);
    channel.consume(process.argv[3], (message) => {
      const text = message.content.toString();
      console.log(" [x] Received %s", text);
      setTimeout(() => channel.ack(message), (text.split(".").length - 1) * 1000);
    });
  });
});
