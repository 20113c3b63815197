"""Brokers other than the lab's: one with RabbitMQ's defaults, and stubs."""
