// A NestJS microservice that reads RMQ_URL. With MANUAL_ACK, it acknowledges after the work.
// "node nest_app.js send SECONDS" publishes one task instead.
require('reflect-metadata');
const { Controller, Module } = require('@nestjs/common');
const { NestFactory } = require('@nestjs/core');
const { ClientProxyFactory, Ctx, EventPattern, Payload, Transport } = require('@nestjs/microservices');

const manual = Boolean(process.env.MANUAL_ACK);
const options = { urls: [process.env.RMQ_URL], queue: 'photos', queueOptions: { durable: true }, persistent: true };

class Photos {
  async resize(task, context) {
    await new Promise((resolve) => setTimeout(resolve, task.seconds * 1000));
    if (manual) context.getChannelRef().ack(context.getMessage());
  }
}
Payload()(Photos.prototype, 'resize', 0);
Ctx()(Photos.prototype, 'resize', 1);
EventPattern('resize')(Photos.prototype, 'resize', Object.getOwnPropertyDescriptor(Photos.prototype, 'resize'));
Controller()(Photos);

class App {}
Module({ controllers: [Photos] })(App);

if (process.argv[2] === 'send') {
  // Like many producers, it never closes its connection.
  const client = ClientProxyFactory.create({ transport: Transport.RMQ, options });
  client.emit('resize', { photo: 7, seconds: Number(process.argv[3]) });
} else {
  const workerOptions = manual ? { ...options, noAck: false } : options;
  NestFactory.createMicroservice(App, { transport: Transport.RMQ, options: workerOptions }).then((app) => app.listen());
}
