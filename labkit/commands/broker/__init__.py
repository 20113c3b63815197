"""Control the lab's RabbitMQ: ``labkit broker``, its address for other programs, and temporary brokers."""
