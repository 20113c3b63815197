#!/bin/sh
# amqp-consume acknowledges when the command has ended without an error. "sleep" gets the task's seconds.
exec amqp-consume --url="$AMQP_URL" --queue="$2" --prefetch-count=1 -- \
    sh -c 'sleep "$(sed -n "s/.*\"seconds\": \([0-9.]*\).*/\1/p")"'
