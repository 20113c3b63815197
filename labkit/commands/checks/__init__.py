"""Check this machine and the lab itself: ``doctor``, ``test`` and ``bench``."""
