"""Run strategies on the real broker, each in a lane with its own queues and workers."""
