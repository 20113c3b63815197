"""The commands of ``labkit.teaching``: ``class``, ``join``, ``course`` and ``site``."""
