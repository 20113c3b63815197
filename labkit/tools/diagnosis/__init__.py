"""Diagnose queues and workers that the lab didn't start: ``labkit loads``, ``labkit metrics`` and ``watch_queue``.

Data flows from ``api_readers`` through ``measuring`` and ``symptoms`` to ``output``. ``sampler`` decides when to read,
and ``queue_watch`` keeps what one queue's samples have shown.
"""
