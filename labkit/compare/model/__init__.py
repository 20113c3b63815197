"""The model of RabbitMQ's dispatch, which replays a workload without a broker.

``topology``  turns a strategy's ``Layout`` into numbered queues and workers
``dispatch``  works out when each task is delivered, started and finished
``sleepers``  keeps track of the polling workers that have found their queues empty
``replay``    does both for a list of tasks, and measures the outcome like a real run
``refusals``  names whatever the model would otherwise have to ignore
"""
