"""py-amqp, which only sends heartbeats when the program asks it to: an idle publisher that never does."""

import os
import sys

from kombu import Connection

with Connection(os.environ["AMQP_URL"], heartbeat=1) as connection:
    connection.connect()
    sys.stdin.read()
