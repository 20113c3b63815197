"""The model of RabbitMQ's dispatch, which replays a workload without a broker.

``topology``  turns a strategy's ``Layout`` into numbered queues and workers
``dispatch``  works out when each task is delivered, started and finished
``shortcuts`` does the same much faster for the most common topologies
``routing``   lets a strategy choose each task's queue from the loads
``sleepers``  keeps track of the polling workers that have found their queues empty
``replay``    does all that for a list of tasks, and measures the outcome like a real run
``refusals``  names the workloads and faults that the model can't simulate
"""
