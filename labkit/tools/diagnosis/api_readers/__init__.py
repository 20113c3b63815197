"""Find the management API, and read its reports on queues and consumers, with GET requests only."""
