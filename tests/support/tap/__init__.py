"""AMQP traffic without a network, and generated pika programs."""
