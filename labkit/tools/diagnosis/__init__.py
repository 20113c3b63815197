"""Watch queues and workers that the lab didn't start: ``labkit loads``, ``labkit metrics`` and ``watch_queue``.

Reading, with GET requests only:
    ``address`` finds the API and the login, ``access`` what the user may see. ``queue_reader``, ``channel_reader`` and
    ``dead_letters`` produce ``reports``, and ``sampler`` decides when. ``across_queues`` adds each worker's overall
    load.
Diagnosing, without a broker or a clock:
    ``readings`` turns reports into counts over time. ``balance`` and ``evidence`` measure what happened.
    The ``…_symptoms`` modules state the facts, ``causes`` lists what may explain them, and ``incidents`` and
    ``diagnosis`` put them together. ``findings`` keeps them from flickering, and ``queue_watch`` holds all this for
    one queue. When you change a threshold, update ``docs/reference/findings.md``.
Showing:
    ``summary`` has the words for ``screen``, ``notebook_view`` and ``report_files``. ``chart`` and ``sparklines``
    draw the ``joint_loads``. There are also ``sample_file``, and ``metrics`` with ``metrics_findings``.
"""
