"""The commands of ``labkit.tools``: ``judge``, ``plan``, ``loads`` and ``metrics``."""
