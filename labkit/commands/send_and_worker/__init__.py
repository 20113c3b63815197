"""The two terminals of the classic tutorial: ``labkit send`` and ``labkit worker``."""
