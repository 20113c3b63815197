"""The settings of reports.py. Its broker is somebody else's, as in production."""

import os

from kombu import Queue

broker_url = broker_write_url = os.environ["OTHER_BROKER"]
task_acks_late = True
worker_prefetch_multiplier = 1
task_default_queue = "archive"
task_queues = [Queue("archive"), Queue("monthly", routing_key="monthly")]
task_routes = {"reports.build": {"queue": "monthly"}}
