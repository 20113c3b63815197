"""Let the number of workers follow the length of a queue.

``strategy`` has the settings, ``rule`` turns the API's counts into a team size, ``team`` starts and removes workers,
and ``scaler`` connects them while a lane runs.
"""
