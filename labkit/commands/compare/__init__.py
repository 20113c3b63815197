"""``labkit compare`` and ``labkit playground``, and the options for strategies, faults and files of tasks."""
