"""The judge, which tests a worker program under real faults. Users import it from ``labkit.judge``.

``judge`` gets the tasks from ``message_sources``, lets ``trial_schedule`` run the ``trials``, and returns a
``judgement``. ``worker_side`` and ``failing_work`` are loaded into the judged program.
"""
